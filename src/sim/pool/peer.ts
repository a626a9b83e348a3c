// A simulated peer that keeps pins and one folder, with the calls that the operations of a real peer make.
// The folder is whole, lean or partial here, or has no directory.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import { Block, codecs } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { planMove } from '../../folders/move.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import type { LocalOptions } from '../../folders/open-options.ts'
import { leaveCluster } from '../../node/membership.ts'
import { groupPrefix, pinSetPrefix } from '../../pins/group-keys.ts'
import { pinPrefix } from '../../pins/pin.ts'
import type { Pins } from '../../pins/types.ts'
import type { MachinePorts } from '../cluster.ts'
import type { Leaving } from '../faults.ts'
import { type FolderPeer, type FolderPeerOptions, openFolderPeer } from '../folders/peer.ts'
import { sharedPath } from '../folders/user-disk.ts'
import { pinDag } from '../pins/peer.ts'
import type { Dag, PinWish } from '../pins/program.ts'

/** `bare`: it has the folder without a directory. `holder`: it never opens the folder. */
export type Role = 'whole' | 'lean' | 'partial' | 'bare' | 'holder'

const name = 'shared'
/** The directory that a partial machine selects. */
export const selected = 'd'
const localOptions: Partial<Record<Role, LocalOptions>> = { lean: { lean: true }, partial: { only: [selected] } }
const deadlineMs = 60_000

export class PoolProgram implements Leaving {
  readonly pins: Pins
  readonly #ports: MachinePorts
  readonly #peer: FolderPeer

  private constructor(ports: MachinePorts, peer: FolderPeer) {
    this.#ports = ports
    this.#peer = peer
    this.pins = peer.components.pins
  }

  static async start(ports: MachinePorts, options: FolderPeerOptions): Promise<PoolProgram> {
    const diskFreeBytes = async (): Promise<number> => (ports.isDiskFull() ? 0 : Number.POSITIVE_INFINITY)
    return new PoolProgram(ports, await openFolderPeer(ports, { ...options, diskFreeBytes }))
  }

  get epoch(): string {
    return this.#peer.components.members.view().epoch
  }

  get isLeaving(): boolean {
    const { members } = this.#peer.components
    return members.member(members.self)?.state === 'leaving'
  }

  get folder(): OpenFolder | undefined {
    return this.#peer.folders.get(name)
  }

  /** The key and version of each record of a pin or group. */
  get recordVersions(): string[] {
    const isOfPool = (key: string): boolean => key.startsWith(groupPrefix) || key.startsWith(pinPrefix)
    const records = [...this.#peer.components.records.local()]
    return records.flatMap(({ key, context }) => (isOfPool(key) ? [`${key} at ${context}`] : []))
  }

  /** The manifests of the groups of pins that it holds. */
  get pinManifests(): CID[] {
    const { pins } = this.#peer.store
    return pins.names(groupPrefix + pinSetPrefix).map((name) => pins.kept(name)!)
  }

  /** True if the store can serve the block, from a user's file if need be. */
  refersTo(cid: CID): boolean {
    return this.#peer.store.readable.has(cid)
  }

  /** With `keepMs` it shares the folder; without, it joins. */
  async open(role: Role, { keepMs }: { keepMs?: number } = {}): Promise<void> {
    const { folders } = this.#peer
    const wish = { name, path: role === 'bare' ? undefined : sharedPath, mode: 'both', ...localOptions[role] } as const
    await (keepMs === undefined ? folders.join(wish) : folders.share({ ...wish, keepMs }))
  }

  async configure(role: Role): Promise<void> {
    await this.#peer.folders.configure(name, { lean: undefined, only: undefined, ...localOptions[role] })
  }

  /** The bytes must fit into one block. */
  async put(path: string, bytes: Uint8Array): Promise<void> {
    const { store } = this.#peer
    const block = Block.of(codecs.raw, bytes)
    using lease = store.lease('put into a folder')
    await using writer = store.writer(lease)
    await writer.put(block)
    await writer.flush()
    const sizes = { sizeBytes: bytes.byteLength, dagBytes: bytes.byteLength }
    const mtimeMs = Math.round(this.#ports.clock.nowMs())
    const item = { type: 'file', cid: block.cid, ...sizes, mode: 0o644, mtimeMs } as const
    await this.#write(({ state }) => state.put([{ names: path.split('/'), item }]))
  }

  delete(path: string): Promise<void> {
    return this.#write(({ state }) => state.put([{ names: path.split('/'), item: undefined }]))
  }

  /** `onPlanned` hears of the contents before they get their new name. */
  move(from: string, to: string, onPlanned: (content: CID) => void): Promise<void> {
    return this.#write(async ({ state }) => {
      const { puts } = await planMove(state.nodes, state.state.top, { from: from.split('/'), to: to.split('/') })
      for (const { item } of puts) if (item?.type === 'file') onPlanned(item.cid)
      await state.put(puts)
    })
  }

  /** An empty path stands for the whole folder. */
  purge(path: string): Promise<number> {
    return this.#write(({ state }) => state.purge(path === '' ? [] : path.split('/')))
  }

  pin(dag: Dag, wish: PinWish): Promise<void> {
    return pinDag({ store: this.#peer.store, pins: this.pins, clock: this.#ports.clock }, dag, wish)
  }

  /** Publishes each group as soon as it is full, and keeps no copy, as `add --offload` does. The root must be the only node. */
  async stream({ root, blocks, sizeBytes }: Dag, copies: number): Promise<void> {
    const { store } = this.#peer
    const streamed = this.pins.pool.builder({ copies, offload: true, setBytes: () => sizeBytes })
    try {
      for (let at = 0; at < blocks.length; ) {
        const kind = at === blocks.length - 1 ? 'index' : 'data'
        using lease = store.lease('offload')
        await using writer = store.writer(lease)
        do {
          const block = blocks[at++]!
          await writer.put(block)
          streamed.add(block.cid, kind, block.bytes.byteLength)
        } while (at < blocks.length - 1 && streamed.fits(kind, blocks[at]!.bytes.byteLength))
        await writer.flush()
        await streamed.seal(kind)
        await streamed.unproven()
        await store.gc()
      }
      await this.pins.pin(root, { copies, sizeBytes, offload: true, streamed })
    } catch (error) {
      await streamed.abandon()
      throw error
    }
  }

  /** Drops the copy of the machine that added a pin, once others have theirs. */
  async offload(root: CID, copies: number): Promise<void> {
    await this.#limited((signal) => this.pins.wait(root, copies, { signal }))
    await this.pins.letGo(root)
  }

  /** Fetches all blocks of a DAG, as `get` does. */
  async read(root: CID): Promise<void> {
    const { store, components } = this.#peer
    using lease = store.lease('get')
    await using session = components.exchange.session(root, lease)
    await this.#limited((signal) => session.fetchDag(root, { signal }))
  }

  async scrub(): Promise<void> {
    const { problems } = await this.#peer.store.verify()
    if (problems.length > 0) this.pins.mend()
  }

  async collect(): Promise<void> {
    await this.#peer.store.gc()
  }

  leave(): Promise<void> {
    return leaveCluster(this.#peer.components, this.#ports.clock, {})
  }

  async forget(peer: PeerId): Promise<void> {
    await this.#peer.components.members.forget(peer)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#peer.opened.close()
  }

  #write<T>(change: (folder: OpenFolder) => Promise<T>): Promise<T> {
    return this.#limited((signal) => this.#peer.folders.write(name, signal, change))
  }

  #limited<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withDeadline(this.#ports.clock, deadlineMs, 'an operation', work)
  }
}

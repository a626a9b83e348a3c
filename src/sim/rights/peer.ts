// A simulated peer with a role, wired by the node as in production. It can use one private folder and some plain content.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import { Scope } from '../../base/scope.ts'
import { Block, codecs, sha256 } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { linksOf } from '../../files/unixfs/links.ts'
import type { AllFolders } from '../../folders/all-folders.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import { setAccess } from '../../folders/private/access.ts'
import type { Components } from '../../node/assemble.ts'
import { openFolders } from '../../node/folders.ts'
import { leaveCluster } from '../../node/membership.ts'
import { groupPrefix } from '../../pins/group-keys.ts'
import { ledgerRows } from '../../rights/ledger.ts'
import { levelIn } from '../../rights/state.ts'
import type { Store } from '../../store/open.ts'
import { assemblePeer } from '../assembled.ts'
import type { MachinePorts, SimulatedPeer } from '../cluster.ts'
import type { Leaving } from '../faults.ts'
import type { FolderPeerOptions } from '../folders/peer.ts'
import { sharedPath } from '../folders/user-disk.ts'
import { pinDag } from '../pins/peer.ts'
import { dayMs } from '../pool/damage.ts'
import { hasDirectory, isLean } from '../pool/machines.ts'
import type { Role } from '../pool/peer.ts'
import { meetInviters } from '../records/peer.ts'

export type Peer = SimulatedPeer<RightsProgram>
export type Level = ReturnType<typeof levelIn>

/** Every name and every content of the private folder contains the first, and all plain content the second. */
export const marks = { private: 'Confidential', plain: 'MembersOnly' } as const
export const folderName = `${marks.private}-folder`
const plainName = `${marks.plain}-folder`
const keepMs = 30 * dayMs
const deadlineMs = 60_000

export interface RightsPeerOptions extends FolderPeerOptions {
  /** The statements with which a storage machine was admitted. Such a machine has no cluster secret. */
  admittedBy?: readonly Uint8Array[] | undefined
  /** Injects a bug. */
  tamper?: ((components: Components) => Components) | undefined
}

interface Parts {
  components: Components
  folders: AllFolders
  store: Store
  opened: Scope
}

export class RightsProgram implements Leaving {
  readonly components: Components
  readonly folders: AllFolders
  readonly store: Store
  readonly #ports: MachinePorts
  readonly #opened: Scope

  private constructor(ports: MachinePorts, { components, folders, store, opened }: Parts) {
    this.#ports = ports
    this.components = components
    this.folders = folders
    this.store = store
    this.#opened = opened
  }

  static async start(
    given: MachinePorts,
    { disk, admittedBy, tamper, ...options }: RightsPeerOptions,
  ): Promise<RightsProgram> {
    const ports = admittedBy ? withoutSecret(given) : given
    const { clock, random, log } = ports
    await using scope = new Scope()
    const store = scope.use(await ports.openStore(linksOf, (path) => disk.bytesAt(path)))
    const table = store.table('members')
    const rows = ledgerRows(admittedBy ?? []).filter(([key]) => !table.get(key))
    if (rows.length > 0) await table.write(rows.map(([put, value]) => ({ put, value })))
    const components = scope.use(await assemblePeer(ports, store, options))
    const folders = scope.use(
      (await openFolders(
        {
          ...{ store, clock, random, log },
          settings: () => ({ copies: options.copies, name: ports.name }),
          openDisk: (parts, state, opened) => disk.open({ ...parts, state }, opened),
        },
        tamper?.(components) ?? components,
      ))!,
    )
    scope.defer(meetInviters(ports))
    return new RightsProgram(ports, { components, folders, store, opened: scope.move() })
  }

  get folder(): OpenFolder | undefined {
    return this.folders.get(folderName)
  }

  /** What must not change in a cluster at rest: the ledger, the state of the folder, and the records of its groups. */
  get versions(): Set<string> {
    const { ledger, vault } = this.components
    const groups = [...(vault()?.records.local() ?? [])].filter(({ key }) => key.startsWith(groupPrefix))
    const others = [`the ledger at ${ledger.heads()}`, `the folder at ${this.folder?.state.root}`]
    return new Set([...others, ...groups.map(({ key, context }) => `${key} at ${context}`)])
  }

  /** What this machine's ledger says about a machine's access to the private folder. */
  levelOf(peer: PeerId = this.#ports.signer.self): Level {
    const { state } = this.components.ledger
    const [id] = state.folders.keys()
    return id === undefined ? 'none' : levelIn(state, id, peer)
  }

  async share(role: Role): Promise<void> {
    const wish = { ...wishOf(role), keepMs }
    await this.folders.createPrivate(wish, ({ folders, id }) => folders.share({ ...wish, id }))
  }

  async open(role: Role): Promise<void> {
    await this.#limited((signal) => this.folders.join({ ...wishOf(role), signal }))
  }

  async sharePlain(): Promise<void> {
    await this.folders.share({ name: plainName, path: undefined, mode: 'both', keepMs })
  }

  /** Makes the block a file of the plain folder, a pin, or the value of a name. */
  async addPlain(kind: 'file' | 'pin' | 'name', name: string, block: Block): Promise<void> {
    const { pins, names } = this.components
    const dag = { name, root: block.cid, blocks: [block], sizeBytes: block.bytes.byteLength }
    const wish = { copies: 6, elsewhere: false, endsAfterMs: undefined }
    if (kind === 'file') await this.put(name, block.bytes, plainName)
    else if (kind === 'name') await names.set(name, block.cid.toString())
    else await pinDag({ store: this.store, pins, clock: this.#ports.clock }, dag, wish)
  }

  /** The bytes must fit into one block. */
  put(path: string, bytes: Uint8Array, name: string = folderName): Promise<void> {
    return this.#write(name, async ({ store, state }) => {
      const block = Block.of(codecs.raw, bytes)
      using lease = store.lease('put into a folder')
      await using writer = store.writer(lease)
      await writer.put(block)
      await writer.flush()
      const sizes = { sizeBytes: bytes.byteLength, dagBytes: bytes.byteLength }
      const mtimeMs = Math.round(this.#ports.clock.nowMs())
      await state.put([
        { names: path.split('/'), item: { type: 'file', cid: block.cid, ...sizes, mode: 0o644, mtimeMs } },
      ])
    })
  }

  delete(path: string): Promise<void> {
    return this.#write(folderName, ({ state }) => state.put([{ names: path.split('/'), item: undefined }]))
  }

  /** Fetches blocks of the private folder without storing them. */
  read(blocks: readonly CID[]): Promise<void> {
    return this.#limited(async (signal) => {
      const { fetcher } = (await this.folders.privateOf(folderName, { signal }))!
      await using session = fetcher.session(blocks[0]!, undefined, { signal })
      await Promise.all(blocks.map((cid) => session.get(cid, { signal })))
    })
  }

  async purge(): Promise<number> {
    // The name of a folder that was never granted is not known here. Typed nevertheless, it is looked up as a plain folder.
    if (this.folders.private.all().length === 0) throw new Error('the folder is not known here')
    return await this.#limited((signal) => this.folders.history.purge(folderName, [], signal))
  }

  setAccess(peer: PeerId, level: Level): Promise<boolean> {
    return this.#limited(async (signal) => {
      const folder = await this.folders.privateOf(folderName, { signal })
      if (!folder) throw new Error('the folder is not known here')
      return await setAccess(this.components, folder, { peer, level, signal })
    })
  }

  async scrub(): Promise<void> {
    const { problems } = await this.store.verify()
    if (problems.length > 0) for (const pins of [this.components.pins, this.components.vault()?.pins]) pins?.mend()
  }

  leave(): Promise<void> {
    return leaveCluster(this.components, this.#ports.clock, {})
  }

  forget(peer: PeerId): Promise<void> {
    return this.components.members.forget(peer)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.close()
  }

  #write(name: string, change: (folder: OpenFolder) => Promise<unknown>): Promise<void> {
    return this.#limited(async (signal) => void (await this.folders.write(name, signal, change)))
  }

  #limited<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withDeadline(this.#ports.clock, deadlineMs, 'an operation', work)
  }
}

function wishOf(role: Role): { name: string; path: string | undefined; mode: 'both'; lean?: true } {
  return {
    name: folderName,
    path: hasDirectory(role) ? sharedPath : undefined,
    mode: 'both',
    ...(isLean(role) && { lean: true }),
  }
}

/** With the network key alone a machine can neither check a proof of membership nor read broadcasts. */
function withoutSecret(ports: MachinePorts): MachinePorts {
  return {
    ...ports,
    admission: { proof: () => sha256(Buffer.from(ports.name)), proves: () => false },
    broadcast: { publish: async () => 0, subscribe: () => () => {} },
  }
}

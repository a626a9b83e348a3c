// The program of a simulated machine: a `LocalPeer`, plus helpers for user actions that take several calls. Checkers
// may also inspect its components. Some helpers bypass the public operations.

import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { DagSizes } from '../../../content/files/read/dag-sizes.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { groupPrefix, pinPrefix } from '../../../content/pins/pin.ts'
import type { Store } from '../../../content/store/open.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { levelIn } from '../../../network/rights/state.ts'
import { Operations } from '../../../peer/ground/in-flight.ts'
import { DamagedPins } from '../../../peer/ground/pins/damaged-pins.ts'
import type { PinningDeps } from '../../../peer/ground/pins/pinning-deps.ts'
import { pinContent } from '../../../peer/ground/pins/pins.ts'
import { UnsentLinks } from '../../../peer/ground/pins/unsent-links.ts'
import { waitForCopies } from '../../../peer/ground/pins/wait-for-copies.ts'
import { assemble, type Components } from '../../../peer/node/assemble.ts'
import { leaveCluster } from '../../../peer/node/leave-cluster.ts'
import type { Online } from '../../../peer/node/online.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import { OffloadingWriter } from '../../../peer/operations/offloading.ts'
import type { MachinePorts, SimulatedPeer } from '../cluster.ts'
import type { Leaving } from '../faults.ts'
import type { Dag } from '../pins/content.ts'
import { leafMostBytes } from '../pins/content.ts'
import { type LocalPeerOptions, type Started, startLocalPeer } from './environment.ts'
import type { Bug } from './injected-bugs.ts'

export type Peer = SimulatedPeer<PeerProgram>
export type Level = ReturnType<typeof levelIn>

/**
 * How a machine uses a folder, which is unrelated to its role as a member. `whole`: all files are in a directory and in
 * the store. `lean`: the files are only in the directory. `partial`: only the subdirectory `selected` is synced.
 * `bare`: the folder is open without a directory. `holder`: the machine only stores copies, and never opens the folder.
 */
export type Role = 'whole' | 'lean' | 'partial' | 'bare' | 'holder'

export interface FolderSpec {
  name: string
  /** The path of the folder's directory, which is the same on all machines. */
  root: string
  isPrivate?: boolean
}

export interface ProgramOptions extends Pick<LocalPeerOptions, 'disks' | 'admission' | 'doors' | 'onAlert'> {
  copies?: number
  /** The size limit of a group. Larger content is divided into several groups. */
  groupBytes?: number | undefined
  rowsInMemory?: number | undefined
  /** Wraps the dependencies of the pins component, to observe its calls. */
  watch?: Bug['pins']
  /** Replaces the simulator's default settings, which have short periods. */
  settings?: LocalPeerOptions['settings'] | undefined
  bug?: Bug | undefined
  /** Called at each start, before the folders are opened. */
  onComponents?: (components: Components) => void
}

/** The directory that a partial machine selects. */
export const selected = 'd'
/** The size limit of a group. It must fit the largest simulated block. */
export const groupBytes = leafMostBytes
/** The `repair.grace` setting: a holder that is offline for longer is replaced. */
export const graceMs = 40_000
/** The timeout of `call`. It is below `longTimerMs` in ../clock.ts, so that skipping time does not expire it. */
const deadlineMs = 44_000

export const programOf = ({ run }: Peer): PeerProgram => run!.program!

export async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes
}

export class PeerProgram implements Leaving {
  readonly peer: LocalPeer
  readonly online: Online
  /** The original components, not wrapped by an injected bug. */
  readonly components: Components
  readonly store: Store
  readonly #clock: Clock
  readonly #sizes = new DagSizes()
  readonly #damagedPins: DamagedPins
  #bug: Bug | undefined

  private constructor({ peer, online, store }: Started, components: Components, ports: MachinePorts) {
    const { clock, random, log } = ports

    this.peer = peer
    this.online = online
    this.components = components
    this.store = store
    this.#clock = clock

    const operations = new Operations()
    this.#damagedPins = new DamagedPins({ store, linksOf, operations, isMember: () => true, clock, random, log })
  }

  static async start(ports: MachinePorts, options: ProgramOptions): Promise<PeerProgram> {
    const { copies = 3, rowsInMemory, bug, watch, onComponents, disks, admission, doors, onAlert } = options
    const pinSettings = { groupBytes: options.groupBytes ?? groupBytes, rowsInMemory, trashMs: 60_000 }
    const spoil: Bug['pins'] = (deps) => {
      const watched = watch?.(deps) ?? deps
      return bug?.pins?.(watched) ?? watched
    }

    let components: Components | undefined
    const started = await startLocalPeer(ports, {
      disks,
      admission,
      doors,
      onAlert,
      settings: options.settings ?? { copies, 'repair.grace': graceMs, 'repair.concurrency': 4 },
      async assemble(real, settings) {
        components = await assemble({ ...real, spoil }, { ...settings, ...pinSettings })
        onComponents?.(components)
        return bug?.components?.(components) ?? components
      },
    })

    const program = new PeerProgram(started, components!, ports)
    program.#bug = bug
    program.#injectFolderBug()
    return program
  }

  /** Makes this member commit its own writes to buckets, as it does with large objects. The simulated ones are small. */
  stopForwarding(): void {
    const { objects } = this.online
    if (!objects) return

    const committerOf = objects.committerOf.bind(objects)
    objects.committerOf = (folder) => Object.defineProperty(committerOf(folder), 'mayForward', { value: false })
  }

  get epoch(): string {
    return this.components.members.view().epoch
  }

  get isLeaving(): boolean {
    const { members } = this.components
    return members.member(members.self)?.state === 'leaving'
  }

  /** The key and version of each record of a pin or group, plain or private. */
  get recordVersions(): string[] {
    const { records, vault } = this.components
    const all = [...records.local(), ...(vault()?.records.local() ?? [])]
    const pins = all.filter(({ key }) => key.startsWith(groupPrefix) || key.startsWith(pinPrefix))
    return pins.map(({ key, context }) => `${key} at ${context}`)
  }

  folderOf({ name }: Pick<FolderSpec, 'name'>): OpenFolder | undefined {
    return this.online.folders?.get(name)
  }

  /** What this machine's ledger says about a machine's access to the private folder. */
  levelOf(peer: PeerId = this.components.members.self): Level {
    const { state } = this.components.ledger
    const [id] = state.folders.keys()
    return id === undefined ? 'none' : levelIn(state, id, peer)
  }

  /** Runs operations under a deadline, as `--timeout` does. */
  call<T>(work: (peer: LocalPeer, options: { signal: AbortSignal }) => Promise<T>): Promise<T> {
    return withDeadline(this.#clock, deadlineMs, 'an operation', (signal) => work(this.peer, { signal }))
  }

  async share({ name, root, isPrivate }: FolderSpec, role: Role, keepMs: number): Promise<void> {
    const { folders } = this.peer
    const options = { keepMs, private: isPrivate }
    if (role === 'bare') {
      await folders.create(name, options)
      return
    }

    await folders.share(root, { ...options, name, lean: role === 'lean' })
    this.#injectFolderBug()
    if (role === 'partial') await folders.select(name, { only: [selected] })
  }

  async open({ name, root }: FolderSpec, role: Role): Promise<void> {
    const local = { lean: role === 'lean', only: role === 'partial' ? [selected] : undefined }
    // `bare` bypasses the public operations, which open a folder without a directory only as a side effect of a write.
    await this.call<unknown>(({ folders }, options) =>
      role === 'bare'
        ? this.online.folders!.join({ ...options, name, path: undefined, mode: 'both' })
        : folders.open(name, root, { ...options, ...local }),
    )
    this.#injectFolderBug()
  }

  /** Changes the machine's role, in an order that never makes it `whole` in between. */
  async configure({ name }: FolderSpec, role: Role): Promise<void> {
    const { folders } = this.peer
    const only = role === 'partial' ? [selected] : ['.']

    if (role === 'lean') await folders.set(name, { lean: true })
    await folders.select(name, { only })
    if (role !== 'lean') await folders.set(name, { lean: false })
  }

  async put({ name }: Pick<FolderSpec, 'name'>, path: string, bytes: Uint8Array): Promise<void> {
    await this.call(({ folders }, options) => folders.put(name, path, streamOf(bytes), options))
  }

  /** Reads versions of files. Returns the message of the first error, or undefined on success. */
  readAll({ name }: FolderSpec, files: readonly { path: string; cid: CID }[]): Promise<string | undefined> {
    const reading = this.call(({ folders }, options) => {
      const reads = files.map(({ path, cid }) =>
        Array.fromAsync(folders.read(name, path, { ...options, cid: `${cid}` })),
      )
      return Promise.all(reads)
    })
    return reading.then(() => undefined, sentenceOf)
  }

  /** Stores a DAG's blocks, and then pins it. The public `add` cannot make blocks as small as a simulation's. */
  async pin(
    { root, blocks, sizeBytes }: Dag,
    request: { copies: number; offload: boolean; expiresMs?: number },
  ): Promise<void> {
    using lease = this.store.lease('add')
    await using writer = this.store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush()

    if (request.offload) await pinContent(this.#pinningDeps, root, request, { dagBytes: sizeBytes })
    else await this.peer.pinAdd(`${root}`, request)
  }

  /** Stores and pins small content as the public `add` does, in one transaction. */
  async add({ root, blocks, sizeBytes: dagBytes }: Dag, copies: number): Promise<void> {
    using lease = this.store.lease('add')
    await using writer = this.store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await pinContent(this.#pinningDeps, root, { copies }, { dagBytes, writer })
  }

  /** The first half of `add --offload`: publishes each group as soon as it is full, and keeps no copy. */
  async stream({ root, blocks, sizeBytes: dagBytes }: Dag, copies: number): Promise<void> {
    const builder = this.components.pins.pool.builder({ copies, offload: true, setBytes: () => dagBytes })
    const writer = new OffloadingWriter({ ...this.#pinningDeps, builder, collect: () => this.peer.gc() })
    try {
      for (const block of blocks) await writer.put(block)
      await writer.flush()
      await writer.finish()
      const streamed = writer.isStreaming ? builder : undefined
      await pinContent(this.#pinningDeps, root, { copies, offload: true }, { dagBytes, streamed })
    } catch (error) {
      await builder.abandon()
      throw error
    } finally {
      await writer.close()
    }
  }

  /** The second half of `add --offload`: releases this machine's copy once others have theirs. */
  async offload(root: CID, copies: number): Promise<void> {
    await this.call((_, options) => waitForCopies(this.#pinningDeps, root, { copies, offload: true }, options))
  }

  /**
   * Leaves the cluster. Bypasses the public operation, which would also found a new cluster, because a simulated
   * machine may rejoin the old one.
   */
  leave(): Promise<void> {
    return leaveCluster(this.components, this.#clock, {})
  }

  /** Forgets a member, even one that seems alive. Bypasses the public operation, which would refuse that. */
  forget(peer: PeerId): Promise<void> {
    return this.components.members.forget(peer)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.peer[Symbol.asyncDispose]()
  }

  #injectFolderBug(): void {
    for (const open of this.online.folders?.all() ?? []) this.#bug?.folder?.(open)
  }

  get #pinningDeps(): PinningDeps & { store: Store } {
    return {
      store: this.store,
      servedContent: this.components.servedContent,
      sizes: this.#sizes,
      unsentLinks: new UnsentLinks(this.store),
      damagedPins: this.#damagedPins,
      components: this.components,
      clock: this.#clock,
      copies: this.peer.settings.copies,
    }
  }
}

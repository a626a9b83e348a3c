// A folder that is open on this machine: its state, its disk, and what passes between this machine and the others. Each machine tells
// the CID of its state in a record of its own; the others fetch what differs and join it with theirs.

import type { CID } from 'multiformats/cid'
import type { FindingInfo } from '../../api/findings.ts'
import { withDeadline } from '../../base/abort.ts'
import type { Activity } from '../../base/activity.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { runWorkers, type Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { CoreError } from '../../core/block.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { FetchOptions, FetchSession, Lease, Membership } from '../../core/ports.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { Arrival, untilListed } from './arrival.ts'
import { FoldersError } from '../errors.ts'
import { GitRepairer } from '../git/repairer.ts'
import { HeadPublisher } from '../heads/publisher.ts'
import { HeadSubscriber, type MergeGaps } from '../heads/subscriber.ts'
import { noDisk, pausedDisk } from './idle-disks.ts'
import { folderLimits } from '../limits.ts'
import type { State } from '../map/types.ts'
import { OfflineFiles } from '../offline/offline-files.ts'
import { dropOfflineRoots } from '../offline/roots.ts'
import { keepsOf, type OpenFolderOptions } from '../registry/open-options.ts'
import type { Head } from '../registry/records.ts'
import type { ReplicationDeps } from '../replication/types.ts'
import { FolderReplication } from '../replication/replication.ts'
import { Retention, type RetentionDeps } from '../versions/retention.ts'
import { selectionKeeper } from './selection-keeper.ts'

import { SnapshotParts } from '../snapshots/parts.ts'
import type { SnapshotsDeps } from '../snapshots/types.ts'

import type { Headroom } from '../space/headroom.ts'

import { SharedState, type StateDeps } from '../state/state.ts'
import { StateLookup } from '../state/lookup.ts'
import { keptState } from '../state/roots.ts'
import type { DiskOptions, FolderDisk, FolderState } from '../types.ts'
import { isDiskWriter, Writers } from '../state/writers.ts'

export type BeforeSnapshot = (folder: OpenFolder, signal: AbortSignal) => Promise<FindingInfo[]>

export interface OpenFolderDeps
  extends ActivityDeps,
    Omit<StateDeps, 'sources' | 'isSafe'>,
    ReplicationDeps,
    RetentionDeps,
    Pick<SnapshotsDeps, 'random'> {
  openDisk: (state: FolderState, options: DiskOptions) => Promise<FolderDisk>
  /** What people call this machine now. */
  machine: () => string
  /** What this machine may do with the folders; default: write. It does not change while they are open. */
  access?: 'write' | 'read' | 'none'
  headroom?: Headroom
  beforeSnapshot?: BeforeSnapshot | undefined
  /** Called when the folder has another state, or its disk has stopped or gone on. */
  onNews?: () => void
  random: Random
  clock: Clock
  log: Log
}

const revokedText = 'this machine no longer has access to it; its files and its later changes stay on this disk only'

/** The ID under which a view keeps its state. */
export const viewStateId = (id: string): string => `view-${id}`

export class OpenFolder implements AsyncDisposable {
  readonly options: OpenFolderOptions
  readonly state: SharedState
  /** The store through which the folder's blocks are read and written. */
  readonly store: OpenFolderDeps['store']
  readonly access: NonNullable<OpenFolderDeps['access']>
  /** Without a directory it keeps the selected files in the store. */
  readonly disk: FolderDisk
  readonly retention: Retention
  readonly arrival: Arrival
  readonly writers: Writers
  readonly replication: FolderReplication
  /** Snapshots and mass changes. */
  readonly kept: SnapshotParts
  /** The members know the folder. Undefined while they have not been asked; in another cluster they do not. */
  isKnown: boolean | undefined
  /** Of its state and records. Its directory becomes idle separately. */
  readonly activity: Activity | undefined
  isClosed = false
  readonly #closeListeners = new Set<() => void>()
  readonly #deps: OpenFolderDeps
  readonly #heads: Map<PeerId, Head>
  readonly #scope: Scope
  readonly #subscriber: HeadSubscriber
  readonly #publisher: HeadPublisher
  /** All ids under which the folder has been shared. */
  readonly #ids = new Set<string>()

  private constructor(
    deps: OpenFolderDeps,
    options: OpenFolderOptions,
    parts: Pick<OpenFolder, 'state' | 'disk' | 'arrival' | 'writers'> & { heads: Map<PeerId, Head>; scope: Scope },
  ) {
    this.#deps = deps
    this.options = options
    this.state = parts.state
    this.store = deps.store
    this.access = deps.access ?? 'write'
    this.disk = parts.disk
    this.arrival = parts.arrival
    this.writers = parts.writers
    this.retention = new Retention(deps, options)
    this.state.keepMs = () => Math.min(options.keepMs, this.retention.keepMs)
    this.#heads = parts.heads
    this.#scope = parts.scope
    this.activity = deps.activities && this.#scope.use(deps.activities.members.dependent())
    this.state.onChange(() => this.activity?.note())
    this.#subscriber = new HeadSubscriber(deps, this, parts.heads, this.#ids)
    this.replication = this.#scope.use(new FolderReplication(this, deps))
    this.kept = this.#scope.use(new SnapshotParts(deps, this))
    this.#publisher = this.#scope.use(new HeadPublisher(deps, this))
  }

  /** `isNew`: it is being shared right now, so no other machine has a state of it. `before`: the same folder with its last options. */
  static async open(
    deps: OpenFolderDeps,
    options: OpenFolderOptions,
    ids: readonly string[],
    { isNew = false, before }: { isNew?: boolean; before?: OpenFolder } = {},
  ): Promise<OpenFolder> {
    await using scope = new Scope()
    const heads = new Map(before?.others.map((head) => [head.peer, head]))
    const sources = () => peersOf(deps.membership, heads.values())
    let folder: OpenFolder | undefined
    const isSafe = async (state: State) => (await folder?.replication.isSafe(state)) ?? false
    const writers = before?.writers.reopened(options) ?? new Writers(deps, options)
    if (isNew) writers.confirm()
    const id = options.isView ? viewStateId(options.id) : options.id
    const state = await SharedState.open(
      { ...deps, sources, isSafe },
      { ...options, id, writers, keeps: keepsOf(options) },
    )
    scope.defer(() => state.close())
    const hasScanned = state.done !== undefined || state.state.vector.keys().some((one) => isDiskWriter(options, one))
    const hasArrived = before !== undefined && before.options.path !== undefined && before.arrival.isComplete
    const arrival = new Arrival(deps.clock, isNew || hasScanned || hasArrived)
    const shared = new StateLookup(state, options.id, arrival, async (how) =>
      isNew ? undefined : untilListed(deps, folder!, how),
    )
    const { path, isPaused } = options
    const mode = (deps.access ?? 'write') === 'write' ? options.mode : 'receive'
    const room = deps.headroom?.roomOf(options.id)
    const keeper = selectionKeeper(deps, state, options)
    state.followsRenames = mode !== 'receive' && !options.isView
    const activity = deps.activities && scope.use(deps.activities.disks.dependent())
    const diskParts = { shared, keeper, room, activity, passed: deps.pins.passed }
    const opened =
      path === undefined
        ? !options.only
          ? noDisk
          : scope.use(new OfflineFiles({ ...deps, state, sources, room, keeper }, options))
        : scope.use(await deps.openDisk(state, { ...options, ...diskParts, mode, path, id: options.writer }))
    if (path !== undefined || !options.only) await dropOfflineRoots(deps.store.pins, id)
    const disk = deps.access === 'none' ? pausedDisk(opened, revokedText) : isPaused ? pausedDisk(opened) : opened
    const parts = { state, disk, heads, arrival, writers, scope: scope.move() }
    folder = new OpenFolder(deps, options, parts)
    folder.isKnown = before?.isKnown
    folder.follow([options.id, ...ids])
    if (isNew) await folder.#publishRules()
    if (!options.isView && deps.access !== 'none') folder.#start(activity)
    return folder
  }

  get headroom(): Headroom | undefined {
    return this.#deps.headroom
  }

  get isPrivate(): boolean {
    return isPrivateId(this.options.id)
  }

  /** 0.2.0 forgets versions only while others say that it is as late as it believes. */
  get needsDailyHead(): boolean {
    return this.#subscriber.isOwnHeadWrong || this.#deps.pins.pool.upgrades.mayLackForm3
  }

  get delaysGroups(): boolean {
    return this.replication.pushes.delaysGroups
  }

  get self(): PeerId {
    return this.#deps.membership.self
  }

  /** What the other machines said last. */
  get others(): Head[] {
    return othersOf(this.#deps.membership, this.#heads.values())
  }

  isAway(peer: PeerId): boolean {
    return this.#deps.membership.member(peer)?.liveness === 'dead'
  }

  /** All ids under which the folder has been shared. */
  get ids(): readonly string[] {
    return [...this.#ids]
  }

  /** Others have shared the same folder under these ids. */
  follow(ids: readonly string[]): void {
    for (const id of ids) {
      if (this.#ids.has(id)) continue
      this.#ids.add(id)
      this.activity?.note()
      this.kept.follow(id)
      this.#scope.defer(
        this.#deps.records.onHead(id, (peer, head) => {
          this.activity?.note()
          this.#subscriber.heard(peer, head)
        }),
      )
      this.#scope.defer(
        this.#deps.records.onRetention(id, () => {
          this.activity?.note()
          this.#subscriber.askSoon()
        }),
      )
    }
  }

  /** Fetches blocks of the folder under the caller's lease. */
  session(root: CID, lease: Lease, options: FetchOptions): FetchSession {
    const { fetcher, membership } = this.#deps
    return fetcher.session(root, lease, { ...options, hints: peersOf(membership, this.#heads.values()) })
  }

  /** Reads the other machines' heads and the retention period again. */
  refresh(signal: AbortSignal): Promise<void> {
    return this.#subscriber.ask(signal)
  }

  /** The cluster's records; those of a private folder are encrypted. */
  get records(): OpenFolderDeps['records']['access'] {
    return this.#deps.records.access
  }

  /** Merges the newest states that can be reached, unless a directory follows them anyway. Throws FOLDER_PAUSED if there is none. */
  async catchUp(signal: AbortSignal): Promise<void> {
    const { path, isPaused, isView, id } = this.options
    if (isPaused || path !== undefined || this.access === 'none') return
    // This machine may have been the last to close the folder.
    const closed = isView ? keptState(this.#deps.store.pins, id) : undefined
    if (closed) await this.state.join(closed, { signal })
    await this.#subscriber.catchUp(signal)
  }

  /** Machines whose first files have not been heard of yet. */
  async unheard(signal: AbortSignal): Promise<PeerId[]> {
    return this.state.cid ? [] : await this.arrival.awaited(this.#deps, this.options.name, signal)
  }

  /** Merges the newest states that can be reached, also beside a directory. */
  mergeHeads(signal: AbortSignal): Promise<MergeGaps> {
    return this.#subscriber.catchUpFully(signal)
  }

  /** Takes in the pending changes of its directory and its mounts, and returns those that a snapshot would lack. */
  async beforeSnapshot(signal: AbortSignal): Promise<FindingInfo[]> {
    return (await this.#deps.beforeSnapshot?.(this, signal)) ?? []
  }

  /** Merges what the others have published, and publishes it. False if this machine has no state in groups although others do. */
  async takeOver(signal: AbortSignal): Promise<boolean> {
    await this.mergeHeads(signal)
    if (!this.state.cid) return true
    const wait = (signal: AbortSignal): Promise<void> => this.replication.untilFetchable(signal)
    await withDeadline(this.#deps.clock, folderLimits.copiesStalledMs, 'grouping', wait, { signal }).catch(() => {})
    await this.publishNow(signal)
    return Boolean(this.replication.head().grouped)
  }

  /** Throws FOLDER_PAUSED if the user has paused it, and ROLE_REFUSED if this machine may not change it. */
  requireRunning(): void {
    this.activity?.note()
    const { name, isPaused } = this.options
    if (this.access === 'none') throw new CoreError('ROLE_REFUSED', `the folder '${name}': ${revokedText}`)
    if (this.access === 'read') throw new CoreError('ROLE_REFUSED', `this machine can only read the folder '${name}'`)
    if (isPaused)
      throw new FoldersError('FOLDER_PAUSED', `the folder '${name}' is paused here; 'potluck folder resume' resumes it`)
  }

  /** Gives the other machines a moment to learn of the present state. Never throws. */
  publish(): Promise<void> {
    return this.#publisher.flush()
  }

  /** Publishes the present head without the usual delay. Throws what writing a record throws. */
  async publishNow(signal: AbortSignal): Promise<void> {
    await this.#publisher.step(signal, { isUrgent: true })
  }

  /** Calls back when it is closed, perhaps to be opened with other options. The returned function stops that. */
  onClose(listener: () => void): () => void {
    this.#closeListeners.add(listener)
    return () => void this.#closeListeners.delete(listener)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isClosed = true
    for (const listener of this.#closeListeners) listener()
    await this.replication.pushes[Symbol.asyncDispose]()
    await this.#scope.close()
  }

  /** A machine that opens the folder right after it was shared must find its ignore rules. */
  async #publishRules(): Promise<void> {
    this.isKnown = true
    try {
      await this.disk.prepare?.()
      await this.#publisher.step(new AbortController().signal)
    } catch (error) {
      // The workers retry, and report the failure in the status.
      this.#deps.log.debug(`the ignore rules of ${this.options.name} are not published yet: ${sentenceOf(error)}`)
    }
  }

  /** The head reports the disk's status, which the publisher seldom polls. */
  #reporting(worker: Worker): Worker {
    const report = (): void => this.#publisher.wake()
    return { ...worker, step: (signal) => worker.step(signal).finally(report) }
  }

  #start(diskActivity: Activity | undefined): void {
    const { name, mode, path, isPaused } = this.options
    const repairing =
      mode === 'receive' || this.access !== 'write' || path === undefined
        ? []
        : [new GitRepairer({ ...this.#deps, state: this.state }, name)]
    const ofDisk = this.disk.workers.map((worker) =>
      this.#reporting(path === undefined ? worker : this.arrival.delaying(worker)),
    )
    const active = isPaused ? [] : [...this.replication.workers, ...this.kept.workers, ...repairing]
    runWorkers(this.#scope, { ...this.#deps, activity: this.activity }, [this.#subscriber, this.#publisher, ...active])
    if (!isPaused)
      runWorkers(this.#scope, { ...this.#deps, activity: path === undefined ? this.activity : diskActivity }, ofDisk)
  }
}

/** On a machine that has left or was forgotten nobody counts, whatever it had. */
function othersOf(membership: Membership, heads: Iterable<Head>): Head[] {
  const isMember = (peer: PeerId) => (membership.member(peer)?.state ?? 'left') !== 'left'
  return Array.from(heads).filter(({ peer, isClosed }) => peer !== membership.self && isMember(peer) && !isClosed)
}

/** Those that told these heads and can be asked. */
export function peersOf(membership: Membership, heads: Iterable<Head>): PeerInfo[] {
  const members = Array.from(heads).flatMap(({ peer }) => membership.member(peer) ?? [])
  return members
    .filter(({ peer, liveness }) => peer !== membership.self && liveness !== 'dead')
    .map(({ peer, addresses }) => ({ peer, addresses }))
}

// A folder that is open on this machine: its state, its disk, and what passes between this machine and the others. Each machine tells
// the CID of its state in a record of its own; the others fetch what differs and join it with theirs.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { Scope } from '../base/scope.ts'
import { type StepResult, type Worker, WorkerLoop } from '../base/worker.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import type { Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { Arrival } from './arrival.ts'
import { GitRepairer } from './git/repairer.ts'
import { writerPrefix } from './map/entries.ts'
import type { State } from './map/types.ts'
import type { Head } from './records.ts'
import { FolderReplication, type ReplicationDeps } from './replication.ts'
import { Retention, type RetentionDeps } from './retention.ts'
import { SharedState, type StateDeps } from './state.ts'
import { StateLookup } from './state-lookup.ts'
import type { DiskOptions, FolderDisk, FolderState } from './types.ts'

export interface OpenFolderDeps extends Omit<StateDeps, 'sources' | 'isSafe'>, ReplicationDeps, RetentionDeps {
  openDisk: (state: FolderState, options: DiskOptions) => Promise<FolderDisk>
  /** What people call this machine now. */
  machine: () => string
  clock: Clock
  log: Log
}

/** What this machine keeps of a folder that is open. */
export interface OpenFolderOptions extends Omit<DiskOptions, 'id'> {
  name: string
  /** Of the folder. */
  id: string
  keepMs: number
  writer: string
  author: string | undefined
}

export class OpenFolder implements AsyncDisposable {
  readonly options: OpenFolderOptions
  readonly state: SharedState
  readonly disk: FolderDisk
  readonly retention: Retention
  readonly arrival: Arrival
  readonly replication: FolderReplication
  /** The members know the folder. Undefined while they have not been asked; in another cluster they do not. */
  isKnown: boolean | undefined
  readonly #deps: OpenFolderDeps
  readonly #heads: Map<PeerId, Head>
  readonly #scope: Scope
  readonly #hearing: Hearing
  /** All ids under which the folder has been shared. */
  readonly #ids = new Set<string>()

  private constructor(
    deps: OpenFolderDeps,
    options: OpenFolderOptions,
    parts: { state: SharedState; disk: FolderDisk; heads: Map<PeerId, Head>; scope: Scope; arrival: Arrival },
  ) {
    this.#deps = deps
    this.options = options
    this.state = parts.state
    this.disk = parts.disk
    this.arrival = parts.arrival
    this.retention = new Retention(deps, options)
    this.#heads = parts.heads
    this.#scope = parts.scope
    this.#hearing = new Hearing(deps, this, parts.heads, this.#ids)
    this.replication = this.#scope.use(new FolderReplication(this, deps))
  }

  /** `isNew`: it is being shared right now, so no other machine has a state of it. */
  static async open(
    deps: OpenFolderDeps,
    options: OpenFolderOptions,
    ids: readonly string[],
    { isNew = false } = {},
  ): Promise<OpenFolder> {
    await using scope = new Scope()
    const heads = new Map<PeerId, Head>()
    const sources = () => peersOf(deps.membership, heads.values())
    let folder: OpenFolder | undefined
    const isSafe = async (state: State) => (await folder?.replication.isSafe(state)) ?? false
    // The random tail identifies the writer; the name before it follows when the machine is renamed.
    const tail = (options.author ?? options.writer).replace(/^.*~/, '~')
    const author = () => writerPrefix(deps.machine()) + tail
    const state = await SharedState.open({ ...deps, sources, isSafe }, { ...options, author })
    scope.defer(() => state.close())
    const hasScanned = state.done !== undefined || state.state.vector.has(author())
    const arrival = new Arrival(deps.clock, isNew || hasScanned)
    const shared = new StateLookup(state, options.id, arrival)
    const disk = scope.use(await deps.openDisk(state, { ...options, id: options.writer, shared }))
    const parts = { state, disk, heads, arrival, scope: scope.move() }
    folder = new OpenFolder(deps, options, parts)
    folder.follow([options.id, ...ids])
    const telling = new Telling(deps, folder)
    if (isNew) await folder.#publishRules(telling)
    folder.#start(telling)
    return folder
  }

  get self(): PeerId {
    return this.#deps.membership.self
  }

  /** What the other machines said last. */
  get others(): Head[] {
    return othersOf(this.#deps.membership, this.#heads.values())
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
      this.#scope.defer(this.#deps.records.onHead(id, (peer, head) => this.#hearing.heard(peer, head)))
      this.#scope.defer(this.#deps.records.onRetention(id, () => this.#hearing.askSoon()))
    }
  }

  /** Reads the other machines' heads and the retention period again. */
  refresh(signal: AbortSignal): Promise<void> {
    return this.#hearing.ask(signal)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close()
  }

  /** A machine that opens the folder right after it was shared must find its ignore rules. */
  async #publishRules(telling: Telling): Promise<void> {
    this.isKnown = true
    try {
      await this.disk.prepare?.()
      await telling.step(new AbortController().signal)
    } catch (error) {
      // The workers retry, and report the failure in the status.
      this.#deps.log.debug(`the ignore rules of ${this.options.name} are not published yet: ${sentenceOf(error)}`)
    }
  }

  #start(telling: Telling): void {
    const { clock, log } = this.#deps
    const { name, mode } = this.options
    const repairing = mode === 'receive' ? [] : [new GitRepairer({ ...this.#deps, state: this.state }, name)]
    const ofDisk = this.disk.workers.map((worker) => this.arrival.delaying(worker))
    for (const worker of [this.#hearing, telling, ...this.replication.workers, ...repairing, ...ofDisk]) {
      const loop = new WorkerLoop({ worker, clock, log })
      loop.start()
      this.#scope.defer(() => loop.stop())
    }
  }
}

/** On a machine that has left or was forgotten nobody counts, whatever it had. */
function othersOf(membership: Membership, heads: Iterable<Head>): Head[] {
  const isMember = (peer: PeerId) => (membership.member(peer)?.state ?? 'left') !== 'left'
  return Array.from(heads).filter(({ peer }) => peer !== membership.self && isMember(peer))
}

/** Those that told these heads and can be asked. */
export function peersOf(membership: Membership, heads: Iterable<Head>): PeerInfo[] {
  const members = Array.from(heads).flatMap(({ peer }) => membership.member(peer) ?? [])
  return members
    .filter(({ peer, liveness }) => peer !== membership.self && liveness !== 'dead')
    .map(({ peer, addresses }) => ({ peer, addresses }))
}

/** Takes in the states of the others. */
class Hearing implements Worker {
  readonly name: string
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder
  readonly #heads: Map<PeerId, Head>
  readonly #ids: ReadonlySet<string>
  /** By machine, the state that was taken in last. */
  readonly #joined = new Map<PeerId, string>()
  #keptAtMs = Number.NEGATIVE_INFINITY
  #isAskDue = false
  #askedAtMs = Number.NEGATIVE_INFINITY
  #failure: string | undefined
  #wake = () => {}

  constructor(deps: OpenFolderDeps, folder: OpenFolder, heads: Map<PeerId, Head>, ids: ReadonlySet<string>) {
    this.name = `hearing of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#heads = heads
    this.#ids = ids
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#failure ?? `knows what ${this.#joined.size} other machines have told`
  }

  /** Who has closed the folder says nothing of it: what comes from now on is not there. */
  heard(peer: PeerId, head: Head | undefined): void {
    if (peer === this.#deps.membership.self) return
    if (head) this.#heads.set(peer, head)
    else this.#heads.delete(peer)
    this.#wake()
  }

  askSoon(): void {
    this.#isAskDue = true
    this.#wake()
  }

  async ask(signal: AbortSignal): Promise<void> {
    const { records } = this.#deps
    const silent = new Set(this.#heads.keys())
    for (const id of this.#ids)
      for (const head of await records.heads(id, { signal })) {
        silent.delete(head.peer)
        this.heard(head.peer, head)
      }
    // Who cannot be asked now may have it open all the same.
    for (const peer of silent)
      for (const id of this.#ids) if (await records.hasClosed(id, peer, { signal })) this.heard(peer, undefined)
    await this.#folder.retention.refresh(this.#ids, { signal })
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { arrival, state } = this.#folder
    const result = await this.#joinAll(signal)
    if (arrival.isComplete) return result
    const isExpected =
      this.#folder.others.length > 0 || (await this.#deps.records.kept(this.#ids, { signal })).length > 0
    if (arrival.afterRound({ hasState: state.cid !== undefined, isExpected })) return result
    this.#isAskDue = true
    this.#keptAtMs = Number.NEGATIVE_INFINITY
    return { next: 'later', delayMs: isExpected ? times.folderAgainMs : times.folderFirstStateMs }
  }

  async #joinAll(signal: AbortSignal): Promise<StepResult> {
    const { clock, log, membership } = this.#deps
    // News may have been missed: while somebody seems to lack something it is asked more often.
    const isCalm = () =>
      this.#folder.others.every(({ root, files }) => files === 0 && `${root}` === this.#folder.state.root)
    if (
      this.#isAskDue ||
      clock.monotonicMs() - this.#askedAtMs >= (isCalm() ? times.folderHeadsEveryMs : times.folderAgainMs)
    ) {
      this.#isAskDue = false
      await this.ask(signal)
      this.#askedAtMs = clock.monotonicMs()
    }
    this.#failure = undefined
    const isAway = (peer: PeerId) => membership.member(peer)?.liveness !== 'alive'
    const heads = [...this.#heads.values()].sort((a, b) => Number(isAway(a.peer)) - Number(isAway(b.peer)))
    for (const { peer, root, machine } of heads) {
      // The search for an absent machine's state is slow, and the first scan need not wait for it.
      if (isAway(peer) && this.#folder.state.cid) this.#folder.arrival.complete()
      if (this.#joined.get(peer) === root.toString()) continue
      try {
        await this.#folder.state.join(root, { signal })
        this.#joined.set(peer, root.toString())
      } catch (error) {
        signal.throwIfAborted()
        this.#failure = `what ${machine} has told cannot be had now: ${sentenceOf(error)}`
        log.debug(this.#failure)
      }
    }
    if (this.#failure || this.#heads.size === 0) await this.#joinKept(signal)
    return { next: 'later', delayMs: this.#failure || !isCalm() ? times.folderAgainMs : times.folderHeadsEveryMs }
  }

  /** A machine may be lost with its last change, or all have closed the folder: what members keep of it is there all the same. */
  async #joinKept(signal: AbortSignal): Promise<void> {
    const { records, clock, log } = this.#deps
    // Each that nobody has takes as long as a search, and news wait meanwhile.
    if (clock.monotonicMs() - this.#keptAtMs < times.folderHeadsEveryMs) return
    for (const root of await records.kept(this.#ids, { signal }))
      await this.#folder.state.join(root, { signal }).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`what members keep of a folder cannot be had now: ${sentenceOf(error)}`)
      })
    this.#keptAtMs = clock.monotonicMs()
  }
}

/** Tells the others which state this machine has, and what it lacks. */
class Telling implements Worker {
  readonly name: string
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder
  #told = ''
  #toldRoot: CID | undefined
  /** Since when it has had something to tell that can wait. */
  #waitingSinceMs: number | undefined
  #wake = () => {}

  constructor(deps: OpenFolderDeps, folder: OpenFolder) {
    this.name = `telling of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    folder.state.onChange(() => this.#wake())
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#told === '' ? 'nothing has been told yet' : 'the others are told of every change'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { state, options, disk } = this.#folder
    const { records, membership, clock } = this.#deps
    const root = state.cid
    const on = disk.status()
    const { files, bytes, why } = on.missing
    const trouble = on.why ?? on.failure
    const replica = this.#folder.replication.head()
    // Once a day anyway: versions are forgotten only while others say that it is as late as this machine believes.
    const day = Math.floor(clock.nowMs() / times.folderForgetEveryMs)
    const now = JSON.stringify([root?.toString(), files, bytes, why, trouble, replica, day])
    // What is in it is nobody's business in a cluster that does not know it.
    if (root && now !== this.#told && this.#folder.isKnown) {
      const waitMs = this.#waitMs(root)
      if (waitMs > 0) return { next: 'later', delayMs: waitMs }
      const machine = writerPrefix(this.#deps.machine())
      const atMs = Math.max(0, Math.round(clock.nowMs()))
      const head = { root, machine, atMs, files, bytes, why, trouble, ...replica }
      await records.tell(options.id, { peer: membership.self, ...head }, { signal })
      this.#told = now
      this.#toldRoot = root
    }
    this.#waitingSinceMs = undefined
    return { next: 'later', delayMs: times.folderEchoMs }
  }

  /** A state that nobody has told of does not wait. */
  #waitMs(root: CID): number {
    const isKnown = [this.#toldRoot, ...this.#folder.others.map((head) => head.root)].some((told) => told?.equals(root))
    if (!isKnown) return 0
    const nowMs = this.#deps.clock.monotonicMs()
    this.#waitingSinceMs ??= nowMs
    return this.#waitingSinceMs + times.folderEchoMs - nowMs
  }
}

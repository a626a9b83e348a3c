// Publishes this machine's head for a folder: which state it has, and what its disk lacks. A head that would only repeat a state
// which the others have is withheld until somebody lists the heads, the members change, or the folder rests.
import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import type { Activity } from '../../base/activity.ts'
import type { Clock } from '../../base/clock.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import type { Pushes } from '../replication/pushes.ts'
import type { SharedState } from '../state/state.ts'
import type { FolderDisk } from '../types.ts'

interface Deps {
  records: FolderRecords
  membership: Membership
  machine: () => string
  onNews?: () => void
  clock: Clock
}

interface Folder {
  readonly options: { name: string; id: string }
  readonly state: SharedState
  readonly activity?: Activity | undefined
  readonly disk: FolderDisk
  readonly replication: {
    head(): Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes'>
    readonly pushes: Pick<Pushes, 'delaysHead' | 'due' | 'checkpoint'>
    onGrouped(listener: () => void): void
    untilFetchable(signal: AbortSignal): Promise<void>
  }
  readonly others: readonly Head[]
  readonly isKnown: boolean | undefined
  /** The head is published once a day even if it has not changed. */
  readonly needsDailyHead: boolean
}

export class HeadPublisher extends WakeableWorker {
  readonly name: string
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #turns = new Turns()
  #isClosed = false
  #told = ''
  #noted = ''
  #notedAtMs = 0
  #day = 0
  /** The last state that this machine, or another one before it, has published. */
  #toldRoot: CID | undefined
  #toldGrouped: Head['grouped']
  #toldAtMs = Number.NEGATIVE_INFINITY
  /** Since when it has had something to tell that can wait. */
  #waitingSinceMs: number | undefined
  #withheldSinceMs: number | undefined
  /** What the last head said apart from its states. */
  #toldFacts = ''
  readonly #stops: (() => void)[]

  constructor(deps: Deps, folder: Folder) {
    super()
    this.name = `telling of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    folder.state.onChange(() => this.wake())
    folder.replication.onGrouped(() => this.wake())
    const { pushes } = folder.replication
    pushes.due.add(() => this.wake())
    this.#stops = [
      deps.records.beforeListingHeads(folder.options.id, () => this.#prepareListing()),
      deps.membership.onChange(() => void this.#publishWithheld()),
    ]
  }

  status(): string {
    return this.#told === '' ? 'nothing has been told yet' : 'the others are told of every change'
  }

  step(signal: AbortSignal, { isUrgent = false } = {}): Promise<StepResult> {
    return this.#turns.run(() => this.#publish(signal, isUrgent))
  }

  /** Publishes a change at once, so that the next read on another machine finds it. If that fails, the worker retries. */
  async flush(): Promise<void> {
    const publish = async (signal: AbortSignal): Promise<void> => {
      await this.#folder.replication.untilFetchable(signal)
      await this.step(signal)
    }
    await withDeadline(this.#deps.clock, folderLimits.publishMs, 'publishing a head', publish).catch(() => {})
  }

  /** A head published after this could undo the closing of the folder. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const stop of this.#stops) stop()
    await this.#publishWithheld()
    this.#isClosed = true
    await this.#turns.run(async () => {})
  }

  /** The head of a private folder names its grouped state, which the checkpoint changes. */
  async #prepareListing(): Promise<void> {
    const { pushes } = this.#folder.replication
    await Promise.all([this.#publishWithheld(), pushes.checkpoint()])
    if (this.#hasGroupedNews) await this.#publishWithheld()
  }

  get #hasGroupedNews(): boolean {
    return this.#told !== '' && this.#folder.replication.head().grouped?.equals(this.#toldGrouped) === false
  }

  /** Never throws. If it fails, the worker retries. */
  async #publishWithheld(): Promise<void> {
    const { replication, state, isKnown } = this.#folder
    // The last run may have ended while it withheld one. A view never takes a step, and has no head.
    const isFirst = this.#noted !== '' && this.#told === '' && state.cid !== undefined && isKnown === true
    const isWithheld = this.#withheldSinceMs !== undefined || replication.pushes.delaysHead
    if (!isFirst && !isWithheld && !this.#hasGroupedNews) return
    this.#withheldSinceMs = Number.NEGATIVE_INFINITY
    const publish = (signal: AbortSignal): Promise<StepResult> =>
      abortable(this.step(signal, { isUrgent: true }), signal)
    await withDeadline(this.#deps.clock, folderLimits.publishMs, 'publishing a head', publish).catch(() => {})
    this.wake()
  }

  async #publish(signal: AbortSignal, isUrgent: boolean): Promise<StepResult> {
    if (this.#isClosed) return { next: 'never' }
    const { state, options, disk } = this.#folder
    const { records, membership, clock } = this.#deps
    const root = state.cid
    const on = disk.status()
    const { files, bytes, why } = on.missing
    const trouble = on.why ?? on.failure
    const replica = { ...this.#folder.replication.head(), ...(on.state === 'scanning' && { isScanning: true }) }
    if (this.#told === '' || this.#folder.needsDailyHead)
      this.#day = Math.floor(clock.nowMs() / times.folderForgetEveryMs)
    const facts = JSON.stringify([files, bytes, why, trouble, { ...replica, grouped: !replica.grouped }, this.#day])
    const now = `${root} ${replica.grouped} ${facts}`
    if (now !== this.#noted) {
      this.#notedAtMs = clock.monotonicMs()
      this.#folder.activity?.note()
      this.#deps.onNews?.()
    }
    this.#noted = now
    // Each step of the disk's workers wakes this one, but writes and scans go on between steps.
    const isQuiet = on.state === 'watching' && !on.isWriting && !this.#folder.needsDailyHead
    const pollMs = isQuiet ? times.folderRootMs : times.folderEchoMs
    // What is in it is nobody's business in a cluster that does not know it.
    if (root && now !== this.#told && this.#folder.isKnown) {
      const waitMs = isUrgent ? 0 : this.#waitMs(replica.grouped ?? root, facts === this.#toldFacts)
      if (waitMs > 0) return { next: 'later', delayMs: Math.min(waitMs, pollMs) }
      const machine = writerPrefix(this.#deps.machine())
      const atMs = Math.max(0, Math.round(clock.nowMs()))
      const head = { root, machine, atMs, files, bytes, why, trouble, ...replica }
      await records.tell(options.id, { peer: membership.self, ...head }, { signal })
      this.#told = now
      this.#toldFacts = facts
      this.#toldGrouped = replica.grouped
      this.#toldAtMs = clock.monotonicMs()
      this.#toldRoot = replica.grouped ?? root
    }
    this.#waitingSinceMs = this.#withheldSinceMs = undefined
    const isUntold = now !== this.#told && root !== undefined
    return whileActive(isUntold ? times.folderEchoMs : pollMs, { unless: isUntold })
  }

  /** A state that nobody has told of does not wait, unless it is one of a series of commits. */
  #waitMs(root: CID, hasSameFacts: boolean): number {
    const { others, options, replication } = this.#folder
    const mayWithhold =
      others.every(({ acceptsPushes }) => acceptsPushes !== undefined) &&
      this.#deps.records.listsOwnHead(options.id, this.#deps.membership.self)
    if (others.some((head) => head.root.equals(root))) this.#toldRoot = root
    const isKnown = root.equals(this.#toldRoot) || (mayWithhold && replication.pushes.delaysHead)
    const nowMs = this.#deps.clock.monotonicMs()
    if (!isKnown) return this.#folder.state.isCommitted ? this.#toldAtMs + folderLimits.committedHeadMs - nowMs : 0
    if (mayWithhold && hasSameFacts) {
      this.#waitingSinceMs = undefined
      this.#withheldSinceMs ??= nowMs
      return (
        Math.min(this.#withheldSinceMs + folderLimits.checkpointMs, this.#notedAtMs + folderLimits.headQuietMs) - nowMs
      )
    }
    this.#waitingSinceMs ??= nowMs
    return this.#waitingSinceMs + times.folderEchoMs - nowMs
  }
}

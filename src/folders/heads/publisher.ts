// Publishes this machine's *head* for a folder: the record that says which state it has, and what its disk lacks.
// A head that would only repeat a state that other machines have is *withheld* until somebody lists the heads, the
// members change, the folder stops changing, or `checkpointMs` has passed.
//
// In a private folder, a head names a second state, `grouped`: the last one that was added to the folder's replicated
// groups, and so the last one that other machines can fetch. A head's *facts* are its fields apart from these states.

import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { Membership } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import { editsIn } from '../state/writers.ts'
import { isCrowd } from './crowd.ts'
import { HeadDelay } from './head-delay.ts'
import { NextHead, type Reading } from './next-head.ts'
import type { PublishedFolder } from './published-folder.ts'

interface Deps {
  log: Log
  records: FolderRecords
  membership: Membership
  machine: () => string
  onNews?: () => void
  clock: Clock
}

/** A head that this process has published. */
interface PublishedHead extends Pick<Reading, 'facts' | 'fingerprint'> {
  grouped: Head['grouped']
  /** How many states this machine had created itself by then (`state.authored`). */
  authored: number
  /** The monotonic time of the publication. */
  atMs: number
}

export class HeadPublisher extends WakeableWorker {
  readonly name: string
  readonly #deps: Deps
  readonly #folder: PublishedFolder
  readonly #turns = new Turns()
  #isClosed = false
  #lastHead: PublishedHead | undefined
  /** The fingerprint at the last step, and the monotonic time at which it changed. Undefined before the first step. */
  #lastChange: { fingerprint: string; atMs: number } | undefined
  readonly #nextHead: NextHead
  readonly #delay: HeadDelay
  readonly #stops: (() => void)[]

  constructor(deps: Deps, folder: PublishedFolder) {
    super()
    this.name = `telling of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#nextHead = new NextHead(deps, folder)
    this.#delay = new HeadDelay(deps, folder)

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
    return this.#lastHead ? 'publishes changes to the other machines' : 'no state has been published yet'
  }

  step(signal: AbortSignal, { isUrgent = false } = {}): Promise<StepResult> {
    return this.#turns.run(() => this.#publish(signal, isUrgent))
  }

  /** Publishes a change at once, so that the next read on another machine finds it. On failure, the worker retries. */
  async flush(): Promise<void> {
    const publish = async (signal: AbortSignal): Promise<void> => {
      await this.#folder.replication.untilFetchable(signal)
      await this.step(signal)
    }
    await withDeadline(this.#deps.clock, folderLimits.publishMs, 'publishing a head', publish).catch(
      logged(this.#deps.log, 'publish the state of a folder'),
    )
  }

  /** Waits for a running publication and prevents further ones, which could make a closed folder appear open again. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const stop of this.#stops) stop()
    await this.#publishWithheld()
    this.#isClosed = true
    await this.#turns.run(async () => {})
  }

  /**
   * Brings the published head up to date before heads are listed. It may publish twice: a private folder's head names
   * the last state that was added to the groups, and `pushes.checkpoint` may add a later state.
   */
  async #prepareListing(): Promise<void> {
    const { pushes } = this.#folder.replication
    await Promise.all([this.#publishWithheld(), pushes.checkpoint()])
    if (this.#hasGroupedNews) await this.#publishWithheld()
  }

  /** True if a private folder has another `grouped` state than the last head named. */
  get #hasGroupedNews(): boolean {
    if (!this.#lastHead) return false

    const { grouped } = this.#folder.replication.head()
    if (!grouped) return false

    return !grouped.equals(this.#lastHead.grouped)
  }

  /** Publishes a withheld head now. Never throws; after a failure, the worker retries. */
  async #publishWithheld(): Promise<void> {
    const { replication, state, isKnown } = this.#folder

    // Treat this run's first head as withheld, since the previous process may have exited while withholding it. A view
    // (a folder opened only for reading) has no head: it never runs a step of this worker.
    const hasRunStep = this.#lastChange !== undefined
    const isFirst = hasRunStep && !this.#lastHead && state.cid !== undefined && isKnown === true
    const isWithheld = this.#delay.isWithholding || replication.pushes.delaysHead
    if (!isFirst && !isWithheld && !this.#hasGroupedNews) return

    this.#delay.expireWithholding()
    const publish = (signal: AbortSignal): Promise<StepResult> =>
      abortable(this.step(signal, { isUrgent: true }), signal)
    await withDeadline(this.#deps.clock, folderLimits.publishMs, 'publishing a head', publish).catch(
      logged(this.#deps.log, 'publish the state of a folder'),
    )
    this.wake()
  }

  async #publish(signal: AbortSignal, isUrgent: boolean): Promise<StepResult> {
    if (this.#isClosed) return { next: 'never' }

    const reading = this.#nextHead.read({ isFirst: !this.#lastHead })
    const { root, replica, facts, fingerprint } = reading
    this.#note(fingerprint)

    // Poll more often while the disk is busy. Each step of the disk's workers wakes this worker, but writes and scans
    // also make progress between steps.
    const { rootMs: slowPollMs, echoMs: fastPollMs } = folderLimits
    const mayPollSlowly = reading.isDiskQuiet && !this.#folder.needsDailyHead
    const pollMs = mayPollSlowly ? slowPollMs : fastPollMs

    // Reveal nothing to a cluster that does not know the folder.
    if (root && fingerprint !== this.#lastHead?.fingerprint && this.#folder.isKnown) {
      const hasSameFacts = facts === this.#lastHead?.facts
      const timing = { hasSameFacts, publishedMs: this.#lastHead?.atMs, changedMs: this.#lastChange!.atMs }
      const waitMs = isUrgent ? 0 : this.#delay.schedule(replica.grouped ?? root, timing)
      if (waitMs > 0) return { next: 'later', delayMs: Math.min(waitMs, pollMs) }
      await this.#writeHead(root, reading, signal)
    }

    this.#delay.reset()

    // While a state is unpublished, keep polling even if the peer is idle.
    const isUnpublished = fingerprint !== this.#lastHead?.fingerprint && root !== undefined
    return isUnpublished ? { next: 'later', delayMs: fastPollMs } : whileActive(pollMs)
  }

  async #writeHead(root: CID, { disk, replica, facts, fingerprint }: Reading, signal: AbortSignal): Promise<void> {
    const { state, options } = this.#folder
    const { records, membership, clock } = this.#deps

    const machine = writerPrefix(this.#deps.machine())
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const head = { root, machine, atMs, ...disk, edits: editsIn(state.state.vector), ...replica }
    const { authored } = state
    const isQuiet = facts === this.#lastHead?.facts && this.#needsNoNotification(head)
    await records.publishHead(options.id, { peer: membership.self, ...head }, { signal, isQuiet })

    this.#lastHead = { fingerprint, facts, grouped: replica.grouped, authored, atMs: clock.monotonicMs() }
    this.#delay.notePublished(replica.grouped ?? root)
  }

  /** Reports a change of the state or the facts to those who follow the folder's activity. */
  #note(fingerprint: string): void {
    if (fingerprint === this.#lastChange?.fingerprint) return

    const atMs = this.#deps.clock.monotonicMs()
    this.#folder.activity?.note()
    this.#deps.onNews?.()
    this.#lastChange = { fingerprint, atMs }
  }

  /**
   * True if no watcher needs the head: its state came from machines that are still there to announce it, and nobody
   * waits for this machine's copy. The readers of a private folder do wait for each other's `grouped`.
   */
  #needsNoNotification({ keeps, grouped }: Pick<Head, 'keeps' | 'grouped'>): boolean {
    const { others, state } = this.#folder
    if (!isCrowd(others.length)) return false

    const mayBeAwaited = keeps !== 'nothing' || grouped !== undefined
    if (mayBeAwaited) return false

    const hasOwnChanges = state.authored !== this.#lastHead?.authored
    if (hasOwnChanges) return false

    const isAnnounced = others.some(({ root }) => root.equals(state.cid))
    return isAnnounced || others.every(({ peer }) => this.#deps.membership.member(peer)?.liveness === 'alive')
  }
}

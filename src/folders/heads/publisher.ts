// Publishes this machine's head for a folder: which state it has, and what its disk lacks. A head that would only
// repeat a state that other machines have is withheld until somebody lists the heads, the members change, the folder
// stops changing, or `checkpointMs` has passed.
//
// A head's *facts* are its fields apart from its states. In a private folder, a head also names the `grouped` state:
// the last one that was added to the folder's replicated groups, and so the last one that other machines can fetch.

import type { CID } from 'multiformats/cid'
import { abortable, withDeadline } from '../../base/abort.ts'
import type { Activity } from '../../base/activity.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import { writerPrefix } from '../map/entries.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import type { Pushes } from '../replication/pushes.ts'
import type { SharedState } from '../state/state.ts'
import { editsIn } from '../state/writers.ts'
import type { FolderDisk } from '../types.ts'
import { committedHeadIntervalMs, isCrowd } from './crowd.ts'

interface Deps {
  log: Log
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
  readonly completeness: { readonly isFirstScan: boolean }
  readonly replication: {
    head(): Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes'>
    readonly pushes: Pick<Pushes, 'delaysHead' | 'due' | 'checkpoint'>
    onGrouped(listener: () => void): void
    untilFetchable(signal: AbortSignal): Promise<void>
  }
  readonly others: readonly Head[]
  /** Whether the cluster knows the folder. */
  readonly isKnown: boolean | undefined
  /** True if the head must be published once a day even if it has not changed. */
  readonly needsDailyHead: boolean
}

/** What the next head would say. */
interface Reading {
  root: CID | undefined
  /** What the disk lacks, and why. */
  disk: Pick<Head, 'files' | 'bytes' | 'why' | 'trouble'>
  /** The fields that describe this machine's copy. */
  replica: Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes' | 'isScanning' | 'isFirstScan'>
  facts: string
  /** The states and the facts. A head is due when this changes. */
  fingerprint: string
  isDiskQuiet: boolean
}

export class HeadPublisher extends WakeableWorker {
  readonly name: string
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #turns = new Turns()
  #isClosed = false
  /** The fingerprint (state and facts) of the last published head; empty before the first. */
  #publishedFingerprint = ''
  /** The fingerprint at the last step, and the monotonic time at which it changed. */
  #notedFingerprint = ''
  #notedAtMs = 0
  /** The day number that is part of the facts. */
  #day = 0
  /** The latest of this machine's states that is known to be published, by this machine or another. */
  #publishedRoot: CID | undefined
  #publishedGrouped: Head['grouped']
  #publishedAtMs = Number.NEGATIVE_INFINITY
  /** When a change that is not urgent began to wait. */
  #waitingSinceMs: number | undefined
  /** When a head that only repeats a published state began to be withheld. */
  #withheldSinceMs: number | undefined
  /** The fields of the last head, apart from its states. */
  #publishedFacts = ''
  /** The value of `state.authored` at the last head. */
  #publishedAuthored = 0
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
    return this.#publishedFingerprint === ''
      ? 'no state has been published yet'
      : 'publishes changes to the other machines'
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

  get #hasGroupedNews(): boolean {
    return (
      this.#publishedFingerprint !== '' &&
      this.#folder.replication.head().grouped?.equals(this.#publishedGrouped) === false
    )
  }

  /** Publishes a withheld head now. Never throws; after a failure, the worker retries. */
  async #publishWithheld(): Promise<void> {
    const { replication, state, isKnown } = this.#folder

    // Treat this run's first head as withheld, since the previous process may have exited while withholding it. A view
    // (a folder opened only for reading) has no head: it never runs this worker, so it has noted no fingerprint.
    const isFirst =
      this.#notedFingerprint !== '' && this.#publishedFingerprint === '' && state.cid !== undefined && isKnown === true
    const isWithheld = this.#withheldSinceMs !== undefined || replication.pushes.delaysHead
    if (!isFirst && !isWithheld && !this.#hasGroupedNews) return

    // Make the head overdue, so that any further step publishes it too.
    this.#withheldSinceMs = Number.NEGATIVE_INFINITY
    const publish = (signal: AbortSignal): Promise<StepResult> =>
      abortable(this.step(signal, { isUrgent: true }), signal)
    await withDeadline(this.#deps.clock, folderLimits.publishMs, 'publishing a head', publish).catch(
      logged(this.#deps.log, 'publish the state of a folder'),
    )
    this.wake()
  }

  async #publish(signal: AbortSignal, isUrgent: boolean): Promise<StepResult> {
    if (this.#isClosed) return { next: 'never' }

    const reading = this.#read()
    const { root, replica, facts, fingerprint } = reading
    this.#note(fingerprint)

    // Poll more often while the disk is busy. Each step of the disk's workers wakes this worker, but writes and scans
    // also make progress between steps.
    const pollMs = reading.isDiskQuiet && !this.#folder.needsDailyHead ? folderLimits.rootMs : folderLimits.echoMs

    // Reveal nothing to a cluster that does not know the folder.
    if (root && fingerprint !== this.#publishedFingerprint && this.#folder.isKnown) {
      const waitMs = isUrgent ? 0 : this.#waitMs(replica.grouped ?? root, facts === this.#publishedFacts)
      if (waitMs > 0) return { next: 'later', delayMs: Math.min(waitMs, pollMs) }
      await this.#writeHead(root, reading, signal)
    }

    this.#waitingSinceMs = undefined
    this.#withheldSinceMs = undefined

    const isUnpublished = fingerprint !== this.#publishedFingerprint && root !== undefined
    return whileActive(isUnpublished ? folderLimits.echoMs : pollMs, { unless: isUnpublished })
  }

  #read(): Reading {
    const root = this.#folder.state.cid
    const diskStatus = this.#folder.disk.status()
    const { files, bytes, why } = diskStatus.missing
    const trouble = diskStatus.why ?? diskStatus.failure

    const replica: Reading['replica'] = { ...this.#folder.replication.head() }
    if (diskStatus.state === 'scanning') replica.isScanning = true
    if (this.#folder.completeness.isFirstScan) replica.isFirstScan = true

    // The day is part of the facts, so that a head that must be published daily counts as changed.
    if (this.#publishedFingerprint === '' || this.#folder.needsDailyHead)
      this.#day = Math.floor(this.#deps.clock.nowMs() / times.folderForgetEveryMs)
    // The grouped state itself is no fact, only whether there is one.
    const replicaFacts = { ...replica, grouped: !replica.grouped }
    const facts = JSON.stringify([files, bytes, why, trouble, replicaFacts, this.#day])

    const fingerprint = `${root} ${replica.grouped} ${facts}`
    const isDiskQuiet = diskStatus.state === 'watching' && !diskStatus.isWriting
    return { root, disk: { files, bytes, why, trouble }, replica, facts, fingerprint, isDiskQuiet }
  }

  async #writeHead(root: CID, { disk, replica, facts, fingerprint }: Reading, signal: AbortSignal): Promise<void> {
    const { state, options } = this.#folder
    const { records, membership, clock } = this.#deps

    const machine = writerPrefix(this.#deps.machine())
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const head = { root, machine, atMs, ...disk, edits: editsIn(state.state.vector), ...replica }
    const { authored } = state
    const isQuiet = facts === this.#publishedFacts && this.#isEcho(head)
    await records.publishHead(options.id, { peer: membership.self, ...head }, { signal, isQuiet })

    this.#publishedAuthored = authored
    this.#publishedFingerprint = fingerprint
    this.#publishedFacts = facts
    this.#publishedGrouped = replica.grouped
    this.#publishedAtMs = clock.monotonicMs()
    this.#publishedRoot = replica.grouped ?? root
  }

  /** Reports a change of the state or the facts to those who follow the folder's activity. */
  #note(fingerprint: string): void {
    if (fingerprint !== this.#notedFingerprint) {
      this.#notedAtMs = this.#deps.clock.monotonicMs()
      this.#folder.activity?.note()
      this.#deps.onNews?.()
    }
    this.#notedFingerprint = fingerprint
  }

  /**
   * True if no watcher needs the head: its state came from machines that are still there to announce it, and nobody
   * waits for this machine's copy. The readers of a private folder do wait for each other's `grouped`.
   */
  #isEcho({ keeps, grouped }: Pick<Head, 'keeps' | 'grouped'>): boolean {
    const { others, state } = this.#folder
    if (!isCrowd(others.length) || keeps !== 'nothing' || grouped !== undefined) return false
    if (state.authored !== this.#publishedAuthored) return false

    const isAnnounced = others.some(({ root }) => root.equals(state.cid))
    return isAnnounced || others.every(({ peer }) => this.#deps.membership.member(peer)?.liveness === 'alive')
  }

  /**
   * How long to delay the head. There are three cases:
   * - Other machines do not have the state. It is published at once, unless it is part of a series of commits.
   * - They have it, from another head or a direct push (replication/pushes.ts), and the facts are unchanged. The head
   *   is withheld, if all of them run a release that allows that.
   * - Otherwise the head waits briefly, so that further changes can join it.
   */
  #waitMs(root: CID, hasSameFacts: boolean): number {
    const { others, options, replication } = this.#folder
    const mayWithhold =
      others.every(({ acceptsPushes }) => acceptsPushes !== undefined) &&
      this.#deps.records.listsOwnHead(options.id, this.#deps.membership.self)

    if (others.some((head) => head.root.equals(root))) this.#publishedRoot = root
    const isPublishedAlready = root.equals(this.#publishedRoot) || (mayWithhold && replication.pushes.delaysHead)
    const nowMs = this.#deps.clock.monotonicMs()
    if (!isPublishedAlready) {
      if (!this.#folder.state.isCommitted) return 0
      return this.#publishedAtMs + committedHeadIntervalMs(others.length) - nowMs
    }

    if (mayWithhold && hasSameFacts) {
      this.#waitingSinceMs = undefined
      this.#withheldSinceMs ??= nowMs
      const checkpointDueMs = this.#withheldSinceMs + folderLimits.checkpointMs
      const quietDueMs = this.#notedAtMs + folderLimits.headQuietMs
      return Math.min(checkpointDueMs, quietDueMs) - nowMs
    }

    this.#waitingSinceMs ??= nowMs
    return this.#waitingSinceMs + folderLimits.echoMs - nowMs
  }
}

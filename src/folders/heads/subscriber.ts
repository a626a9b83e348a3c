// Follows the heads that other machines publish for a folder, and merges their states into this machine's. A *head*
// announces a machine's latest state. Heads arrive as notifications, and are also polled in case one was missed.
//
// There are two ways in: the worker merges in the background (`step`), and a caller that needs the latest state now
// uses `catchUp`. Both read heads with `HeadReader`, merge with `StateMerger`, and note the result in `MergeProgress`.

import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { folderLimits } from '../limits.ts'
import type { Head } from '../registry/records.ts'
import { EarlierStates } from './earlier-states.ts'
import { HeadReader } from './head-reader.ts'
import { hasLeft, isAway, isInStep, isUngrouped } from './head-status.ts'
import { MergeProgress } from './merge-progress.ts'
import { PollSchedule } from './poll-schedule.ts'
import { StateMerger } from './state-merger.ts'
import type { Deps, Folder } from './subscriber-deps.ts'

/** What a merge of all heads has missed. */
export interface MergeGaps {
  /** Members that did not answer the listing of heads. Dead ones count only if that made it inconclusive. */
  unreached: PeerId[]
  /** Members whose state could not be fetched. */
  unmerged: PeerId[]
  /** Online machines that are still scanning their directory. */
  scanning: PeerId[]
}

export class HeadSubscriber extends WakeableWorker {
  readonly name: string
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #heads: Map<PeerId, Head>
  readonly #progress = new MergeProgress()
  readonly #schedule: PollSchedule
  readonly #reader: HeadReader
  readonly #merger: StateMerger
  /** By former member, the monotonic time at which its state is looked for again. */
  readonly #formerDueMs = new Map<PeerId, number>()
  /** States that this machine has published itself. After a rollback of its disk, they have writes that it lacks. */
  readonly #ownEarlierStates: EarlierStates
  /** Why a merge failed in the worker's last round. */
  #failure: string | undefined

  /** `ids`: all IDs under which the folder has been shared. */
  constructor(deps: Deps, folder: Folder, heads: Map<PeerId, Head>, ids: ReadonlySet<string>) {
    super()
    this.name = `hearing of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#heads = heads
    this.#ownEarlierStates = new EarlierStates(deps)
    this.#schedule = new PollSchedule(deps, folder)
    this.#reader = new HeadReader(deps, folder, {
      heads,
      ids,
      progress: this.#progress,
      schedule: this.#schedule,
      ownEarlierStates: this.#ownEarlierStates,
    })
    this.#merger = new StateMerger(deps, folder, { ids, progress: this.#progress, reader: this.#reader })
  }

  status(): string {
    return this.#failure ?? `has merged the changes of ${counted(this.#progress.machineCount, 'other machine')}`
  }

  get isOwnHeadWrong(): boolean {
    return this.#reader.isOwnHeadWrong
  }

  get doubt(): Error | undefined {
    return this.#reader.doubt
  }

  get hasListedAll(): boolean {
    return this.#reader.hasListedAll
  }

  /** Records a machine's head. An undefined `head` means that the machine has closed the folder. */
  recordHead(peer: PeerId, head: Head | undefined): void {
    this.#reader.record(peer, head, this.wake)
  }

  /** The head of a machine that is in its first scan, or whose later states have not been merged yet. */
  get firstScanner(): Head | undefined {
    return this.#folder.others.find((head) => this.#progress.lacksFirstScan(head))
  }

  refreshSoon(): void {
    this.#schedule.requestListing()
    this.wake()
  }

  /** Reads the heads and the retention period. Returns false if too few members answered to rely on them. */
  refresh(signal: AbortSignal): Promise<boolean> {
    return this.#reader.refresh(signal, this.wake, new Set())
  }

  /**
   * Merges the newest states that can be fetched. Throws FOLDER_PAUSED if other machines have states, but this one has
   * none and cannot fetch any.
   */
  async catchUp(signal: AbortSignal): Promise<MergeGaps> {
    const { membership } = this.#deps
    const { state } = this.#folder

    // If the listing fails, continue with the local state. Reporting this machine as unreached marks that as a gap.
    const silent = new Set<PeerId>()
    await this.#reader.refresh(signal, this.wake, silent).catch((error: unknown) => {
      if (signal.aborted || !state.cid) throw error
      silent.add(membership.self)
    })

    const heads = this.#reader.mergeableHeads()
    let hasFailed = false
    for (const head of heads) {
      const { peer, root } = head
      const isOffline = this.#isAway(peer)
      if (this.#progress.hasMerged(peer, root)) continue
      // Leave retries for an offline machine to the worker, unless the folder has no state here yet.
      if (isOffline && state.cid && this.#progress.wasUnavailable(head)) continue

      if (await this.#merger.tryMerge(root, { isAway: isOffline, signal })) {
        this.#progress.noteMerged(head)
      } else {
        this.#progress.noteUnavailable(head)
        hasFailed = true
      }
    }

    const gaps = this.#gapsOf(heads, silent)
    if (hasFailed || heads.length === 0) await this.#merger.catchUpFromKept(heads, signal)
    return gaps
  }

  /** `silent`: the members that did not answer the listing of `heads`. */
  #gapsOf(heads: readonly Head[], silent: ReadonlySet<PeerId>): MergeGaps {
    const { membership } = this.#deps
    const isMissed = (head: Head): boolean =>
      this.#progress.wasUnavailable(head) &&
      !this.#progress.hasMerged(head.peer, head.root) &&
      !this.#hasLeft(head.peer)

    return {
      unreached: [...silent].filter((peer) => this.doubt || membership.member(peer)?.liveness !== 'dead'),
      unmerged: heads.filter(isMissed).map(({ peer }) => peer),
      scanning: heads.filter(({ peer, isScanning }) => isScanning && !this.#isAway(peer)).map(({ peer }) => peer),
    }
  }

  /** Like `catchUp`, but also waits briefly for writers of a private folder to put their state into groups. */
  async catchUpFully(signal: AbortSignal): Promise<MergeGaps> {
    const { clock } = this.#deps
    const gaps = await this.catchUp(signal)

    const isAwaited = (head: Head): boolean => this.#isStillGrouping(head)
    const awaited = this.#folder.others.filter(isUngrouped).filter(isAwaited)

    const untilMs = clock.monotonicMs() + folderLimits.copiesStalledMs
    while (awaited.some(isAwaited) && clock.monotonicMs() < untilMs)
      await sleep(clock, folderLimits.copiesPollMs, signal)
    return awaited.length > 0 ? await this.catchUp(signal) : gaps
  }

  /**
   * True while the machine that published this ungrouped head is expected to make its state fetchable soon. That ends
   * when the state arrives here, or when a newer head of the machine names another grouped state.
   */
  #isStillGrouping({ peer, root, grouped, acceptsPushes, isScanning }: Head): boolean {
    const isWorking = acceptsPushes === true && !isScanning && !this.#isAway(peer)
    if (!isWorking) return false

    const hasArrived = this.#folder.state.remote.has(root)
    if (hasArrived) return false

    const groupedNow = this.#heads.get(peer)?.grouped
    return grouped!.equals(groupedNow)
  }

  #hasLeft(peer: PeerId): boolean {
    return hasLeft(this.#deps.membership, peer)
  }

  #isAway(peer: PeerId): boolean {
    return isAway(this.#deps.membership, peer)
  }

  /** Runs one round of merges. Until the folder's first state has arrived (`arrival`), rounds follow more quickly. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { arrival, state, options } = this.#folder
    if (options.isPaused) {
      await this.refresh(signal)
      return whileActive(folderLimits.headsEveryMs)
    }

    const result = await this.#mergeRound(signal)
    if (arrival.isComplete) return result

    const isExpected = this.#folder.others.length > 0 || (await this.#merger.mayBeKept(signal))
    const isWaitOver = arrival.afterRound({ hasState: state.cid !== undefined, isExpected })
    if (isWaitOver) return result

    // The first state is still missing. List the heads again only if none is known: each listed head wakes this worker,
    // which would then loop forever.
    if (this.#heads.size === 0) this.#schedule.requestListing()
    this.#merger.allowKeptMergeNow()
    return { next: 'later', delayMs: isExpected ? folderLimits.retryMs : folderLimits.firstStateMs }
  }

  /** False while a machine seems to be behind. A notification may have been missed, so polls are more frequent. */
  get #isCalm(): boolean {
    const { arrival, others } = this.#folder
    const awaitsFormerMember = !arrival.isComplete && this.#formerDueMs.size > 0
    if (this.#failure || awaitsFormerMember) return false

    return others.every((head) => isInStep(head, this.#folder.state))
  }

  /** One round: polls for heads if that is due, merges what is new, and says when the next round is due. */
  async #mergeRound(signal: AbortSignal): Promise<StepResult> {
    const wake = (): void => this.wake()
    const poll = this.#schedule.duePoll(() => this.#isCalm)
    if (poll === 'sample') await this.#reader.sample(signal, wake)
    const unreached = poll === 'listing' ? await this.#reader.list(signal, wake) : undefined

    this.#failure = undefined
    for (const head of this.#reader.mergeableHeads()) {
      // Let the first scan begin now, instead of after the slow search for an offline machine's state.
      if (this.#isAway(head.peer) && this.#folder.state.cid) this.#folder.arrival.complete()
      if (!this.#isMergeDue(head)) continue

      try {
        await this.#merger.merge(head.root, signal)
        this.#progress.noteMerged(head)
      } catch (error) {
        signal.throwIfAborted()
        this.#noteFailure(head, error)
      }
    }

    const needsFallback = this.#failure || this.#heads.size === 0 || !this.#folder.state.cid
    if (needsFallback) await this.#merger.mergeKept(signal)
    await this.#ownEarlierStates.merge(this.#folder.state, signal)

    // Every member's state is merged, so this machine knows all writes that were made under its writer IDs.
    if (unreached?.size === 0 && this.#hasMergedAll()) {
      this.#folder.writers.confirm()
      this.#reader.isConfirmed = true
    }

    return this.#nextRound()
  }

  /** False if the state is merged already, or if it is a former member's and was searched for in vain recently. */
  #isMergeDue({ peer, root }: Head): boolean {
    if (this.#progress.hasMerged(peer, root)) return false

    const isPostponed = this.#deps.clock.monotonicMs() < (this.#formerDueMs.get(peer) ?? 0)
    return !(isPostponed && this.#hasLeft(peer))
  }

  #noteFailure({ peer, machine }: Head, error: unknown): void {
    const { clock, log } = this.#deps
    this.#failure = `the changes from ${machine} cannot be fetched now: ${sentenceOf(error)}`
    log.debug(this.#failure)
    if (this.#hasLeft(peer)) this.#formerDueMs.set(peer, clock.monotonicMs() + folderLimits.formerHeadMs)
  }

  #nextRound(): StepResult {
    if (this.#failure) return { next: 'later', delayMs: folderLimits.retryMs, idleMs: times.idlePollMs }

    const calmMs = this.#schedule.msUntilNextPoll()
    const delayMs = this.#isCalm ? calmMs : folderLimits.retryMs

    // An idle peer postpones the next round, but not while earlier states of its own are still unmerged.
    return this.#ownEarlierStates.areMerged ? whileActive(delayMs) : { next: 'later', delayMs }
  }

  /**
   * True if all members are online and their states are merged. False without other members, because this machine may
   * have been rolled back to before it joined a cluster.
   */
  #hasMergedAll(): boolean {
    const { membership } = this.#deps
    const others = membership.view().members.filter(({ peer }) => peer !== membership.self)
    const isComplete = others.length > 0 && !others.some(({ peer }) => this.#isAway(peer))
    // An ungrouped state of a private folder counts as unmerged. It cannot be merged until it is added to the groups,
    // and may contain edits that this machine has pushed.
    const hasUngrouped = this.#folder.others.some(isUngrouped)
    return isComplete && !hasUngrouped && !this.#failure && this.#ownEarlierStates.areMerged
  }
}

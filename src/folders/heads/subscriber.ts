// Follows the heads that other machines publish for a folder, and merges their states into this machine's. A *head*
// names a machine's latest state (`root`). In a private folder it also names the last state that others can fetch
// (`grouped`). Heads arrive as notifications, and are listed now and then in case one was missed.
//
// The worker merges in the background (`step`), and a caller that needs the latest state now uses `catchUp`. If a
// head's state cannot be fetched, both fall back on the folder's replication:
// - *kept* states are those that its pins and groups name;
// - *held* states are the last ones that its holders have received completely, which may be older.

import type { CID } from 'multiformats/cid'
import { SharedWork, withDeadline } from '../../base/abort.ts'
import type { Activity } from '../../base/activity.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Arrival } from '../open/arrival.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'
import type { Writers } from '../state/writers.ts'
import type { Retention } from '../versions/retention.ts'
import { isCrowd, listingIntervalMs } from './crowd.ts'
import { EarlierStates } from './earlier-states.ts'

interface Deps {
  records: FolderRecords
  membership: Membership
  clock: Clock
  random: Random
  log: Log
}

interface Folder {
  readonly options: OpenFolderOptions
  readonly state: SharedState
  readonly activity?: Activity | undefined
  readonly arrival: Arrival
  readonly retention: Retention
  readonly others: readonly Head[]
  readonly writers: Writers
  readonly replication: { readonly set: Pick<FolderSet, 'heldStates'> }
  readonly access: 'write' | 'read' | 'none'
  readonly isPrivate: boolean
  readonly mayLag: boolean
}

/** The heads to merge, with `root` set to the state to merge: in a private folder, the last one added to the groups. */
export function mergeable(heads: Iterable<Head>): Head[] {
  const merged = [...heads].filter(({ grouped }) => grouped !== null)
  return merged.map((head) => ({ ...head, root: head.grouped ?? head.root }))
}

/** True if the newest state of a private folder's machine cannot be fetched yet. */
const isUngrouped = ({ root, grouped }: Head): boolean => grouped?.equals(root) === false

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
  /** True if the last listing showed this machine's head as missing, outdated or dated in the future. */
  isOwnHeadWrong = false
  /** Set if the last listing was inconclusive, so that heads may be missing. */
  doubt: Error | undefined
  /** True once a listing was conclusive. */
  hasListedAll = false
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #heads: Map<PeerId, Head>
  /** All IDs under which the folder has been shared. */
  readonly #ids: ReadonlySet<string>
  /** By machine, the last state that was merged. */
  readonly #mergedRoots = new Map<PeerId, string>()
  /**
   * By machine, the last state that `catchUp` could not fetch. While that machine is offline, `catchUp` leaves retries
   * to the worker, unless the folder has no state here yet.
   */
  readonly #unavailable = new Map<PeerId, string>()
  /** By former member, the monotonic time at which its state is looked for again. */
  readonly #formerDueMs = new Map<PeerId, number>()
  /** The machines whose last merged state is from the middle of their first scan. */
  readonly #mergedMidScan = new Set<PeerId>()
  /** Merges in progress, by state. */
  readonly #runningMerges = new Map<string, SharedWork<void>>()
  /** States that this machine has published itself. After a rollback of its disk, they have writes that it lacks. */
  readonly #ownEarlierStates: EarlierStates
  /** When `#mergeKept` last ran. */
  #keptMergedAtMs = Number.NEGATIVE_INFINITY
  /** True once the worker has listed and merged the states of all members, and has called `Writers.confirm`. */
  #isConfirmed = false
  /** Why a merge failed in the worker's last round. */
  #failure: string | undefined

  // The remaining fields decide when the worker reads the heads again (`#duePoll`).
  #isListingDue = false
  /** When the worker last read any heads, and when it last listed them all. */
  #askedAtMs = Number.NEGATIVE_INFINITY
  #listedAtMs = Number.NEGATIVE_INFINITY
  /**
   * The membership event count before the last listing that reached all online members. The notification of a head can
   * have been missed only if the count has changed since.
   */
  #listedEvents: number | undefined

  constructor(deps: Deps, folder: Folder, heads: Map<PeerId, Head>, ids: ReadonlySet<string>) {
    super()
    this.name = `hearing of folder ${folder.options.name}`
    this.#deps = deps
    this.#folder = folder
    this.#heads = heads
    this.#ids = ids
    this.#ownEarlierStates = new EarlierStates(deps)
  }

  status(): string {
    return this.#failure ?? `has merged the changes of ${counted(this.#mergedRoots.size, 'other machine')}`
  }

  /**
   * Records a machine's head. An undefined `head` means that the machine has closed the folder and receives no further
   * changes.
   */
  recordHead(peer: PeerId, head: Head | undefined, wake = this.wake): void {
    if (peer === this.#deps.membership.self) return

    // A scan may end without a further change of the state.
    const hasEndedScan = head !== undefined && !head.isFirstScan
    if (hasEndedScan && this.#hasMerged(peer, head.grouped ?? head.root)) this.#mergedMidScan.delete(peer)

    if (head) this.#heads.set(peer, head)
    else this.#heads.delete(peer)
    if (!this.#folder.options.isPaused) wake()
  }

  /** The head of a machine that is in its first scan, or whose later states have not been merged yet. */
  get firstScanner(): Head | undefined {
    return this.#folder.others.find(({ peer, root, grouped, isFirstScan }) => {
      if (isFirstScan) return true
      return this.#mergedMidScan.has(peer) && !this.#hasMerged(peer, grouped ?? root)
    })
  }

  /** True if `root` is the state of that machine that was merged last. */
  #hasMerged(peer: PeerId, root: CID): boolean {
    return this.#mergedRoots.get(peer) === root.toString()
  }

  #noteMerged({ peer, root, isFirstScan }: Head): void {
    this.#mergedRoots.set(peer, root.toString())
    if (isFirstScan) this.#mergedMidScan.add(peer)
    else this.#mergedMidScan.delete(peer)
  }

  refreshSoon(): void {
    this.#isListingDue = true
    this.wake()
  }

  /**
   * Reads the heads and the retention period. Returns false if too few members answered to rely on them. It calls
   * `wake` for each head that it records, and adds the members that did not answer to `unreached`.
   */
  async refresh(signal: AbortSignal, wake = this.wake, unreached = new Set<PeerId>()): Promise<boolean> {
    const { records, membership } = this.#deps
    const events = this.#folder.activity?.parentEvents

    let ownHead: Head | undefined
    const unlistedPeers = new Set(this.#heads.keys())
    let doubt: Error | undefined
    for (const id of this.#ids) {
      const listed = await records.heads(id, { signal, unreached, onAny: (head) => this.#noteIfOwn(head) })
      if (listed instanceof Inconclusive) doubt = listed.error
      for (const head of acceptPartial(listed)) {
        unlistedPeers.delete(head.peer)
        if (head.peer === membership.self) ownHead ??= head
        this.recordHead(head.peer, head, wake)
      }
    }
    this.doubt = doubt
    this.hasListedAll ||= doubt === undefined

    this.isOwnHeadWrong = !this.#isOwnHeadRight(ownHead)

    // Drop a head that was not listed only if its machine has closed the folder. It may just be unreachable.
    for (const peer of unlistedPeers) {
      for (const id of this.#ids) {
        if (await records.hasClosed(id, peer, { signal })) this.recordHead(peer, undefined, wake)
      }
    }

    await this.#folder.retention.refresh(this.#ids, { signal })

    // The worker needs a listing of its own to confirm the writer IDs. After that, any caller's listing replaces one.
    if (this.#isConfirmed) this.#noteListing(events, unreached)
    return doubt === undefined
  }

  #isOwnHeadRight(head: Head | undefined): boolean {
    if (!head?.root.equals(this.#folder.state.cid)) return false

    const isInFuture = head.atMs > this.#deps.clock.nowMs() + times.folderClockSlackMs
    return !isInFuture
  }

  /** If a listing reached all online members, no head from before `events` can have been missed. */
  #noteListing(events: number | undefined, unreached: ReadonlySet<PeerId>): void {
    const hasReachedAllOnline = unreached.values().every((peer) => this.#isAway(peer))
    if (hasReachedAllOnline) this.#listedEvents = events
  }

  /** Queues the state of a head for merging if this machine has published it. */
  #noteIfOwn({ peer, root, grouped }: Head): void {
    const { access, isPrivate } = this.#folder
    const state = isPrivate ? grouped : root
    if (state && peer === this.#deps.membership.self && access === 'write') this.#ownEarlierStates.note(state)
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
    await this.refresh(signal, this.wake, silent).catch((error: unknown) => {
      if (signal.aborted || !state.cid) throw error
      silent.add(membership.self)
    })

    const heads = this.#headsInOrder()
    let hasFailed = false
    for (const head of heads) {
      const { peer, root } = head
      const isAway = this.#isAway(peer)
      if (this.#hasMerged(peer, root)) continue
      if (isAway && state.cid && this.#wasUnavailable(head)) continue

      if (await this.#tryMerge(root, { isAway, signal })) {
        this.#noteMerged(head)
      } else {
        this.#unavailable.set(peer, root.toString())
        hasFailed = true
      }
    }

    const gaps = this.#gapsOf(heads, silent)
    if (hasFailed || heads.length === 0) await this.#catchUpFromKept(heads, signal)
    return gaps
  }

  /** The fallback of `catchUp`: merges the states that members keep. Throws if states exist, but none has arrived. */
  async #catchUpFromKept(heads: readonly Head[], signal: AbortSignal): Promise<void> {
    const { state, options } = this.#folder
    const kept = await this.#deps.records.kept(this.#ids, { signal }).then(acceptPartial, () => [])
    const held = await this.#heldStates(signal)
    for (const root of [...held, ...kept]) await this.#tryMerge(root, { isAway: true, signal })

    const isEmptyEverywhere = heads.length === 0 && kept.length === 0
    if (state.cid || isEmptyEverywhere) return

    if (this.doubt) throw this.doubt
    const why = `no machine that has the file list of the folder '${options.name}' can be reached`
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  #wasUnavailable({ peer, root }: Head): boolean {
    return this.#unavailable.get(peer) === root.toString()
  }

  /** Merges a state, and returns false if that fails. The search for an offline machine's state is cut short. */
  #tryMerge(root: CID, { isAway, signal }: { isAway: boolean; signal: AbortSignal }): Promise<boolean> {
    const { clock, log } = this.#deps
    const { state, options } = this.#folder
    const merge = (signal: AbortSignal): Promise<void> => this.#merge(root, signal)

    // Without a state a long search is worthwhile, unless the read will fail as inconclusive anyway.
    const isBrief = isAway && (state.cid || this.doubt)
    const merging = isBrief
      ? withDeadline(clock, folderLimits.absentHeadMs, 'fetching a state', merge, { signal })
      : merge(signal)

    return merging.then(
      () => true,
      (error: unknown) => {
        signal.throwIfAborted()
        log.debug(`a state of the folder ${options.name} cannot be fetched: ${sentenceOf(error)}`)
        return false
      },
    )
  }

  /** `silent`: the members that did not answer the listing of `heads`. */
  #gapsOf(heads: readonly Head[], silent: ReadonlySet<PeerId>): MergeGaps {
    const { membership } = this.#deps
    const isMissed = (head: Head): boolean =>
      this.#wasUnavailable(head) && !this.#hasMerged(head.peer, head.root) && !this.#hasLeft(head.peer)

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
    if (!isWorking || this.#folder.state.remote.has(root)) return false

    const groupedNow = this.#heads.get(peer)?.grouped
    return grouped!.equals(groupedNow)
  }

  /** Merges a state. Callers that ask for the same state at the same time share one merge. */
  #merge(root: CID, signal: AbortSignal): Promise<void> {
    const key = root.toString()
    const running = this.#runningMerges.get(key)
    const isRunning = running !== undefined && !running.isOver
    const work = isRunning ? running : new SharedWork((signal) => this.#folder.state.join(root, { signal }))
    this.#runningMerges.set(key, work)

    return work.wait({ signal }).finally(() => {
      if (work.isOver && this.#runningMerges.get(key) === work) this.#runningMerges.delete(key)
    })
  }

  #hasLeft(peer: PeerId): boolean {
    return (this.#deps.membership.member(peer)?.state ?? 'left') === 'left'
  }

  #isAway(peer: PeerId): boolean {
    return this.#deps.membership.member(peer)?.liveness !== 'alive'
  }

  /** The mergeable heads, with online machines first. */
  #headsInOrder(): Head[] {
    return mergeable(this.#heads.values()).sort((a, b) => Number(this.#isAway(a.peer)) - Number(this.#isAway(b.peer)))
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

    const isExpected = this.#folder.others.length > 0 || (await this.#mayBeKept(signal))
    if (arrival.afterRound({ hasState: state.cid !== undefined, isExpected })) return result

    // The first state is still missing. List the heads again only if none is known: each listed head wakes this worker,
    // which would then loop forever.
    this.#isListingDue ||= this.#heads.size === 0
    // Let the next round try the kept states again without the usual pause.
    this.#keptMergedAtMs = Number.NEGATIVE_INFINITY
    return { next: 'later', delayMs: isExpected ? folderLimits.retryMs : folderLimits.firstStateMs }
  }

  /** False if it is certain that no member keeps a state of the folder. */
  async #mayBeKept(signal: AbortSignal): Promise<boolean> {
    const kept = await this.#deps.records.kept(this.#ids, { signal })
    return kept instanceof Inconclusive || kept.length > 0
  }

  /** False while a machine seems to be behind. A notification may have been missed, so polls are more frequent. */
  get #isCalm(): boolean {
    const { arrival, others } = this.#folder
    const awaitsFormerMember = !arrival.isComplete && this.#formerDueMs.size > 0
    if (this.#failure || awaitsFormerMember) return false

    return others.every((head) => this.#isInStep(head))
  }

  /** True unless a head shows that its machine lacks files, or has another state than this one. */
  #isInStep({ keeps, root, files: missingFiles, acceptsPushes }: Head): boolean {
    if (keeps === 'nothing') return true
    if (missingFiles !== 0) return false

    // Since potluck 0.4.0, which added `acceptsPushes`, a machine may delay its head. Another root then means nothing.
    const mayDelayHead = acceptsPushes !== undefined
    return mayDelayHead || `${root}` === this.#folder.state.root
  }

  /** Whether it is time to list all heads, or to read a single one as a sample. */
  #duePoll(): 'listing' | 'sample' | undefined {
    const { activity, others, mayLag } = this.#folder
    const nowMs = this.#deps.clock.monotonicMs()
    const sinceMs = nowMs - this.#askedAtMs
    if (this.#isListingDue) return 'listing'
    if (!this.#isCalm) return sinceMs >= folderLimits.retryMs ? 'listing' : undefined

    const mayHaveMissed = !activity || activity.parentEvents !== this.#listedEvents
    if (!mayHaveMissed || sinceMs < folderLimits.headsEveryMs) return undefined

    // Among many machines a full listing is costly, so a folder that may lag only samples between listings.
    const hasListedLately = nowMs - this.#listedAtMs < listingIntervalMs(others.length)
    const isSampleEnough = mayLag && isCrowd(others.length) && hasListedLately
    return isSampleEnough ? 'sample' : 'listing'
  }

  /** Reads the head of a random machine. If this one has missed a state, that one has probably merged it. */
  async #sample(signal: AbortSignal): Promise<void> {
    const { records, random, clock } = this.#deps
    const { others } = this.#folder
    const { peer } = others[Math.floor(random.unit() * others.length)]!
    this.#askedAtMs = clock.monotonicMs()

    for (const id of this.#ids) {
      const head = await records.head(id, peer, { signal })
      if (head) this.recordHead(peer, head)
    }
  }

  /** Lists all heads, and returns the members that did not answer. */
  async #list(signal: AbortSignal): Promise<Set<PeerId>> {
    const events = this.#folder.activity?.parentEvents
    this.#isListingDue = false

    // Wake this worker only after the listing has succeeded. A step that woke its own worker and then failed would be
    // repeated without a pause.
    let hasReceivedHead = false
    const onHead = (): void => {
      hasReceivedHead = true
    }
    const unreached = new Set<PeerId>()
    await this.refresh(signal, onHead, unreached)

    this.#noteListing(events, unreached)
    if (hasReceivedHead) this.wake()
    this.#askedAtMs = this.#deps.clock.monotonicMs()
    this.#listedAtMs = this.#askedAtMs
    return unreached
  }

  /** One round: polls for heads if that is due, merges what is new, and says when the next round is due. */
  async #mergeRound(signal: AbortSignal): Promise<StepResult> {
    const poll = this.#duePoll()
    if (poll === 'sample') await this.#sample(signal)
    const unreached = poll === 'listing' ? await this.#list(signal) : undefined

    this.#failure = undefined
    for (const head of this.#headsInOrder()) {
      // Let the first scan begin now, instead of after the slow search for an offline machine's state.
      if (this.#isAway(head.peer) && this.#folder.state.cid) this.#folder.arrival.complete()
      if (!this.#isMergeDue(head)) continue

      try {
        await this.#merge(head.root, signal)
        this.#noteMerged(head)
      } catch (error) {
        signal.throwIfAborted()
        this.#noteFailure(head, error)
      }
    }

    const needsFallback = this.#failure || this.#heads.size === 0 || !this.#folder.state.cid
    if (needsFallback) await this.#mergeKept(signal)
    await this.#ownEarlierStates.merge(this.#folder.state, signal)

    // Every member's state is merged, so this machine knows all writes that were made under its writer IDs.
    if (unreached?.size === 0 && this.#hasMergedAll()) {
      this.#folder.writers.confirm()
      this.#isConfirmed = true
    }

    return this.#nextRound()
  }

  /** False if the state is merged already, or if it is a former member's and was searched for in vain recently. */
  #isMergeDue({ peer, root }: Head): boolean {
    if (this.#hasMerged(peer, root)) return false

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

    const askInMs = this.#askedAtMs + folderLimits.headsEveryMs - this.#deps.clock.monotonicMs()
    const calmMs = askInMs > 0 ? askInMs : folderLimits.headsEveryMs
    const delayMs = this.#isCalm ? calmMs : folderLimits.retryMs
    return whileActive(delayMs, { unless: !this.#ownEarlierStates.areMerged })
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

  /** The held states. Empty unless an offline machine's newest state is still unmerged. */
  async #heldStates(signal: AbortSignal): Promise<CID[]> {
    const { state, replication } = this.#folder
    const heads = this.#headsInOrder()
    const isMissed = heads.some(({ peer, root }) => this.#isAway(peer) && !this.#hasMerged(peer, root))

    // If there is no state here and all writers have left, accept the holders' states even if they are not trusted. As
    // in a restore from a recovery kit, an unsigned state is better than none.
    const isLastResort = !state.cid && heads.every(({ peer }) => this.#hasLeft(peer))
    if (!isMissed || !(this.#deps.records.trustsGroups || isLastResort)) return []

    const held = await replication.set
      .heldStates({ signal })
      .catch(loggedUnlessAborted(this.#deps.log, 'read a folder state from its holders', signal))
    return held ?? []
  }

  /** Merges the held and kept states. They survive when a writer is lost or all machines have closed the folder. */
  async #mergeKept(signal: AbortSignal): Promise<void> {
    const { records, clock, log } = this.#deps
    // Limit how often this runs: each unavailable state costs a full search, which delays merging new heads.
    if (clock.monotonicMs() - this.#keptMergedAtMs < folderLimits.headsEveryMs) return

    const held = await this.#heldStates(signal)
    const kept = acceptPartial(await records.kept(this.#ids, { signal }))
    for (const root of [...held, ...kept]) {
      await this.#merge(root, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`the folder state that members store cannot be fetched now: ${sentenceOf(error)}`)
      })
    }
    this.#keptMergedAtMs = clock.monotonicMs()
  }
}

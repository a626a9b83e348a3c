// Reads the heads that machines have published for a folder, and keeps the latest of each. A *head* announces a
// machine's state of the folder. The `wake` arguments wake the worker that merges these states (subscriber.ts).
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import type { Head } from '../registry/records.ts'
import type { EarlierStates } from './earlier-states.ts'
import { isAway, mergeable } from './head-status.ts'
import type { MergeProgress } from './merge-progress.ts'
import type { PollSchedule } from './poll-schedule.ts'
import type { Deps, Folder } from './subscriber-deps.ts'

interface Parts {
  heads: Map<PeerId, Head>
  /** All IDs under which the folder has been shared. */
  ids: ReadonlySet<string>
  progress: MergeProgress
  schedule: PollSchedule
  ownEarlierStates: EarlierStates
}

export class HeadReader {
  /** True if the last listing showed this machine's head as missing, outdated or dated in the future. */
  isOwnHeadWrong = false
  /** Set if the last listing was inconclusive, so that heads may be missing. */
  doubt: Error | undefined
  /** True once a listing was conclusive. */
  hasListedAll = false
  /**
   * Set once the worker has called `Writers.confirm`, for which it needs a listing of its own. From then on, any
   * caller's `refresh` can spare the worker a poll.
   */
  isConfirmed = false
  readonly #deps: Deps
  readonly #folder: Folder
  readonly #parts: Parts
  readonly #heads: Map<PeerId, Head>

  constructor(deps: Deps, folder: Folder, parts: Parts) {
    this.#deps = deps
    this.#folder = folder
    this.#parts = parts
    this.#heads = parts.heads
  }

  /** The heads to merge, with online machines first. */
  mergeableHeads(): Head[] {
    const rank = ({ peer }: Head): number => (isAway(this.#deps.membership, peer) ? 1 : 0)
    return mergeable(this.#heads.values()).sort((a, b) => rank(a) - rank(b))
  }

  /**
   * Records a machine's head. An undefined `head` means that the machine has closed the folder and receives no further
   * changes.
   */
  record(peer: PeerId, head: Head | undefined, wake: () => void): void {
    if (peer === this.#deps.membership.self) return

    if (head) {
      this.#parts.progress.noteHead(peer, head)
      this.#heads.set(peer, head)
    } else {
      this.#heads.delete(peer)
    }

    if (!this.#folder.options.isPaused) wake()
  }

  /**
   * Reads the heads and the retention period. Returns false if too few members answered to rely on them. It calls
   * `wake` for each head that it records, and adds the members that did not answer to `unreached`.
   */
  async refresh(signal: AbortSignal, wake: () => void, unreached: Set<PeerId>): Promise<boolean> {
    const { records, membership } = this.#deps
    const events = this.#folder.activity?.parentEvents

    let ownHead: Head | undefined
    const unlistedPeers = new Set(this.#heads.keys())
    let doubt: Error | undefined
    for (const id of this.#parts.ids) {
      const listed = await records.heads(id, { signal, unreached, onAny: (head) => this.#noteIfOwn(head) })
      if (listed instanceof Inconclusive) doubt = listed.error
      for (const head of acceptPartial(listed)) {
        unlistedPeers.delete(head.peer)
        if (head.peer === membership.self) ownHead ??= head
        this.record(head.peer, head, wake)
      }
    }
    this.doubt = doubt
    this.hasListedAll ||= doubt === undefined

    this.isOwnHeadWrong = !this.#isOwnHeadRight(ownHead)

    // Drop a head that was not listed only if its machine has closed the folder. It may just be unreachable.
    for (const peer of unlistedPeers) {
      for (const id of this.#parts.ids) {
        if (await records.hasClosed(id, peer, { signal })) this.record(peer, undefined, wake)
      }
    }

    await this.#folder.retention.refresh(this.#parts.ids, { signal })

    if (this.isConfirmed) this.#parts.schedule.noteCoverage(events, unreached)
    return doubt === undefined
  }

  #isOwnHeadRight(head: Head | undefined): boolean {
    if (!head?.root.equals(this.#folder.state.cid)) return false

    const isInFuture = head.atMs > this.#deps.clock.nowMs() + times.folderClockSlackMs
    return !isInFuture
  }

  /** Queues the state of a head for merging if this machine has published it. */
  #noteIfOwn({ peer, root, grouped }: Head): void {
    const { access, isPrivate } = this.#folder
    const state = isPrivate ? grouped : root
    if (state && peer === this.#deps.membership.self && access === 'write') this.#parts.ownEarlierStates.note(state)
  }

  /** Reads the head of a random machine. If this one has missed a state, that one has probably merged it. */
  async sample(signal: AbortSignal, wake: () => void): Promise<void> {
    const { records, random } = this.#deps
    const { others } = this.#folder
    const { peer } = others[Math.floor(random.unit() * others.length)]!
    this.#parts.schedule.noteSample()

    for (const id of this.#parts.ids) {
      const head = await records.head(id, peer, { signal })
      if (head) this.record(peer, head, wake)
    }
  }

  /** The worker's own listing of all heads. Returns the members that did not answer. */
  async list(signal: AbortSignal, wake: () => void): Promise<Set<PeerId>> {
    const events = this.#folder.activity?.parentEvents
    this.#parts.schedule.noteListingStart()

    // Wake the worker only after the listing has succeeded. A step that woke its own worker and then failed would be
    // repeated without a pause.
    let hasReceivedHead = false
    const onHead = (): void => {
      hasReceivedHead = true
    }
    const unreached = new Set<PeerId>()
    await this.refresh(signal, onHead, unreached)

    this.#parts.schedule.noteCoverage(events, unreached)
    if (hasReceivedHead) wake()
    this.#parts.schedule.noteListingEnd()
    return unreached
  }
}

// Decides how long this machine's next head waits (see publisher.ts). There are three cases:
// - It names a state that is new to the other machines. It is published at once, unless the state is a commit or
//   this machine is the only member.
// - It only repeats a known state, and nothing else has changed. It is *withheld*, if all machines support that.
// - Otherwise it is *coalesced*: it waits briefly, so that further changes can join it.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import type { Membership } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'
import type { FolderRecords } from '../registry/records.ts'
import { committedHeadIntervalMs } from './crowd.ts'
import { isOnlyMember } from './head-status.ts'
import type { PublishedFolder } from './published-folder.ts'

interface Deps {
  records: FolderRecords
  membership: Membership
  clock: Clock
}

interface Timing {
  /** The head differs from the last one only in the states that it names. */
  hasSameFacts: boolean
  /** The monotonic times of the last publication, if any, and of the last change to the head. */
  publishedMs: number | undefined
  changedMs: number
}

export class HeadDelay {
  readonly #deps: Deps
  readonly #folder: PublishedFolder
  /** The latest of this machine's states that is known to be published, by this machine or another. */
  #publishedRoot: CID | undefined
  #coalescingSinceMs: number | undefined
  #withheldSinceMs: number | undefined

  constructor(deps: Deps, folder: PublishedFolder) {
    this.#deps = deps
    this.#folder = folder
  }

  get isWithholding(): boolean {
    return this.#withheldSinceMs !== undefined
  }

  /** Makes a withheld head overdue, so that any further step publishes it. */
  expireWithholding(): void {
    this.#withheldSinceMs = Number.NEGATIVE_INFINITY
  }

  notePublished(root: CID): void {
    this.#publishedRoot = root
  }

  /** Call when no head is waiting any more. */
  reset(): void {
    this.#coalescingSinceMs = undefined
    this.#withheldSinceMs = undefined
  }

  /** Decides how to delay the next head, starts that delay if it is not running yet, and returns the time left. */
  schedule(root: CID, { hasSameFacts, publishedMs, changedMs }: Timing): number {
    const { others, replication } = this.#folder
    const mayWithhold = this.#mayWithhold()

    // Other machines may have the state from another head, or from a direct push (replication/pushes.ts).
    if (others.some((head) => head.root.equals(root))) this.#publishedRoot = root
    const isKnownToOthers = root.equals(this.#publishedRoot) || (mayWithhold && replication.pushes.delaysHead)

    const nowMs = this.#deps.clock.monotonicMs()
    if (!isKnownToOthers) return this.#delayOfNewStateMs(publishedMs, nowMs)
    return mayWithhold && hasSameFacts ? this.#withhold(changedMs, nowMs) : this.#coalesce(nowMs)
  }

  /** True if no other machine is too old for withheld heads, and every listing of the heads asks this machine. */
  #mayWithhold(): boolean {
    const { others, options } = this.#folder
    // The heads of potluck before 0.4.0 lack `acceptsPushes`.
    if (others.some(({ acceptsPushes }) => acceptsPushes === undefined)) return false

    return this.#deps.records.listsOwnHead(options.id, this.#deps.membership.self)
  }

  /**
   * A new state is published at once, with two exceptions whose heads are spaced out. A committed state is on a
   * majority already. The only member withholds its head meanwhile, so a listing or a new member still gets it at once.
   */
  #delayOfNewStateMs(publishedMs: number | undefined, nowMs: number): number {
    const { state, others } = this.#folder
    if (publishedMs === undefined) return 0

    if (isOnlyMember(this.#deps.membership) && this.#mayWithhold()) this.#withheldSinceMs ??= nowMs
    else if (!state.isCommitted) return 0

    return publishedMs + committedHeadIntervalMs(others.length) - nowMs
  }

  /** Withholds the head until the next checkpoint, or until the folder stops changing. Returns the time left. */
  #withhold(changedMs: number, nowMs: number): number {
    this.#coalescingSinceMs = undefined
    this.#withheldSinceMs ??= nowMs

    const checkpointDueMs = this.#withheldSinceMs + folderLimits.checkpointMs
    const quietDueMs = changedMs + folderLimits.headQuietMs
    return Math.min(checkpointDueMs, quietDueMs) - nowMs
  }

  /** Delays the head briefly, so that further changes can join it. Returns the time left. */
  #coalesce(nowMs: number): number {
    this.#coalescingSinceMs ??= nowMs
    return this.#coalescingSinceMs + folderLimits.echoMs - nowMs
  }
}

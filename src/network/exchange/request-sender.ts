// Decides which blocks a fetch (fetch-session.ts) requests from which supplier, and sends the requests. A "want" is a
// block that the fetch still needs. A supplier's "window" limits its outstanding requests, and the "pace" applies the
// rate limits. "Siblings" are the other fetches on this machine.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'
import type { Pace, Pacing } from './pacing.ts'
import type { Sibling, Siblings } from './siblings.ts'
import type { StallTracker } from './stall-tracker.ts'
import type { SupplierWindow } from './supplier-window.ts'
import type { Suppliers } from './suppliers.ts'
import type { Wants } from './wants.ts'

/**
 * The most blocks to request from an idle supplier although a busy one has already been asked for them. Any more would
 * mostly arrive twice.
 */
const stealBlocks = 2

interface SenderDeps {
  clock: Clock
  pacing: Pacing
  siblings: Siblings
}

/** The parts of the fetch for which requests are sent. */
interface Fetch {
  wants: Wants
  suppliers: Suppliers
  stalls: StallTracker
  pace: Pace
  /** The fetch as its siblings see it. */
  asSibling: Sibling
  /** Aborts when the fetch ends. */
  signal: AbortSignal
  isBackground: boolean
}

export class RequestSender {
  readonly #deps: SenderDeps
  readonly #fetch: Fetch
  #isScheduled = false

  constructor(deps: SenderDeps, fetch: Fetch) {
    this.#deps = deps
    this.#fetch = fetch
  }

  // Schedules requests for the queued wants. Wants are added in bursts, so sending is deferred to a microtask, which
  // combines a burst into one request per supplier.
  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      this.sendToAll()
    })
  }

  sendToAll(): void {
    const { suppliers } = this.#fetch
    for (const window of suppliers.lines) this.sendTo(window)
  }

  sendTo(window: SupplierWindow): void {
    const { wants, suppliers, signal } = this.#fetch
    if (wants.size === 0 || signal.aborted || !suppliers.has(window)) return
    if (suppliers.isSilent(window)) return

    const { peer } = window.supplier
    // A supplier that has no request or query to answer is not late, so its silence is measured from now.
    if (wants.owedBy(peer) === 0) window.lastAnswerMs = this.#deps.clock.monotonicMs()

    // Under a download limit, ask for a block's size before requesting it. An estimate can be off by a factor of 1,000,
    // and requested blocks arrive at the full speed of the link.
    const { isDownloadLimited } = this.#deps.pacing
    wants.needsSizes = isDownloadLimited
    if (isDownloadLimited) suppliers.track(window)

    // Ask which blocks the supplier has before requesting any. It answers in order, so blocks would delay the replies.
    const queries = wants.queries(peer)
    if (queries.length > 0) window.supplier.query?.(queries)

    if (wants.mayHaveAny(peer)) this.#requestBlocks(window, isDownloadLimited)
  }

  /** Requests as many blocks as the supplier's window and the rate limit allow. */
  #requestBlocks(window: SupplierWindow, isDownloadLimited: boolean): void {
    const { wants, pace } = this.#fetch
    const { peer } = window.supplier
    const outstandingBlocks = wants.outWith(peer)
    const isIdle = outstandingBlocks === 0
    const busySupplierCount = wants.busySuppliers + (isIdle ? 1 : 0)

    // Both limits are numbers of blocks.
    const windowLimit = window.room(outstandingBlocks, busySupplierCount)
    if (windowLimit === 0) return
    const paceLimit = pace.most(windowLimit, window.guessBytes)
    if (paceLimit === 0) return

    const assigned = this.#assignBlocks(window, { windowLimit, paceLimit, isDownloadLimited })
    const notRequestedElsewhere = this.#leaveToSiblings(peer, assigned)

    // An idle supplier for which nothing is left may help with the blocks that others still owe, unless it is
    // doubtful: it has unanswered requests, and has never delivered.
    const maySteal = assigned.length === 0 && isIdle && !window.isDoubtful
    const cids = maySteal ? this.#steal(window, paceLimit) : notRequestedElsewhere
    if (cids.length === 0) return

    const sizeOf = isDownloadLimited ? (cid: CID) => wants.get(cid)?.sizeBytes : undefined
    const requestedBytes = window.ask(cids, sizeOf)
    pace.spend(requestedBytes)
  }

  /**
   * Assigns queued wants to a supplier. `paceLimit` assumes blocks of the estimated size, so where the real sizes are
   * known, it is converted to bytes.
   */
  #assignBlocks(
    window: SupplierWindow,
    allowed: { windowLimit: number; paceLimit: number; isDownloadLimited: boolean },
  ): CID[] {
    const { wants } = this.#fetch
    const { windowLimit, paceLimit, isDownloadLimited } = allowed
    const { peer } = window.supplier

    const knowsSizes = isDownloadLimited && window.supplier.query
    if (knowsSizes) return wants.assign(peer, windowLimit, paceLimit * window.guessBytes)
    return wants.assign(peer, paceLimit)
  }

  /** Waits for the blocks that another fetch has already requested. Returns the rest. */
  #leaveToSiblings(peer: PeerId, assigned: CID[]): CID[] {
    const { wants, asSibling } = this.#fetch
    const { coming = [], own = [] } = Object.groupBy(assigned, (cid) =>
      this.#deps.siblings.isComing(cid, asSibling) ? 'coming' : 'own',
    )

    for (const cid of coming) wants.await(peer, cid)
    if (coming.length > 0) this.schedule()
    return own
  }

  /** Picks up to `most` blocks to request from an idle supplier although they are already outstanding at others. */
  #steal(idle: SupplierWindow, most: number): CID[] {
    const { wants, stalls, isBackground } = this.#fetch
    const { isTotal: isAllStalled, moreAskers, withoutBlockMs } = stalls

    // While other suppliers deliver, a block requested only from silent ones counts as not requested.
    const silent = isAllStalled ? new Set<PeerId>() : this.#silentPeers()

    // Under a download limit, do not duplicate requests while data is arriving. The second copy of a block would only
    // take bandwidth from the first.
    const isLimited = this.#deps.pacing.isDownloadLimited && !isAllStalled

    // A background fetch duplicates requests only once no block has arrived for `askMoreMs`. A repair consists of many
    // short fetches, and would otherwise receive the last blocks of each twice. The same delay applies to a supplier
    // that is often late, or a series of files from equally fast suppliers would cause the same waste.
    const mayWait = (isBackground || idle.isOftenLate) && withoutBlockMs < exchangeLimits.askMoreMs

    // A block is normally requested from at most two suppliers. `moreAskers` raises that limit during a stall.
    // Beyond `few` blocks, `steal` takes only those whose suppliers are all silent.
    const duplicatesMax = isLimited || mayWait ? 0 : Math.min(stealBlocks, most)
    return wants.steal(idle.supplier.peer, { most, few: duplicatesMax, moreAskers, silent })
  }

  #silentPeers(): Set<PeerId> {
    const { suppliers } = this.#fetch
    const silentWindows = suppliers.lines.filter((window) => suppliers.isSilent(window))
    return new Set(silentWindows.map(({ supplier }) => supplier.peer))
  }
}

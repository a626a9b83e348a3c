// Manages the suppliers of one fetch, the peers that it gets blocks from. Dials the peers that discovery.ts finds,
// replaces suppliers that have no more wanted blocks, and widens the search when a block is unavailable. The session
// sends the requests and handles the answers. A supplier is represented by its request window, a "want" is a block that
// the fetch still needs, and a "provider" is a peer that a hint or a search has named.
import type { CID } from 'multiformats/cid'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { FetchOptions } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { Discovery, type SearchContext, searchAgainMostMs } from './discovery.ts'
import type { ExchangeError } from './errors.ts'
import { waiting } from './failure-messages.ts'
import { fetchFailure } from './fetch-failure.ts'
import { exchangeLimits } from './limits.ts'
import { Providers } from './providers.ts'
import type { StallTracker } from './stall-tracker.ts'
import type { SupplierWindow } from './supplier-window.ts'
import type { Want } from './wants.ts'

export interface SuppliersDeps extends SearchContext {
  /** How long the fetch as a whole has received nothing. */
  silence: StallTracker
  /** Dials a peer and passes the result to `add`. */
  connect: (provider: PeerInfo) => Promise<void>
  onClosed: (window: SupplierWindow) => void
  /** There may be something new to ask for. */
  onChange: () => void
  /** Called when no supplier has this block, and no dial is expected to add a supplier soon. */
  onUnavailable: (cid: CID) => void
}

export class Suppliers {
  readonly #deps: SuppliersDeps
  readonly #options: FetchOptions
  readonly #windows = new Map<PeerId, SupplierWindow>()
  readonly #providers: Providers
  readonly #discovery: Discovery
  /** The supplier that was dropped last, with the reason. */
  #lastLoss: string | undefined
  /** Some supplier has lacked a block, so the content may be spread over several peers. */
  #hasMissed = false
  /**
   * The progress of the first search for the root. It is `over` once it has ended, or was still running at a `tick`.
   * Only then may the search be widened to other blocks and members.
   */
  #firstSearch: 'notBegun' | 'running' | 'over' = 'notBegun'
  readonly #dialedPeers = new Set<PeerId>()
  /** Set while a `#review` is scheduled. */
  #cancelReview: (() => void) | undefined

  constructor(deps: SuppliersDeps, options: FetchOptions) {
    this.#deps = deps
    this.#options = options

    this.#providers = new Providers({
      ...deps,
      connect: (provider) => this.#connect(provider),
      suppliers: () => this.lines.map((window) => ({ lacks: window.lacks, isSilent: this.isSilent(window) })),
      onDialed: () => {
        if (this.#providers.failed.size > 0) this.#discovery.hurry()
        this.#reviewSoon()
      },
    })

    this.#discovery = new Discovery({
      ...deps,
      onFound: (provider) => {
        if (!this.#windows.has(provider.peer)) this.#providers.found(provider)
      },
      onSearch: () => {
        if (this.#firstSearch === 'notBegun') this.#firstSearch = 'running'
        options.onProgress?.({ phase: 'looking up', done: this.size, unit: 'peers' })
      },
      onSearched: () => {
        this.#firstSearch = 'over'
        this.#reviewSoon()
      },
      needsMore: () => this.#needsMore(),
      onRepeat: () => this.#askAgain(),
    })
  }

  get size(): number {
    return this.#windows.size
  }

  /** The request windows of all current suppliers. */
  get lines(): SupplierWindow[] {
    return [...this.#windows.values()]
  }

  /** True while a member waits for its first dial. The fetch does not give up before it has asked them all. */
  get hasUntriedMembers(): boolean {
    const isUntried = ({ peer }: PeerInfo) => this.#providers.isWaiting(peer) && !this.#dialedPeers.has(peer)
    return !this.#providers.isSettled && this.#deps.members().some(isUntried)
  }

  has(window: SupplierWindow): boolean {
    return this.#windows.get(window.supplier.peer) === window
  }

  /** True if this supplier owes answers and has sent none for a while. */
  isSilent(window: SupplierWindow): boolean {
    return window.isSilent(this.#deps.wants.owedBy(window.supplier.peer), this.#deps.clock.monotonicMs())
  }

  /** Searches until the signal aborts. */
  search(): Promise<void> {
    return this.#discovery.run(this.#options.hints ?? [])
  }

  add(window: SupplierWindow): void {
    const { peer } = window.supplier
    this.#windows.set(peer, window)
    this.#deps.wants.join(peer)
    if (this.#hasMissed || !this.#discovery.isProvider(peer)) this.track(window)
  }

  /** From now on, asks the supplier which blocks it has before requesting them, if its protocol allows that. */
  track({ supplier }: SupplierWindow): void {
    if (supplier.query) this.#deps.wants.track(supplier.peer)
  }

  /** A supplier has answered that it lacks a block. */
  missed(window: SupplierWindow, cid: CID): void {
    // At the first miss, start asking each supplier that has not delivered yet which blocks it has. Requesting a block
    // from one supplier after another would cost a round trip each.
    if (!this.#hasMissed) {
      for (const other of this.lines) if (!other.hasDelivered) this.track(other)
    }
    this.#hasMissed = true

    if (!window.lacks) {
      window.lacks = true
      this.track(window)
      this.#providers.dialMore()
      this.#reviewSoon()
    }

    const isReviewScheduled = this.#cancelReview !== undefined
    if (!isReviewScheduled && this.#deps.wants.isLacked(cid)) this.#reviewSoon()
  }

  drop(window: SupplierWindow, reason: string): void {
    const { peer } = window.supplier
    if (!this.has(window)) return

    this.#deps.log.debug(`stopped fetching blocks from ${peer}: ${reason}`)
    if (this.#isNamedOrHasDelivered(window)) this.#lastLoss = `${peer}: ${reason}`

    this.#remove(window)
    this.#providers.refuse(peer, reason)

    this.#discovery.hurry()
    this.#reviewSoon()
    this.#deps.onChange()
  }

  /** Called once a second. Drops stalled suppliers, and looks for other sources of the blocks that silent ones owe. */
  tick(): void {
    const { wants, clock } = this.#deps
    if (this.#firstSearch === 'running') this.#firstSearch = 'over'

    for (const window of this.lines) {
      const silentMs = clock.monotonicMs() - window.lastAnswerMs
      const isStalled = wants.owedBy(window.supplier.peer) > 0 && silentMs > times.stallMs
      if (isStalled) this.drop(window, `it sent nothing for ${formatTime(silentMs)}`)
    }

    this.#review()
  }

  waitingNote(leftMs: number): string {
    const found = this.lines.filter((window) => this.#isNamedOrHasDelivered(window)).length
    return waiting({ found, lost: this.#lastLoss, leftMs })
  }

  failure(): ExchangeError {
    const { wants, root } = this.#deps
    const peers = {
      suppliers: [...this.#windows.keys()],
      connectedProviders: peersOf(this.lines.filter((window) => this.#isNamedOrHasDelivered(window))),
      dials: this.#providers,
      isProvider: (peer: PeerId) => this.#discovery.isProvider(peer),
      lastLoss: this.#lastLoss,
    }
    return fetchFailure({ wants, root }, peers)
  }

  close(): void {
    this.#cancelReview?.()
    this.#providers.close()
    for (const window of this.lines) this.#deps.onClosed(window)
    this.#windows.clear()
  }

  async #connect(provider: PeerInfo): Promise<void> {
    const { peer } = provider
    // The open network names providers that have left. Restart the fetch's timeout for each new provider, so that
    // their dials do not use up the time for the others.
    const isFreshAttempt = !this.#dialedPeers.has(peer) && this.#dialedPeers.size < exchangeLimits.providersTriedMax
    const isOpenNetwork = this.#deps.findAddresses !== undefined
    if (isFreshAttempt && this.size === 0 && isOpenNetwork) this.#deps.silence.reset()

    this.#dialedPeers.add(peer)
    if (this.#discovery.isProvider(peer))
      this.#options.onProgress?.({ phase: 'dialing', done: this.size, unit: 'peers', note: peer })
    await this.#deps.connect(provider)
  }

  #isNamedOrHasDelivered(window: SupplierWindow): boolean {
    return window.hasDelivered || this.#discovery.isProvider(window.supplier.peer)
  }

  #remove(window: SupplierWindow): void {
    this.#windows.delete(window.supplier.peer)
    this.#deps.wants.drop(window.supplier.peer)
    this.#deps.onClosed(window)
  }

  #reviewSoon(): void {
    if (this.#deps.signal.aborted) return
    this.#cancelReview ??= this.#deps.clock.timer(exchangeLimits.reviewMs, () => {
      this.#cancelReview = undefined
      this.#review()
    })
  }

  /**
   * Reacts to the wants that all responsive suppliers lack: makes room for more providers, dials them, widens the
   * search, and reports the blocks as unavailable once there is nobody left to dial.
   */
  #review(): void {
    const { wants, onChange } = this.#deps
    if (wants.size === 0) return

    const responsiveWindows = this.lines.filter((window) => !this.isSilent(window))
    // If each of them lacks some block of a sequence, query them about every block of that sequence from now on.
    wants.relyOn(peersOf(responsiveWindows))
    const lackedWants = this.#wantsLackedBy(responsiveWindows)

    if (lackedWants.length > 0) {
      this.#relocateUnreached()
      this.#retireIdle()
    }
    this.#providers.dialMore()

    // The search goes further only once the known providers have all been dialed.
    if (this.#providers.isSettled) this.#searchFurther(lackedWants)
    onChange()
  }

  #wantsLackedBy(windows: SupplierWindow[]): Want[] {
    const { wants } = this.#deps

    // A busy supplier answers queries only after it has sent the requested blocks. If it is known to have only part of
    // the content, widen the search without waiting for its answers.
    const isBusyAndPartial = ({ lacks, supplier }: SupplierWindow) => lacks && wants.outWith(supplier.peer) > 0
    const awaitedWindows = windows.filter((window) => !isBusyAndPartial(window))

    const isHeldBySome = wants.heldBy(peersOf(windows))
    return wants.lackedBy(peersOf(awaitedWindows)).filter((want) => !isHeldBySome(want))
  }

  /** Looks up new addresses for the providers that have failed without ever being reached. */
  #relocateUnreached(): void {
    const { failed, unreached } = this.#providers
    this.#discovery.relocate(failed.keys().filter((peer) => unreached.has(peer)))
  }

  #searchFurther(lackedWants: readonly Want[]): void {
    const { wants, onUnavailable } = this.#deps
    if (lackedWants.length > 0) this.#discovery.hurry()
    if (this.#firstSearch !== 'over') return

    // Widening may start new dials. If it does not, nobody is left to ask.
    this.#discovery.widen(lackedWants)
    if (!this.#providers.isSettled || this.size === 0) return

    for (const { cid } of lackedWants) {
      if (wants.isLacked(cid)) onUnavailable(cid)
    }
  }

  /**
   * Drops idle suppliers that have lacked a block, to make room for waiting providers. Suppliers that never delivered
   * go first. A later search may add them again.
   */
  #retireIdle(): void {
    const idle = this.lines.filter((window) => window.lacks && this.#deps.wants.owedBy(window.supplier.peer) === 0)
    idle.sort((a, b) => Number(a.hasDelivered) - Number(b.hasDelivered))
    for (const window of idle.slice(0, this.#providers.excess)) this.#remove(window)
  }

  #needsMore(): boolean {
    const { wants, silence } = this.#deps
    if (wants.size === 0) return false
    if (this.size === 0) return !this.#providers.isDialing

    // Search again if no block has arrived for a while: all suppliers may be stalling, and a better provider may have
    // appeared.
    if (silence.withoutBlockMs > searchAgainMostMs) return true
    return wants.lackedBy(this.#windows.keys()).length > 0
  }

  // Retries all peers: a supplier may have received a block since, and an unreachable provider may be back. Returns the
  // minimum delay before the next retry.
  #askAgain(): number {
    const resetWantCount = this.#deps.wants.askAgain()
    const queryCount = resetWantCount * this.size
    this.#providers.clearFailures()
    this.#deps.onChange()

    const delayMs = (queryCount / exchangeLimits.repeatedQueriesPerSecond) * 1_000
    return Math.min(delayMs, times.lookUpMs / 2)
  }
}

function peersOf(windows: SupplierWindow[]): PeerId[] {
  return windows.map(({ supplier }) => supplier.peer)
}

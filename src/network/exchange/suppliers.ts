// The suppliers of one fetch: dials the peers that discovery finds, replaces suppliers that have nothing more to give, and
// widens the search when a block is unavailable. What is asked of them and what becomes of their answers is up to the session.
import type { CID } from 'multiformats/cid'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { FetchOptions, FetchReport } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { Discovery, type SearchContext, searchAgainMostMs } from './discovery.ts'
import type { ExchangeError } from './errors.ts'
import { hopeless, waiting } from './failure-messages.ts'
import { exchangeLimits } from './limits.ts'
import { Providers } from './providers.ts'
import type { Silence } from './stall-tracker.ts'
import type { SupplierLine } from './supplier-window.ts'

export interface SuppliersDeps extends SearchContext {
  silence: Silence
  /** Dials a peer and passes the result to `add`. */
  connect: (provider: PeerInfo) => Promise<void>
  onClosed: (line: SupplierLine) => void
  /** There may be something new to ask for. */
  onChange: () => void
  /** No supplier has this block, and no other peer is about to become one. */
  onUnavailable: (cid: CID) => void
}

export class Suppliers {
  readonly #deps: SuppliersDeps
  readonly #options: FetchOptions
  readonly #lines = new Map<PeerId, SupplierLine>()
  readonly #providers: Providers
  readonly #discovery: Discovery
  /** The supplier that went last, and why. */
  #lost: string | undefined
  /** Some supplier has lacked a block, so the content may be spread. */
  #hasMissed = false
  /** The first search for the root has ended, or has had a second. */
  #hasSearched = false
  #isSearching = false
  readonly #tried = new Set<PeerId>()
  #cancelReview: (() => void) | undefined

  constructor(deps: SuppliersDeps, options: FetchOptions) {
    this.#deps = deps
    this.#options = options
    this.#providers = new Providers({
      ...deps,
      connect: (provider) => this.#connect(provider),
      suppliers: () => this.lines.map((line) => ({ lacks: line.lacks, isSilent: this.isSilent(line) })),
      onDialed: () => {
        if (this.#providers.failed.size > 0) this.#discovery.hurry()
        this.#reviewSoon()
      },
    })
    this.#discovery = new Discovery({
      ...deps,
      onFound: (provider) => {
        if (!this.#lines.has(provider.peer)) this.#providers.found(provider)
      },
      onSearch: () => {
        this.#isSearching = true
        options.onProgress?.({ phase: 'looking up', done: this.size, unit: 'peers' })
      },
      onSearched: () => {
        this.#hasSearched = true
        this.#reviewSoon()
      },
      needsMore: () => this.#needsMore(),
      onRepeat: () => this.#askAgain(),
    })
  }

  get size(): number {
    return this.#lines.size
  }

  get lines(): SupplierLine[] {
    return [...this.#lines.values()]
  }

  /** True while a member waits for its first dial. The fetch does not give up before it has asked them all. */
  get hasUntriedMembers(): boolean {
    const isUntried = ({ peer }: PeerInfo) => this.#providers.isWaiting(peer) && !this.#tried.has(peer)
    return !this.#providers.isSettled && this.#deps.members().some(isUntried)
  }

  has(line: SupplierLine): boolean {
    return this.#lines.get(line.supplier.peer) === line
  }

  isSilent(line: SupplierLine): boolean {
    return line.isSilent(this.#deps.wants.owedBy(line.supplier.peer), this.#deps.clock.monotonicMs())
  }

  /** Searches until the signal aborts. */
  search(): Promise<void> {
    return this.#discovery.run(this.#options.hints ?? [])
  }

  add(line: SupplierLine): void {
    const { peer } = line.supplier
    this.#lines.set(peer, line)
    this.#deps.wants.join(peer)
    if (this.#hasMissed || !this.#discovery.isProvider(peer)) this.track(line)
  }

  /** From now on the supplier is queried before it is asked for blocks, if its protocol allows that. */
  track({ supplier }: SupplierLine): void {
    if (supplier.query) this.#deps.wants.track(supplier.peer)
  }

  /** A supplier has answered that it lacks a block. */
  missed(line: SupplierLine, cid: CID): void {
    // Asking unproven suppliers for blocks one after the other would cost a round trip for each.
    if (!this.#hasMissed) for (const other of this.lines) if (!other.hasBrought) this.track(other)
    this.#hasMissed = true
    if (!line.lacks) {
      line.lacks = true
      this.track(line)
      this.#providers.dialMore()
      this.#reviewSoon()
    }
    if (!this.#cancelReview && this.#deps.wants.isLacked(cid)) this.#reviewSoon()
  }

  drop(line: SupplierLine, reason: string): void {
    const { peer } = line.supplier
    if (!this.has(line)) return
    this.#deps.log.debug(`${peer} no longer supplies: ${reason}`)
    if (this.#isProvider(line)) this.#lost = `${peer}: ${reason}`
    this.#remove(line)
    this.#providers.refuse(peer, reason)
    this.#discovery.hurry()
    this.#reviewSoon()
    this.#deps.onChange()
  }

  /** Called once a second. Drops suppliers that have stalled, and finds others for what silent ones hold up. */
  tick(): void {
    const { wants, clock } = this.#deps
    this.#hasSearched ||= this.#isSearching
    for (const line of this.lines) {
      const silentMs = clock.monotonicMs() - line.lastAnswerMs
      if (wants.owedBy(line.supplier.peer) > 0 && silentMs > times.stallMs)
        this.drop(line, `it sent nothing for ${formatTime(silentMs)}`)
    }
    this.#review()
  }

  waitingNote(leftMs: number): string {
    return waiting({ found: this.lines.filter((line) => this.#isProvider(line)).length, lost: this.#lost, leftMs })
  }

  failure(report: FetchReport): ExchangeError {
    const { wants, root } = this.#deps
    const lines = peersOf(this.lines.filter((line) => this.#isProvider(line)))
    const want = wants.lackedBy(this.#lines.keys())[0] ?? wants.lackedBy(lines)[0] ?? wants.get(root)
    const lackers = want ? lines.filter(wants.lacksAll([want])) : []
    const failed = [...this.#providers.failed]
      .filter(([peer]) => this.#discovery.isProvider(peer))
      .map(([peer, reason]) => `${peer}: ${reason}`)
    return hopeless({ cid: want?.cid ?? root, want, lines, lackers, failed, lost: this.#lost, report })
  }

  close(): void {
    this.#cancelReview?.()
    this.#providers.close()
    for (const line of this.lines) this.#deps.onClosed(line)
    this.#lines.clear()
  }

  async #connect(provider: PeerInfo): Promise<void> {
    const { peer } = provider
    this.#tried.add(peer)
    if (this.#discovery.isProvider(peer))
      this.#options.onProgress?.({ phase: 'dialing', done: this.size, unit: 'peers', note: peer })
    await this.#deps.connect(provider)
  }

  #isProvider(line: SupplierLine): boolean {
    return line.hasBrought || this.#discovery.isProvider(line.supplier.peer)
  }

  #remove(line: SupplierLine): void {
    this.#lines.delete(line.supplier.peer)
    this.#deps.wants.drop(line.supplier.peer)
    this.#deps.onClosed(line)
  }

  #reviewSoon(): void {
    if (this.#deps.signal.aborted) return
    this.#cancelReview ??= this.#deps.clock.timer(exchangeLimits.reviewMs, () => {
      this.#cancelReview = undefined
      this.#review()
    })
  }

  #review(): void {
    const { wants, onUnavailable, onChange } = this.#deps
    if (wants.size === 0) return
    const responsive = this.lines.filter((line) => !this.isSilent(line))
    wants.relyOn(peersOf(responsive))
    // A busy supplier answers queries only after its blocks. If it has only part of the content, the search does not wait.
    const prompt = responsive.filter((line) => !line.lacks || wants.outWith(line.supplier.peer) === 0)
    const isHeldBySome = wants.heldBy(peersOf(responsive))
    const lacked = wants.lackedBy(peersOf(prompt)).filter((want) => !isHeldBySome(want))
    if (lacked.length > 0) this.#retireIdle()
    this.#providers.dialMore()
    if (lacked.length > 0 && this.#providers.isSettled) this.#discovery.hurry()
    if (this.#hasSearched && this.#providers.isSettled) {
      this.#discovery.widen(lacked)
      if (this.#providers.isSettled && this.size > 0)
        for (const { cid } of lacked) if (wants.isLacked(cid)) onUnavailable(cid)
    }
    onChange()
  }

  /** Makes room for waiting providers. Suppliers that never delivered go first; any of them can be found again later. */
  #retireIdle(): void {
    const idle = this.lines.filter((line) => line.lacks && this.#deps.wants.owedBy(line.supplier.peer) === 0)
    idle.sort((a, b) => Number(a.hasBrought) - Number(b.hasBrought))
    for (const line of idle.slice(0, this.#providers.excess)) this.#remove(line)
  }

  #needsMore(): boolean {
    const { wants, silence } = this.#deps
    if (wants.size === 0) return false
    if (this.size === 0) return !this.#providers.isDialing
    // Those that are here may all be about to stall, and somebody better may have come.
    if (silence.withoutBlockMs > searchAgainMostMs) return true
    return wants.lackedBy(this.#lines.keys()).length > 0
  }

  // Who lacked a block may have got it meanwhile, and who could not be reached may be back.
  #askAgain(): number {
    const queries = this.#deps.wants.askAgain() * this.size
    this.#providers.forgive()
    this.#deps.onChange()
    return Math.min((queries / exchangeLimits.repeatedQueriesPerSecond) * 1_000, times.lookUpMs / 2)
  }
}

function peersOf(lines: SupplierLine[]): PeerId[] {
  return lines.map(({ supplier }) => supplier.peer)
}

// Measures the rate and the round-trip time of the link to one supplier of a fetch, and keeps the extra bytes that its
// windows need (extra-window.ts). It uses only the fetch's own requests and answers, so any sender will do.
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { extraBytesAfter } from './extra-window.ts'
import { exchangeLimits } from './limits.ts'
import type { ExtraWindow, WindowBudget } from './window-budget.ts'

export interface LinkMeterDeps {
  clock: Clock
  windows: WindowBudget
  /** False for a stranger, whose windows keep their ordinary size. */
  mayWiden(peer: PeerId): boolean
  /** The round-trip time of the connection's last ping, if there was one. */
  pingMsOf?(peer: PeerId): number | undefined
}

export class LinkMeter implements ExtraWindow {
  readonly peer: PeerId
  readonly fetch: object
  readonly #deps: LinkMeterDeps
  #extraBytes = 0
  #roundTripMs = Number.POSITIVE_INFINITY
  /** The request that is being timed, and the answers that are due up to its own. */
  #timed: { askedMs: number; answersDue: number } | undefined
  #sampleStartMs: number
  #sampleBytes = 0

  constructor(deps: LinkMeterDeps, peer: PeerId, fetch: object) {
    this.#deps = deps
    this.peer = peer
    this.fetch = fetch
    this.#sampleStartMs = deps.clock.monotonicMs()
  }

  get extraBytes(): number {
    return this.#extraBytes
  }

  /** Notes a request that is sent while `unansweredCount` earlier ones are outstanding. */
  asked(unansweredCount: number): void {
    this.#timed ??= { askedMs: this.#deps.clock.monotonicMs(), answersDue: unansweredCount + 1 }
  }

  answered(): void {
    if (!this.#timed) return
    this.#timed.answersDue--
    if (this.#timed.answersDue > 0) return

    const tookMs = this.#deps.clock.monotonicMs() - this.#timed.askedMs
    this.#roundTripMs = Math.min(this.#roundTripMs, tookMs)
    this.#timed = undefined
  }

  /** Counts a block. Blocks arrive in bursts, so a sample lasts at least a round trip. */
  received(sizeBytes: number): void {
    this.#sampleBytes += sizeBytes
    const nowMs = this.#deps.clock.monotonicMs()
    const elapsedMs = nowMs - this.#sampleStartMs
    if (elapsedMs < Math.max(this.#roundTripMs, exchangeLimits.longLinkMs)) return

    const receivedBytes = this.#sampleBytes
    this.#sampleBytes = 0
    this.#sampleStartMs = nowMs

    const isShortLink = this.#roundTripMs < exchangeLimits.longLinkMs
    if (isShortLink && this.#extraBytes === 0) return
    this.#resize({ receivedBytes, elapsedMs })
  }

  /** Returns the extra bytes to the budget. */
  release(): void {
    this.#setExtraBytes(0)
  }

  #resize(sample: { receivedBytes: number; elapsedMs: number }): void {
    const { windows, mayWiden, pingMsOf } = this.#deps

    // An answer also waits for the sender's disk, which must not make a LAN look like a long link.
    const pingMs = pingMsOf?.(this.peer) ?? Number.POSITIVE_INFINITY
    this.#roundTripMs = Math.min(this.#roundTripMs, pingMs)

    const freeBytes = mayWiden(this.peer) ? windows.freeBytesFor(this) : 0
    const roundTripMs = this.#roundTripMs
    this.#setExtraBytes(extraBytesAfter({ ...sample, extraBytes: this.#extraBytes, roundTripMs, freeBytes }))
  }

  #setExtraBytes(bytes: number): void {
    this.#extraBytes = bytes
    this.#deps.windows.update(this)
  }
}

// Members send each other their own problems and the absences that they have observed. They do so only when they
// connect and when a member's problems change. Storage machines take no part.
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import type { Online } from '../../node/online.ts'
import { type Report, reports } from './formats.ts'
import { problemLimits } from './limits.ts'

interface ExchangeDeps {
  clock: Clock
  online: () => Online | undefined
  report: () => Report
  onReport: (from: PeerId, report: Report) => void
}

export class ReportExchange extends WakeableWorker {
  readonly name = 'exchanging problems'
  readonly #deps: ExchangeDeps
  /** Grows when this machine's problems change. */
  #version = 0
  /** The result of the last attempt for each member: the `#version` that need not be sent again, or when to retry. */
  readonly #sent = new Map<PeerId, { version?: number; failures: number; dueMs: number }>()
  /**
   * When to check again for members to report to. Gossip may announce a member's return before it has proven its
   * membership to this peer, and no event signals that proof.
   */
  #recheckMs = 0

  constructor(deps: ExchangeDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    return `has sent, or tried to send, this machine's problems to ${counted(this.#sent.size, 'online member')}`
  }

  problemsChanged(): void {
    this.#version++
    this.wake()
  }

  membersChanged(): void {
    const partners = new Set(this.#partners())
    for (const peer of this.#sent.keys()) {
      if (!partners.has(peer)) this.#sent.delete(peer)
    }

    this.#recheckMs = this.#deps.clock.monotonicMs() + times.proofMs
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const due = this.#partners().filter((peer) => this.#dueMsOf(peer) <= clock.monotonicMs())
    await Promise.all(due.map((peer) => this.#exchange(peer, signal)))

    const recheckMs = this.#recheckMs > clock.monotonicMs() ? this.#recheckMs : Number.POSITIVE_INFINITY
    const dueTimes = this.#partners().map((peer) => this.#dueMsOf(peer))
    const delayMs = Math.min(recheckMs, ...dueTimes) - clock.monotonicMs()
    return { next: 'later', delayMs: Math.min(delayMs, problemLimits.askAgain.mostMs) }
  }

  /** When to report to a member: never if it needs no new report, and otherwise at once unless a retry waits. */
  #dueMsOf(peer: PeerId): number {
    const sent = this.#sent.get(peer)
    if (sent?.version === this.#version) return Number.POSITIVE_INFINITY
    return sent?.dueMs ?? 0
  }

  #partners(): PeerId[] {
    const membership = this.#deps.online()?.components.circles.readable.membership
    if (!membership) return []

    const others = membership.members().filter(({ peer, state }) => peer !== membership.self && state !== 'left')
    const reachable = others.filter(({ peer, liveness }) => liveness === 'alive' && membership.proven(peer))
    return reachable.map(({ peer }) => peer)
  }

  async #exchange(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { clock, online, report, onReport } = this.#deps
    const version = this.#version
    // The count that applies if this attempt fails too.
    const failures = (this.#sent.get(peer)?.failures ?? 0) + 1

    try {
      const answer = await online()!.problemCalls.call(peer, reports.encode(report()), { signal })
      onReport(peer, reports.decode(answer))
      this.#sent.set(peer, { version, failures: 0, dueMs: 0 })
    } catch (error) {
      signal.throwIfAborted()
      const dueMs = clock.monotonicMs() + backOffMs(failures, problemLimits.askAgain)

      // If the member does not support the protocol, do not retry until this machine's problems change. It begins the
      // exchange itself once it has finished starting or has been upgraded.
      const isUnsupported = codeOf(error) === 'PROTOCOL_UNSUPPORTED'
      this.#sent.set(peer, { failures, dueMs, ...(isUnsupported && { version }) })
    }
  }
}

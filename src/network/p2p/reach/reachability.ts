// Finds out whether this peer can be dialed: a Worker that asks some connected peers to dial back, again when addresses
// or networks change, and now and then. Addresses that worked are announced, which makes manually forwarded ports
// usable. The latest result of each connected peer counts, except that a single failure after a success is ignored.
import type { Connection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { ipOfAddress } from '../addresses.ts'
import { isSameIpv6Network } from '../ip.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { remotePeerOf } from '../peer-id.ts'
import type { DialBackAnswer } from './dial-back.ts'
import { chooseAmong, networkOf } from './dial-back-choice.ts'
import { confirmedAddresses, type DialBackResult, type Verdict, verdictOf } from './verdict.ts'

export interface ReachabilityDeps {
  /** Addresses to be dialed back, without `/p2p/` tail; none if this peer listens nowhere. */
  candidates: () => string[]
  connections: () => Connection[]
  /** Whether a peer offers to dial back. */
  canDialBack: (peer: PeerId) => boolean
  /** Asks the other side to dial these addresses. Throws if it did not. */
  ask: (connection: Connection, addresses: readonly string[], signal: AbortSignal) => Promise<DialBackAnswer>
  /** True in the open network, where the peers that are asked may lie. */
  strangers: boolean
  /**
   * The addresses at which others reached this peer. The caller keeps reading this array, so it is updated in place.
   */
  confirmed: Multiaddr[]
  onChange: (change: { verdict: boolean; addresses: boolean }) => void
  clock: Clock
  log: Log
}

/** What is remembered of one peer's last answer. */
interface StoredAnswer extends DialBackResult {
  /** How far the other peer's clock is ahead of ours. Undefined if it did not send its time. */
  aheadMs: number | undefined
  /** When to ask this peer again. */
  dueMs: number
  /** Failures in a row. */
  failures: number
  /**
   * Set in the open network when the peer did not complete a repeated check. The result then counts only while no peer
   * has a current one.
   */
  isOutdated: boolean
}

const verdictTexts: Record<Verdict, string> = {
  dialable: 'it can be dialed',
  undialable: 'it cannot be dialed',
  unknown: 'not known yet',
}

export class Reachability extends WakeableWorker {
  readonly name = 'finding out whether others can dial this peer'
  readonly #deps: ReachabilityDeps
  readonly #answers = new Map<PeerId, StoredAnswer>()
  /**
   * Peers that could not dial back, mostly because a whole cluster asked at once, with the time at which to ask again.
   */
  readonly #busyPeers = new Map<PeerId, number>()
  #lastStepMs = Number.NEGATIVE_INFINITY
  /** After a request has timed out, only one peer of each network is asked until this time. */
  #onePerNetworkUntilMs = Number.NEGATIVE_INFINITY
  /** The addresses that the answers are about, joined into one string for comparison. */
  #askedAbout = ''
  #verdict: Verdict = 'unknown'

  constructor(deps: ReachabilityDeps) {
    super()
    this.#deps = deps
  }

  get verdict(): Verdict {
    return this.#verdict
  }

  get results(): DialBackResult[] {
    const current = this.#currentAnswers
    return current.length > 0 ? current : [...this.#answers.values()]
  }

  get #currentAnswers(): StoredAnswer[] {
    return [...this.#answers.values()].filter(({ isOutdated }) => !isOutdated)
  }

  get clocksAheadMs(): number[] {
    return [...this.#answers.values()].flatMap(({ aheadMs }) => aheadMs ?? [])
  }

  status(): string {
    const count = this.results.length
    const verdict = verdictTexts[this.#verdict]
    if (count === 0) return verdict

    return `${counted(count, 'peer')} tried: ${verdict}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, candidates } = this.#deps

    const waitMs = this.#debounceWaitMs()
    if (waitMs > 0) await sleep(clock, waitMs, signal)
    this.#lastStepMs = clock.monotonicMs()

    const addresses = candidates()
    this.#expireAnswersIfChanged(addresses)

    const open = this.#directConnections()
    this.#forgetStale(open)

    if (addresses.length > 0) {
      const requests = this.#toAsk(open).map((connection) => this.#ask(connection, addresses, signal))
      await Promise.all(requests)
    } else {
      this.#answers.clear()
    }

    this.#updateVerdict(addresses)
    return { next: 'later', delayMs: networkTimes.relaysPollMs, idleMs: times.idlePollMs }
  }

  /** Every peer that connects or disconnects wakes this worker. Waiting a moment handles such changes together. */
  #debounceWaitMs(): number {
    const isSettled = this.#answers.size >= networkLimits.dialBackAskedMax
    const debounceMs = isSettled ? networkTimes.reachSettledDebounceMs : networkTimes.reachDebounceMs
    return this.#lastStepMs + debounceMs - this.#deps.clock.monotonicMs()
  }

  /** Answers about other addresses than the current ones are due for renewal at once. */
  #expireAnswersIfChanged(addresses: readonly string[]): void {
    if (addresses.join() === this.#askedAbout) return

    this.#askedAbout = addresses.join()
    for (const answer of this.#answers.values()) answer.dueMs = 0
  }

  #directConnections(): Map<PeerId, Connection> {
    const open = new Map<PeerId, Connection>()
    for (const connection of this.#deps.connections()) {
      if (connection.direct && connection.status === 'open') open.set(remotePeerOf(connection), connection)
    }
    return open
  }

  /** Forgets the peers that have disconnected, and that a peer was busy once it may be asked again. */
  #forgetStale(open: ReadonlyMap<PeerId, Connection>): void {
    for (const peer of [...this.#answers.keys()]) {
      if (!open.has(peer)) this.#answers.delete(peer)
    }

    for (const [peer, dueMs] of this.#busyPeers) {
      if (!open.has(peer) || dueMs <= this.#deps.clock.monotonicMs()) this.#busyPeers.delete(peer)
    }
  }

  /** Selects the peers to ask: those whose result is due for renewal, and some that have not answered yet. */
  #toAsk(open: ReadonlyMap<PeerId, Connection>): Connection[] {
    const { clock, canDialBack } = this.#deps

    const due: Connection[] = []
    const unasked: Connection[] = []
    for (const [peer, connection] of open) {
      const answer = this.#answers.get(peer)
      if (answer) {
        if (answer.dueMs <= clock.monotonicMs()) due.push(connection)
      } else if (!this.#busyPeers.has(peer) && canDialBack(peer) && !isOverloaded(connection)) {
        unasked.push(connection)
      }
    }

    const coveredNetworks = [...this.#answers.keys()].map((peer) => networkOf(open.get(peer)))
    const answerCount = this.#currentAnswers.length
    const isOnePerNetwork = clock.monotonicMs() < this.#onePerNetworkUntilMs
    return [...due, ...chooseAmong(unasked, { coveredNetworks, answerCount, isOnePerNetwork })]
  }

  async #ask(connection: Connection, addresses: string[], signal: AbortSignal): Promise<void> {
    const { strangers: isOpenNetwork, clock } = this.#deps
    const peer = remotePeerOf(connection)
    const limitMs = isOpenNetwork ? networkTimes.autonatMs : networkTimes.dialBackMs

    try {
      const ask = (deadline: AbortSignal) => this.#deps.ask(connection, addresses, deadline)
      const answer = await withDeadline(clock, limitMs, `asking ${peer}`, ask, { signal })
      if (answer.worked.length === 0 && isOverloaded(connection)) throw new Error('one of the two peers is overloaded')

      this.#noteAnswer(peer, connection, answer)
    } catch (error) {
      if (!signal.aborted) this.#noteIncomplete(peer, error)
    }
  }

  #noteAnswer(peer: PeerId, connection: Connection, answer: DialBackAnswer): void {
    const { clock } = this.#deps
    const { worked, nowMs } = answer
    const observed = effectiveIp(answer.observed, connection)

    const previousAnswer = this.#answers.get(peer)
    const failures = worked.length > 0 ? 0 : (previousAnswer?.failures ?? 0) + 1
    const waitMs = failures === 0 ? networkTimes.reachEveryMs : retryDelayMs(failures)
    const aheadMs = nowMs === undefined ? undefined : nowMs - clock.nowMs()
    const dueMs = clock.monotonicMs() + waitMs

    // Keep the previous result on the first failure after a success, which may only mean that a machine was busy.
    // Otherwise this peer would stop relaying, and all peers that use it would look for other relays.
    const isFirstFailure = failures === 1 && previousAnswer !== undefined && previousAnswer.worked.length > 0
    const result = isFirstFailure ? previousAnswer : { observed, worked }
    this.#answers.set(peer, { ...result, aheadMs, dueMs, failures, isOutdated: false })
  }

  /** Schedules the next request to a peer that gave no usable answer. */
  #noteIncomplete(peer: PeerId, error: unknown): void {
    const { strangers: isOpenNetwork, clock, log } = this.#deps
    log.debug(`${peer} did not complete a check of whether this peer is reachable: ${sentenceOf(error)}`)

    if (codeOf(error) === 'TIMED_OUT' && !isOpenNetwork)
      this.#onePerNetworkUntilMs = clock.monotonicMs() + networkTimes.reachRetryMs

    const answer = this.#answers.get(peer)
    if (!answer) {
      this.#busyPeers.set(peer, clock.monotonicMs() + networkTimes.dialBackBusyMs)
      return
    }

    // Retry soon, unless the previous check was incomplete too and has already outdated the answer.
    const waitMs = answer.isOutdated ? networkTimes.reachEveryMs : retryDelayMs(answer.failures + 1)
    answer.dueMs = clock.monotonicMs() + waitMs

    // In a private network, the earlier answer of a member stays valid.
    if (isOpenNetwork) answer.isOutdated = true
  }

  #updateVerdict(ownAddresses: string[]): void {
    const { confirmed, onChange, strangers } = this.#deps
    const { results } = this
    const listens = ownAddresses.length > 0

    // Keep the last verdict while there are no results, as when all connections are lost. A peer that needed a relay
    // then asks for one as soon as it is connected again.
    const keepsVerdict = results.length === 0 && listens
    const verdict = keepsVerdict ? this.#verdict : verdictOf(results, { listens, strangers })
    const believed = confirmedAddresses(results, { own: ownAddresses, strangers })
    const worked = believed.slice(0, networkLimits.confirmedAddressesMax)

    const change = { verdict: verdict !== this.#verdict, addresses: worked.join() !== confirmed.join() }
    if (change.addresses) confirmed.splice(0, confirmed.length, ...worked.map((address) => multiaddr(address)))
    this.#verdict = verdict

    if (change.verdict || change.addresses) onChange(change)
  }
}

/**
 * The address to record for this peer, given the one that the other side has observed. A peer on our own IPv6 network
 * sees a public address without crossing the firewall, so its result counts as local.
 */
function effectiveIp(observedIp: string, { remoteAddr }: Connection): string {
  const anyLocalIp = 'fe80::'
  const remoteIp = ipOfAddress(remoteAddr) ?? ''
  return isSameIpv6Network(observedIp, remoteIp) ? anyLocalIp : observedIp
}

/**
 * The delay before retrying a failed dial-back. It starts short, because a busy machine may fail once, and this peer
 * relays for others only after a success (unless it is a hub).
 */
function retryDelayMs(failures: number): number {
  return backOffMs(failures, { firstMs: networkTimes.reachRetryFirstMs, mostMs: networkTimes.reachRetryMs })
}

/** With such a round trip, a dial-back times out even at a reachable address. Relays would then add to the load. */
function isOverloaded({ rtt = 0 }: Connection): boolean {
  return rtt > networkTimes.pingSlowMs
}

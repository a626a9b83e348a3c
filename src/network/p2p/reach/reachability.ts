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
import { ipOfAddress, isLocalAddress } from '../addresses.ts'
import { isSameIpv6Network } from '../ip.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { remotePeerOf } from '../peer-id.ts'
import type { DialBackAnswer } from './dial-back.ts'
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
  /** Filled with the addresses at which others reached this peer. */
  confirmed: Multiaddr[]
  onChange: (change: { verdict: boolean; addresses: boolean }) => void
  clock: Clock
  log: Log
}

interface Answer extends DialBackResult {
  /** How far the other peer's clock is ahead of ours. Undefined if it did not send its time. */
  aheadMs: number | undefined
  dueMs: number
  /** Failures in a row. */
  failures: number
  /** A stranger has not repeated its check. The result counts only while no peer has a current one. */
  isOutdated: boolean
}

export class Reachability extends WakeableWorker {
  readonly name = 'finding out whether others can dial this peer'
  readonly #deps: ReachabilityDeps
  readonly #answers = new Map<PeerId, Answer>()
  /**
   * Peers that could not dial back, mostly because a whole cluster asked at once, with the time at which to ask again.
   */
  readonly #busy = new Map<PeerId, number>()
  #steppedMs = Number.NEGATIVE_INFINITY
  /** Until then, only one peer of each network is asked, because a request has timed out. */
  #sparingUntilMs = Number.NEGATIVE_INFINITY
  #asked = ''
  #verdict: Verdict = 'unknown'

  constructor(deps: ReachabilityDeps) {
    super()
    this.#deps = deps
  }

  get verdict(): Verdict {
    return this.#verdict
  }

  get results(): DialBackResult[] {
    const current = this.#current
    return current.length > 0 ? current : [...this.#answers.values()]
  }

  get #current(): Answer[] {
    return [...this.#answers.values()].filter(({ isOutdated }) => !isOutdated)
  }

  get clocksAheadMs(): number[] {
    return [...this.#answers.values()].flatMap(({ aheadMs }) => aheadMs ?? [])
  }

  status(): string {
    const count = this.results.length
    const says = { dialable: 'it can be dialed', undialable: 'it cannot be dialed', unknown: 'not known yet' }[
      this.#verdict
    ]
    return count === 0 ? says : `${count} ${count === 1 ? 'peer' : 'peers'} tried: ${says}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, candidates, connections } = this.#deps
    // Every peer that connects or disconnects wakes this worker: changes within a moment are handled together.
    const everyMs =
      this.#answers.size < networkLimits.dialBackAskedMax
        ? networkTimes.reachDebounceMs
        : networkTimes.reachSettledDebounceMs
    const waitMs = this.#steppedMs + everyMs - clock.monotonicMs()
    if (waitMs > 0) await sleep(clock, waitMs, signal)
    this.#steppedMs = clock.monotonicMs()
    const addresses = candidates()
    if (addresses.join() !== this.#asked) {
      this.#asked = addresses.join()
      for (const answer of this.#answers.values()) answer.dueMs = 0
    }
    const open = new Map<PeerId, Connection>()
    for (const connection of connections())
      if (connection.direct && connection.status === 'open') open.set(remotePeerOf(connection), connection)
    for (const peer of [...this.#answers.keys()]) if (!open.has(peer)) this.#answers.delete(peer)
    for (const [peer, dueMs] of this.#busy) if (!open.has(peer) || dueMs <= clock.monotonicMs()) this.#busy.delete(peer)
    if (addresses.length > 0)
      await Promise.all(this.#toAsk(open).map((connection) => this.#ask(connection, addresses, signal)))
    else this.#answers.clear()
    this.#judge(addresses)
    return { next: 'later', delayMs: networkTimes.relaysPollMs, idleMs: times.idlePollMs }
  }

  // Selects the peers to ask: those whose result is due for renewal, and new ones. It prefers one new peer per network,
  // public networks first. Several peers of one network add no information, and must not fill all slots.
  #toAsk(open: ReadonlyMap<PeerId, Connection>): Connection[] {
    const { clock, canDialBack } = this.#deps
    const answered = this.#current.length
    const due = [...open].filter(([peer]) => (this.#answers.get(peer)?.dueMs ?? Infinity) <= clock.monotonicMs())
    const fresh = [...open]
      .filter(([peer]) => !this.#answers.has(peer) && !this.#busy.has(peer) && canDialBack(peer))
      .filter(([, connection]) => !isOverloaded(connection))
    const seen = new Set([...this.#answers.keys()].map((peer) => networkOf(open.get(peer))))
    const isNew = ([, connection]: [PeerId, Connection]) => {
      const network = networkOf(connection)
      return !seen.has(network) && seen.add(network) !== undefined
    }
    const first = fresh.sort(([, a], [, b]) => nearness(a) - nearness(b)).filter(isNew)
    const isSparing = clock.monotonicMs() < this.#sparingUntilMs
    const rest = isSparing ? [] : fresh.filter((entry) => !first.includes(entry))
    const room = (most: number) => Math.max(0, most - answered)
    const chosen = [
      ...first.slice(0, room(networkLimits.dialBackAskedMax + networkLimits.dialBackNetworksMax)),
      ...rest.slice(0, Math.max(0, room(networkLimits.dialBackAskedMax) - first.length)),
    ]
    return [...due, ...chosen].map(([, connection]) => connection)
  }

  async #ask(connection: Connection, addresses: string[], signal: AbortSignal): Promise<void> {
    const { strangers, clock, log } = this.#deps
    const peer = remotePeerOf(connection)
    const limitMs = strangers ? networkTimes.autonatMs : networkTimes.dialBackMs
    try {
      const ask = (each: AbortSignal) => this.#deps.ask(connection, addresses, each)
      const { observed: seen, worked, nowMs } = await withDeadline(clock, limitMs, `asking ${peer}`, ask, { signal })
      if (worked.length === 0 && isOverloaded(connection)) throw new Error('one of the two peers is overloaded')

      // A peer on our own IPv6 network sees a public address without crossing the firewall, so count it as local.
      const observed = isSameIpv6Network(seen, ipOfAddress(connection.remoteAddr) ?? '') ? 'fe80::' : seen
      const before = this.#answers.get(peer)
      const failures = worked.length > 0 ? 0 : (before?.failures ?? 0) + 1
      const waitMs = failures === 0 ? networkTimes.reachEveryMs : retryDelayMs(failures)
      const aheadMs = nowMs === undefined ? undefined : nowMs - clock.nowMs()
      const known = { aheadMs, dueMs: clock.monotonicMs() + waitMs, failures, isOutdated: false }
      // Keep the previous result on the first failure after a success, which may only mean that a machine was busy.
      // Otherwise this peer would stop relaying, and all peers that use it would look for other relays.
      const isFirstFailure = failures === 1 && before !== undefined && before.worked.length > 0
      this.#answers.set(peer, isFirstFailure ? { ...before, ...known } : { observed, worked, ...known })
    } catch (error) {
      if (signal.aborted) return
      log.debug(`${peer} did not complete a check of whether this peer is reachable: ${sentenceOf(error)}`)
      if (codeOf(error) === 'TIMED_OUT' && !strangers)
        this.#sparingUntilMs = clock.monotonicMs() + networkTimes.reachRetryMs

      const answer = this.#answers.get(peer)
      if (!answer) return void this.#busy.set(peer, clock.monotonicMs() + networkTimes.dialBackBusyMs)

      const waitMs = answer.isOutdated ? networkTimes.reachEveryMs : retryDelayMs(answer.failures + 1)
      answer.dueMs = clock.monotonicMs() + waitMs
      answer.isOutdated = strangers
    }
  }

  #judge(own: string[]): void {
    const { confirmed, onChange, strangers } = this.#deps
    const { results } = this
    const listens = own.length > 0
    // Keep the last verdict while there are no results, as when all connections are lost. A peer that needed a relay
    // then asks for one as soon as it is connected again.
    const verdict = results.length === 0 && listens ? this.#verdict : verdictOf(results, { listens, strangers })
    const worked = confirmedAddresses(results, { own, strangers }).slice(0, networkLimits.confirmedAddressesMax)
    const change = { verdict: verdict !== this.#verdict, addresses: worked.join() !== confirmed.join() }
    if (change.addresses) confirmed.splice(0, confirmed.length, ...worked.map((address) => multiaddr(address)))
    this.#verdict = verdict
    if (change.verdict || change.addresses) onChange(change)
  }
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

function nearness({ remoteAddr }: Connection): number {
  return isLocalAddress(remoteAddr) ? 1 : 0
}

/** Groups connections by network: returns the first 16 bits of the remote IPv4 address, or 32 bits for IPv6. */
function networkOf(connection: Connection | undefined): string {
  const ip = connection && ipOfAddress(connection.remoteAddr)
  if (!ip) return ''
  return ip.includes(':') ? ip.split(':').slice(0, 2).join(':') : ip.split('.').slice(0, 2).join('.')
}

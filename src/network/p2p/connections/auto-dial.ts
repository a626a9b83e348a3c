// Keeps this peer connected: a Worker that dials bootstrap addresses, peers that were discovered (by mDNS, the DHT, or
// known from before a restart) while connections are few, and peers whose connection was lost. Each has a backoff of
// its own. Bootstrap addresses and hubs are never given up: such a peer may start long after this one.

import { backOffMs, withJitter } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Network } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { isOwnAddress } from '../failures.ts'
import { networkLimits } from '../limits.ts'
import { addressesBehind } from './dns-names.ts'

interface Target {
  dial: string | PeerInfo
  /** The target's PeerId. Undefined for an address without one, until a dial succeeds. */
  peer: PeerId | undefined
  /** Bootstrap addresses and hubs are tried for ever; discovered peers are given up until they are discovered again. */
  isBootstrap: boolean
  failures: number
  dueMs: number
  /** The last dial reached the peer, which is in a different network or hung up. */
  isRefused?: boolean
  wasTried?: boolean
  /** The last dial reached only this peer itself, as when all servers have the same list of addresses. */
  isSelf?: boolean
}

const failuresMost = 8
/**
 * Concurrent dials to bootstrap addresses and hubs. Dials to discovered peers have a separate limit, and libp2p allows
 * 100 in total.
 */
const bootstrapDialsMax = 48

export class AutoDialer extends WakeableWorker {
  readonly name = 'connecting to peers'
  readonly #network: Network
  readonly #clock: Clock
  readonly #random: Random
  readonly #log: Log
  readonly #onOtherNetwork: (peer: PeerId) => void
  readonly #connectionsWanted: number
  readonly #targets = new Map<string, Target>()
  readonly #dialing = new Set<Target>()

  constructor(
    deps: { network: Network; clock: Clock; random: Random; log: Log; onOtherNetwork: (peer: PeerId) => void },
    options: { bootstrap: string[]; connectionsWanted: number },
  ) {
    super()
    this.#network = deps.network
    this.#clock = deps.clock
    this.#random = deps.random
    this.#log = deps.log
    this.#onOtherNetwork = deps.onOtherNetwork
    this.#connectionsWanted = options.connectionsWanted
    this.stayConnected(options.bootstrap)
  }

  /** Replaces the bootstrap addresses and hubs. True if there is a new one. */
  stayConnected(wanted: readonly (string | PeerInfo)[]): boolean {
    const byKey = new Map(wanted.map((dial) => [typeof dial === 'string' ? dial : `hub ${dial.peer}`, dial]))
    for (const [key, { isBootstrap }] of this.#targets) if (isBootstrap && !byKey.has(key)) this.#targets.delete(key)
    const { size } = this.#targets
    for (const [key, dial] of byKey) {
      const peer = typeof dial === 'string' ? (/\/p2p\/([^/]+)$/.exec(dial)?.[1] as PeerId | undefined) : dial.peer
      const known = this.#targets.get(key)
      if (known) known.dial = dial
      else if (peer !== this.#network.self)
        this.#targets.set(key, { dial, peer, isBootstrap: true, failures: 0, dueMs: 0 })
    }
    const hasNew = this.#targets.size > size
    if (hasNew) this.wake()
    return hasNew
  }

  isHub(peer: PeerId): boolean {
    return this.#targets.has(`hub ${peer}`)
  }

  /** True until each bootstrap address and hub has answered or failed once. */
  get isFirstDialPending(): boolean {
    return this.#targets.values().some(({ isBootstrap, wasTried }) => isBootstrap && !wasTried)
  }

  /** Adds a discovered peer. Returns true if it is new. */
  found(info: PeerInfo): boolean {
    if (info.peer === this.#network.self || this.#targets.has(info.peer)) return false
    if (this.#targets.size >= networkLimits.discoveredMax) return false
    this.#targets.set(info.peer, { dial: info, peer: info.peer, isBootstrap: false, failures: 0, dueMs: 0 })
    return true
  }

  /** Updates a peer's addresses. If they are new, resets its backoff and returns true. */
  moved(info: PeerInfo): boolean {
    const target = this.#targets.get(info.peer)
    if (!target) return this.found(info)
    if (typeof target.dial === 'string' || target.dial.addresses.join() === info.addresses.join()) return false
    Object.assign(target, { dial: info, failures: 0, dueMs: 0 })
    return true
  }

  /** The last connection to a peer has closed: it is dialed again after a backoff. */
  disconnected(peer: PeerId): void {
    this.found({ peer, addresses: [] })
    const dueMs = this.#clock.monotonicMs() + this.#backOffMs(0)
    for (const target of this.#targets.values()) if (target.peer === peer) Object.assign(target, { dueMs, failures: 0 })
  }

  /** Clears the backoff of a peer that has connected. It may have used a relay, so a direct dial is worth trying. */
  connected(peer: PeerId): void {
    for (const target of this.#targets.values()) if (target.peer === peer) target.dueMs = 0
  }

  /** The PeerIds of the bootstrap peers and hubs, as far as they are known. */
  bootstrapPeers(): PeerId[] {
    return [...this.#targets.values()].flatMap(({ isBootstrap, peer }) => (isBootstrap && peer ? [peer] : []))
  }

  /** Bootstrap addresses whose peers answer, but accept no connection. */
  refusing(): string[] {
    return [...this.#targets.values()].flatMap(({ dial, isRefused }) =>
      typeof dial === 'string' && isRefused ? dial : [],
    )
  }

  /** Bootstrap addresses whose last dial failed. */
  unreached(): string[] {
    return [...this.#targets.values()].flatMap(({ dial, failures, isSelf }) =>
      typeof dial === 'string' && failures > 0 && !isSelf ? dial : [],
    )
  }

  status(): string {
    const connected = this.#network.connected().length
    const waiting = [...this.#targets.values()].filter(({ failures, isSelf }) => failures > 0 && !isSelf).length
    if (waiting === 0) return `connected to ${counted(connected, 'peer')}`
    return `connected to ${counted(connected, 'peer')}, trying ${waiting} that did not answer`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const connected = new Map(this.#network.connected().map(({ peer, relayed }) => [peer, { relayed }]))
    const open: Target[] = []
    for (const [key, target] of this.#targets) {
      // A lone peer keeps trying its own name, which may gain the addresses of others.
      if (target.isSelf && connected.size > 0) continue

      const connection = target.peer && connected.get(target.peer)
      if (!connection || (connection.relayed && needsDirectConnection(target))) open.push(target)
      // The peer is connected, but its dial is still waiting for identify. `#dial` updates the target when it ends.
      else if (this.#dialing.has(target)) continue
      else if (target.isBootstrap) Object.assign(target, { failures: 0, wasTried: true })
      else this.#targets.delete(key)
    }
    const room = Math.max(0, this.#connectionsWanted - connected.size)
    const nowMs = this.#clock.monotonicMs()
    // The longest-waiting targets come first, or dead addresses would be due again before a live one is dialed.
    const due = open.filter((one) => one.dueMs <= nowMs && !this.#dialing.has(one)).sort((a, b) => a.dueMs - b.dueMs)
    const next = (wantsBootstrap: boolean, most: number): Target[] => {
      const isOfKind = ({ isBootstrap }: Target): boolean => isBootstrap === wantsBootstrap
      return due.filter(isOfKind).slice(0, Math.max(0, most - [...this.#dialing].filter(isOfKind).length))
    }
    // Not awaited: a dial that gets no answer must not hold up those that become due meanwhile.
    for (const target of [
      ...next(true, bootstrapDialsMax),
      ...next(false, Math.min(room, limits.dialsInBackgroundMax)),
    ])
      void this.#dial(target, signal)
    const soonest = Math.min(...open.map(({ dueMs }) => dueMs).filter((dueMs) => dueMs > nowMs))
    const delayMs = Math.min(Math.max(soonest - this.#clock.monotonicMs(), 100), times.redialMostMs)
    return { next: 'later', delayMs }
  }

  async #dial(target: Target, signal: AbortSignal): Promise<void> {
    this.#dialing.add(target)
    try {
      target.peer = await this.#connect(target, signal)
      target.isSelf = false
      target.failures = 0
      target.isRefused = false
      // Remove a discovered peer once it is connected. `disconnected` adds it again when its connection closes.
      if (!target.isBootstrap) this.#targets.delete(target.peer)
      else target.dueMs = this.#clock.monotonicMs() + times.redialFirstMs
    } catch (error) {
      if (!signal.aborted) this.#failed(target, error)
    }
    target.wasTried = true
    this.#dialing.delete(target)
    this.wake()
  }

  async #connect({ dial }: Target, signal: AbortSignal): Promise<PeerId> {
    if (typeof dial !== 'string') return await this.#network.connect(dial, { signal })

    const addresses = await addressesBehind(dial)
    try {
      return await Promise.any(addresses.map((address) => this.#network.connect(address, { signal })))
    } catch (error) {
      const { errors } = error as AggregateError
      throw errors.find((one) => !isOwnAddress(one)) ?? errors[0]
    }
  }

  #failed(target: Target, error: unknown): void {
    target.isSelf = target.peer === undefined && isOwnAddress(error)

    const log = target.isBootstrap && target.failures === 0 && !target.isSelf ? this.#log.warn : this.#log.debug
    log(`${target.isBootstrap ? 'bootstrap: ' : ''}${sentenceOf(error)}`)
    target.failures++
    target.isRefused = ['OTHER_NETWORK', 'HUNG_UP'].includes(codeOf(error) ?? '')
    target.dueMs = this.#clock.monotonicMs() + this.#backOffMs(target.failures)
    if (target.isBootstrap || target.peer === undefined) return
    const otherNetwork = codeOf(error) === 'OTHER_NETWORK'
    if (otherNetwork) this.#onOtherNetwork(target.peer)
    if (otherNetwork || target.failures >= failuresMost) this.#targets.delete(target.peer)
  }

  /** Exponential backoff up to about a minute, with jitter, so that peers do not all redial at once after an outage. */
  #backOffMs(failures: number): number {
    const redial = { firstMs: times.redialFirstMs, mostMs: times.redialMostMs }
    return withJitter(backOffMs(failures + 1, redial), this.#random)
  }
}

// True for a bootstrap peer with a direct address, which is dialed even while it is connected through a relay. It may
// have connected to us that way before we dialed it, but it grants relay reservations only on a direct connection.
function needsDirectConnection({ dial, isBootstrap }: Target): boolean {
  return isBootstrap && typeof dial === 'string' && !dial.includes('/p2p-circuit')
}

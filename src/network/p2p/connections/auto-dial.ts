// A worker that keeps this peer connected. It dials three kinds of "targets", each with a backoff of its own:
// - Bootstrap addresses and hubs. They are never given up, since such a peer may start long after this one.
// - Peers that were discovered by mDNS or the DHT, or are known from before a restart, while connections are few.
// - Peers whose connection was lost. They are treated like discovered peers.

import { backOffMs, withJitter } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Connected, Network } from '../../../core/ports.ts'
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
  /** At least one dial has ended, or the peer was found connected. */
  wasTried?: boolean
  /** The last dial reached only this peer itself, as when all servers have the same list of addresses. */
  isSelf?: boolean
}

/** A discovered peer is given up after this many failed dials in a row. */
const failuresMost = 8
/** The shortest time between two steps. */
const stepDelayMinMs = 100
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
    const byKey = new Map(wanted.map((dial) => [bootstrapKeyOf(dial), dial]))

    for (const [key, { isBootstrap }] of this.#targets) {
      if (isBootstrap && !byKey.has(key)) this.#targets.delete(key)
    }

    let hasNew = false
    for (const [key, dial] of byKey) {
      const existingTarget = this.#targets.get(key)
      const peer = peerOf(dial)

      if (existingTarget) {
        existingTarget.dial = dial
      } else if (peer !== this.#network.self) {
        this.#targets.set(key, { dial, peer, isBootstrap: true, failures: 0, dueMs: 0 })
        hasNew = true
      }
    }

    if (hasNew) this.wake()
    return hasNew
  }

  isHub(peer: PeerId): boolean {
    return this.#targets.has(hubKeyOf(peer))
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

    target.dial = info
    target.failures = 0
    target.dueMs = 0
    return true
  }

  /** The last connection to a peer has closed: it is dialed again after a backoff. */
  disconnected(peer: PeerId): void {
    this.found({ peer, addresses: [] })

    const dueMs = this.#clock.monotonicMs() + this.#backOffMs(0)
    for (const target of this.#targetsOf(peer)) {
      target.dueMs = dueMs
      target.failures = 0
    }
  }

  /** Clears the backoff of a peer that has connected. It may have used a relay, so a direct dial is worth trying. */
  connected(peer: PeerId): void {
    for (const target of this.#targetsOf(peer)) target.dueMs = 0
  }

  /** The PeerIds of the bootstrap peers and hubs, as far as they are known. */
  bootstrapPeers(): PeerId[] {
    const bootstrap = [...this.#targets.values()].filter(({ isBootstrap }) => isBootstrap)
    return bootstrap.map(({ peer }) => peer).filter((peer) => peer !== undefined)
  }

  /** Bootstrap addresses whose peers answer, but accept no connection. */
  refusing(): string[] {
    const refusing = [...this.#targets.values()].filter(({ isRefused }) => isRefused)
    return addressesOf(refusing)
  }

  /** Bootstrap addresses whose last dial failed. */
  unreached(): string[] {
    return addressesOf(this.#failing())
  }

  status(): string {
    const connectedCount = this.#network.connected().length
    const failingCount = this.#failing().length

    if (failingCount === 0) return `connected to ${counted(connectedCount, 'peer')}`
    return `connected to ${counted(connectedCount, 'peer')}, trying ${failingCount} that did not answer`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const connected = new Map(this.#network.connected().map((connection) => [connection.peer, connection]))
    const unconnected = this.#reviewTargets(connected)

    const nowMs = this.#clock.monotonicMs()
    // Not awaited: a dial that gets no answer must not hold up those that become due meanwhile.
    for (const target of this.#chooseDials(unconnected, connected.size, nowMs)) void this.#dial(target, signal)

    return { next: 'later', delayMs: this.#delayUntilNextDue(unconnected, nowMs) }
  }

  /** The targets to dial now: bootstrap addresses and hubs, and discovered peers as long as connections are few. */
  #chooseDials(unconnected: readonly Target[], connectionCount: number, nowMs: number): Target[] {
    // The longest-waiting targets come first, or dead addresses would be due again before a live one is dialed.
    const due = unconnected
      .filter((target) => target.dueMs <= nowMs && !this.#dialing.has(target))
      .sort((a, b) => a.dueMs - b.dueMs)

    const connectionsMissing = Math.max(0, this.#connectionsWanted - connectionCount)
    const discoveredDialsMax = Math.min(connectionsMissing, limits.dialsInBackgroundMax)

    const bootstrap = this.#nextToDial(due, { isBootstrap: true, dialsMax: bootstrapDialsMax })
    const discovered = this.#nextToDial(due, { isBootstrap: false, dialsMax: discoveredDialsMax })
    return [...bootstrap, ...discovered]
  }

  /** The wait for the first target that was not yet due at `nowMs`. Without such a target, it is the longest wait. */
  #delayUntilNextDue(unconnected: readonly Target[], nowMs: number): number {
    const laterMs = unconnected.map(({ dueMs }) => dueMs).filter((dueMs) => dueMs > nowMs)
    const waitMs = Math.min(...laterMs) - this.#clock.monotonicMs()
    return Math.min(Math.max(waitMs, stepDelayMinMs), times.redialMostMs)
  }

  /** Returns the targets that lack a connection. The others are marked as reached or, if only discovered, removed. */
  #reviewTargets(connected: ReadonlyMap<PeerId, Connected>): Target[] {
    const unconnected: Target[] = []

    for (const [key, target] of this.#targets) {
      // Skip an address that led only to this peer itself, unless there is no connection at all. Its DNS name may later
      // resolve to other peers too.
      if (target.isSelf && connected.size > 0) continue

      const connection = target.peer && connected.get(target.peer)
      if (!connection || (connection.relayed && needsDirectConnection(target))) {
        unconnected.push(target)
        continue
      }

      // The peer is connected, but its dial is still waiting for identify. `#dial` updates the target when it ends.
      if (this.#dialing.has(target)) continue

      if (target.isBootstrap) {
        target.failures = 0
        target.wasTried = true
      } else {
        this.#targets.delete(key)
      }
    }

    return unconnected
  }

  /** The first due targets of one kind, as many as may be dialed beside those of that kind that are under way. */
  #nextToDial(due: readonly Target[], { isBootstrap, dialsMax }: { isBootstrap: boolean; dialsMax: number }): Target[] {
    const isOfKind = (target: Target): boolean => target.isBootstrap === isBootstrap
    const dialsUnderWay = [...this.#dialing].filter(isOfKind).length

    return due.filter(isOfKind).slice(0, Math.max(0, dialsMax - dialsUnderWay))
  }

  #targetsOf(peer: PeerId): Target[] {
    return [...this.#targets.values()].filter((target) => target.peer === peer)
  }

  /** The targets whose last dial failed, other than by reaching this peer itself. */
  #failing(): Target[] {
    return [...this.#targets.values()].filter(({ failures, isSelf }) => failures > 0 && !isSelf)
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
      if (!signal.aborted) this.#onDialFailed(target, error)
    }

    target.wasTried = true
    this.#dialing.delete(target)
    this.wake()
  }

  async #connect({ dial }: Target, signal: AbortSignal): Promise<PeerId> {
    if (typeof dial !== 'string') return await this.#network.connect(dial, { signal })

    // A DNS name may stand for several peers. Dial all of them, and take the first that answers.
    const addresses = await addressesBehind(dial)
    try {
      return await Promise.any(addresses.map((address) => this.#network.connect(address, { signal })))
    } catch (error) {
      const { errors } = error as AggregateError
      throw errors.find((failure) => !isOwnAddress(failure)) ?? errors[0]
    }
  }

  #onDialFailed(target: Target, error: unknown): void {
    target.isSelf = target.peer === undefined && isOwnAddress(error)

    const message = target.isBootstrap ? `bootstrap: ${sentenceOf(error)}` : sentenceOf(error)
    const deservesWarning = target.isBootstrap && target.failures === 0 && !target.isSelf
    if (deservesWarning) this.#log.warn(message)
    else this.#log.debug(message)

    target.failures++
    target.isRefused = ['OTHER_NETWORK', 'HUNG_UP'].includes(codeOf(error) ?? '')
    target.dueMs = this.#clock.monotonicMs() + this.#backOffMs(target.failures)

    if (target.isBootstrap || target.peer === undefined) return

    const isOtherNetwork = codeOf(error) === 'OTHER_NETWORK'
    if (isOtherNetwork) this.#onOtherNetwork(target.peer)
    if (isOtherNetwork || target.failures >= failuresMost) this.#targets.delete(target.peer)
  }

  /** Exponential backoff up to about a minute, with jitter, so that peers do not all redial at once after an outage. */
  #backOffMs(failures: number): number {
    const redial = { firstMs: times.redialFirstMs, mostMs: times.redialMostMs }
    return withJitter(backOffMs(failures + 1, redial), this.#random)
  }
}

/** The key of a bootstrap address or a hub among the targets. That of a discovered peer is its PeerId. */
function bootstrapKeyOf(dial: Target['dial']): string {
  return typeof dial === 'string' ? dial : hubKeyOf(dial.peer)
}

function hubKeyOf(peer: PeerId): string {
  return `hub ${peer}`
}

function peerOf(dial: Target['dial']): PeerId | undefined {
  if (typeof dial !== 'string') return dial.peer
  const peerIdAtEnd = /\/p2p\/([^/]+)$/
  return peerIdAtEnd.exec(dial)?.[1] as PeerId | undefined
}

/** The bootstrap addresses among the targets. */
function addressesOf(targets: readonly Target[]): string[] {
  return targets.map(({ dial }) => dial).filter((dial) => typeof dial === 'string')
}

// True for a bootstrap peer with a direct address, which is dialed even while it is connected through a relay. It may
// have connected to us that way before we dialed it, but it grants relay reservations only on a direct connection.
function needsDirectConnection({ dial, isBootstrap }: Target): boolean {
  return isBootstrap && typeof dial === 'string' && !dial.includes('/p2p-circuit')
}

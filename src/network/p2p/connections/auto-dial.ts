// Keeps this peer connected: a Worker that dials bootstrap addresses, peers that were discovered (by mDNS, the DHT, or
// known from before a restart) while connections are few, and peers whose connection was lost. Each has a backoff of its
// own. Bootstrap addresses are never given up: such a peer may start long after this one.

import { backOffMs, withJitter } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Network } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'

interface Target {
  dial: string | PeerInfo
  /** Unknown for an address without one, until it has answered. */
  peer: PeerId | undefined
  /** Bootstrap addresses are tried for ever; discovered peers are given up until they are discovered again. */
  isBootstrap: boolean
  failures: number
  dueMs: number
  /** It answered the last time that this peer is of another network. */
  isRefused?: boolean
}

const failuresMost = 8

export class AutoDialer implements Worker {
  readonly name = 'connecting to peers'
  readonly #network: Network
  readonly #clock: Clock
  readonly #random: Random
  readonly #log: Log
  readonly #onOtherNetwork: (peer: PeerId) => void
  readonly #connectionsWanted: number
  readonly #targets = new Map<string, Target>()

  constructor(
    deps: { network: Network; clock: Clock; random: Random; log: Log; onOtherNetwork: (peer: PeerId) => void },
    options: { bootstrap: string[]; connectionsWanted: number },
  ) {
    this.#network = deps.network
    this.#clock = deps.clock
    this.#random = deps.random
    this.#log = deps.log
    this.#onOtherNetwork = deps.onOtherNetwork
    this.#connectionsWanted = options.connectionsWanted
    for (const address of options.bootstrap) {
      const peer = /\/p2p\/([^/]+)$/.exec(address)?.[1] as PeerId | undefined
      if (peer !== this.#network.self)
        this.#targets.set(address, { dial: address, peer, isBootstrap: true, failures: 0, dueMs: 0 })
    }
  }

  /** A discovered peer. True if it is new. */
  found(info: PeerInfo): boolean {
    if (info.peer === this.#network.self || this.#targets.has(info.peer)) return false
    if (this.#targets.size >= limits.discoveredMax) return false
    this.#targets.set(info.peer, { dial: info, peer: info.peer, isBootstrap: false, failures: 0, dueMs: 0 })
    return true
  }

  /** A peer has just said where it listens. True if that is news, and it is dialed there without a backoff. */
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

  /** A peer has connected, perhaps through a relay: its own address is worth a dial now. */
  connected(peer: PeerId): void {
    for (const target of this.#targets.values()) if (target.peer === peer) target.dueMs = 0
  }

  /** Bootstrap peers, as far as they are known. */
  bootstrapPeers(): PeerId[] {
    return [...this.#targets.values()].flatMap(({ isBootstrap, peer }) => (isBootstrap && peer ? [peer] : []))
  }

  /** Bootstrap addresses whose peers have another secret. */
  refusing(): string[] {
    return [...this.#targets].flatMap(([address, { isBootstrap, isRefused }]) =>
      isBootstrap && isRefused ? [address] : [],
    )
  }

  /** Bootstrap addresses that have not answered the last time. */
  unreached(): string[] {
    const isBootstrap = [...this.#targets].filter(([, { isBootstrap, failures }]) => isBootstrap && failures > 0)
    return isBootstrap.map(([address]) => address)
  }

  status(): string {
    const connected = this.#network.connected().length
    const waiting = [...this.#targets.values()].filter(({ failures }) => failures > 0).length
    if (waiting === 0) return `connected to ${counted(connected, 'peer')}`
    return `connected to ${counted(connected, 'peer')}, trying ${waiting} that did not answer`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const connected = new Map(this.#network.connected().map(({ peer, relayed }) => [peer, { relayed }]))
    const open: Target[] = []
    for (const [key, target] of this.#targets) {
      const line = target.peer && connected.get(target.peer)
      if (!line || (line.relayed && needsDirectConnection(target))) open.push(target)
      else if (target.isBootstrap) target.failures = 0
      else this.#targets.delete(key)
    }
    const room = Math.max(0, this.#connectionsWanted - connected.size)
    const nowMs = this.#clock.monotonicMs()
    const due = open.filter(({ dueMs }) => dueMs <= nowMs)
    const found = due.filter(({ isBootstrap }) => !isBootstrap).slice(0, Math.min(room, limits.dialsInBackgroundMax))
    const chosen = [...due.filter(({ isBootstrap }) => isBootstrap), ...found].slice(0, limits.dialsInBackgroundMax)
    await Promise.all(chosen.map((target) => this.#dial(target, signal)))
    if (chosen.length > 0 && due.length > chosen.length && room > 0) return { next: 'now' }
    const soonest = Math.min(...open.map(({ dueMs }) => dueMs).filter((dueMs) => dueMs > nowMs))
    const delayMs = Math.min(Math.max(soonest - this.#clock.monotonicMs(), 100), times.redialMostMs)
    return { next: 'later', delayMs }
  }

  async #dial(target: Target, signal: AbortSignal): Promise<void> {
    try {
      target.peer = await this.#network.connect(target.dial, { signal })
      target.failures = 0
      target.isRefused = false
      // Discovered peers come back with `disconnected`.
      if (!target.isBootstrap) this.#targets.delete(target.peer)
      else target.dueMs = this.#clock.monotonicMs() + times.redialFirstMs
    } catch (error) {
      if (signal.aborted) return
      this.#failed(target, error)
    }
  }

  #failed(target: Target, error: unknown): void {
    const log = target.isBootstrap && target.failures === 0 ? this.#log.warn : this.#log.debug
    log(`${target.isBootstrap ? 'bootstrap: ' : ''}${sentenceOf(error)}`)
    target.failures++
    target.isRefused = ['OTHER_NETWORK', 'HUNG_UP'].includes(codeOf(error) ?? '')
    target.dueMs = this.#clock.monotonicMs() + this.#backOffMs(target.failures)
    if (target.isBootstrap || target.peer === undefined) return
    const otherNetwork = codeOf(error) === 'OTHER_NETWORK'
    if (otherNetwork) this.#onOtherNetwork(target.peer)
    if (otherNetwork || target.failures >= failuresMost) this.#targets.delete(target.peer)
  }

  /** Doubling up to a minute, with jitter, so that a cluster that lost its switch does not dial in step. */
  #backOffMs(failures: number): number {
    const redial = { firstMs: times.redialFirstMs, mostMs: times.redialMostMs }
    return withJitter(backOffMs(failures + 1, redial), this.#random)
  }
}

// A bootstrap peer may have connected to us through another relay before we dialed it, but it grants reservations only on a
// direct connection.
function needsDirectConnection({ dial, isBootstrap }: Target): boolean {
  return isBootstrap && typeof dial === 'string' && !dial.includes('/p2p-circuit')
}

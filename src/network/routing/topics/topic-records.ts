// The network steps of finding a topic's subscribers: announcing this peer as one, and dialing others. A subscriber is
// a provider of the topic's key, as in go-libp2p, so Kubo and potluck find each other. Only the DHT and hubs are asked.

import merge from 'it-merge'
import type { CID } from 'multiformats/cid'
import { linkedController, withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Dht, Network } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import type { HubIndex } from '../hub-index.ts'
import { topicDiscoveryLimits, topicDiscoveryTimes } from './schedule.ts'

export interface TopicRecordsDeps {
  network: Pick<Network, 'self' | 'addresses' | 'connected' | 'connect'>
  dht: Pick<Dht, 'watch' | 'size' | 'closest' | 'addProviders' | 'findProviders'>
  hubs: Pick<HubIndex, 'providers'>
  clock: Clock
  log: Log
}

interface DialOptions {
  wanted: number
  mayRedial: boolean
  signal: AbortSignal
}

interface Dialed {
  reached: PeerId[]
  /** Announced subscribers that were connected already, but only through a relay. */
  relayed: PeerId[]
  /** True if the search stopped before the lookup had named all subscribers. */
  isPartial: boolean
}

export function topicKey(topic: string): CID {
  return Block.of(codecs.raw, new TextEncoder().encode(`floodsub:${topic}`)).cid
}

export class TopicRecords {
  readonly #deps: TopicRecordsDeps
  /** For each peer, its failed dials in a row, and the monotonic time until which it is skipped. */
  readonly #failures = new Lru<PeerId, { count: number; untilMs: number }>(topicDiscoveryLimits.failuresRemembered)

  constructor(deps: TopicRecordsDeps) {
    this.#deps = deps
  }

  /** Returns whether a server accepted the record. Rejects only when the signal aborts. */
  async announce(topic: string, signal: AbortSignal): Promise<boolean> {
    const { dht, clock, log } = this.#deps
    const key = topicKey(topic).multihash.bytes
    let accepted = 0

    const sendToNearest = async (deadline: AbortSignal): Promise<void> => {
      const servers = await dht.closest(key, { signal: deadline })
      const sending = servers.map(async (server) => {
        await dht.addProviders(server, [key], { signal: deadline })
        accepted++
      })

      await Promise.allSettled(sending)
      // This throws if every server has failed.
      await Promise.any(sending)
    }

    try {
      await withDeadline(clock, times.lookUpMs, 'announcing a topic', sendToNearest, { signal })
    } catch (error) {
      signal.throwIfAborted()
      const reason = error instanceof AggregateError ? error.errors[0] : error
      log.debug(`could not announce the topic '${topic}': ${sentenceOf(reason)}`)
    }
    return accepted > 0
  }

  /**
   * Dials announced subscribers that are not connected, until `wanted` have answered or the lookup ends. Peers that
   * have failed before are dialed only with `mayRedial`. Rejects only when the signal aborts.
   */
  async dialSubscribers(topic: string, { wanted, mayRedial, signal }: DialOptions): Promise<Dialed> {
    const { network, clock, log } = this.#deps
    const { controller, detach } = linkedController(signal)
    const cancel = clock.timer(times.lookUpMs, () => controller.abort(new Error('the search timed out')))

    const connections = new Map(network.connected().map((connection) => [connection.peer, connection]))
    const isDirect = (peer: PeerId): boolean => peer === network.self || connections.get(peer)?.relayed === false
    const skips = (peer: PeerId): boolean => isDirect(peer) || this.#isResting(peer, mayRedial)
    const dials = new Set<PeerId>()
    const running = new Set<Promise<void>>()
    const reached: PeerId[] = []
    const relayed: PeerId[] = []
    let isPartial = false

    try {
      for await (const info of this.#lookUp(topic, skips, controller.signal)) {
        if (skips(info.peer) || dials.has(info.peer)) continue
        if (connections.has(info.peer)) {
          relayed.push(info.peer)
          continue
        }

        const dial: Promise<void> = this.#dial(info, signal).then((isReached) => {
          if (isReached) reached.push(info.peer)
          running.delete(dial)
        })
        dials.add(info.peer)
        running.add(dial)

        if (running.size + reached.length >= wanted) await Promise.race(running)
        if (reached.length >= wanted || dials.size >= topicDiscoveryLimits.dialsMax) break
      }
    } catch (error) {
      log.debug(`the search for subscribers of '${topic}' ended early: ${sentenceOf(error)}`)
    } finally {
      isPartial = controller.signal.aborted || dials.size >= topicDiscoveryLimits.dialsMax
      cancel()
      detach()
      controller.abort(new Error('the search has ended'))
    }

    await Promise.all(running)
    signal.throwIfAborted()
    return { reached, relayed, isPartial }
  }

  #lookUp(topic: string, skips: (peer: PeerId) => boolean, signal: AbortSignal): AsyncIterable<PeerInfo> {
    const { dht, hubs } = this.#deps
    const key = topicKey(topic)

    return merge(dht.findProviders(key, { signal, skips }), hubs.providers(key, { signal }))
  }

  #isResting(peer: PeerId, mayRedial: boolean): boolean {
    const failure = this.#failures.get(peer)
    if (!failure) return false
    return !mayRedial || failure.untilMs > this.#deps.clock.monotonicMs()
  }

  /** Returns whether the peer answered. */
  async #dial(info: PeerInfo, signal: AbortSignal): Promise<boolean> {
    const { network, clock, log } = this.#deps

    try {
      await network.connect(info, { signal })
      this.#failures.delete(info.peer)
      return true
    } catch (error) {
      if (signal.aborted) return false

      const count = (this.#failures.get(info.peer)?.count ?? 0) + 1
      const untilMs = clock.monotonicMs() + backOffMs(count, topicDiscoveryTimes.redial)
      this.#failures.set(info.peer, { count, untilMs })
      log.debug(`could not reach a subscriber: ${sentenceOf(error)}`)
      return false
    }
  }
}

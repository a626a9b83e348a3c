// Simulated gossip. A message is sent to every subscriber that a path of connected subscribers leads to. Each
// delivery has its own delay, so messages can be reordered. Some deliveries are lost or duplicated, but the sender is
// never forged. Traffic is counted as in gossipsub: every recipient forwards the message to the rest of its mesh.

import type { PeerId } from '../../core/peer.ts'
import type { Broadcast } from '../../core/ports.ts'
import { networkLimits } from '../../network/p2p/limits.ts'
import type { Host } from './connection.ts'
import { SimError } from './errors.ts'
import type { Fabric } from './fabric.ts'

type Listener = (message: { from: PeerId; bytes: Uint8Array }) => void

/** A message is passed on to this many peers: gossipsub's mesh of 6, less the one that it came from. */
const forwardCount = 5
/** The overhead of one message: its author, signature, topic and framing. */
const envelopeBytes = 180
const duplicateShare = 0.05

export class SimulatedGossip {
  readonly #fabric: Fabric
  readonly #listeners = new Map<Host, Map<string, Set<Listener>>>()

  constructor(fabric: Fabric) {
    this.#fabric = fabric
  }

  portOf(host: Host): Broadcast {
    const topics = new Map<string, Set<Listener>>()
    this.#listeners.set(host, topics)
    return {
      publish: async (topic, bytes) => {
        if (bytes.byteLength > networkLimits.gossipBytesMax)
          throw new SimError('GOSSIP_TOO_LARGE', `a message of ${bytes.byteLength} bytes is too large for broadcasts`)
        const isRunning = host.machine.host === host
        return isRunning ? this.#publish(host, topic, bytes.slice()) : 0
      },
      subscribe: (topic, listen) => {
        const listeners = topics.get(topic) ?? new Set()
        topics.set(topic, listeners.add(listen))
        return () => {
          listeners.delete(listen)
          if (listeners.size === 0) topics.delete(topic)
        }
      },
    }
  }

  leave(host: Host): void {
    this.#listeners.delete(host)
  }

  #publish(from: Host, topic: string, bytes: Uint8Array): number {
    const { random } = this.#fabric
    const recipients = this.#reachableSubscribers(from, topic)
    const sizeBytes = bytes.byteLength + envelopeBytes
    from.machine.sentBytes += Math.min(forwardCount, recipients.size) * sizeBytes

    for (const [to, delayMs] of recipients) {
      to.machine.tap?.(bytes)
      to.machine.sentBytes += Math.min(forwardCount, recipients.size - 1) * sizeBytes
      if (random.unit() < this.#fabric.loss) continue

      const message = { from: from.self, bytes }
      this.#deliver(to, topic, message, delayMs * (1 + random.unit()))
      if (random.unit() < duplicateShare) this.#deliver(to, topic, message, delayMs + random.unit() * 2_000)
    }
    return recipients.size
  }

  #deliver(to: Host, topic: string, message: { from: PeerId; bytes: Uint8Array }, delayMs: number): void {
    const receive = (): void => {
      if (to.clock.asleep || to.machine.host !== to) return
      const listeners = [...(this.#listeners.get(to)?.get(topic) ?? [])]
      for (const listen of listeners) listen({ from: message.from, bytes: message.bytes.slice() })
    }
    this.#fabric.time.schedule(delayMs, () => to.clock.process(receive))
  }

  /** The subscribers that are reachable over any number of hops, each with the total delay. */
  #reachableSubscribers(from: Host, topic: string): Map<Host, number> {
    // A breadth-first search: the loop also visits the entries that it adds to the map.
    const delays = new Map([[from, 0]])
    for (const [host, delayMs] of delays) {
      for (const connection of this.#fabric.connectionsOf(host)) {
        const next = connection.other(host)
        if (!this.#listeners.get(next)?.has(topic)) continue
        if (!connection.isWhole || delays.has(next) || !this.#fabric.reaches(host.machine, next.machine)) continue
        delays.set(next, delayMs + this.#fabric.delayMs(host.machine, next.machine))
      }
    }
    delays.delete(from)
    return delays
  }
}

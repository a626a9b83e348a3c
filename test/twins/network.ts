// Named peers on the simulated network, for testing one component. There is no latency unless a test adds it. A peer's
// `uplink` can stall or corrupt data, and its `machine` can be off or refuse connections.
import { seededRandom } from '../../src/base/random.ts'
import type { PeerId, PeerInfo } from '../../src/core/peer.ts'
import type { PeerClock } from '../../src/lab/sim/clock.ts'
import type { Stream, Uplink } from '../../src/lab/sim/connection.ts'
import { Fabric } from '../../src/lab/sim/fabric.ts'
import { SimulatedNetwork } from '../../src/lab/sim/network.ts'
import type { VirtualClock } from './clock.ts'

/** How bytes travel from a peer. */
export type Line = Pick<Uplink, 'delayMs' | 'bytesPerSecond'>

export class NetworkTwin {
  readonly peers = new Map<PeerId, PeerTwin>()
  readonly fabric: Fabric
  readonly #clock: PeerClock
  readonly #book = new Map<PeerId, string[]>()

  constructor(clock: VirtualClock) {
    this.#clock = clock
    this.fabric = new Fabric({ time: clock.time, random: seededRandom(1) })
  }

  /** A new peer, or a new run of one that has died. */
  join(name: string, line: Partial<Line> = {}, clock = this.#clock): PeerTwin {
    const peer = new PeerTwin(this.fabric, { name, line, clock, book: this.#book })
    this.#book.set(peer.self, peer.info.addresses)
    this.peers.set(peer.self, peer)
    return peer
  }
}

interface PeerTwinOptions {
  name: string
  line: Partial<Line>
  clock: PeerClock
  book: Map<PeerId, string[]>
}

export class PeerTwin extends SimulatedNetwork {
  readonly uplink: Uplink
  readonly #fabric: Fabric
  readonly #directListeners = new Set<(peer: PeerId) => void>()

  constructor(fabric: Fabric, { name, line, clock, book }: PeerTwinOptions) {
    const machine = fabric.machine(`/memory/${name}`, 'home')
    super({ fabric, machine, clock, book }, { self: name as PeerId, cluster: '' })
    this.#fabric = fabric
    const ideal = { delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY }
    this.uplink = { ...ideal, ...line, freeAtMs: 0, isStalled: false, garble: (bytes) => bytes }
    machine.uplink = this.uplink
  }

  get info(): PeerInfo {
    return { peer: this.self, addresses: [this.machine.address] }
  }

  /** Its open streams. */
  get channels(): Set<Stream> {
    return new Set([...this.#fabric.connectionsOf(this)].flatMap(({ streams }) => [...streams]))
  }

  /** Its connections break, and nobody can dial it. */
  vanish(): void {
    this.disconnect({ isTold: true })
    Object.assign(this.machine, { host: this, refuses: true })
  }

  override onDirect(listen?: (peer: PeerId) => void): () => void {
    if (listen) this.#directListeners.add(listen)
    return () => {}
  }

  /** Has the program think that there is a direct connection to a peer now. */
  tellDirect(peer: PeerId): void {
    for (const listen of this.#directListeners) listen(peer)
  }
}

// The simulated `Network` port for one run of a program. It dials, opens streams and serves protocols over the fabric,
// with the errors and deadlines of the real port. It uses no keys, since the simulation knows each host's identity.
// After a kill, new dials and opens never return, because a dead process would not continue.

import { type Abortable, abortable, withDeadline } from '../../base/abort.ts'
import { abandoned } from '../../base/failures.ts'
import { withoutPeerId } from '../../core/address.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Channel, Connected, HandlerOptions, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { StoredSecrets } from '../../peer/node/stored-secrets.ts'
import { SimulatedStream } from './channel.ts'
import type { PeerClock } from './clock.ts'
import type { Host, Machine, SimulatedConnection, Stream } from './connection.ts'
import { SimError } from './errors.ts'
import type { Fabric } from './fabric.ts'

type PeerListener = (event: { peer: PeerId; connected: boolean }) => void

interface Handler {
  streamsMax: number
  handle: (channel: Channel) => Promise<void>
}

interface OpenConnection {
  line: SimulatedConnection
  direction: 'in' | 'out'
}

export interface SimulatedNetworkDeps {
  fabric: Fabric
  machine: Machine
  clock: PeerClock
  /** Known addresses of peers. They survive restarts, as in the real peer store. */
  book: Map<PeerId, string[]>
}

export class SimulatedNetwork implements Network, Host {
  readonly self: PeerId
  readonly cluster: string
  readonly secrets: StoredSecrets | undefined
  readonly machine: Machine
  readonly clock: PeerClock
  readonly #fabric: Fabric
  readonly #book: Map<PeerId, string[]>
  readonly #handlers = new Map<string, Handler>()
  /** The protocols of `#handlers`. Modified in place, since other hosts keep a reference to this array. */
  readonly #protocols: string[] = []
  readonly #listeners = new Set<PeerListener>()
  /** Open connections by peer, oldest first. */
  readonly #connections = new Map<PeerId, OpenConnection[]>()
  /** The cached result of `connected`; undefined after a change. */
  #connected: Connected[] | undefined
  readonly #dials = new Map<string, Promise<SimulatedConnection>>()
  #state: 'on' | 'closed' | 'dead' = 'on'

  constructor(
    deps: SimulatedNetworkDeps,
    { self, cluster, secrets }: { self: PeerId; cluster: string; secrets?: StoredSecrets | undefined },
  ) {
    this.#fabric = deps.fabric
    this.#book = deps.book
    this.machine = deps.machine
    this.clock = deps.clock
    this.self = self
    this.cluster = cluster
    this.secrets = secrets
    this.machine.host = this
  }

  addresses(): string[] {
    return [`${this.machine.address}/p2p/${this.self}`]
  }

  connected(): Connected[] {
    this.#connected ??= [...this.#connections].map(([peer, [first]]) => {
      const other = first!.line.other(this)
      return {
        peer,
        addresses: [other.machine.address],
        remote: other.machine.address,
        direction: first!.direction,
        relayed: false,
        latencyMs: first!.line.latencyMs,
        protocols: other instanceof SimulatedNetwork ? other.#protocols : [],
      }
    })
    return this.#connected
  }

  async connect(target: string | PeerInfo, options: Abortable = {}): Promise<PeerId> {
    if (typeof target !== 'string') {
      const line = await this.#connectionTo(target, options)
      return line.other(this).self
    }

    const [address = '', peer] = target.split('/p2p/')
    const line = await this.#dial(address, peer as PeerId | undefined, options)
    return line.other(this).self
  }

  async open(peer: PeerId | PeerInfo, protocols: string[], options: Abortable = {}): Promise<Channel> {
    const info = typeof peer === 'string' ? { peer, addresses: [] } : peer
    const line = await this.#connectionTo(info, options)
    try {
      return await this.#openOn(line, protocols, options)
    } catch (error) {
      // If the connection has closed meanwhile, try once more on a new one.
      if (options.signal?.aborted || line.isOpenAt(this)) throw error
      const reconnected = await this.#connectionTo(info, options)
      return await this.#openOn(reconnected, protocols, options)
    }
  }

  async handle(
    protocol: string,
    { streamsMax }: HandlerOptions,
    handle: (channel: Channel) => Promise<void>,
  ): Promise<() => Promise<void>> {
    this.#handlers.set(protocol, { streamsMax, handle })
    this.#protocols.push(protocol)
    return async () => {
      this.#handlers.delete(protocol)
      this.#protocols.splice(this.#protocols.indexOf(protocol), 1)
    }
  }

  /** Never calls back, since all simulated connections are direct from the start. */
  onDirect(): () => void {
    return () => {}
  }

  onPeer(listen: PeerListener): () => void {
    this.#listeners.add(listen)
    return () => this.#listeners.delete(listen)
  }

  /** A clean stop: closes all connections, and makes later dials fail. */
  close(): void {
    if (this.#state !== 'on') return
    this.#state = 'closed'
    this.disconnect({ isTold: true })
  }

  /** Kills the program. With `isTold`, its machine stays on and resets the connections; otherwise it has lost power. */
  kill({ isTold }: { isTold: boolean }): void {
    if (this.#state === 'dead') return
    this.#state = 'dead'
    this.#listeners.clear()
    this.disconnect({ isTold })
  }

  /** Closes all connections, and detaches this host from its machine. */
  disconnect({ isTold }: { isTold: boolean }): void {
    if (this.machine.host === this) this.machine.host = undefined
    this.#fabric.leave(this, { isTold })

    const connections = [...this.#connections.values()].flat()
    for (const { line } of connections) {
      for (const stream of line.streams) stream.connectionClosed(this)
      this.closed(line)
    }
  }

  // --- Callbacks for the fabric.

  opened(line: SimulatedConnection, direction: 'in' | 'out'): void {
    const other = line.other(this)
    const connections = this.#connections.get(other.self) ?? []
    this.#connected = undefined
    connections.push({ line, direction })
    this.#connections.set(other.self, connections)

    this.#book.set(other.self, [other.machine.address])
    if (connections.length === 1) this.#emit({ peer: other.self, connected: true })
  }

  closed(line: SimulatedConnection): void {
    const peer = line.other(this).self
    this.#connected = undefined

    const remaining = (this.#connections.get(peer) ?? []).filter((connection) => connection.line !== line)
    if (remaining.length > 0) {
      this.#connections.set(peer, remaining)
      return
    }

    const wasConnected = this.#connections.delete(peer)
    if (wasConnected) this.#emit({ peer, connected: false })
  }

  accepts(protocol: string): boolean {
    return this.#handlers.has(protocol)
  }

  accepted(stream: Stream): void {
    const { protocol, line } = stream
    const handler = this.#handlers.get(protocol)
    const streamCount = [...line.streams].filter((other) => other.protocol === protocol).length
    const channel = (stream as SimulatedStream).endOf(this)
    if (!handler || streamCount > 2 * handler.streamsMax) {
      channel.abort(new Error('too many streams'))
      return
    }

    handler.handle(channel).catch((error: unknown) => {
      channel.abort(error instanceof Error ? error : new Error(String(error)))
    })
  }

  #emit(event: { peer: PeerId; connected: boolean }): void {
    for (const listen of [...this.#listeners]) listen(event)
  }

  // --- Dialing and opening.

  async #connectionTo({ peer, addresses }: PeerInfo, options: Abortable): Promise<SimulatedConnection> {
    options.signal?.throwIfAborted()
    await this.#requireRunning()
    if (peer === this.self) throw new SimError('DIAL_FAILED', `${peer} is this peer itself`)

    const existingConnection = this.#connections.get(peer)?.[0]
    if (existingConnection) return existingConnection.line

    const candidateAddresses = [...new Set([...addresses.map(withoutPeerId), ...(this.#book.get(peer) ?? [])])]
    let failure: unknown = new SimError('DIAL_FAILED', `no address of ${peer} is known`, { retryable: true })
    for (const address of candidateAddresses) {
      try {
        return await this.#dial(address, peer, options)
      } catch (error) {
        options.signal?.throwIfAborted()
        failure = error
      }
    }
    throw failure
  }

  /** Concurrent dials of one address share one attempt. */
  async #dial(address: string, peer: PeerId | undefined, { signal }: Abortable): Promise<SimulatedConnection> {
    await this.#requireRunning()

    const key = `${address} ${peer ?? ''}`
    let dial = this.#dials.get(key)
    if (!dial) {
      dial = new Promise<SimulatedConnection>((resolve, reject) =>
        this.#fabric.dial(this, address, peer, (line, why) => {
          if (line) resolve(line)
          else reject(new SimError('DIAL_FAILED', `cannot connect to ${peer ?? address}: ${why}`, { retryable: true }))
        }),
      )
      const forget = () => this.#dials.delete(key)
      dial.then(forget, forget)
      this.#dials.set(key, dial)
    }

    return await abortable(dial, signal)
  }

  async #openOn(line: SimulatedConnection, protocols: string[], options: Abortable): Promise<Channel> {
    const peer = line.other(this).self
    const what = `opening a stream to ${peer}`
    const opening = SimulatedStream.open(line, this, protocols)

    try {
      const stream = await withDeadline(this.clock, times.dialMs, what, () => opening, options)
      if (stream) return stream.endOf(this)
    } catch (error) {
      // Abort the stream if it opens late. It would otherwise count against the connection's stream limit.
      void opening.then((stream) => stream?.endOf(this).abort(new Error('nobody waits for this stream')), abandoned)
      options.signal?.throwIfAborted()
      throw new SimError('DIAL_FAILED', `cannot open a stream to ${peer}`, { retryable: true, cause: error })
    }
    throw new SimError('PROTOCOL_UNSUPPORTED', `${peer} does not speak ${protocols.join(' or ')}`)
  }

  /** Resolves while the program runs, rejects after a clean stop, and never settles after a kill. */
  #requireRunning(): Promise<void> {
    if (this.#state === 'on') return Promise.resolve()
    if (this.#state === 'dead') return new Promise(() => {})
    return Promise.reject(new SimError('DIAL_FAILED', 'this peer has stopped'))
  }
}

// The connected peers that have reported their protocols and addresses through libp2p's *identify* protocol. Only
// these peers are reported to listeners as connected.
import type { Connection, IdentifyResult, Libp2p, Peer } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Abortable, abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { bareAddress, reachableFrom } from './addresses.ts'
import { hungUp } from './dialer.ts'
import { NetError } from './errors.ts'
import { networkTimes } from './limits.ts'
import { plainPeerId, remotePeerOf } from './peer-id.ts'

/** A peer's protocols and addresses, as identify reports them. */
interface Identity {
  protocols: string[]
  addresses: Multiaddr[]
  /** Empty for a program other than potluck. */
  release: string
  /** A cache of `addressesOf`. Many workers list the connected peers, and parsing their addresses is slow. */
  dialable?: { remoteAddr: Multiaddr; addresses: string[] }
}

export interface PeerEvent {
  peer: PeerId
  connected: boolean
}

/** Accepts only a version number, because messages show it. */
function releaseIn(agent: string): string {
  return /^potluck\/(\d{1,4}\.\d{1,4}\.\d{1,4})/.exec(agent)?.[1] ?? ''
}

export class IdentifiedPeers {
  readonly listeners: Listeners<PeerEvent>
  readonly #deps: { node: Libp2p; clock: Clock }
  readonly #identified = new Map<PeerId, Identity>()

  constructor(deps: { node: Libp2p; clock: Clock; log: Log }) {
    this.#deps = deps
    this.listeners = new Listeners(deps.log, 'peers')
  }

  protocolsOf(peer: PeerId): string[] {
    return this.#identified.get(peer)?.protocols ?? []
  }

  releaseOf(peer: PeerId): string | undefined {
    return this.#identified.get(peer)?.release
  }

  // Waits for identify to complete. A peer that does not admit us can only say so by hanging up after the handshake,
  // when the dial has already succeeded.
  async waitForIdentify(connection: Connection, { signal }: Abortable): Promise<PeerId> {
    const peer = remotePeerOf(connection)
    const done = Promise.withResolvers<void>()
    const onClose = () => done.reject(hungUp(peer))

    const stop = this.listeners.add((event) => {
      if (event.peer === peer && event.connected) done.resolve()
    })
    // A peer that does not identify itself still counts as connected.
    const cancel = this.#deps.clock.timer(networkTimes.handshakeMs, done.resolve)
    connection.addEventListener('close', onClose)

    try {
      if (connection.status !== 'open') throw hungUp(peer)
      if (!this.#identified.has(peer)) await abortable(done.promise, signal)
      return peer
    } finally {
      stop()
      cancel()
      connection.removeEventListener('close', onClose)
    }
  }

  // The addresses at which a connected peer can be dialed. An inbound connection's remote address is left out: the peer
  // does not listen on that port.
  addressesOf(peer: PeerId, { remoteAddr, direction }: Pick<Connection, 'remoteAddr' | 'direction'>): string[] {
    const identity = this.#identified.get(peer)
    if (identity?.dialable?.remoteAddr === remoteAddr) return [...identity.dialable.addresses]

    const reported = reachableFrom(remoteAddr, identity?.addresses ?? [])
    const all = direction === 'inbound' ? reported : [remoteAddr, ...reported]
    const addresses = [...new Set(all.map(bareAddress))].slice(0, limits.addressesPerPeerMax)

    if (identity) identity.dialable = { remoteAddr, addresses }
    return [...addresses]
  }

  onIdentify({ peerId: id, protocols, listenAddrs, signedPeerRecord, agentVersion }: IdentifyResult): void {
    // Identify may end after the connection did.
    if (this.#deps.node.getConnections(id).length === 0) return

    const peer = plainPeerId(id)
    const before = this.#identified.get(peer)
    // An update that the peer pushes may leave out its agent.
    const release = agentVersion === undefined ? (before?.release ?? '') : releaseIn(agentVersion)

    this.#identified.set(peer, { protocols, addresses: signedPeerRecord?.addresses ?? listenAddrs, release })
    if (!before) this.listeners.emit({ peer, connected: true })
  }

  // Aborts the connection if identify does not complete in time. libp2p tries only once. After a failure the peer is
  // never reported to listeners, yet the connection would keep libp2p from making another one.
  expectIdentity(connection: Connection): void {
    const cancel = this.#deps.clock.timer(networkTimes.identifyMs + networkTimes.identifySlackMs, () => {
      if (!this.#identified.has(remotePeerOf(connection)))
        connection.abort(new NetError('STREAM_BROKEN', 'the remote peer did not report its protocols in time'))
    })
    connection.addEventListener('close', cancel)
  }

  onUpdate({ id, protocols, addresses }: Peer): void {
    const peer = plainPeerId(id)
    const before = this.#identified.get(peer)
    if (!before) return

    const { release } = before
    this.#identified.set(peer, { protocols, addresses: addresses.map(({ multiaddr }) => multiaddr), release })
  }

  onDisconnect(peer: PeerId): void {
    const wasIdentified = this.#identified.delete(peer)
    if (wasIdentified) this.listeners.emit({ peer, connected: false })
  }
}

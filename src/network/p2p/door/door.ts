// The door lets a visitor, a machine without any cluster key, talk to one service of this peer over TCP, WebSocket or
// the rendezvous. A visitor never becomes a libp2p connection, so it cannot reach the DHT, identify, gossip or the
// relay. While no service is registered, inbound sockets go to libp2p untouched.

import type { MultiaddrConnection, Stream, StreamMuxer } from '@libp2p/interface'
import * as multistream from '@libp2p/multistream-select'
import { abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Channel } from '../../../core/ports.ts'
import { siteOf } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { HandshakeLimiter } from '../connections/limit.ts'
import { NetError } from '../errors.ts'
import { rawStream } from '../libp2p/internals.ts'
import { networkTimes } from '../limits.ts'
import { doorLimits } from './limits.ts'
import { greeting, openSession } from './session.ts'
import { Tunnel } from './tunnel.ts'

/**
 * Serves one visitor, whose proven identity is `channel.peer`. The visitor is dropped after `doorLimits.acceptMs`
 * unless the handler has called `accept`, which throws STREAM_BROKEN if too many are being served. The channel is
 * closed when the handler returns, and aborted when it throws. `site` is the visitor's network (`siteOf`).
 */
export type DoorHandler = (channel: Channel, accept: () => void, site: string) => Promise<void>

interface Service {
  handler: DoorHandler
  isForGuests: boolean
  visitors: Set<MultiaddrConnection>
}

export class Door {
  readonly #deps: { clock: Clock; log: Log }
  readonly #identity: Uint8Array
  readonly #services = new Map<string, Service>()
  readonly #waiting = new HandshakeLimiter(doorLimits.waitingMax)
  readonly #accepted = new Set<MultiaddrConnection>()
  /** The accepted guests, which are visitors that use a shared link, each with the network that it comes from. */
  readonly #guests = new Map<MultiaddrConnection, string>()

  constructor(deps: { clock: Clock; log: Log }, identity: Uint8Array) {
    this.#deps = deps
    this.#identity = identity
  }

  /**
   * Registers the handler for `service`, a protocol name. The returned function ends the service and drops its
   * visitors.
   */
  handle(service: string, handler: DoorHandler, { isForGuests = false } = {}): () => void {
    if (this.#services.has(service)) throw new Error(`${service} already has a handler`)

    const entry: Service = { handler, isForGuests, visitors: new Set() }
    this.#services.set(service, entry)

    return () => {
      if (this.#services.get(service) === entry) this.#services.delete(service)
      for (const socket of entry.visitors) socket.abort(dropped('the service has ended'))
    }
  }

  /**
   * Takes over an inbound socket and returns true if its first byte matches the door's `greeting`. Otherwise, or while
   * no service is registered, returns false without consuming any bytes.
   */
  async intercept(socket: MultiaddrConnection, site?: string): Promise<boolean> {
    if (this.#services.size === 0) return false

    const firstByte = await withDeadline(this.#deps.clock, networkTimes.handshakeMs, 'a handshake', () =>
      peekFirstByte(socket),
    )
    if (firstByte !== greeting[0]) return false

    this.#serve(socket, site ?? siteOf(socket.remoteAddr)).catch((error) => {
      this.#deps.log.debug(`a non-member connection from ${socket.remoteAddr} was dropped: ${sentenceOf(error)}`)
      socket.abort(error)
    })
    return true
  }

  /** Serves a visitor that the peer at the other end of the channel forwards. Resolves when the visit is over. */
  async receive(channel: Channel, site?: string): Promise<void> {
    const socket = new Tunnel(channel, 'inbound')
    const closed = new Promise((resolve) => socket.addEventListener('close', resolve))

    const isServed = await this.intercept(socket, site)
    if (!isServed) socket.abort(dropped('the forwarded connection is not a request that this peer serves'))

    await closed
  }

  async #serve(socket: MultiaddrConnection, site: string): Promise<void> {
    const { clock } = this.#deps
    const stopWaiting = this.#awaitAcceptance(socket, site)
    const signal = this.#releaseOnClose(socket, stopWaiting)
    if (signal.aborted) return

    // Encrypt the socket, wait for the visitor's only stream, and let it select a service.
    const { peer, muxer } = await openSession(socket, { identity: this.#identity, clock, signal })
    const stream = await abortable(onlyStream(muxer, socket), signal)
    stream.protocol = await multistream.handle(stream, [...this.#services.keys()], { signal })

    const service = this.#services.get(stream.protocol)
    if (!service || signal.aborted) throw dropped('the service has ended')
    service.visitors.add(socket)

    const channel = new StreamChannel(stream, peer, { clock })
    const accept = (): void => {
      signal.throwIfAborted()
      if (service.isForGuests) this.#takeGuestSlot(socket, site)
      else this.#takeSlot(socket)
      stopWaiting()
    }
    await service.handler(channel, accept, site)

    // The visitor closes the socket: closing it here could discard data that it has not read yet.
    if (service.isForGuests && !signal.aborted) this.#dropUnlessClosedSoon(socket, signal)
    await channel.close({ signal })
  }

  /** Puts a visitor on the waiting list, and drops it unless the returned function is called in time. */
  #awaitAcceptance(socket: MultiaddrConnection, site: string): () => void {
    const leaveWaitingList = this.#waiting.enter(socket, site)
    const drop = (): void => socket.abort(dropped('its request was not accepted in time'))
    const cancelDrop = this.#deps.clock.timer(doorLimits.acceptMs, drop)

    return () => {
      leaveWaitingList()
      cancelDrop()
    }
  }

  /** Frees a visitor's places once its socket is closed, which it may be already. The returned signal then aborts. */
  #releaseOnClose(socket: MultiaddrConnection, stopWaiting: () => void): AbortSignal {
    const closed = new AbortController()
    const release = () => {
      stopWaiting()
      this.#accepted.delete(socket)
      this.#guests.delete(socket)
      for (const { visitors } of this.#services.values()) visitors.delete(socket)
      closed.abort(dropped('the connection closed'))
    }

    if (socket.status === 'open') socket.addEventListener('close', release)
    else release()
    return closed.signal
  }

  /** A guest that does not close its socket after its visit would keep its slot. */
  #dropUnlessClosedSoon(socket: MultiaddrConnection, closed: AbortSignal): void {
    const drop = (): void => socket.abort(dropped('the visit is over'))
    const cancelDrop = this.#deps.clock.timer(doorLimits.acceptMs, drop)
    closed.addEventListener('abort', cancelDrop)
  }

  #takeSlot(socket: MultiaddrConnection): void {
    if (!this.#accepted.has(socket) && this.#accepted.size >= doorLimits.acceptedMax) throw tooMany()

    this.#accepted.add(socket)
  }

  #takeGuestSlot(socket: MultiaddrConnection, site: string): void {
    const countFromSite = [...this.#guests.values()].filter((other) => other === site).length
    if (this.#guests.size >= doorLimits.guestsMax || countFromSite >= doorLimits.guestsPerSite) throw tooMany()

    this.#guests.set(socket, site)
  }
}

/** Resolves with the first byte that arrives, without consuming it. Undefined if the socket closes first. */
function peekFirstByte(socket: MultiaddrConnection): Promise<number | undefined> {
  const raw = rawStream(socket)
  const { onData } = raw

  return new Promise((resolve) => {
    socket.addEventListener('close', () => resolve(undefined), { once: true })
    raw.onData = (data) => {
      raw.onData = onData
      resolve(data.subarray(0, 1)[0])
      onData.call(raw, data)
    }
  })
}

/** Resolves with the visitor's first stream. A second one ends the connection. */
function onlyStream(muxer: StreamMuxer, socket: MultiaddrConnection): Promise<Stream> {
  return new Promise((resolve) => {
    let streamCount = 0
    muxer.addEventListener('stream', ({ detail: stream }) => {
      streamCount++
      if (streamCount === 1) resolve(stream)
      else socket.abort(dropped('the remote peer opened a second stream'))
    })
  })
}

function tooMany(): NetError {
  return dropped('this peer is serving too many machines from outside its cluster; try again later')
}

function dropped(why: string): NetError {
  return new NetError('STREAM_BROKEN', why, { retryable: true })
}

// The client side of the door, a peer's listener for machines without the cluster secret. Opens a channel to one
// service of a peer, without a running `Host` or any cluster key.

import type { Connection, MultiaddrConnection, Upgrader } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import * as multistream from '@libp2p/multistream-select'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { parseAddress, peerOfAddress, relayOfAddress } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { dialFailure } from '../failures.ts'
import { socketOf } from '../libp2p/internals.ts'
import { gatherReads } from '../libp2p/read-gathering.ts'
import { plainTcp } from '../libp2p/tcp.ts'
import { coalesceWrites } from '../libp2p/write-coalescing.ts'
import { visit } from '../rendezvous/dial.ts'
import { rendezvousLimits } from '../rendezvous/limits.ts'
import { isWebSocket } from '../websocket/address.ts'
import { dialWebSocket } from '../websocket/connection.ts'
import { askToForward, forwardService } from './forward.ts'
import { doorLimits } from './limits.ts'
import { openSession } from './session.ts'
import { Tunnel } from './tunnel.ts'

export interface KnockOptions extends Abortable {
  identity: Uint8Array
  /**
   * A direct TCP or WebSocket multiaddr or a rendezvous address. If it ends with `/p2p/…`, only that peer is accepted.
   */
  address: string
  service: string
}

/**
 * Opens a channel to a service at a peer's door. `signal` applies until the channel is returned. The caller aborts the
 * channel, or closes it and reads to its end. Throws ADDRESS_INVALID, DIAL_FAILED, RENDEZVOUS_UNAVAILABLE, and
 * PROTOCOL_UNSUPPORTED if the peer does not offer the service.
 */
export async function knock({ clock, log }: { clock: Clock; log: Log }, options: KnockOptions): Promise<Channel> {
  const address = parseAddress(options.address)
  if (relayOfAddress(address) !== undefined)
    throw new NetError('ADDRESS_INVALID', `'${address}' leads through a relay; use a direct address of the machine`)

  const usesRendezvous = isRendezvous(address.toString())
  const limitMs = usesRendezvous ? doorLimits.knockMs + rendezvousLimits.attemptMs : doorLimits.knockMs

  let socket: Socket | undefined
  const open = async (signal: AbortSignal) => {
    socket = usesRendezvous ? await visit(clock, address, signal) : await dial(address, signal)
    return await openChannel(socket, { ...options, clock, signal }, peerOfAddress(address))
  }

  try {
    return await withDeadline(clock, limitMs, 'connecting', open, options)
  } catch (error) {
    socket?.abort(error as Error)
    options.signal?.throwIfAborted()

    log.debug(`connecting from outside the cluster to ${address} failed: ${sentenceOf(error)}`)
    if (error instanceof NetError) {
      const route = usesRendezvous ? 'the rendezvous' : address
      throw new NetError(error.code, `cannot use ${route}: ${error.message}`, { cause: error })
    }
    throw new NetError('DIAL_FAILED', dialFailure(error, `${address}`).message, { retryable: true, cause: error })
  }
}

/**
 * Like `knock`, but reaches the door of `peer` through the member at `address`, which sees only ciphertext.
 * PROTOCOL_UNSUPPORTED means that `peer` does not offer the service. If the member declines to forward, this retries a
 * few times and then throws DIAL_FAILED.
 */
export async function knockThrough(
  deps: { clock: Clock; log: Log },
  { peer, route = forwardService, ...options }: KnockOptions & { peer: PeerId; route?: string },
): Promise<Channel> {
  for (let tries = 1; ; tries++) {
    const channel = await knockThroughOnce(deps, options, { peer, route })
    if (channel !== 'declined') return channel

    if (tries >= doorLimits.forwardTries)
      throw new NetError('DIAL_FAILED', `${options.address} answers, but cannot forward to that machine`)
    await sleep(deps.clock, doorLimits.forwardRetryMs, options.signal)
  }
}

async function knockThroughOnce(
  deps: { clock: Clock; log: Log },
  options: KnockOptions,
  { peer, route }: { peer: PeerId; route: string },
): Promise<Channel | 'declined'> {
  const { clock } = deps
  let toMember: Channel | undefined
  let isForwarded = false

  const open = async (signal: AbortSignal): Promise<Channel> => {
    const channel = toMember!
    await askToForward(channel, peer, signal)
    isForwarded = true

    channel.followReader?.()
    return await openChannel(new Tunnel(channel, 'outbound'), { ...options, clock, signal }, peer)
  }

  try {
    toMember = await knock(deps, { ...options, service: route })
    return await withDeadline(clock, doorLimits.knockMs, 'connecting through another member', open, options)
  } catch (error) {
    toMember?.abort(error as Error)

    // Until the channel is forwarded, this code comes from the member. Afterwards it comes from `peer`.
    if (!isForwarded && codeOf(error) === 'PROTOCOL_UNSUPPORTED') return 'declined'
    throw error
  }
}

/** `end` closes only our half: closing all of the socket could reset it before the peer has read everything. */
type Socket = MultiaddrConnection & { end(): void }

/** Opens a raw socket. libp2p's TCP transport returns its upgrader's result, so it gets a pass-through upgrader. */
async function dial(address: Multiaddr, signal: AbortSignal): Promise<Socket> {
  if (isWebSocket(address)) return await dialWebSocket(address, signal)

  const upgrader = { upgradeOutbound: async (socket: MultiaddrConnection) => socket } as unknown as Upgrader
  const socket: Connection = await plainTcp({ logger: defaultLogger() }).dial(address, { upgrader, signal })

  const plain = gatherReads(coalesceWrites(socket as unknown as MultiaddrConnection))
  return Object.assign(plain, { end: () => void socketOf(plain).end() })
}

async function openChannel(
  socket: Socket,
  { identity, service, clock, signal }: KnockOptions & { clock: Clock; signal: AbortSignal },
  expected: PeerId | undefined,
): Promise<Channel> {
  const { peer, muxer, hasUnsent } = await openSession(socket, { identity, clock, signal })
  if (expected !== undefined && peer !== expected)
    throw new NetError('DIAL_FAILED', 'another peer answers there (its PeerId is different)')

  const stream = await muxer.createStream({ signal })
  stream.protocol = await multistream.select(stream, [service], { signal }).catch((cause: Error) => {
    if (cause.name !== 'UnsupportedProtocolError') throw cause
    throw new NetError('PROTOCOL_UNSUPPORTED', 'it accepts no such requests from outside its cluster', { cause })
  })

  const channel = new StreamChannel(stream, peer, { clock })

  // When the stream closes normally, end the socket only after all buffered bytes have been passed to it.
  const endWhenFlushed = (): void => {
    if (socket.status === 'open' && hasUnsent()) clock.timer(doorLimits.flushPollMs, endWhenFlushed)
    else socket.end()
  }
  stream.addEventListener('close', ({ error }) => {
    if (error) socket.abort(error)
    else endWhenFlushed()
  })

  return channel
}

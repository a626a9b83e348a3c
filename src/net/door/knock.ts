// The visitor's end of the door: a channel to one service of a peer, without a host and without any cluster key.
import type { Connection, MultiaddrConnection, Upgrader } from '@libp2p/interface'
import * as multistream from '@libp2p/multistream-select'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Channel } from '../../core/ports.ts'
import { parseAddress, peerOfAddress, relayOfAddress } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { dialFailure } from '../failures.ts'
import { socketOf } from '../libp2p/internals.ts'
import { gatherReads } from '../libp2p/read-gathering.ts'
import { coalesceWrites } from '../libp2p/write-coalescing.ts'
import { doorLimits } from './limits.ts'
import { openSession, silentLogger } from './session.ts'

export interface KnockOptions extends Abortable {
  identity: Uint8Array
  /** A direct TCP multiaddr. If it ends with `/p2p/…`, only that peer is accepted. */
  address: string
  service: string
}

/**
 * `signal` applies until the channel is returned. The caller aborts the channel, or closes it and reads to its end. Throws
 * ADDRESS_INVALID, DIAL_FAILED, and PROTOCOL_UNSUPPORTED if the peer does not offer the service.
 */
export async function knock({ clock, log }: { clock: Clock; log: Log }, options: KnockOptions): Promise<Channel> {
  const address = parseAddress(options.address)
  if (relayOfAddress(address) !== undefined)
    throw new NetError('ADDRESS_INVALID', `'${address}' leads through a relay; use a direct address of the machine`)
  let socket: MultiaddrConnection | undefined
  const open = async (signal: AbortSignal) => {
    socket = await dial(address, signal)
    return await openChannel(socket, { ...options, clock, signal }, address)
  }
  try {
    return await withDeadline(clock, doorLimits.knockMs, 'connecting', open, options)
  } catch (error) {
    socket?.abort(error as Error)
    options.signal?.throwIfAborted()
    log.debug(`knocking at ${address}: ${sentenceOf(error)}`)
    if (error instanceof NetError) throw new NetError(error.code, `cannot use ${address}: ${error.message}`)
    throw new NetError('DIAL_FAILED', dialFailure(error, `${address}`).message, { retryable: true, cause: error })
  }
}

/** libp2p's TCP transport returns whatever its upgrader makes of the socket. */
async function dial(address: Multiaddr, signal: AbortSignal): Promise<MultiaddrConnection> {
  const upgrader = { upgradeOutbound: async (socket: MultiaddrConnection) => socket } as unknown as Upgrader
  const socket: Connection = await tcp()({ logger: silentLogger }).dial(address, { upgrader, signal })
  return gatherReads(coalesceWrites(socket as unknown as MultiaddrConnection))
}

async function openChannel(
  socket: MultiaddrConnection,
  { identity, service, clock, signal }: KnockOptions & { clock: Clock; signal: AbortSignal },
  address: Multiaddr,
): Promise<Channel> {
  const { peer, muxer, hasUnsent } = await openSession(socket, { identity, clock, signal })
  if (peer !== (peerOfAddress(address) ?? peer))
    throw new NetError('DIAL_FAILED', 'another peer answers there (its PeerId is different)')
  const stream = await muxer.createStream({ signal })
  stream.protocol = await multistream.select(stream, [service], { signal }).catch((cause: Error) => {
    if (cause.name !== 'UnsupportedProtocolError') throw cause
    throw new NetError('PROTOCOL_UNSUPPORTED', 'it accepts no such requests from outside its cluster', { cause })
  })
  const channel = new StreamChannel(stream, peer, { clock })
  // Only our half is closed: closing all of the socket could reset it before the peer has read everything.
  const end = (): void => {
    if (socket.status === 'open' && hasUnsent()) clock.timer(doorLimits.flushPollMs, end)
    else socketOf(socket).end()
  }
  stream.addEventListener('close', ({ error }) => (error ? socket.abort(error) : end()))
  return channel
}

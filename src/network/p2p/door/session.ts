// The layers of a connection to the door, the listener for peers without the cluster secret. Both ends use them: a
// greeting in each direction, Noise without a cluster key, and yamux with a single stream for flow control and
// half-closing. The service is selected on that stream with multistream-select.
import type { MultiaddrConnection, StreamMuxer } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import type { NoiseComponents } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { byteStream } from '@libp2p/utils'
import { sameBytes } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import type { PeerId } from '../../../core/peer.ts'
import { NetError } from '../errors.ts'
import { privateKeyOf } from '../identity.ts'
import { withBackpressure } from '../libp2p/backpressure.ts'
import { leanNoise } from '../libp2p/lean-noise.ts'
import { yamuxWithWindows } from '../libp2p/stream-windows.ts'
import { remotePeerOf } from '../peer-id.ts'

/**
 * The first bytes that each end sends. They form a multistream-select line, so that a peer without an open door refuses
 * them at once. The first byte distinguishes them from a libp2p connection, which starts with 0x13.
 */
export const greeting: Uint8Array = Buffer.from('\x10/potluck/door/1\n', 'latin1')

export interface Session {
  /** The remote peer, as authenticated by Noise. */
  peer: PeerId
  muxer: StreamMuxer
  /** True while something that was sent has not been passed to the socket. */
  hasUnsent(): boolean
}

/** Throws PROTOCOL_UNSUPPORTED if the other end does not greet, and the errors of the handshake. */
export async function openSession(
  socket: MultiaddrConnection,
  { identity, clock, signal }: { identity: Uint8Array; clock: Clock; signal: AbortSignal },
): Promise<Session> {
  await exchangeGreetings(socket, signal)

  const privateKey = privateKeyOf(identity)
  // Noise needs the upgrader only to negotiate a multiplexer, which is fixed here.
  const components = { privateKey, peerId: peerIdFromPrivateKey(privateKey), logger: defaultLogger() }
  const noise = leanNoise({ prologueBytes: greeting })(components as unknown as NoiseComponents)

  const options = { signal, skipStreamMuxerNegotiation: true }
  const isInbound = socket.direction === 'inbound'
  const secured = isInbound ? await noise.secureInbound(socket, options) : await noise.secureOutbound(socket, options)

  const muxerFactory = withBackpressure(yamuxWithWindows(), { clock })(undefined)
  const muxer = muxerFactory.createStreamMuxer(secured.connection)
  const hasUnsent = () => secured.connection.writeBufferLength + socket.writeBufferLength > 0
  return { peer: remotePeerOf(secured), muxer, hasUnsent }
}

async function exchangeGreetings(socket: MultiaddrConnection, signal: AbortSignal): Promise<void> {
  const stream = byteStream(socket)
  try {
    await stream.write(Uint8Array.from(greeting), { signal })

    // Check the first byte separately: a refusal is shorter than the greeting, so reading all of it could hang.
    for (const expected of [greeting.subarray(0, 1), greeting.subarray(1)]) {
      const received = await stream.read({ bytes: expected.byteLength, signal })
      if (!sameBytes(received.subarray(), expected)) throw new Error('the remote side sent an unexpected greeting')
    }
  } catch (cause) {
    signal.throwIfAborted()
    throw new NetError('PROTOCOL_UNSUPPORTED', 'it accepts no requests from outside its cluster', { cause })
  }

  stream.unwrap()
}

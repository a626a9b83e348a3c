// Saves a round trip of protocol negotiation where the reply is known in advance. That holds for the relay protocols,
// and for the one security protocol that members use. In the open network, Noise is a good guess. Data follows the proposal at once, and the reply is checked when
// it arrives. The other side sees plain multistream-select.

import type {
  MessageStream,
  MultiaddrConnection,
  NewStreamOptions,
  Stream,
  StreamMuxer,
  StreamMuxerFactory,
  Upgrader,
} from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { equals } from 'uint8arrays/equals'
import { NetError } from '../errors.ts'
import { type RawStream, rawStream } from './internals.ts'
import { tlsProtocol } from './tls.ts'

/** For `newStream` with one protocol that the peer is known to speak. */
export const optimistic: NewStreamOptions = { optimistic: true } as NewStreamOptions

const header = multistreamLine('/multistream/1.0.0')

/** Removes the expected reply from the front of incoming data, and checks it. */
export class ExpectedReply {
  readonly #expected: Uint8Array
  #received = new Uint8ArrayList()
  #isComplete = false

  constructor(expected: Uint8Array) {
    this.#expected = expected
  }

  /** True while the peer has not accepted the proposal, unless it has turned out to be no libp2p peer. */
  get isUnconfirmed(): boolean {
    return !this.#isComplete && this.#speaksMultistream()
  }

  /**
   * Returns the data that follows the reply, or no bytes while the reply is incomplete. Throws PROTOCOL_UNSUPPORTED if
   * the reply is not the expected one.
   */
  rest(data: Uint8Array | Uint8ArrayList): Uint8Array | Uint8ArrayList {
    if (this.#isComplete) return data

    this.#received.append(data)
    if (!startsAlike(this.#received.subarray(), this.#expected)) throw this.#mismatch()
    if (this.#received.byteLength < this.#expected.byteLength) return new Uint8ArrayList()

    this.#isComplete = true
    return this.#received.sublist(this.#expected.byteLength)
  }

  #speaksMultistream(): boolean {
    return startsAlike(this.#received.subarray(), this.#expected.subarray(0, header.byteLength))
  }

  #mismatch(): NetError {
    const why = this.#speaksMultistream()
      ? 'could not negotiate: the remote peer does not support the expected protocol'
      : 'the remote side does not use the libp2p protocol'
    return new NetError('PROTOCOL_UNSUPPORTED', why)
  }
}

/** Prepares a connection for its outbound security handshake. */
export type Securing = (connection: MultiaddrConnection) => MultiaddrConnection

/** For a dial that cannot be repeated: it is optimistic only if this peer has exactly one security protocol. */
export function withoutGuess(upgrader: Upgrader): Securing {
  return (connection) => (upgrader.getConnectionEncrypters().size === 1 ? secureOptimistically(connection) : connection)
}

/**
 * Runs a dial. If this peer also speaks TLS, the dial assumes that the other side speaks Noise. A wrong guess spoils the
 * connection, because the handshake has been sent already. The dial is then repeated with a full negotiation.
 */
export async function dialOptimistically<Result>(
  { upgrader, signal }: { upgrader: Upgrader; signal: AbortSignal },
  dial: (secure: Securing) => Promise<Result>,
): Promise<Result> {
  if (!upgrader.getConnectionEncrypters().has(tlsProtocol)) return await dial(withoutGuess(upgrader))

  const replies: ExpectedReply[] = []
  try {
    return await dial((connection) => secureOptimistically(connection, (reply) => replies.push(reply)))
  } catch (error) {
    // A peer that refuses Noise may reset the connection before its refusal has been read.
    const mayLackNoise = replies.some(({ isUnconfirmed }) => isUnconfirmed)
    if (signal.aborted || !mayLackNoise) throw error
  }

  return await dial((connection) => connection)
}

/**
 * Starts the security handshake without waiting for the peer to accept the first proposed protocol, and checks the reply
 * when it arrives.
 */
function secureOptimistically(
  connection: MultiaddrConnection,
  onProposal?: (reply: ExpectedReply) => void,
): MultiaddrConnection {
  const inner = rawStream(connection)
  const sendData = inner.sendData.bind(inner)

  // Intercept only the first write, which is libp2p's proposal.
  inner.sendData = (data) => {
    const proposal = data.slice()
    inner.sendData = sendData

    // A peer accepts a proposal by echoing it. Hand libp2p a made-up echo now, so that it goes on at once. The real
    // echo is checked and removed when it arrives.
    const reply = new ExpectedReply(proposal)
    onProposal?.(reply)
    const deliverUnchecked = compareReply(connection, reply)
    queueMicrotask(() => deliverUnchecked(proposal))

    return sendData(data)
  }

  return connection
}

/** Makes the stream verify and strip the expected reply from incoming data. Returns the previous `onData`. */
function compareReply(stream: MessageStream, reply: ExpectedReply): RawStream['onData'] {
  const inner = rawStream(stream)
  const onData = inner.onData.bind(inner)

  inner.onData = (data) => {
    try {
      onData(reply.rest(data))
    } catch (error) {
      stream.abort(error as Error)
    }
  }

  return onData
}

/** A muxer factory whose streams know the `optimistic` option. */
export function withOptimisticStreams<C>(
  make: (components: C) => StreamMuxerFactory,
): (components: C) => StreamMuxerFactory {
  return (components) => {
    const factory = make(components)
    const create = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection: MessageStream) => withOptimisticOpen(create(connection))
    return factory
  }
}

function withOptimisticOpen(muxer: StreamMuxer): StreamMuxer {
  const create = muxer.createStream.bind(muxer)
  muxer.createStream = async (options) => {
    const stream = await create(options)
    const { protocol, optimistic: isOptimistic } = (options ?? {}) as { protocol?: string; optimistic?: boolean }
    return isOptimistic && protocol ? openOptimistically(stream, protocol) : stream
  }
  return muxer
}

function openOptimistically(stream: Stream, protocol: string): Stream {
  const proposal = Buffer.concat([header, multistreamLine(protocol)])
  compareReply(stream, new ExpectedReply(proposal))

  // Setting the protocol makes libp2p skip its own negotiation.
  stream.protocol = protocol
  stream.send(proposal)
  return stream
}

/** Whether the shorter of the two is the beginning of the other. */
function startsAlike(a: Uint8Array, b: Uint8Array): boolean {
  const length = Math.min(a.byteLength, b.byteLength)
  return equals(a.subarray(0, length), b.subarray(0, length))
}

function multistreamLine(text: string): Buffer {
  const bytes = Buffer.from(`${text}\n`)
  return Buffer.concat([Uint8Array.of(bytes.byteLength), bytes])
}

// An application's own protocols: libp2p streams as pairs of web streams, with backpressure in both directions. The
// Noise handshake has authenticated the remote peer. A broken stream always fails; it never appears to end normally.
import type { Abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { TurnsByKey } from '../../base/turns.ts'
import { membersOnly } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { NetError } from '../../network/p2p/errors.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Online, OnlineDeps } from '../../peer/node/online.ts'
import type { OnlineLifecycle } from '../../peer/node/online-lifecycle.ts'
import { isPrivate, requireMayTalkTo, requireParticipant } from './audience.ts'
import { bytesFrom } from './bytes.ts'
import { wrongArgument } from './errors.ts'
import type { ProtocolStream } from './types.ts'

const protocolLimits = {
  /**
   * Limited, like `handlersMax`, because libp2p's identify message of 8 KiB must hold all the application's protocol
   * IDs, potluck's own, and the peer's addresses.
   */
  idCharactersMax: 100,
  handlersMax: 32,
  /** The maximum number of open streams per protocol and remote peer. */
  streamsMax: 64,
}

const reserved = /^\/(potluck|ipfs|libp2p|meshsub|floodsub|multistream|noise|yamux)(\/|$)/

type Handler = (stream: ProtocolStream) => unknown

interface ProtocolsDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  needOnline: () => Online
  /** Calls back whenever the peer goes online, and calls the callback's result when it goes offline. */
  follow: OnlineLifecycle['follow']
}

export class Protocols {
  readonly #deps: ProtocolsDeps
  readonly #handlers = new Map<string, Disposable>()
  readonly #dialing = new Set<{ peer: PeerId; id: string }>()
  /** Serializes changes per protocol ID, so that a handler is registered only after the previous one is removed. */
  readonly #turns = new TurnsByKey<string>()

  constructor(deps: ProtocolsDeps) {
    this.#deps = deps
  }

  handle(id: string, handler: Handler): Disposable & AsyncDisposable {
    requireId(id)
    if (typeof handler !== 'function') throw wrongArgument('handler', 'a function', handler)
    requireParticipant(this.#deps.needOnline())

    if (this.#handlers.has(id)) throw new NodeError('REQUEST_INVALID', `${id} has a handler already`)
    if (this.#handlers.size >= protocolLimits.handlersMax)
      throw new NodeError('REQUESTS_FULL', `a peer can handle at most ${protocolLimits.handlersMax} protocols`)

    const stop = this.#deps.follow((online) => this.#register(online, id, handler))
    const registration = {
      [Symbol.dispose]: (): void => {
        if (this.#handlers.get(id) === registration) this.#handlers.delete(id)
        stop()
      },
      [Symbol.asyncDispose]: (): Promise<void> => {
        registration[Symbol.dispose]()
        // This empty turn is queued behind the removal, so it ends once the handler is removed.
        return this.#turns.run(id, async () => {})
      },
    }

    this.#handlers.set(id, registration)
    return registration
  }

  async dial(peer: PeerId, id: string, { signal }: Abortable): Promise<ProtocolStream> {
    requireId(id)
    const online = requireParticipant(this.#deps.needOnline())
    if (peer === online.host.network.self) throw new NetError('DIAL_FAILED', 'a peer cannot dial itself')
    this.#requireFreeStream(online, peer, id)
    requireMayTalkTo(online, peer)

    const dial = { peer, id }
    this.#dialing.add(dial)

    const addresses = [...(online.components.members.member(peer)?.addresses ?? [])]
    const opening = online.host.network.open({ peer, addresses }, [id], { signal })
    const channel = await opening.finally(() => this.#dialing.delete(dial))

    return streamOf(online, channel)
  }

  #requireFreeStream({ host }: Online, peer: PeerId, id: string): void {
    const dialingCount = [...this.#dialing].filter((dial) => dial.peer === peer && dial.id === id).length
    const openCount = host.network.openStreams?.(peer, id) ?? 0
    if (dialingCount + openCount < protocolLimits.streamsMax) return

    const why = `${protocolLimits.streamsMax} streams of ${id} to this peer are open, which is the limit; a stream ends when both sides have closed their writable`
    throw new NodeError('REQUESTS_FULL', why, { retryable: true })
  }

  #register(online: Online, id: string, handler: Handler): () => void {
    const { clock, log } = this.#deps
    const { network, admission } = online.host
    const { membership } = online.components.circles.readable
    const guardedNetwork = isPrivate(online) ? membersOnly(network, { membership, admission, clock }) : network

    const serve = async (channel: Channel): Promise<void> => {
      requireMayTalkTo(online, channel.peer)

      try {
        await handler(streamOf(online, channel))
      } catch (error) {
        const level = channel.gone.aborted ? 'debug' : 'warn'
        log[level](`the handler of ${id} failed: ${sentenceOf(error)}`)
        throw error
      }
    }

    // The dialer enforces the limit itself, with a clearer error. Accept twice as many streams here, because streams
    // that it has already closed stay open on this side a little longer.
    const streamsMax = 2 * protocolLimits.streamsMax
    const handling = this.#turns.run(id, () => guardedNetwork.handle(id, { streamsMax }, serve))
    handling.catch((error) => log.warn(`the handler of ${id} could not be registered: ${sentenceOf(error)}`))

    return () => {
      const removing = this.#turns.run(id, async () => {
        const unregister = await handling
        return unregister()
      })
      // A failed registration was logged above, and leaves nothing to remove.
      removing.catch(handledElsewhere)
    }
  }
}

function requireId(id: unknown): void {
  const { idCharactersMax } = protocolLimits
  const isValid = typeof id === 'string' && /^\/[!-~]+$/.test(id) && id.length <= idCharactersMax
  if (!isValid)
    throw new NodeError(
      'REQUEST_INVALID',
      `a protocol ID looks like /chat/1.0.0, with at most ${idCharactersMax} ASCII characters and no spaces`,
    )

  if (reserved.test(id)) throw new NodeError('REQUEST_INVALID', `${id} is reserved for potluck and libp2p`)
}

function streamOf(online: Online, channel: Channel): ProtocolStream {
  // A lost connection must not look like the end of the data, and an application may pause reading for any time.
  channel.resetUnlessClosed?.()
  channel.followReader?.()

  const drop = (cause?: unknown): void =>
    channel.abort(new NetError('STREAM_BROKEN', 'this side has dropped the stream', { cause }))
  const stream: OpenStream = { online, channel, drop }
  const writable = writableOf(stream)

  return { peerId: channel.peer, readable: readableOf(stream), writable, abort: drop }
}

interface OpenStream {
  online: Online
  channel: Channel
  /** Resets the stream in both directions. */
  drop(cause?: unknown): void
}

function readableOf({ online, channel, drop }: OpenStream): ProtocolStream['readable'] {
  let isCancelled = false
  // A channel allows one read at a time, so `cancel` takes over a read that `pull` has begun.
  let pendingRead: ReturnType<Channel['read']> | undefined

  const source: UnderlyingDefaultSource<Uint8Array<ArrayBuffer>> = {
    async pull(controller) {
      try {
        pendingRead = channel.read()
        const pieces = await pendingRead
        pendingRead = undefined
        if (isCancelled) return

        requireMayTalkTo(online, channel.peer)
        if (!pieces) controller.close()
        for (const piece of pieces ?? []) controller.enqueue(new Uint8Array(piece))
      } catch (error) {
        drop(error)
        throw error
      }
    },

    // As in TCP, this side can still write after it stops reading. The stream is reset only if more data arrives.
    cancel() {
      isCancelled = true

      const dropIfData = (pieces: Uint8Array[] | undefined): void => {
        if (pieces) drop()
      }
      const nextRead = pendingRead ?? channel.read()
      nextRead.then(dropIfData, drop)
    },
  }

  return new ReadableStream(source, { highWaterMark: 0 })
}

function writableOf({ online, channel, drop }: OpenStream): ProtocolStream['writable'] {
  return new WritableStream<Uint8Array | string>({
    start(controller) {
      channel.gone.addEventListener('abort', () => controller.error(channel.gone.reason))

      // Use the signal, because the sink's `abort` method would be called only after a pending write has finished.
      // `drop` errors this controller through the listener above, so it waits until the abort event is over.
      const dropAfterEvent = (): void => queueMicrotask(() => drop(controller.signal.reason))
      controller.signal.addEventListener('abort', dropAfterEvent)
    },

    async write(chunk) {
      try {
        requireMayTalkTo(online, channel.peer)
        await channel.write([bytesFrom(chunk, 'each chunk')])
      } catch (error) {
        drop(error)
        throw error
      }
    },

    close: () => channel.close(),
  })
}

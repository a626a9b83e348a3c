// Remote calls in both directions over the socket between a peer and a mount. A message is a frame of JSON. A
// Uint8Array result follows its frame as raw bytes, and is freed once it is sent, so the handler must not share its
// buffer.
import type { Duplex } from 'node:stream'
import { free } from '../../base/bytes.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { ByteReader, frameOf } from '../../base/frames.ts'
import { mountLimits } from './limits.ts'

/** A request if it has `call`, and otherwise the answer to the request with the same `id`. */
interface Message {
  id: number
  /** The name of the handler. */
  call?: string
  /** The argument of a request, or the result of an answer. */
  value?: unknown
  /** The number of raw bytes that follow the frame. They are the result. */
  bytes?: number
  failure?: { code: string | undefined; message: string }
}

type Handlers = Record<string, (value: unknown) => Promise<unknown>>

export class Channel<Theirs extends object> {
  /** Calls reject with the other side's message and code, or with ENOTCONN once the socket has closed. */
  readonly remote: Theirs
  /** Never rejects. */
  readonly closed: Promise<void>
  readonly #socket: Duplex
  readonly #handlers: Handlers
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #lastId = 0

  constructor(socket: Duplex, handlers: object) {
    this.#socket = socket
    this.#handlers = handlers as Handlers

    // Every property of `remote` is a call, except `then`, so that it is not mistaken for a promise.
    const get = (_: object, call: string): unknown =>
      call === 'then' ? undefined : (value: unknown) => this.#call(call, value)
    this.remote = new Proxy({}, { get }) as Theirs

    const end = (): void => {
      socket.destroy()
      for (const { reject } of this.#waiting.values()) reject(disconnected())
    }
    socket.on('error', end)
    this.closed = this.#receive().then(end, end)
  }

  async #call(call: string, value: unknown): Promise<unknown> {
    if (this.#socket.destroyed) throw disconnected()

    const id = ++this.#lastId
    const answer = Promise.withResolvers<unknown>()
    this.#send({ id, call, value })
    this.#waiting.set(id, answer)
    return await answer.promise
  }

  async #receive(): Promise<void> {
    const chunks = this.#socket[Symbol.asyncIterator]()
    let previousChunk: Uint8Array | undefined
    let isReadingRawBytes = false
    const reader = new ByteReader(async () => {
      // Free the previous chunk: while reading raw bytes, the reader copies each chunk before it asks for the next.
      if (isReadingRawBytes && previousChunk) free(previousChunk)
      previousChunk = (await chunks.next()).value
      return previousChunk && [previousChunk]
    })

    const text = new TextDecoder()
    while (!(await reader.atEnd())) {
      const frame = await reader.frame(mountLimits.messageBytesMax)
      const message: Message = JSON.parse(text.decode(frame))

      isReadingRawBytes = true
      if (message.bytes !== undefined) message.value = await reader.exact(message.bytes)
      isReadingRawBytes = false

      if (message.call) void this.#answer(message.call, message)
      else this.#settle(message)
    }
  }

  #settle({ id, value, failure }: Message): void {
    const answer = this.#waiting.get(id)
    this.#waiting.delete(id)
    if (failure) answer?.reject(Object.assign(new Error(failure.message), { code: failure.code }))
    else answer?.resolve(value)
  }

  async #answer(call: string, { id, value: argument }: Message): Promise<void> {
    try {
      const value = await this.#handlers[call]!(argument)
      if (value instanceof Uint8Array) this.#send({ id, bytes: value.byteLength }, value)
      else this.#send({ id, value })
    } catch (error) {
      this.#send({ id, failure: { code: codeOf(error), message: sentenceOf(error) } })
    }
  }

  #send(message: Message, bytes?: Uint8Array): void {
    if (this.#socket.destroyed) return

    const encoded = Buffer.from(JSON.stringify(message))
    if (encoded.byteLength > mountLimits.messageBytesMax)
      throw new RangeError('a message between the mount and its peer is too large')

    this.#socket.cork()
    this.#socket.write(frameOf([encoded]))
    if (bytes) {
      this.#socket.write(bytes, (error) => {
        if (!error) free(bytes)
      })
    }
    this.#socket.uncork()
  }
}

const disconnected = (): Error => Object.assign(new Error('the process of the mount has ended'), { code: 'ENOTCONN' })

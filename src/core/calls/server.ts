// The server side of a call stream. It runs the handler concurrently for the requests on one stream, and writes answers
// as they become ready. Requests over the limit are refused at once. If the peer does not read its answers, reading of
// its requests pauses.
import { CodedError, sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { CoreError } from '../block.ts'
import { limits } from '../limits.ts'
import type { AnswerCall, Channel } from '../ports.ts'
import { checkPayload, FrameCutter, FrameWriter, frameKinds, garbled, refusalBytes } from './frames.ts'

export class CallServer {
  readonly #channel: Channel
  readonly #log: Log
  readonly #answer: AnswerCall
  readonly #writer: FrameWriter
  readonly #ended = new AbortController()
  readonly #whileOpen = { signal: this.#ended.signal }
  #runningCount = 0
  /** Bytes of the requests that are being answered. */
  #runningBytes = 0
  /** Resolves the promise that `#nextChange` returned last. */
  #wake = () => {}

  constructor(deps: { channel: Channel; log: Log }, answer: AnswerCall) {
    this.#channel = deps.channel
    this.#log = deps.log
    this.#answer = answer
    this.#writer = new FrameWriter(deps.channel, {
      room: () => this.#wake(),
      broken: (reason) => this.#end(reason),
    })
  }

  /** Answers until the stream ends and no handler runs any more. Throws what broke the stream. */
  async serve(): Promise<void> {
    try {
      await this.#receive()
      while (this.#isBusy && !this.#ended.signal.aborted) await this.#nextChange()
      this.#ended.signal.throwIfAborted()
      await this.#channel.close(this.#whileOpen)
    } catch (error) {
      this.#end(error)
      // Wait for running handlers: they use resources that the owner of this stream is about to close.
      while (this.#runningCount > 0) await this.#nextChange()
      throw error
    }
  }

  async #receive(): Promise<void> {
    const cutter = new FrameCutter()
    for (let pieces = await this.#channel.read(); pieces; pieces = await this.#channel.read()) {
      cutter.push(pieces)
      this.#startRequests(cutter)

      // Read no further while running requests and unsent answers take too much memory.
      while (this.#heldBytes > limits.callAnswersBytesMax && !this.#ended.signal.aborted) await this.#nextChange()
      this.#ended.signal.throwIfAborted()
    }
  }

  /** Starts a handler for each request that has arrived completely, or refuses it if too many are running. */
  #startRequests(cutter: FrameCutter): void {
    for (let frame = cutter.next(); frame; frame = cutter.next()) {
      const { id, kind, payload } = frame
      if (kind !== frameKinds.request) throw garbled('an answer instead of a request')

      if (this.#runningCount < limits.callsInFlightMax) void this.#handleRequest(id, payload)
      else this.#refuse(id, tooMany())
    }
  }

  get #isBusy(): boolean {
    return this.#runningCount > 0 || !this.#writer.idle
  }

  get #heldBytes(): number {
    return this.#runningBytes + this.#writer.waitingBytes
  }

  async #handleRequest(id: number, request: Uint8Array): Promise<void> {
    this.#runningCount++
    this.#runningBytes += request.byteLength

    try {
      const payload = await this.#answer(request, this.#channel.peer, this.#whileOpen)
      checkPayload(payload, 'answer')
      this.#writer.put({ id, kind: frameKinds.answer, payload })
    } catch (error) {
      this.#refuse(id, error)
    }

    this.#runningCount--
    this.#runningBytes -= request.byteLength
    this.#wake()
  }

  #refuse(id: number, error: unknown): void {
    if (!(error instanceof CodedError) && !this.#ended.signal.aborted)
      this.#log.error(`handling a request on ${this.#channel.protocol} failed: ${sentenceOf(error)}`)

    this.#writer.put({ id, kind: frameKinds.refusal, payload: refusalBytes(error) })
  }

  /** Resolves when a handler ends, a write completes, or the stream ends. Only `serve` waits for it. */
  #nextChange(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  #end(reason: unknown): void {
    this.#ended.abort(reason)
    this.#channel.abort(reason instanceof Error ? reason : new Error(String(reason)))
    this.#wake()
  }
}

function tooMany(): CoreError {
  return new CoreError('CALLS_FULL', `${limits.callsInFlightMax} requests from this peer are already in progress`, {
    retryable: true,
  })
}

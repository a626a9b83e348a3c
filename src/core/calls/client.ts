// The client side of a call stream. It sends requests over one long-lived stream and matches answers to them by ID. It
// never stops reading answers, so two peers that call each other cannot deadlock. All deadlines share one timer, which
// is set for the earliest.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { BaseError, sentenceOf } from '../../base/errors.ts'
import { CoreError } from '../block.ts'
import { limits } from '../limits.ts'
import type { PeerId } from '../peer.ts'
import type { Channel } from '../ports.ts'
import { times } from '../times.ts'
import { formatTime } from '../units.ts'
import { type CallFrame, FrameCutter, FrameWriter, frameKinds, garbled, refusalOf } from './frames.ts'

interface OpenCall {
  id: number
  request: Uint8Array
  dueMs: number
  timeoutMs: number
  sent: boolean
  resolve: (answer: Uint8Array) => void
  reject: (reason: unknown) => void
  /** Removes the listener from the caller's signal. */
  detach: (() => void) | undefined
}

export class CallClient {
  readonly #peer: PeerId
  readonly #clock: Clock
  readonly #onEnd: () => void
  /** The unanswered calls, in the order of their IDs. */
  readonly #calls = new Map<number, OpenCall>()
  /** The calls that have not been sent yet. */
  #unsent: OpenCall[] = []
  #inFlightCount = 0
  #nextId = 0
  #channel: Channel | undefined
  #writer: FrameWriter | undefined
  #endReason: Error | undefined
  #expiryDueMs = Number.POSITIVE_INFINITY
  #cancelExpiry: (() => void) | undefined
  /** Since when requests have been waiting without any byte from the other peer. */
  #silentSinceMs: number | undefined

  /** `open` opens the stream. `onEnd` is called once, when the stream can carry no more calls. */
  constructor(
    deps: { clock: Clock; open: (options: Abortable) => Promise<Channel> },
    { peer, onEnd }: { peer: PeerId; onEnd: () => void },
  ) {
    this.#clock = deps.clock
    this.#peer = peer
    this.#onEnd = onEnd
    void this.#run(deps.open)
  }

  call(request: Uint8Array, { signal, timeoutMs = times.callMs }: Abortable & { timeoutMs?: number }) {
    return new Promise<Uint8Array>((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason)
      if (this.#endReason) return reject(this.#endReason)
      if (this.#unsent.length >= limits.callsWaitingMax) return reject(this.#queueFullError())

      const nowMs = this.#clock.monotonicMs()
      const id = this.#nextId++
      const dueMs = nowMs + timeoutMs
      const call: OpenCall = { id, request, dueMs, timeoutMs, sent: false, resolve, reject, detach: undefined }
      if (signal) call.detach = this.#attach(signal, call)

      this.#calls.set(id, call)
      this.#unsent.push(call)
      this.#scheduleExpiry(dueMs)
      this.#sendWaiting()
    })
  }

  /** Aborts the stream and rejects all pending calls with the reason. */
  end(reason: Error): void {
    if (this.#endReason) return

    this.#endReason = reason
    this.#cancelExpiry?.()
    this.#channel?.abort(reason)

    const openCalls = [...this.#calls.values()]
    this.#calls.clear()
    this.#unsent = []
    for (const call of openCalls) {
      call.detach?.()
      call.reject(reason)
    }

    this.#onEnd()
  }

  async #run(open: (options: Abortable) => Promise<Channel>): Promise<void> {
    try {
      const what = `opening a stream to ${this.#peer}`
      const channel = await withDeadline(this.#clock, times.dialMs, what, (signal) => open({ signal }))
      if (this.#endReason) return channel.abort(this.#endReason)

      this.#channel = channel
      this.#writer = new FrameWriter(channel, { room: () => {}, broken: (reason) => this.end(broken(reason)) })
    } catch (error) {
      return this.end(error instanceof Error ? error : broken(error))
    }

    try {
      this.#sendWaiting()
      await this.#receive(this.#channel)
    } catch (error) {
      this.end(broken(error))
    }
  }

  async #receive(channel: Channel): Promise<void> {
    const cutter = new FrameCutter()
    for (let pieces = await channel.read(); pieces; pieces = await channel.read()) {
      cutter.push(pieces)
      for (let frame = cutter.next(); frame; frame = cutter.next()) this.#settle(frame)

      this.#silentSinceMs = this.#inFlightCount > 0 ? this.#clock.monotonicMs() : undefined
      this.#sendWaiting()
    }

    throw new CoreError('STREAM_BROKEN', 'the other peer closed the stream', { retryable: true })
  }

  /** Resolves or rejects the call that a frame answers. */
  #settle({ id, kind, payload }: CallFrame): void {
    if (id >= this.#nextId || kind === frameKinds.request) throw garbled('an answer that matches no request')

    // The call may have timed out or been cancelled.
    const call = this.#calls.get(id)
    if (!call) return

    this.#forget(call)
    if (kind === frameKinds.answer) call.resolve(payload)
    else call.reject(refusalOf(payload))
  }

  #sendWaiting(): void {
    if (!this.#writer) return

    while (this.#inFlightCount < limits.callsInFlightMax) {
      const call = this.#unsent.shift()
      if (!call) return

      call.sent = true
      this.#inFlightCount++
      this.#silentSinceMs ??= this.#clock.monotonicMs()
      this.#writer.put({ id: call.id, kind: frameKinds.request, payload: call.request })
    }
  }

  #forget(call: OpenCall): void {
    this.#calls.delete(call.id)
    call.detach?.()
    if (call.sent) this.#inFlightCount--
    else this.#unsent.splice(this.#unsent.indexOf(call), 1)
  }

  #attach(signal: AbortSignal, call: OpenCall): () => void {
    const onAbort = () => {
      this.#forget(call)
      call.reject(signal.reason)
      this.#sendWaiting()
    }
    signal.addEventListener('abort', onAbort, { once: true })
    return () => signal.removeEventListener('abort', onAbort)
  }

  #scheduleExpiry(dueMs: number): void {
    if (dueMs >= this.#expiryDueMs || this.#endReason) return

    this.#cancelExpiry?.()
    this.#expiryDueMs = dueMs
    this.#cancelExpiry = this.#clock.timer(dueMs - this.#clock.monotonicMs(), () => this.#expireCalls())
  }

  #expireCalls(): void {
    const nowMs = this.#clock.monotonicMs()
    this.#expiryDueMs = Number.POSITIVE_INFINITY
    this.#cancelExpiry = undefined

    let soonestMs = Number.POSITIVE_INFINITY
    let hasTimedOut = false
    for (const call of this.#calls.values()) {
      if (call.dueMs > nowMs) {
        soonestMs = Math.min(soonestMs, call.dueMs)
        continue
      }

      hasTimedOut = true
      this.#forget(call)
      call.reject(this.#timeoutError(call))
    }

    // A stream that has been silent this long may be dead. End it, so that the next call opens a new one.
    const silentMs = nowMs - (this.#silentSinceMs ?? nowMs)
    if (hasTimedOut && silentMs >= times.stallMs) this.end(this.#stalledError())

    if (soonestMs < Number.POSITIVE_INFINITY) this.#scheduleExpiry(soonestMs)
    this.#sendWaiting()
  }

  #timeoutError({ timeoutMs }: OpenCall): BaseError {
    return new BaseError('TIMED_OUT', `${this.#peer} did not answer within ${formatTime(timeoutMs)}`, {
      retryable: true,
    })
  }

  #stalledError(): CoreError {
    return new CoreError('STREAM_BROKEN', `${this.#peer} has sent nothing for ${formatTime(times.stallMs)}`, {
      retryable: true,
    })
  }

  #queueFullError(): CoreError {
    const message = `${limits.callsWaitingMax} requests to ${this.#peer} are already waiting; try again`
    return new CoreError('CALLS_FULL', message, { retryable: true })
  }
}

function broken(reason: unknown): CoreError {
  if (reason instanceof CoreError) return reason
  return new CoreError('STREAM_BROKEN', sentenceOf(reason), { retryable: true, cause: reason })
}

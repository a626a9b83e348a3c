// Tracks a peer's running operations. Each has its own signal, which also aborts when the peer stops. Stopping waits
// until all of them have ended, so that none still uses the store.
import { type Abortable, linkedController } from '../../base/abort.ts'
import { NodeError } from '../home/errors.ts'

export class Operations {
  readonly #running = new Set<AbortController>()
  #stopped: Error | undefined
  readonly #ended = Promise.withResolvers<void>()

  /** Runs one operation. Once the peer stops, it throws STOPPING, or the error that made the peer stop. */
  async run<T>({ signal }: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { controller, detach } = this.#begin(signal)
    try {
      return await work(controller.signal)
    } finally {
      detach()
      this.#end(controller)
    }
  }

  /** Like `run`, for an operation that streams its results. */
  async *stream<T>({ signal }: Abortable, work: (signal: AbortSignal) => AsyncIterable<T>): AsyncGenerator<T> {
    const { controller, detach } = this.#begin(signal)
    try {
      for await (const item of work(controller.signal)) {
        controller.signal.throwIfAborted()
        yield item
      }
    } finally {
      detach()
      this.#end(controller)
    }
  }

  async stop(why: Error = stopping()): Promise<void> {
    this.#stopped ??= why
    for (const controller of this.#running) controller.abort(this.#stopped)
    if (this.#running.size > 0) await this.#ended.promise
  }

  #begin(signal: AbortSignal | undefined): ReturnType<typeof linkedController> {
    if (this.#stopped) throw this.#stopped
    signal?.throwIfAborted()
    const linked = linkedController(signal)
    this.#running.add(linked.controller)
    return linked
  }

  #end(controller: AbortController): void {
    this.#running.delete(controller)
    if (this.#stopped && this.#running.size === 0) this.#ended.resolve()
  }
}

function stopping(): NodeError {
  return new NodeError('STOPPING', 'the peer is stopping', { retryable: true })
}

// Tracks an application's running library calls. A call is aborted when its caller's signal aborts or the peer closes,
// even if its iterator is no longer being read. An aborted iterator throws at its next read.
// A call has three steps: `prepare` copies its arguments, `answer` or `iterate` runs it, and `#release` cleans up.

import type { LongOptions, Operation } from '../../api/operation.ts'
import { messageFor } from '../../api/reword.ts'
import type { Fields } from '../../api/schema.ts'
import { CodedError } from '../../base/errors.ts'
import { abandoned } from '../../base/failures.ts'
import { readFields, readPositional, splitOptions } from './arguments.ts'
import { hasMethod, holdErrors, ownCopy } from './bytes.ts'
import { abortErrorOf, wrongArgument } from './errors.ts'
import type { Options } from './options.ts'

type Method = (...given: unknown[]) => unknown
type Copy = (result: unknown) => unknown
/** Starts a prepared call, and returns the result of the peer's method. Throws if the arguments were invalid. */
type Start = () => unknown
/** A read of the next item from the iterator that the peer's method has returned. */
type PendingRead = Promise<IteratorResult<unknown>>

/** The abort reason when the caller closes or drops an iterator. It is not reported as an error. */
const closedByCaller = new DOMException('the iterator was closed', 'AbortError')

const droppedIterators = new FinalizationRegistry<LibraryCall>((call) => call.abort(closedByCaller))

export class Calls {
  readonly #running = new Set<LibraryCall>()
  #closeReason: Error | undefined

  /**
   * Wraps `method` as a validated, abortable call. `copy` clones each result, so that it shares no state with the peer.
   */
  expose(operation: Operation, method: Method, copy: Copy): Method {
    return (...given) => {
      const call = new LibraryCall(this)
      const start = call.prepare(operation, method, given)

      if (operation.gives === 'one') return call.answer(start, copy)
      return abortOnReturn(call, call.iterate(start, operation.gives, copy))
    }
  }

  get isClosed(): boolean {
    return this.#closeReason !== undefined
  }

  requireOpen(): void {
    if (this.#closeReason) throw this.#closeReason
  }

  /** Registers a running call, and returns the function that unregisters it. */
  begin(call: LibraryCall): () => void {
    this.requireOpen()
    this.#running.add(call)
    return () => this.#running.delete(call)
  }

  close(why: Error): void {
    this.#closeReason ??= why
    for (const call of this.#running) call.abort(this.#closeReason)
  }
}

/**
 * Aborts the call when the generator is closed or garbage-collected. A generator's own `return` would wait for a
 * pending read, and runs no cleanup if reading has not begun.
 */
function abortOnReturn(call: LibraryCall, generator: AsyncGenerator<unknown>): AsyncGenerator<unknown> {
  const finish = generator.return.bind(generator)
  generator.return = (value) => {
    call.abort(closedByCaller)
    return finish(value)
  }
  droppedIterators.register(generator, call)
  return generator
}

class LibraryCall {
  readonly #calls: Calls
  readonly #controller = new AbortController()
  #detachers: (() => void)[] = []
  #iterator: AsyncIterator<unknown> | undefined
  /** Set once the call has ended. Resolves when its iterator has closed. */
  #cleanup: Promise<unknown> | undefined

  constructor(calls: Calls) {
    this.#calls = calls
  }

  /**
   * Validates and copies the arguments now, before the caller can change them. An error is kept until the start, so
   * that the caller gets it from the promise or iterator, like any other.
   */
  prepare(operation: Operation, method: Method, given: unknown[]): Start {
    try {
      const prepared = this.#copyArguments(operation, given)
      return () => {
        this.#attach(prepared.callerSignal)
        return method(...prepared.values, prepared.options)
      }
    } catch (error) {
      return () => {
        throw error
      }
    }
  }

  /** In the copied options, the call's own signal takes the place of the caller's. */
  #copyArguments(operation: Operation, given: unknown[]) {
    const { signal } = this.#controller
    // A Node.js stream among the arguments needs an error listener at once, or an early error would crash the process.
    for (const value of given) holdErrors(value)

    const { first, options } = splitOptions(operation, given)
    const values = readPositional(operation, first, signal)
    const copiedOptions = { ...readFields(operation.options as Fields, options), ...this.#progressOf(options), signal }

    return { values, options: copiedOptions, callerSignal: signalFrom(options.signal) }
  }

  /** Lets the peer's closing and the caller's signal abort this call. Throws if it is aborted already. */
  #attach(callerSignal: AbortSignal | undefined): void {
    this.#detachers.push(this.#calls.begin(this))
    if (callerSignal) this.#detachers.push(onAbort(callerSignal, (error) => this.abort(error)))
    this.#controller.signal.throwIfAborted()
  }

  async answer(start: Start, copy: Copy): Promise<unknown> {
    try {
      return copy(await start())
    } catch (error) {
      // Prefer a potluck error to the abort reason, because it may say how much of the work was done.
      if (!(error instanceof CodedError)) this.#controller.signal.throwIfAborted()
      throw forLibrary(error)
    } finally {
      this.#release()
    }
  }

  /** Runs a call that gives several results, and returns the generator that the caller reads. */
  iterate(start: Start, gives: Operation['gives'], copy: Copy): AsyncGenerator<unknown> {
    // A `watch` must not miss the events before the caller's first read, so it starts now. If that fails, the call is
    // released at once, and the caller gets the error when it reads.
    const earlyRead = gives === 'watch' ? this.#readNext(start) : undefined
    earlyRead?.catch(() => this.#release())

    return this.#results({ start, earlyRead }, gives, copy)
  }

  /** The first read starts the work. */
  async #readNext(start: Start): PendingRead {
    this.#iterator ??= (start() as AsyncIterable<unknown>)[Symbol.asyncIterator]()
    return await this.#iterator.next()
  }

  abort(reason: unknown): void {
    const hasEnded = this.#cleanup !== undefined
    if (hasEnded) return

    this.#controller.abort(reason)
    this.#release()
  }

  /** Yields a copy of each result, and releases the call at the end. */
  async *#results(
    { start, earlyRead }: { start: Start; earlyRead: PendingRead | undefined },
    gives: Operation['gives'],
    copy: Copy,
  ): AsyncGenerator<unknown> {
    const { signal } = this.#controller

    try {
      let item = await (earlyRead ?? this.#readNext(start))
      while (!item.done) {
        signal.throwIfAborted()
        if (gives === 'bytes') {
          // Skip empty chunks, because web byte streams reject them.
          const chunk = item.value as Uint8Array
          if (chunk.byteLength > 0) yield ownCopy(chunk)
        } else {
          yield copy(item.value)
        }
        item = await this.#readNext(start)
      }
      signal.throwIfAborted()
    } catch (error) {
      if (signal.reason === closedByCaller) return
      throw signal.aborted ? signal.reason : forLibrary(error)
    } finally {
      this.#release()
      await this.#cleanup
    }
  }

  #release(): void {
    for (const detach of this.#detachers.splice(0)) detach()
    this.#cleanup ??= Promise.try(() => this.#iterator?.return?.()).catch(abandoned)
  }

  /**
   * Wraps the `onProgress` option, so that a listener that throws aborts its own call, and not the timer or transaction
   * that reported the progress.
   */
  #progressOf(options: Options): Pick<LongOptions, 'onProgress'> {
    const { onProgress } = options
    if (!onProgress) return {}
    if (typeof onProgress !== 'function') throw wrongArgument('onProgress', 'a function', onProgress)

    return {
      onProgress: (progress) => {
        Promise.try(() => onProgress.call(options, { ...progress })).catch((error) => this.abort(error))
      },
    }
  }
}

/** The error with methods and options in place of commands. It is copied, since the peer may report it elsewhere too. */
export function forLibrary(error: unknown): unknown {
  if (!(error instanceof CodedError)) return error

  const message = messageFor('library', error)
  if (message === error.message) return error

  const copy = new Error(message, 'cause' in error ? { cause: error.cause } : {})
  const stack = error.stack?.replace(error.message, () => message)
  return Object.assign(Object.setPrototypeOf(copy, Object.getPrototypeOf(error)), error, { stack })
}

/** Throws REQUEST_INVALID. */
export function signalFrom(value: unknown): AbortSignal | undefined {
  if (value === undefined || value === null) return undefined
  if (hasMethod(value, 'addEventListener') && 'aborted' in (value as object)) return value as AbortSignal
  throw wrongArgument('signal', 'an AbortSignal', value)
}

/** Calls `abort` when the signal aborts, or at once if it already has. The returned function stops listening. */
export function onAbort(signal: AbortSignal, abort: (error: unknown) => void): () => void {
  const listener = (): void => abort(abortErrorOf(signal.reason))
  if (signal.aborted) listener()
  else signal.addEventListener('abort', listener, { once: true })

  return () => signal.removeEventListener('abort', listener)
}

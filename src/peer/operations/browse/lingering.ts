// A costly resource that consecutive requests share. The first opens it, and it closes once it has been unused for a
// while, or when the peer stops.
import { abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { waitCancelled } from '../../../base/failures.ts'
import type { Operations } from '../../ground/in-flight.ts'

interface LingeringDeps<T> {
  open: () => Promise<T>
  lingerMs: number
  operations: Operations
  clock: Clock
}

interface Opened<T> {
  resource: Promise<T>
  close: () => void
  cancelTimer?: () => void
  userCount: number
}

export class Lingering<T extends AsyncDisposable> {
  readonly #deps: LingeringDeps<T>
  #opened: Opened<T> | undefined

  constructor(deps: LingeringDeps<T>) {
    this.#deps = deps
  }

  /** The resource stays open until the result is disposed of. Throws what `open` throws. */
  async use(): Promise<{ resource: T } & Disposable> {
    this.#opened ??= this.#open()
    const opened = this.#opened
    opened.cancelTimer?.()
    opened.userCount++

    const release = (): void => {
      opened.userCount--
      if (opened.userCount === 0) opened.cancelTimer = this.#deps.clock.timer(this.#deps.lingerMs, opened.close)
    }
    return { resource: await opened.resource, [Symbol.dispose]: release }
  }

  /** The resource lives in an operation of its own, so that the peer does not stop before it is closed. */
  #open(): Opened<T> {
    const { operations, open } = this.#deps
    const ready = Promise.withResolvers<T>()
    const closed = Promise.withResolvers<void>()
    const close = (): void => {
      if (this.#opened === opened) this.#opened = undefined
      closed.resolve()
    }
    const opened: Opened<T> = { resource: ready.promise, close, userCount: 0 }

    const keepOpen = async (signal: AbortSignal): Promise<void> => {
      await using resource = await open()
      ready.resolve(resource)
      await abortable(closed.promise, signal).catch(waitCancelled)
    }
    operations.run({}, keepOpen).catch((error: unknown) => {
      close()
      ready.reject(error)
    })
    return opened
  }
}

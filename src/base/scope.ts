// A Scope collects open resources and closes them in reverse order. If one fails to close, the rest are still closed,
// and then the first error is thrown. `close` may be called twice.

export type Closer = () => Promise<unknown> | unknown

export class Scope implements AsyncDisposable {
  #closers: Closer[] = []
  #closed: Promise<void> | undefined

  /** Registers a closer; closers run last in, first out. */
  defer(closer: Closer): void {
    this.#closers.push(closer)
  }

  /** Registers a disposable and gives it back. */
  use<T extends AsyncDisposable | Disposable>(resource: T): T {
    this.defer(() =>
      Symbol.asyncDispose in resource ? resource[Symbol.asyncDispose]() : (resource as Disposable)[Symbol.dispose](),
    )
    return resource
  }

  /**
   * Transfers all resources to a new scope, so that a function that has opened them can leave closing to its caller.
   */
  move(): Scope {
    const next = new Scope()
    next.#closers = this.#closers
    this.#closers = []
    return next
  }

  close(): Promise<void> {
    this.#closed ??= this.#closeAll()
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #closeAll(): Promise<void> {
    const failures: unknown[] = []
    while (this.#closers.length > 0) {
      const closer = this.#closers.pop()!
      try {
        await closer()
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }
}

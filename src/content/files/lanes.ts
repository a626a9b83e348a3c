// Runs tasks concurrently in a limited number of slots, called lanes. A single producer starts them. The first failure
// cancels the other tasks and is thrown to the producer. Disposal waits for all tasks, so none keeps running in the
// background.
import { type Abortable, linkedController } from '../../base/abort.ts'

export class Lanes implements AsyncDisposable {
  /** May be changed while tasks run. */
  laneCount: number
  readonly #controller: AbortController
  readonly #detach: () => void
  #busyLanes = 0
  #wake: (() => void) | undefined

  constructor(laneCount: number, { signal }: Abortable) {
    const { controller, detach } = linkedController(signal)
    this.laneCount = laneCount
    this.#controller = controller
    this.#detach = detach
  }

  /** Aborts with the caller's signal, or when a task fails. The task's error is then the abort reason. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /**
   * Starts the task when `width` lanes are free, or all of them. Throws if the work has failed or was cancelled before.
   */
  async start(task: () => Promise<void>, { width = 1 } = {}): Promise<void> {
    while (this.#busyLanes > 0 && this.#busyLanes + width > this.laneCount) await this.#nextTaskEnd()
    this.signal.throwIfAborted()

    this.#busyLanes += width
    task()
      .catch((error) => this.#controller.abort(error))
      .finally(() => {
        this.#busyLanes -= width
        this.#wake?.()
      })
  }

  /** Waits until no task runs. Throws the first failure. */
  async idle(): Promise<void> {
    while (this.#busyLanes > 0) await this.#nextTaskEnd()
    this.signal.throwIfAborted()
  }

  /** Cancels the running tasks, and waits until they have ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#busyLanes > 0) this.#controller.abort(new DOMException('the operation ended early', 'AbortError'))
    while (this.#busyLanes > 0) await this.#nextTaskEnd()
    this.#detach()
  }

  #nextTaskEnd(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }
}

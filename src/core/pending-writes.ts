// Tracks disk space that has been granted to downloads but is possibly not written yet. Folders and replicas fill the
// same disk, and would otherwise both be granted its last free bytes.
import { type Abortable, abortable } from '../base/abort.ts'

export class PendingWrites {
  #bytes = 0
  #nextEnd = Promise.withResolvers<void>()

  get bytes(): number {
    return this.#bytes
  }

  /** The bytes count until the result is disposed of. */
  add(bytes: number): Disposable {
    this.#bytes += bytes
    const end = (): void => {
      this.#bytes -= bytes
      this.#nextEnd.resolve()
      this.#nextEnd = Promise.withResolvers()
    }
    return { [Symbol.dispose]: end }
  }

  /**
   * Resolves when the next download ends. A download that does not fit beside the others should wait for this and
   * measure again, because downloads often fetch the same blocks.
   */
  nextEnd({ signal }: Abortable): Promise<void> {
    return abortable(this.#nextEnd.promise, signal)
  }
}

// Tracks disk space that has been granted to downloads but is possibly not written yet. Folders and replicas fill the
// same disk, and would otherwise both be granted its last free bytes.
import { type Abortable, abortable } from '../base/abort.ts'

export class PendingWrites {
  readonly #bytes = { own: 0, stranger: 0 }
  #nextEnd = Promise.withResolvers<void>()

  /** Of the user's own content and of replicas. A stranger's claim never stands in their way. */
  get bytes(): number {
    return this.#bytes.own
  }

  get strangerBytes(): number {
    return this.#bytes.stranger
  }

  /** The bytes count until the result is disposed of. */
  add(bytes: number, whose: 'own' | 'stranger' = 'own'): Disposable {
    this.#bytes[whose] += bytes
    const end = (): void => {
      this.#bytes[whose] -= bytes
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

// Counts the disk space that has been granted and is possibly not written yet. All writers fill the same disks, and
// would otherwise each be granted their last free bytes.
import { type Abortable, abortable } from '../../base/abort.ts'
import type { Claimant } from '../../core/claims.ts'

export class PendingWrites {
  readonly bytesOf: Record<Claimant, number> = { own: 0, replica: 0, stranger: 0 }
  #nextEnd = Promise.withResolvers<void>()

  /** Without a stranger's, which never stand in the way of the others. */
  get bytes(): number {
    return this.bytesOf.own + this.bytesOf.replica
  }

  /** The bytes count until the result is disposed of. */
  add(claimant: Claimant, bytes: number): Disposable {
    this.bytesOf[claimant] += bytes
    const end = (): void => {
      this.bytesOf[claimant] -= bytes
      this.#nextEnd.resolve()
      this.#nextEnd = Promise.withResolvers()
    }
    return { [Symbol.dispose]: end }
  }

  /**
   * Resolves when the next claim ends. A download that does not fit beside the others should wait for this and measure
   * again, because downloads often fetch the same blocks.
   */
  nextEnd({ signal }: Abortable): Promise<void> {
    return abortable(this.#nextEnd.promise, signal)
  }
}

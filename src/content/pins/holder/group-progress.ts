// Follows the bytes that arrive while a group is fetched (fetch-group.ts). They are reported to the holder, and
// counted against the space that was reserved.
import { linkedController } from '../../../base/abort.ts'
import { limits } from '../../../core/limits.ts'
import type { Reservation } from '../room.ts'
import { type Attempt, largerThanStated } from './attempt.ts'

/** The part of a group's fetch that follows its manifest. */
interface Transfer {
  reservation: Reservation
  /** What the session had received before the transfer began. */
  manifestBytes: number
  missingBytes: number
}

/** Reports the progress of a group's fetch, and aborts `signal` if more arrives than the group's stated size. */
export class GroupProgress implements Disposable {
  readonly #attempt: Attempt
  readonly #sizeBytes: number
  readonly #linked: ReturnType<typeof linkedController>
  /** Undefined while the manifest is fetched, which does not count as progress. */
  #transfer: Transfer | undefined

  constructor(attempt: Attempt, sizeBytes: number) {
    this.#attempt = attempt
    this.#sizeBytes = sizeBytes
    this.#linked = linkedController(attempt.signal)
  }

  get signal(): AbortSignal {
    return this.#linked.controller.signal
  }

  start(transfer: Transfer): void {
    this.#transfer = transfer
  }

  /** `sessionBytes`: all that the session has received so far. */
  note(sessionBytes: number): void {
    if (!this.#transfer) return

    const { reservation, manifestBytes, missingBytes } = this.#transfer
    const receivedBytes = sessionBytes - manifestBytes
    const presentBytes = this.#sizeBytes - missingBytes
    this.#attempt.onProgress(Math.min(this.#sizeBytes, presentBytes + receivedBytes))
    reservation.noteReceived(receivedBytes)

    const isTooLarge = receivedBytes > this.#sizeBytes + limits.blockBytesMax
    if (isTooLarge) this.#linked.controller.abort(largerThanStated(this.#attempt.replica))
  }

  [Symbol.dispose](): void {
    this.#linked.detach()
  }
}

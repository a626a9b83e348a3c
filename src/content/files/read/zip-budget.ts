// Limits the memory of the ZIP archives being written. An archive ends with a list of all its entries (the central
// directory), which stays in memory until then.
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'

/** A memory budget for central directories. A few blocks can describe more nested directories than fit in memory. */
export class ZipMemoryBudget {
  #bytes: number

  constructor(bytes: number) {
    this.#bytes = bytes
  }

  /** Throws ARCHIVES_FULL if the budget is exhausted. */
  take(bytes: number): void {
    if (bytes > this.#bytes)
      throw new FilesError(
        'ARCHIVES_FULL',
        'this directory has too many entries for the memory available for ZIP archives; download its subdirectories separately',
      )
    this.#bytes -= bytes
  }

  giveBack(bytes: number): void {
    this.#bytes += bytes
  }
}

/** Shared by all archives of this process. */
const sharedBudget = new ZipMemoryBudget(fileIoLimits.zipListsBytes)

/** One archive's share of the budget. */
export function reservationIn(budget = sharedBudget): Disposable & { take(bytes: number): void } {
  let takenBytes = 0

  return {
    take(bytes) {
      budget.take(bytes)
      takenBytes += bytes
    },
    [Symbol.dispose]: () => budget.giveBack(takenBytes),
  }
}

// Tracks how much of the space offered to the cluster (room.ts) stays reserved for blocks that the store has lost.
//
// `store.lostBytes` is the running total of all losses. Those that are neither repaired nor written off are *missing*.
// For example, 10 MB are lost and a fetch brings 4 MB back, so 6 MB are missing. If a check of all replicas then finds
// none broken, no replica needs those 6 MB, and they are written off.
import type { Lease } from '../../core/ports.ts'
import type { Holdings } from './holder/holdings.ts'
import type { PinsDeps } from './ports.ts'

type Deps = Pick<PinsDeps, 'store'> & { holdings: Holdings }

export interface RunningFetch {
  lease: Lease
  /** The bytes that were reserved at its start. */
  needBytes: number
  /** The part of `needBytes` that is still to come. */
  leftBytes: number
}

export class LostBytes {
  readonly #deps: Deps
  readonly #fetches: ReadonlySet<RunningFetch>
  /** The part of `store.lostBytes` that is repaired or written off, without the repairs of running fetches. */
  #settledBytes: number
  /** The value of `store.lostBytes` when the last check of all replicas ended. */
  #lostBytesAtLastCheck: number
  #isChecking = false

  /** The caller keeps `fetches` up to date. */
  constructor(deps: Deps, fetches: ReadonlySet<RunningFetch>) {
    this.#deps = deps
    this.#fetches = fetches

    const { store } = deps
    this.#lostBytesAtLastCheck = store.lostBytes
    this.#settledBytes = store.lostBytes - missingBytesAtStart(deps)
  }

  /** The missing bytes that a replica may still need. */
  get awaitedBytes(): number {
    return Math.max(0, this.#missingBytes - this.#unneededBytes)
  }

  beginCheck(): void {
    this.#isChecking = true
  }

  endCheck(): void {
    this.#isChecking = false
    this.#lostBytesAtLastCheck = this.#deps.store.lostBytes
  }

  noteFetchEnded(fetch: RunningFetch): void {
    const settledBytes = this.#settledBytes + repairedBytes(fetch)
    this.#settledBytes = Math.min(this.#deps.store.lostBytes, settledBytes)
  }

  writeOffUnneeded(): void {
    this.#settledBytes += this.#unneededBytes
  }

  /** Bytes that were lost and have not come back. */
  get #missingBytes(): number {
    let bytes = this.#deps.store.lostBytes - this.#settledBytes
    for (const fetch of this.#fetches) bytes -= repairedBytes(fetch)
    return bytes
  }

  /** The missing bytes that no replica needs any more. 0 until all replicas have been checked after the latest loss. */
  get #unneededBytes(): number {
    const { store, holdings } = this.#deps
    const areAllChecked = !this.#isChecking && store.lostBytes === this.#lostBytesAtLastCheck
    if (!areAllChecked) return 0

    // The broken replicas cannot lack more than their whole size.
    return Math.max(0, this.#missingBytes - holdings.brokenBytes)
  }
}

/** The previous process's losses are unknown, so this is the most that can be missing, as if pins shared no blocks. */
function missingBytesAtStart({ store, holdings }: Deps): number {
  if (!holdings.isRechecking) return holdings.brokenBytes

  // A check of all replicas was interrupted, so those that count as complete may lack blocks too.
  const expectedBytes = holdings.heldBytes + holdings.brokenBytes
  const presentBytes = store.heldBytes ?? 0
  return Math.max(0, expectedBytes - presentBytes)
}

/** The bytes that a fetch has stored beyond its reservation. They count as lost bytes that have come back. */
function repairedBytes({ lease, needBytes }: RunningFetch): number {
  return Math.max(0, lease.newBytes - needBytes)
}

// A pool of reusable buffers for blocks. Fresh memory for each block would have to be mapped, which costs more than
// writing it to the disk. Direct I/O needs aligned buffers, so the pool uses WebAssembly memory, the only kind in
// JavaScript that is known to be page-aligned.
import { useFallback } from '../../base/failures.ts'
import type { LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { HashThreads } from './hash-threads.ts'
import { storeLimits } from './limits.ts'

const slotBytes = 1024 * 1024
const wasmPageBytes = 65_536

export class BlockMemory {
  /** Without it, as in a simulation, all hashing stays on the main thread. */
  hashThreads: Pick<HashThreads, 'sha256'> | undefined
  readonly #reservedSlots: number
  readonly #lendableSlots: number
  readonly #allocate: (sizeBytes: number) => ArrayBufferLike | undefined
  #buffer: ArrayBufferLike | undefined
  /** Unused slots. They form a stack, so that a light load touches only a few of them. */
  #free: Uint8Array[] | undefined
  readonly #waiters: ((slot: Uint8Array) => void)[] = []

  /** `lend` leaves `reservedSlots` unused. They are kept for `take`, whose callers return them quickly. */
  constructor(
    reservedSlots: number,
    allocate: (sizeBytes: number) => ArrayBufferLike | undefined = allocateAligned,
    lendableSlots: number = storeLimits.lentBlocksMax,
  ) {
    this.#reservedSlots = reservedSlots
    this.#lendableSlots = lendableSlots
    this.#allocate = allocate
  }

  /**
   * A reference-counted buffer for a block, of which the caller holds one reference; undefined if none is available.
   */
  lend(sizeBytes: number): LentMemory | undefined {
    const free = this.#freeSlots()
    const isSuitable = sizeBytes > limits.inlineBytesMax && sizeBytes <= slotBytes
    if (!isSuitable || free.length <= this.#reservedSlots) return undefined

    const slot = free.pop()!
    let referenceCount = 1
    const memory: LentMemory & { sha256: string | undefined } = {
      bytes: slot.subarray(0, sizeBytes),
      sha256: undefined,
      hashAhead: () =>
        this.hashThreads?.sha256(memory.bytes)?.then((digest) => {
          memory.sha256 = digest
        }, useFallback),
      hold: () => {
        if (referenceCount === 0) throw new Error('this memory was released and may have been reused')
        referenceCount++
      },
      release: () => {
        if (referenceCount === 0) throw new Error('this memory was already released')
        referenceCount--
        if (referenceCount === 0) this.give(slot)
      },
    }
    return memory
  }

  /** True if the bytes are in this pool's memory. */
  has(bytes: Uint8Array): boolean {
    return bytes.buffer === this.#buffer
  }

  /** Waits for a free slot of 1 MiB, which must be returned soon. Undefined if the pool could not be allocated. */
  async take(): Promise<Uint8Array | undefined> {
    const free = this.#freeSlots()
    if (!this.#buffer || free.length > 0) return free.pop()
    return await new Promise((resolve) => this.#waiters.push(resolve))
  }

  /** Returns a slot to the pool, or hands it to the first caller that waits in `take`. */
  give(slot: Uint8Array): void {
    const next = this.#waiters.shift()
    if (next) next(slot)
    else this.#freeSlots().push(slot)
  }

  /** Allocates the pool on first use. If that fails, the pool stays empty. */
  #freeSlots(): Uint8Array[] {
    if (this.#free) return this.#free

    const count = this.#reservedSlots + this.#lendableSlots
    const buffer = this.#allocate(count * slotBytes)
    this.#buffer = buffer
    this.#free = buffer
      ? Array.from({ length: count }, (_, at) => new Uint8Array(buffer, at * slotBytes, slotBytes))
      : []
    return this.#free
  }
}

function allocateAligned(sizeBytes: number): ArrayBufferLike | undefined {
  try {
    return new WebAssembly.Memory({ initial: sizeBytes / wasmPageBytes }).buffer
  } catch {
    // WebAssembly reserves gigabytes of address space, which a process limit may forbid.
    return undefined
  }
}

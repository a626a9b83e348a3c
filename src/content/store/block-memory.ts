// A pool of reusable buffers for blocks. Fresh memory for each block would have to be mapped, which costs more than
// writing it to the disk. Direct I/O needs aligned buffers, so the pool uses WebAssembly memory, the only kind in
// JavaScript that is known to be page-aligned.
import type { LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { storeLimits } from './limits.ts'

const slotBytes = 1024 * 1024

export class BlockMemory {
  readonly #reserved: number
  readonly #lent: number
  readonly #make: (sizeBytes: number) => ArrayBufferLike | undefined
  #buffer: ArrayBufferLike | undefined
  /** Unused slots. They form a stack, so that a light load touches only a few of them. */
  #free: Uint8Array[] | undefined
  readonly #waiting: ((slot: Uint8Array) => void)[] = []

  /** `lend` leaves `reserved` slots unused. They are kept for `take`, whose callers return them quickly. */
  constructor(
    reserved: number,
    make: (sizeBytes: number) => ArrayBufferLike | undefined = aligned,
    lent: number = storeLimits.lentBlocksMax,
  ) {
    this.#reserved = reserved
    this.#lent = lent
    this.#make = make
  }

  /**
   * A reference-counted buffer for a block, of which the caller holds one reference; undefined if none is available.
   */
  lend(sizeBytes: number): LentMemory | undefined {
    const free = this.#slots()
    const isSuitable = sizeBytes > limits.inlineBytesMax && sizeBytes <= slotBytes
    if (!isSuitable || free.length <= this.#reserved) return undefined

    const slot = free.pop()!
    let holders = 1
    return {
      bytes: slot.subarray(0, sizeBytes),
      hold: () => {
        if (holders === 0) throw new Error('this memory was released and may have been reused')
        holders++
      },
      release: () => {
        if (holders === 0) throw new Error('this memory was already released')
        holders--
        if (holders === 0) this.give(slot)
      },
    }
  }

  /** True if the bytes are in this pool's memory. */
  has(bytes: Uint8Array): boolean {
    return bytes.buffer === this.#buffer
  }

  /** Waits for a free slot of 1 MiB, which must be returned soon. Undefined if the pool could not be allocated. */
  async take(): Promise<Uint8Array | undefined> {
    const free = this.#slots()
    if (!this.#buffer || free.length > 0) return free.pop()
    return await new Promise((resolve) => this.#waiting.push(resolve))
  }

  give(slot: Uint8Array): void {
    const next = this.#waiting.shift()
    if (next) next(slot)
    else this.#slots().push(slot)
  }

  #slots(): Uint8Array[] {
    if (this.#free) return this.#free

    const count = this.#reserved + this.#lent
    const buffer = this.#make(count * slotBytes)
    this.#buffer = buffer
    this.#free = buffer
      ? Array.from({ length: count }, (_, at) => new Uint8Array(buffer, at * slotBytes, slotBytes))
      : []
    return this.#free
  }
}

function aligned(sizeBytes: number): ArrayBufferLike | undefined {
  try {
    return new WebAssembly.Memory({ initial: sizeBytes / 65_536 }).buffer
  } catch {
    // WebAssembly reserves gigabytes of address space, which a process limit may forbid.
    return undefined
  }
}

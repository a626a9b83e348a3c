// Memory for blocks on their way to the disk, used again and again: memory that is new for each block has to be mapped, which
// costs more than writing it. It is aligned as direct writes want it: WebAssembly memory is the one kind that JavaScript has
// whose address is known to be.
import type { LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'

const slotBytes = 1024 * 1024

export class BlockMemory {
  readonly #reserved: number
  readonly #lent: number
  readonly #make: (sizeBytes: number) => ArrayBufferLike | undefined
  #buffer: ArrayBufferLike | undefined
  /** Slots that nobody holds; the last one first, so that few are ever touched while few are enough. */
  #free: Uint8Array[] | undefined
  readonly #waiting: ((slot: Uint8Array) => void)[] = []

  /** So many slots are never lent: they are for `take`, whose users give them back soon. */
  constructor(
    reserved: number,
    make: (sizeBytes: number) => ArrayBufferLike | undefined = aligned,
    lent: number = limits.lentBlocksMax,
  ) {
    this.#reserved = reserved
    this.#lent = lent
    this.#make = make
  }

  /** Memory for a block that is going to be written; undefined if there is none now. The caller holds it. */
  lend(sizeBytes: number): LentMemory | undefined {
    const free = this.#slots()
    if (sizeBytes > slotBytes || sizeBytes <= limits.inlineBytesMax || free.length <= this.#reserved) return undefined
    const slot = free.pop()!
    let holders = 1
    return {
      bytes: slot.subarray(0, sizeBytes),
      hold: () => {
        if (holders === 0) throw new Error('this memory may be in use by somebody else')
        holders++
      },
      letGo: () => {
        if (holders === 0) throw new Error('this memory was let go before')
        if (--holders === 0) this.give(slot)
      },
    }
  }

  /** True for bytes in memory that was lent. */
  has(bytes: Uint8Array): boolean {
    return bytes.buffer === this.#buffer
  }

  /** A slot of 1 MiB, when one is free; undefined where there is no such memory. To be given back soon. */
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
    // It reserves gigabytes of address space, without using them, which a process may be forbidden to do.
    return undefined
  }
}

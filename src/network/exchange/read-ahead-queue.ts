// Lets blocks-server.ts read several blocks from the store at once, and still answer in the order of the request.
import type { CID } from 'multiformats/cid'
import { handledElsewhere, missingBlock } from '../../base/failures.ts'
import { matches } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { type Answers, sizePrefix } from './block-answers.ts'
import { exchangeLimits } from './limits.ts'
import type { Loans, ServedStore } from './loans.ts'

interface QueueDeps {
  store: ServedStore
  /** Called with the size of every block that is sent. */
  onSent: (bytes: number) => void
}

/** The blocks of one request that are being read or wait to be sent, in order. The caller reserves their memory. */
export class ReadAheadQueue {
  readonly #deps: QueueDeps
  readonly #answers: Answers
  /** Reads blocks into buffers that are given back once they are sent. */
  readonly #loans: Loans
  /** `bytes` resolves to undefined for a missing block. */
  readonly #blocks: { size: number | undefined; bytes: Promise<Uint8Array | undefined> }[] = []
  /** How many blocks were checked for corruption. Only the first few small ones of a request are. */
  #checkedCount = 0

  constructor(deps: QueueDeps, answers: Answers, loans: Loans) {
    this.#deps = deps
    this.#answers = answers
    this.#loans = loans
  }

  get length(): number {
    return this.#blocks.length
  }

  addCopy(copy: Uint8Array, size: number | undefined): void {
    this.#blocks.push({ size, bytes: Promise.resolve(copy) })
  }

  /** Starts reading a block. One that has no size, or that cannot be read for any reason, is reported as missing. */
  addFromStore(cid: CID, size: number | undefined): void {
    if (size === undefined) {
      this.#blocks.push({ size, bytes: Promise.resolve(undefined) })
      return
    }

    const bytes = this.#loans.read(cid, size).catch(missingBlock)
    this.#blocks.push({ size, bytes })

    if (size <= limits.inlineBytesMax && this.#checkedCount < exchangeLimits.checkedBlocksMax) {
      this.#checkedCount++
      // The store itself records and reports the damage that this read finds.
      void detectCorruption(this.#deps, cid, bytes).catch(handledElsewhere)
    }
  }

  async sendFirst(): Promise<void> {
    const { size, bytes: reading } = this.#blocks.shift()!
    const bytes = await reading

    // Read the length first: a copy is freed once it is sent, which leaves it empty.
    const sentBytes = bytes?.byteLength
    await this.#answers.add(size, sizePrefix(sentBytes), bytes)
    if (sentBytes !== undefined) this.#deps.onSent(sentBytes)
  }

  async sendAll(): Promise<void> {
    while (this.#blocks.length > 0) await this.sendFirst()
  }
}

/**
 * If a block is corrupt, triggers a verified read, which makes the store treat the block as missing. Otherwise this
 * peer would keep sending the block, and would still count as having a copy.
 */
async function detectCorruption(
  { store }: QueueDeps,
  cid: CID,
  reading: Promise<Uint8Array | undefined>,
): Promise<void> {
  const bytes = await reading
  if (bytes && !matches(cid, bytes)) await store.get(cid)
}

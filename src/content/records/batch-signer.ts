// Signs this peer's own writes. Writes requested in the same turn of the event loop share a signature, up to
// `recordLimits.signedTogether` at a time, so batching adds no delay. The signed writes are registered with the
// verifier, which then skips their signature check.

import type { Signer } from '../../core/ports.ts'
import { signWrites, type WriteParts } from './encoding.ts'
import { recordLimits } from './limits.ts'
import type { Verifier } from './verifier.ts'
import type { Write } from './version.ts'

interface Waiting {
  readonly parts: WriteParts
  readonly signed: PromiseWithResolvers<Write>
}

export class BatchSigner {
  readonly #signer: Signer
  readonly #verifier: Verifier
  #waiting: Waiting[] = []

  constructor({ signer, verifier }: { signer: Signer; verifier: Verifier }) {
    this.#signer = signer
    this.#verifier = verifier
  }

  sign(parts: WriteParts): Promise<Write> {
    const signed = Promise.withResolvers<Write>()
    this.#waiting.push({ parts, signed })
    if (this.#waiting.length === 1) void this.#signAll()
    return signed.promise
  }

  async #signAll(): Promise<void> {
    // Yield for as long as further writes arrive.
    let countBefore = 0
    while (countBefore < this.#waiting.length) {
      countBefore = this.#waiting.length
      await undefined
    }

    const waiting = this.#waiting
    this.#waiting = []
    for (let start = 0; start < waiting.length; start += recordLimits.signedTogether) {
      this.#signBatch(waiting.slice(start, start + recordLimits.signedTogether))
    }
  }

  #signBatch(batch: readonly Waiting[]): void {
    try {
      const unsigned = batch.map(({ parts }) => parts)
      const writes = signWrites(this.#signer, unsigned)
      for (const [index, { signed }] of batch.entries()) {
        const write = writes[index]!
        this.#verifier.trust(write)
        signed.resolve(write)
      }
    } catch (error) {
      if (batch.length === 1) {
        batch[0]!.signed.reject(error)
        return
      }

      // Retry one by one, so that a write that cannot be encoded does not fail the others.
      for (const waiting of batch) this.#signBatch([waiting])
    }
  }
}

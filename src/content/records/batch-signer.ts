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
    for (let seen = 0; seen < this.#waiting.length; await undefined) seen = this.#waiting.length
    const waiting = this.#waiting
    this.#waiting = []
    for (let at = 0; at < waiting.length; at += recordLimits.signedTogether)
      this.#signSome(waiting.slice(at, at + recordLimits.signedTogether))
  }

  #signSome(waiting: readonly Waiting[]): void {
    try {
      const writes = signWrites(
        this.#signer,
        waiting.map(({ parts }) => parts),
      )
      for (const [index, { signed }] of waiting.entries()) {
        const write = writes[index]!
        this.#verifier.trust(write)
        signed.resolve(write)
      }
    } catch (error) {
      // Retry one by one, so that a write that cannot be encoded does not fail the others.
      if (waiting.length > 1) for (const one of waiting) this.#signSome([one])
      else waiting[0]!.signed.reject(error)
    }
  }
}

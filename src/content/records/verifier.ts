// Verifies that writes were signed by their authors. The hashes of recently verified writes are cached, because a write
// is checked again with every set that contains it.
import { textOf } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { sha256Text } from '../../core/block.ts'
import type { Signer } from '../../core/ports.ts'
import { decodeSignedWrite } from './encoding.ts'
import { invalid } from './errors.ts'
import { recordLimits } from './limits.ts'
import { rootOf, signedBytes } from './signatures.ts'
import type { Permits } from './types.ts'
import type { Write } from './version.ts'

export class Verifier {
  readonly permits: Permits
  readonly #signer: Signer
  readonly #verified = new Lru<string, true>(recordLimits.verdictsMax)
  /** Verified Merkle roots by author and signature, so that writes signed together need only one signature check. */
  readonly #signatures = new Lru<string, string>(recordLimits.verdictsMax)

  constructor(signer: Signer, permits: Permits = () => true) {
    this.#signer = signer
    this.permits = permits
  }

  /** Throws RECORD_INVALID unless the author signed this write and was allowed to make it. */
  check(write: Write): void {
    if (!this.permits(write)) throw invalid('a write that the role of its author does not allow')

    const hash = sha256Text(write.bytes)
    if (this.#verified.get(hash)) return

    const [body, signature, path] = decodeSignedWrite(write.bytes)
    const root = rootOf(body, path)
    const name = `${write.author}/${textOf(signature)}`
    if (this.#signatures.get(name) !== root) {
      if (!this.#signer.verify(write.author, signedBytes(root), signature))
        throw invalid('a write that its author did not sign')
      this.#signatures.set(name, root)
    }

    this.#verified.set(hash, true)
  }

  /** Marks a write that this peer has just signed as verified. */
  trust(write: Write): void {
    this.#verified.set(sha256Text(write.bytes), true)
  }
}

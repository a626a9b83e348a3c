// Checks that writes were signed by their authors, and remembers the verdict on the last ones: a write passes here again with
// every set that it is in. Of a write no more is kept than its hash.
import { textOf } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Signer } from '../../core/ports.ts'
import { decodeSignedWrite } from './encoding.ts'
import { invalid } from './errors.ts'
import { rootOf, signedBytes } from './signatures.ts'
import type { Permits } from './types.ts'
import type { Write } from './version.ts'

export class Verifier {
  readonly permits: Permits
  readonly #signer: Signer
  readonly #verified = new Lru<string, true>(limits.recordVerdictsMax)
  /** Signatures that are good for what they are about, by author: of writes that were signed together the first is checked. */
  readonly #signatures = new Lru<string, string>(limits.recordVerdictsMax)

  constructor(signer: Signer, permits: Permits = () => true) {
    this.#signer = signer
    this.permits = permits
  }

  /** Throws RECORD_INVALID unless the author signed this write, and had the right to. */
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

  /** Takes a write that this peer has just signed. */
  trust(write: Write): void {
    this.#verified.set(sha256Text(write.bytes), true)
  }
}

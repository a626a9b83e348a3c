// Searches bytes for many patterns at once, to detect leaks. The patterns are markers from file names and contents, and
// hashes in their usual encodings.
import { plainCid } from '../../../core/sealed.ts'

const filterBits = 20
const slotOf = (window: number): number => Math.imul(window, 0x9e3779b1) >>> (32 - filterBits)

export class Needles<T> {
  /** The patterns, by their first four bytes. */
  readonly #needlesByPrefix = new Map<number, { bytes: Buffer; meaning: T }[]>()
  /** A fast first test: 1 at the hash (`slotOf`) of the first four bytes of every pattern. */
  readonly #filter = new Uint8Array(2 ** filterBits)

  get isEmpty(): boolean {
    return this.#needlesByPrefix.size === 0
  }

  /** `needle` must have at least four bytes. `find` returns `meaning` for each match. */
  add(needle: string | Uint8Array, meaning: T): void {
    const bytes = Buffer.from(needle)
    const window = bytes.readInt32BE(0)
    this.#filter[slotOf(window)] = 1
    this.#needlesByPrefix.set(window, [...(this.#needlesByPrefix.get(window) ?? []), { bytes, meaning }])
  }

  /** Adds a SHA-256 digest as raw bytes, in hex, in base64url, and as it appears in a CID of any codec. */
  addDigest(digest: Uint8Array, meaning: T): void {
    const bytes = Buffer.from(digest)
    // Skip the first characters of the CID, which depend on its codec.
    const inCid = plainCid(digest).toString().slice(8)
    for (const form of [bytes, bytes.toString('hex'), bytes.toString('base64url'), inCid]) this.add(form, meaning)
  }

  find(bytes: Uint8Array): T[] {
    const found: T[] = []
    const filter = this.#filter
    // The last four bytes, as one number.
    let window = 0

    for (let at = 0; at < bytes.length; at++) {
      window = (window << 8) | bytes[at]!
      if (filter[slotOf(window)] === 0 || at < 3) continue

      const start = at - 3
      for (const needle of this.#needlesByPrefix.get(window) ?? []) {
        if (needle.bytes.equals(bytes.subarray(start, start + needle.bytes.length))) found.push(needle.meaning)
      }
    }
    return found
  }
}

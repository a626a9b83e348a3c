// The checksum algorithms of S3, and how the checksums of an object's parts are combined into one.
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { IHasher } from 'hash-wasm'
import { lazy } from '../../base/lazy.ts'
import { notImplemented, S3Error } from './errors.ts'

export const algorithms = ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'] as const
export type Algorithm = (typeof algorithms)[number]

export interface Checksum {
  readonly algorithm: Algorithm
  readonly digest: Uint8Array
}

export interface Hasher {
  update(bytes: Uint8Array): unknown
  digest(): Uint8Array
}

/** The CRC polynomials, bit-reversed. */
const polynomials = { CRC32: 0xedb88320n, CRC32C: 0x82f63b78n, CRC64NVME: 0x9a6c9329ac4bc9b5n }
type Crc = keyof typeof polynomials

export const isCrc = (algorithm: Algorithm): algorithm is Crc => algorithm in polynomials
export const checksumHeader = (algorithm: Algorithm): string => `x-amz-checksum-${algorithm.toLowerCase()}`
export const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

export function algorithmNamed(name: string | undefined): Algorithm | undefined {
  const algorithm = algorithms.find((known) => known === name?.toUpperCase())
  if (name !== undefined && !algorithm) throw notImplemented(`the checksum algorithm '${name}'`)
  return algorithm
}

/** The value of the `x-amz-checksum-*` header, still in base64, and its algorithm. Throws if there are several. */
export function declaredChecksum(
  headers: ReadonlyMap<string, string>,
): { algorithm: Algorithm; value: string } | undefined {
  const [algorithm, another] = algorithms.filter((known) => headers.has(checksumHeader(known)))
  if (another) throw new S3Error('InvalidRequest', 'a request can have only one x-amz-checksum header')
  return algorithm && { algorithm, value: headers.get(checksumHeader(algorithm))! }
}

const instances = {
  CRC32C: lazy(async () => (await import('hash-wasm')).createCRC32(Number(polynomials.CRC32C))),
  CRC64NVME: lazy(async () => (await import('hash-wasm')).createCRC64(polynomials.CRC64NVME.toString(16))),
}

export async function hasherOf(algorithm: Algorithm): Promise<Hasher> {
  if (!isCrc(algorithm)) return createHash(algorithm)
  if (algorithm !== 'CRC32') return sharedHasher(await instances[algorithm]())

  let value = 0
  return {
    update(bytes) {
      // Skip empty input: zlib resets the CRC when a buffer's data pointer is null.
      if (bytes.byteLength > 0) value = crc32(bytes, value)
    },
    digest: () => bytesOf(BigInt(value), 4),
  }
}

/**
 * A hasher that swaps its few bytes of state in and out of a shared WebAssembly instance, which is costly to create.
 */
function sharedHasher(instance: IHasher): Hasher {
  let state = instance.init().save()
  return {
    update(bytes) {
      state = instance.load(state).update(bytes).save()
    },
    digest: () => instance.load(state).digest('binary'),
  }
}

export async function digestOfDigests(algorithm: Algorithm, digests: readonly Uint8Array[]): Promise<Uint8Array> {
  const hasher = await hasherOf(algorithm)
  hasher.update(Buffer.concat(digests))
  return hasher.digest()
}

/**
 * The CRC of the parts' concatenation, computed from their CRCs without reading the content.
 *
 * A CRC can be seen as a polynomial in x. If B has n bytes, then crc(A followed by B) = crc(A) * x^(8n) + crc(B),
 * where addition is XOR. This applies that rule to one part after another.
 */
export function combineCrcs(algorithm: Crc, parts: readonly { digest: Uint8Array; sizeBytes: number }[]): Uint8Array {
  const widthBytes = algorithm === 'CRC64NVME' ? 8 : 4
  const arithmetic = new CrcArithmetic(polynomials[algorithm], widthBytes)

  let crc = 0n
  for (const { digest, sizeBytes } of parts) {
    const partCrc = BigInt(`0x${Buffer.from(digest).toString('hex')}`)
    crc = arithmetic.multiply(crc, arithmetic.factorFor(sizeBytes)) ^ partCrc
  }
  return bytesOf(crc, widthBytes)
}

/**
 * Arithmetic modulo a CRC's polynomial. Values are bit-reversed: the highest bit stands for x^0, and a shift to the
 * right multiplies by x.
 */
class CrcArithmetic {
  readonly #polynomial: bigint
  readonly #highestBit: bigint
  /** The results of `factorFor` so far, by the number of bytes. */
  readonly #factors = new Map<number, bigint>()

  constructor(polynomial: bigint, widthBytes: number) {
    this.#polynomial = polynomial
    this.#highestBit = 1n << BigInt(8 * widthBytes - 1)
    this.#factors.set(0, this.#highestBit)
    this.#factors.set(1, this.#highestBit >> 8n)
  }

  /** x^(8n) for n bytes. It is the product of the factors for the two halves of n. */
  factorFor(sizeBytes: number): bigint {
    const knownFactor = this.#factors.get(sizeBytes)
    if (knownFactor !== undefined) return knownFactor

    const half = Math.floor(sizeBytes / 2)
    const factor = this.multiply(this.factorFor(half), this.factorFor(sizeBytes - half))
    this.#factors.set(sizeBytes, factor)
    return factor
  }

  /** Long multiplication: adds b * x^k for each power x^k that `a` has. */
  multiply(a: bigint, b: bigint): bigint {
    let product = 0n
    let term = b
    for (let bit = this.#highestBit; bit > 0n; bit >>= 1n) {
      if (a & bit) product ^= term
      term = this.#timesX(term)
    }
    return product
  }

  #timesX(value: bigint): bigint {
    const shifted = value >> 1n
    const overflows = (value & 1n) === 1n
    return overflows ? shifted ^ this.#polynomial : shifted
  }
}

const bytesOf = (value: bigint, width: number): Uint8Array =>
  Buffer.from(value.toString(16).padStart(2 * width, '0'), 'hex')

/** The XML element for a checksum, as an argument for `fields`. */
export function checksumFieldOf(checksum: Checksum | undefined): Record<string, string> {
  return checksum ? { [`Checksum${checksum.algorithm}`]: base64(checksum.digest) } : {}
}

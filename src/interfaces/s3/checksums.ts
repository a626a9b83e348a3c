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

/** The CRC of the parts' concatenation: appending n bytes multiplies a CRC by x^(8n), modulo the polynomial. */
export function combineCrcs(algorithm: Crc, parts: readonly { digest: Uint8Array; sizeBytes: number }[]): Uint8Array {
  const width = algorithm === 'CRC64NVME' ? 8 : 4
  // The polynomials are bit-reversed: the highest bit is x^0, and a shift to the right multiplies by x.
  const one = 1n << BigInt(8 * width - 1)

  const multiply = (a: bigint, b: bigint): bigint => {
    let product = 0n
    let term = b
    for (let bit = one; bit > 0n; bit >>= 1n) {
      if (a & bit) product ^= term
      term = term & 1n ? (term >> 1n) ^ polynomials[algorithm] : term >> 1n
    }
    return product
  }

  // x^(8n) by the number of bytes n, computed by halving.
  const shifts = new Map([
    [0, one],
    [1, one >> 8n],
  ])
  const shiftOf = (sizeBytes: number): bigint => {
    const half = Math.floor(sizeBytes / 2)
    if (!shifts.has(sizeBytes)) shifts.set(sizeBytes, multiply(shiftOf(half), shiftOf(sizeBytes - half)))
    return shifts.get(sizeBytes)!
  }

  let crc = 0n
  for (const { digest, sizeBytes } of parts) {
    const partCrc = BigInt(`0x${Buffer.from(digest).toString('hex')}`)
    crc = multiply(crc, shiftOf(sizeBytes)) ^ partCrc
  }
  return bytesOf(crc, width)
}

const bytesOf = (value: bigint, width: number): Uint8Array =>
  Buffer.from(value.toString(16).padStart(2 * width, '0'), 'hex')

/** The XML element for a checksum, as an argument for `fields`. */
export function checksumFieldOf(checksum: Checksum | undefined): Record<string, string> {
  return checksum ? { [`Checksum${checksum.algorithm}`]: base64(checksum.digest) } : {}
}

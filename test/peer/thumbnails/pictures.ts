// Pictures for tests: photo-like ones, and broken ones of each kind.
import { crc32, deflateSync } from 'node:zlib'
import sharp from 'sharp'
import { seededRandom } from '../../../src/base/random.ts'

/** Noise at several scales, which compresses as badly as foliage does at any size. */
export async function photo(seed: number, { width = 1280, height = 960 } = {}): Promise<Buffer> {
  const random = seededRandom(seed)
  const layer = (divisor: number, channels: 1 | 3) => {
    const raw = { width: Math.ceil(width / divisor), height: Math.ceil(height / divisor), channels }
    return sharp(random.bytes(raw.width * raw.height * channels), { raw }).resize(width, height, { fit: 'fill' })
  }
  const raw = { width, height, channels: 3 } as const
  const details = [40, 8].map(async (divisor) => ({
    input: await layer(divisor, 1).raw().toBuffer(),
    raw,
    blend: 'soft-light' as const,
  }))
  return await layer(400, 3)
    .composite(await Promise.all(details))
    .jpeg({ quality: 85 })
    .toBuffer()
}

/** 600 by 400 pixels, red on the left and blue on the right. */
export function halves() {
  const input = { create: { width: 300, height: 400, channels: 3, background: 'red' } } as const
  const whole = sharp({ create: { width: 600, height: 400, channels: 3, background: 'blue' } })
  return whole.composite([{ input, left: 0, top: 0 }]).removeAlpha()
}

/** A PNG of a few kilobytes that declares any size. An interlaced one is decoded in memory as a whole. */
export function pngOfSize(side: number, { isInterlaced = false } = {}): Buffer {
  const chunk = (type: string, data: Buffer) => {
    const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)])
    bytes.writeUInt32BE(data.length)
    bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4)
    return bytes
  }
  const header = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 8, 6, 0, 0, Number(isInterlaced)])
  header.writeUInt32BE(side, 0)
  header.writeUInt32BE(side, 4)
  const chunks = [chunk('IHDR', header), chunk('IDAT', deflateSync(Buffer.alloc(1e6))), chunk('IEND', Buffer.alloc(0))]
  return Buffer.concat([Buffer.from('\x89PNG\r\n\x1a\n', 'latin1'), ...chunks])
}

export const svg = Buffer.from(
  '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><rect width="9" height="9"/></svg>',
)

/** The beginning of a photo from an iPhone. */
export const heic = Buffer.from('\0\0\0\x18ftypheic\0\0\0\0mif1heic\0\0\0\x08meta', 'latin1')

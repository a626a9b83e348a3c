// Reads the code units of UTF-16 and UTF-32 ("wide" text), for wide-text.ts and narrow-lines.ts.

/** UTF-16 or UTF-32. */
export interface WideEncoding {
  unitBytes: 2 | 4
  isLittleEndian: boolean
}

export const byteOrderMark = 0xfeff
export const lineFeed = 0x0a
const carriageReturn = 0x0d

export function startsWithMark(bytes: Buffer, encoding: WideEncoding): boolean {
  return unitAt(bytes, 0, encoding) === byteOrderMark
}

export function unitAt(bytes: Buffer, offset: number, { unitBytes, isLittleEndian }: WideEncoding): number | undefined {
  if (offset + unitBytes > bytes.length) return undefined
  return isLittleEndian ? bytes.readUIntLE(offset, unitBytes) : bytes.readUIntBE(offset, unitBytes)
}

export function isUtf8(bytes: Buffer): boolean {
  return Buffer.from(bytes.toString()).equals(bytes)
}

export function isLineEnd(unit: number | undefined): boolean {
  return unit === lineFeed || unit === carriageReturn
}

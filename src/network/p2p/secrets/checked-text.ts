// The text form that invites and tickets share: base64url of a body and its checksum. `domain` enters the checksum, so
// that one kind cannot be read as the other.
import { createHash } from 'node:crypto'
import { rotationLimits } from './limits.ts'

const checksumBytes = 4

export function withChecksum(body: Uint8Array, domain: string): string {
  return Buffer.concat([body, checksumOf(body, domain)]).toString('base64url')
}

/**
 * Joins pieces of base64url until the checksum matches, which also shows where the body ends and other text begins.
 */
export function bodyAtStart(text: string, domain: string): Uint8Array | undefined {
  // Typography turns `-` or `--` into a dash, and some programs add a hyphen where they wrap a line.
  const repairs = [text.replace(/—/g, '--'), text.replace(/[–—]/g, '--'), text, text.replace(/-[\r\n]/g, '\n')]

  for (const repaired of new Set(repairs)) {
    const pieces = repaired.replace(/[\p{Pd}−]/gu, '-').matchAll(/[\w-]+/g)

    let joined = ''
    for (const [piece] of pieces) {
      joined += piece
      if (joined.length > rotationLimits.inviteCharactersMax) break

      const body = checkedBody(joined, domain)
      if (body) return body
    }
  }
  return undefined
}

function checkedBody(text: string, domain: string): Uint8Array | undefined {
  const bytes = Buffer.from(text, 'base64url')
  const body = new Uint8Array(bytes.subarray(0, -checksumBytes))

  // Node's decoder ignores the unused bits of the last character. Encode again and compare, to detect damage there.
  const isWhole = bytes.toString('base64url') === text && bytes.byteLength > checksumBytes
  if (!isWhole) return undefined

  const checksum = bytes.subarray(-checksumBytes)
  return checksumOf(body, domain).equals(checksum) ? body : undefined
}

function checksumOf(body: Uint8Array, domain: string): Buffer {
  return createHash('sha256').update(domain).update(body).digest().subarray(0, checksumBytes)
}

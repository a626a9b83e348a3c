// The text form that invites and tickets share: base64url of a body and its checksum. `domain` enters the checksum, so
// that one kind cannot be read as the other.
import { createHash } from 'node:crypto'
import { rotationLimits } from './limits.ts'

const checksumBytes = 4
/** Unicode's dashes, and the minus sign. */
const anyDash = /[\p{Pd}−]/gu
const base64urlRun = /[\w-]+/g

export function withChecksum(body: Uint8Array, domain: string): string {
  return Buffer.concat([body, checksumOf(body, domain)]).toString('base64url')
}

/**
 * Decodes the body at the start of pasted text, which may have been wrapped and may be followed by other words. The
 * runs of base64url characters are joined one by one until the checksum matches. Undefined if it never does.
 */
export function bodyAtStart(text: string, domain: string): Uint8Array | undefined {
  for (const repaired of possibleRepairs(text)) {
    const pieces = repaired.replace(anyDash, '-').matchAll(base64urlRun)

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

/** Mail programs and editors change hyphens in ways that cannot be told from the result, so each guess is tried. */
function possibleRepairs(text: string): Set<string> {
  const emDashesAsTwoHyphens = text.replace(/—/g, '--')
  const enAndEmDashesAsTwoHyphens = text.replace(/[–—]/g, '--')
  const withoutHyphensAtLineEnds = text.replace(/-[\r\n]/g, '\n')

  return new Set([emDashesAsTwoHyphens, enAndEmDashesAsTwoHyphens, text, withoutHyphensAtLineEnds])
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

// The printed form of a recovery kit's key: `potluckkit1-` and the secret with the kit's ID, then a dot and the
// addresses of holders. Each part has a checksum, so the first can be typed alone. Pure.

import { base32 } from 'multiformats/bases/base32'
import { option } from '../../advice/option.ts'
import * as recoveryAdvice from '../../advice/recovery.ts'
import { sameBytes } from '../../base/bytes.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { kitIdBytes } from '../../network/rights/kits.ts'
import { FoldersError } from '../errors.ts'
import { compactOf, groupsOf, hashOf, lettersOf, secretBytes } from './recovery-key.ts'

export interface KitKey {
  secret: Uint8Array
  /** Identifies the ledger statement that created the kit, so that a holder cannot substitute another ledger. */
  id: string
  /** The holders' addresses, each encoded by `packAddress`. */
  addresses: Uint8Array[]
}

const prefix = 'potluckkit1-'
/** Parts are padded to a multiple of this size. Base32 then has no spare bits, so every typo changes a byte. */
const groupBytes = 5
export const addressBytesMax = 255
const charactersMax = 4_000
/**
 * Matches the text that follows the key on the printed page, so that users can paste the whole page. It cannot match
 * within a key, since no key has a comma.
 */
const restOfPage = /torestore,.*/
/** The first part has seven groups of eight characters. */
const firstCharacters = 7 * 8
/** Captures the text before and after the dot. The `1` of the prefix may have been read as an `l`. */
const keyPattern = /potluckkit[1l]([^.]*)(?:\.(.*))?/
const base32Groups = /^(?:[a-z2-7]{8})+$/

const checksumOf = (body: Uint8Array): Uint8Array => hashOf('kit checksum', body).subarray(0, groupBytes)

function partOf(pieces: readonly Uint8Array[]): string {
  const length = pieces.reduce((sum, { byteLength }) => sum + byteLength, 0)
  const body = Buffer.concat(pieces, Math.ceil(length / groupBytes) * groupBytes)
  return groupsOf(Buffer.concat([body, checksumOf(body)]))
}

function bodyOf(part: string): Uint8Array | undefined {
  const letters = lettersOf(part)
  if (!base32Groups.test(letters)) return undefined

  const bytes = base32.baseDecode(letters)
  const body = bytes.subarray(0, -groupBytes)
  return sameBytes(checksumOf(body), bytes.subarray(-groupBytes)) ? body : undefined
}

export function formatKitKey({ secret, id, addresses }: KitKey): string {
  const first = prefix + partOf([secret, base32.baseDecode(id)])
  const pieces = addresses.flatMap((address) => [Uint8Array.of(address.byteLength), address])
  const key = addresses.length > 0 ? `${first}.${partOf(pieces)}` : first

  const isFramed = addresses.every(({ byteLength }) => byteLength > 0 && byteLength <= addressBytesMax)
  if (!isFramed || key.length > charactersMax)
    throw new FoldersError('RECOVERY_KEY_INVALID', 'these addresses do not fit into the key of a kit')

  // Parsing throws if the key could not be read back.
  parseKitKey(key)
  return key
}

/** As lenient as `parseRecoveryKey`. Throws RECOVERY_KEY_INVALID. */
export function parseKitKey(typed: string): KitKey {
  const { secretPart, addressPart } = splitKey(typed)
  const body = bodyOf(secretPart)
  const addressBytes = addressPart === '' ? new Uint8Array(0) : bodyOf(addressPart)

  if (body?.byteLength !== secretBytes + kitIdBytes)
    throw invalid(
      'this key is mistyped or incomplete before its dot; that part has seven groups of eight characters after its prefix',
    )
  if (!addressBytes)
    throw invalid(
      advise`this key is mistyped or incomplete after its dot, where the addresses are; correct that part, or leave it out and give ${option('from')}`,
    )

  const id = base32.baseEncode(body.subarray(secretBytes))
  return { secret: body.slice(0, secretBytes), id, addresses: addressesIn(addressBytes) }
}

/** Finds the key in the typed text, and returns its two parts without checking them. */
function splitKey(typed: string): { secretPart: string; addressPart: string } {
  const compact = compactOf(typed, charactersMax)
  const [, beforeDot, afterDot = ''] = keyPattern.exec(compact.replace(restOfPage, '')) ?? []

  if (beforeDot === undefined) {
    if (compact.includes('potluckkey'))
      throw invalid(advise`this is the recovery key of one folder; ${recoveryAdvice.useFolderKey}`)
    throw invalid(
      advise`this is not the key of a kit: such a key starts with '${prefix}', and ${recoveryAdvice.printKitKey}`,
    )
  }
  if (afterDot !== '') return { secretPart: beforeDot, addressPart: afterDot }

  // The first part has a fixed length, so the dot may be left out.
  return { secretPart: beforeDot.slice(0, firstCharacters), addressPart: beforeDot.slice(firstCharacters) }
}

function invalid(why: Sentence): FoldersError {
  return new FoldersError('RECOVERY_KEY_INVALID', why)
}

/** Each address follows a byte with its length. A length of 0 starts the padding. */
function addressesIn(bytes: Uint8Array): Uint8Array[] {
  const addresses: Uint8Array[] = []
  let at = 0
  while (bytes[at]) {
    const end = at + 1 + bytes[at]!
    addresses.push(bytes.slice(at + 1, end))
    at = end
  }
  return addresses
}

// The printed form of a recovery key: `potluckkey1-`, then base32 of a secret, a hash of the folder's ID and a
// checksum. The secret is the seed of an identity for which the readers seal the folder's keys. Pure.
import { base32 } from 'multiformats/bases/base32'
import * as recoveryAdvice from '../../advice/recovery.ts'
import { sameBytes } from '../../base/bytes.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { sha256 } from '../../core/block.ts'
import type { Signer } from '../../core/ports.ts'
import { FoldersError } from '../errors.ts'

export interface RecoveryKey {
  secret: Uint8Array
  /** A hash of the folder's ID, so that a holder cannot pass off another folder. */
  folder: Uint8Array
}

const prefix = 'potluckkey1-'
export const secretBytes = 20
const folderBytes = 16
const checksumBytes = 4
const charactersMax = 1_000

export const hashOf = (purpose: string, bytes: Uint8Array): Uint8Array =>
  sha256(Buffer.concat([Buffer.from(`potluck recovery ${purpose} 1\n`), bytes]))

export function folderHashOf(id: string): Uint8Array {
  return hashOf('folder', Buffer.from(id)).subarray(0, folderBytes)
}

/** Derives a folder's recovery key from a deterministic signature, so a machine can reprint it without storing it. */
export function recoveryKeyOf(signer: Signer, id: string): RecoveryKey {
  const signature = signer.sign(Buffer.from(`potluck recovery key 1\n${id}`))
  return { secret: hashOf('secret', signature).subarray(0, secretBytes), folder: folderHashOf(id) }
}

export function seedOf({ secret }: Pick<RecoveryKey, 'secret'>): Uint8Array {
  return hashOf('seed', secret)
}

const checksumOf = (body: Uint8Array): Uint8Array => hashOf('checksum', body).subarray(0, checksumBytes)

export function formatRecoveryKey({ secret, folder }: RecoveryKey): string {
  const body = Buffer.concat([secret, folder])
  return prefix + groupsOf(Buffer.concat([body, checksumOf(body)]))
}

/** Base32 in groups of eight characters, which are five bytes. */
export function groupsOf(bytes: Uint8Array): string {
  return base32.baseEncode(bytes).match(/.{8}/g)!.join('-')
}

/** Normalizes a typed key to lower case, without spaces and dashes. Returns '' if the input is too long. */
export function compactOf(typed: string, lengthMax: number): string {
  // \p{Pd} matches all kinds of dashes, and \p{Cf} the invisible characters that copying from a document can add.
  return typed.length > lengthMax ? '' : typed.toLowerCase().replace(/[\s\p{Pd}\p{Cf}]/gu, '')
}

/** Replaces the digits that base32 lacks with the letters that they look like. */
export function lettersOf(text: string): string {
  return text.replaceAll('0', 'o').replaceAll('1', 'l').replaceAll('8', 'b')
}

/** Accepts any case, spaces and dashes, and the digits that look like letters. Throws RECOVERY_KEY_INVALID. */
export function parseRecoveryKey(typed: string): RecoveryKey {
  const invalid = (why: Sentence): FoldersError => new FoldersError('RECOVERY_KEY_INVALID', why)
  const compact = compactOf(typed, charactersMax)
  const text = /potluckkey[1l](.*)/.exec(compact)?.[1]
  if (text === undefined && compact.includes('potluckkit'))
    throw invalid(advise`this is the key of a recovery kit; ${recoveryAdvice.useKitKey}`)
  if (text === undefined)
    throw invalid(
      advise`this is not a recovery key: a recovery key starts with '${prefix}', and ${recoveryAdvice.printFolderKey}`,
    )

  const letters = lettersOf(text)
  // Malformed letters become no bytes, which fail the checksum.
  const bytes = /^[a-z2-7]{64}$/.test(letters) ? base32.baseDecode(letters) : new Uint8Array(0)
  const body = bytes.subarray(0, -checksumBytes)
  if (!sameBytes(checksumOf(body), bytes.subarray(-checksumBytes)))
    throw invalid(
      'this recovery key is mistyped or incomplete; it has eight groups of eight characters after its prefix',
    )

  return { secret: body.slice(0, secretBytes), folder: body.slice(secretBytes) }
}

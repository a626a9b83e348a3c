// The errors of the store. File system and database errors are translated here, so that higher layers can rely on the
// store's own codes.

import { statfsSync } from 'node:fs'
import type { CID } from 'multiformats/cid'
import * as diskAdvice from '../../advice/disks.ts'
import { CodedError, codeOf, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { spaceOf } from '../../core/reserves.ts'

export type StoreErrorCode =
  | 'NOT_FOUND'
  | 'CORRUPT'
  | 'REFERENCE_CHANGED'
  | 'STORE_FULL'
  | 'STORE_FAILED'
  | 'HOME_GONE'
  | 'HOME_TOO_NEW'
  | 'CATALOG_DAMAGED'
  | 'DISK_REFUSED'
  | 'DISK_UNKNOWN'

export class StoreError extends CodedError<StoreErrorCode> {}

/** STORE_FULL because of the limit on pins (pin-quota.ts), and not because of the disk. */
export class OverCapacityError extends StoreError {}

/** True if a block is missing or no longer matches its hash, so that it should be fetched from elsewhere. */
export function isUnreadable(error: unknown): boolean {
  return ['NOT_FOUND', 'CORRUPT', 'REFERENCE_CHANGED'].includes(codeOf(error) ?? '')
}

/** The error for a block that none of the user's files contains any more. `path` is one of those files, if known. */
export function referenceChanged(cid: CID, path: string | undefined): StoreError {
  const file = path === undefined ? `the file that held block ${cid}` : `the file ${path}`
  return new StoreError(
    'REFERENCE_CHANGED',
    `${file} has changed or gone since it was added by reference; add it again`,
  )
}

/** The error for an unreadable catalog, with advice on recovery. */
export function catalogDamaged(path: string, why: string, cause?: unknown): StoreError {
  const advice = `if the disk is healthy, restore the catalog from a backup, or move the 'catalog' directory away: large blocks are then recovered from their files, but pins and small blocks are lost`
  return new StoreError('CATALOG_DAMAGED', `the catalog ${path} cannot be read: ${why}; ${advice}`, { cause })
}

/** True for the errors that LMDB throws when it finds corrupt data, and on every use after that. */
export function isDamage(error: unknown): boolean {
  return /^MDB_(CORRUPTED|PAGE_NOTFOUND|BAD_TXN|PANIC|INVALID|BAD_VALSIZE|PROBLEM)/.test(sentenceOf(error))
}

/** Converts a failed write to a `StoreError`. A full disk gets its own code, because the user can fix that. */
export function writeError(error: unknown, directory: string): StoreError {
  if (error instanceof StoreError) return error
  if (isDamage(error)) return catalogDamaged(directory, sentenceOf(error), error)

  if (isOutOfSpace(error, directory)) {
    const why = advise`the disk of ${directory} is full; ${diskAdvice.freeSpace}`
    return new StoreError('STORE_FULL', why, { retryable: true, cause: error })
  }
  return new StoreError('STORE_FAILED', `cannot write to ${directory}: ${sentenceOf(error)}`, { cause: error })
}

function isOutOfSpace(error: unknown, directory: string): boolean {
  if (['ENOSPC', 'EDQUOT', 'MDB_MAP_FULL'].includes(codeOf(error) ?? '')) return true

  const sentence = sentenceOf(error)
  if (/no space left|MDB_MAP_FULL/i.test(sentence)) return true

  // LMDB reports a short write on a full disk as an I/O error.
  return /input\/output error/i.test(sentence) && isFull(directory)
}

/**
 * Converts a failure to open the catalog. System errors are never reported as damage, because following the advice for
 * damage would discard the pins of an intact catalog.
 */
export function openError(error: unknown, path: string): StoreError {
  // Opening can fail as a write does, because it creates the maps that the catalog of an older potluck lacks.
  const failure = writeError(error, path)
  const hasSpecificCause = failure === error || failure.code !== 'STORE_FAILED'
  if (hasSpecificCause) return failure

  const { code, syscall } = error as { code?: unknown; syscall?: string }
  // LMDB passes on the numbers of the system's errors, and its own are negative.
  const hasSystemErrno = typeof code === 'number' && code > 0
  if (!syscall && !hasSystemErrno) return catalogDamaged(path, sentenceOf(error), error)

  const why = /no such device/i.test(sentenceOf(error))
    ? advise`its file system has no shared memory maps, as with mergerfs. Nothing was changed: ${diskAdvice.moveHome}`
    : sentenceOf(error)
  return new StoreError('STORE_FAILED', advise`the catalog ${path} cannot be opened: ${why}`, { cause: error })
}

const nearlyNothingBytes = 64 * 1024

function isFull(directory: string): boolean {
  try {
    return spaceOf(statfsSync(directory)).freeBytes < nearlyNothingBytes
  } catch {
    return false
  }
}

export function diskGone(): StoreError {
  const why = advise`a disk went missing or failed while blocks were being stored on it; ${diskAdvice.seeStates}, and try again`
  return new StoreError('STORE_FAILED', why, { retryable: true })
}

export function notFound(cid: CID): StoreError {
  return new StoreError('NOT_FOUND', `block ${cid} is not in this store`)
}

// Recognizes the journals of SQLite databases, for directories and for mounts. SQLite keeps them beside a database, as
// `NAME-wal` (the write-ahead log), `NAME-shm` (its index) and `NAME-journal` (the rollback journal). Pure.
import { isWalHeader } from './wal.ts'

const databaseMagic = Buffer.from('SQLite format 3\0').toString('hex')
const rollbackMagic = 'd9d505f920a163d7'
/** The version number that starts a `-shm` file, in either byte order. */
const indexMagics = ['18e22d00', '002de218']
const smallestPageBytes = 512

/** The database that a path would belong to if it were a journal; undefined for any other name. */
export function databaseOf(path: string): string | undefined {
  return /[^/]-(wal|shm|journal)$/.test(path) ? path.slice(0, path.lastIndexOf('-')) : undefined
}

export function journalPaths(database: string): string[] {
  return ['-wal', '-shm', '-journal'].map((suffix) => database + suffix)
}

export function hasDatabaseSize({ sizeBytes }: { sizeBytes: number }): boolean {
  return sizeBytes % smallestPageBytes === 0
}

export interface Examined {
  sizeBytes: number
  /** The first 16 bytes. */
  header(): Promise<Uint8Array>
}

/**
 * True if `candidate`, which is named like a journal of `database`, is one. The content decides, since a file such as
 * `travel-journal` may be an ordinary one.
 */
export async function isJournalOf(candidate: Examined | undefined, database: Examined | undefined): Promise<boolean> {
  const header = (await candidate?.header()) ?? new Uint8Array(0)
  if (hasJournalMagic(header)) return true

  if (!database || !hasDatabaseSize(database)) return false
  if (startsWith(await database.header(), databaseMagic)) return true

  // Accept a zeroed header too. A new or encrypted database has no magic number, and neither has a journal between
  // transactions.
  return candidate !== undefined && database.sizeBytes + candidate.sizeBytes > 0 && isCleared(header)
}

export function hasJournalMagic(header: Uint8Array): boolean {
  return isWalHeader(header) || [rollbackMagic, ...indexMagics].some((magic) => startsWith(header, magic))
}

export const isCleared = (header: Uint8Array): boolean => header.subarray(0, 12).every((byte) => byte === 0)

/** True if a journal's transaction has changed the database file, and has neither committed nor rolled back. */
export const isHotJournal = (header: Uint8Array): boolean => startsWith(header, rollbackMagic)

export const inTransactionText =
  'the database is in the middle of a transaction; if its program has crashed, open the database in that program again'

function startsWith(bytes: Uint8Array, hex: string): boolean {
  return Buffer.from(bytes).toString('hex').startsWith(hex)
}

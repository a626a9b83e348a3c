// Returns the catalog's unused pages to the disk. LMDB reuses the pages of deleted blocks, but never shortens its file,
// so the pages in use are copied to a new file while the store is closed. That file is compared with the old one and
// synced before one rename replaces it: a power cut leaves one of the two, and both have the same content.
import type { BigIntStats } from 'node:fs'
import { chmod, chown, lstat, mkdir, open as openFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type Database, open, type RootDatabase } from 'lmdb'
import { sameBytes } from '../../base/bytes.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { DiskSpace } from '../../core/reserves.ts'
import { formatSize } from '../../core/units.ts'
import { catalogOptions } from './catalog.ts'
import { headProblem } from './catalog-head.ts'
import { storeLimits } from './limits.ts'
import { prepareLockFile } from './lock-file.ts'
import { syncDirectory } from './sync-directory.ts'

interface ShrinkDeps {
  log: Log
  space: () => Promise<DiskSpace>
}

/** The part of LMDB's statistics that gives the size of a table. */
type Tree = Record<'pageSize' | 'treeBranchPageCount' | 'treeLeafPageCount' | 'overflowPages', number>

interface Shrinking {
  /** The directory of the catalog. */
  directory: string
  /** The directory in which the copy is made. */
  draftDirectory: string
  oldStats: BigIntStats
}

/** Requires a third of the file to be unused, so that the copying stays in proportion to what was deleted. Pure. */
export function isWorthShrinking({ fileBytes, usedBytes }: { fileBytes: number; usedBytes: number }): boolean {
  return fileBytes - usedBytes >= Math.max(storeLimits.shrinkBytesMin, usedBytes / 2)
}

/**
 * Call it with the home directory locked, before `openStore`. Returns the attributes of the old file if it was
 * replaced. A failure is logged, and leaves the catalog as it was.
 */
export async function shrinkCatalog(deps: ShrinkDeps, home: string): Promise<BigIntStats | undefined> {
  const directory = join(home, 'catalog')
  const draftDirectory = join(directory, 'shrinking')
  // If a path cannot be examined, opening the store reports why.
  const statsOf = (path: string) => lstat(path, { bigint: true }).catch(() => undefined)
  const onFailure = logged(deps.log, 'shrink the catalog')
  const removeDraft = () => rm(draftDirectory, { recursive: true, force: true }).catch(onFailure)

  // A leftover draft means that the last attempt did not end: reading a damaged page may have killed the process. Do
  // not try again at this start.
  if (await statsOf(draftDirectory)) {
    await removeDraft()
    return undefined
  }

  const oldStats = await statsOf(join(directory, 'data.mdb'))
  if (!oldStats?.isFile() || oldStats.size < storeLimits.shrinkBytesMin) return undefined

  const isReplaced = await replaceWithCopy(deps, { directory, draftDirectory, oldStats }).catch(onFailure)
  await removeDraft()
  if (!isReplaced) return undefined

  // This must not fail quietly: a power cut would bring back the old file, without the commits that follow.
  await syncDirectory(directory)
  return oldStats
}

/** Copies the catalog into the draft directory, and renames the copy over it. Returns false if nothing was replaced. */
async function replaceWithCopy(deps: ShrinkDeps, shrinking: Shrinking): Promise<boolean> {
  const { directory, draftDirectory, oldStats } = shrinking
  const path = join(directory, 'data.mdb')
  const copy = join(draftDirectory, 'data.mdb')
  // Opening the store reports the damage.
  if (await headProblem(path)) return false

  const isCopied = await withCatalog(directory, (catalog) => copyIfWorthwhile(deps, catalog, shrinking))
  if (!isCopied) return false

  await chmod(copy, Number(oldStats.mode) & 0o777)
  // A command that root runs on a user's home directory must not take the file from that user.
  if (process.getuid?.() === 0) await chown(copy, Number(oldStats.uid), Number(oldStats.gid))
  await syncFile(copy)
  await rename(copy, path)
  return true
}

/** Writes a compact copy and verifies it. Returns false if that would free too little, or the disk has no room. */
async function copyIfWorthwhile(
  deps: ShrinkDeps,
  catalog: RootDatabase,
  { draftDirectory, oldStats }: Shrinking,
): Promise<boolean> {
  const fileBytes = Number(oldStats.size)
  const usedBytes = usedBytesOf(catalog)
  if (!isWorthShrinking({ fileBytes, usedBytes })) return false

  const description = `shrinking the catalog from ${formatSize(fileBytes)} to ${formatSize(usedBytes)}`
  const neededBytes = usedBytes + storeLimits.shrinkSpareBytes
  const { freeBytes } = await deps.space()
  if (freeBytes < neededBytes) {
    deps.log.info(`${description} needs ${formatSize(neededBytes)} of free space, and waits for a later start`)
    return false
  }

  deps.log.info(description)
  await mkdir(draftDirectory, { mode: 0o700 })
  const compact = true
  await catalog.backup(draftDirectory, compact)

  if (!(await isCopyIntact(catalog, draftDirectory))) throw new Error('the copy differs from the catalog')
  return true
}

async function isCopyIntact(catalog: RootDatabase, draftDirectory: string): Promise<boolean> {
  if (await headProblem(join(draftDirectory, 'data.mdb'))) return false
  return await withCatalog(draftDirectory, async (copy) => hasSameContent(catalog, copy))
}

async function syncFile(path: string): Promise<void> {
  await using file = await openFile(path, 'r+')
  await file.sync()
}

async function withCatalog<T>(path: string, work: (catalog: RootDatabase) => Promise<T>): Promise<T> {
  await prepareLockFile(path)
  const catalog = open({ ...catalogOptions, path, readOnly: true })

  try {
    return await work(catalog)
  } finally {
    await catalog.close()
  }
}

function tablesOf(catalog: RootDatabase): Map<string, Database<Uint8Array, Uint8Array>> {
  const names = Array.from(catalog.getKeys(), String)
  return new Map(names.map((name) => [name, catalog.openDB({ name, encoding: 'binary', keyEncoding: 'binary' })]))
}

function usedBytesOf(catalog: RootDatabase): number {
  const tables = [catalog, ...tablesOf(catalog).values()]
  return tables.reduce((sum, table) => sum + bytesOf(table), 0)
}

function bytesOf(table: Pick<Database, 'getStats'>): number {
  const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages } = table.getStats() as Tree
  return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages)
}

function hasSameContent(catalog: RootDatabase, copy: RootDatabase): boolean {
  const copies = tablesOf(copy)

  for (const [name, table] of tablesOf(catalog)) {
    const other = copies.get(name)
    if (other?.getCount() !== table.getCount()) return false

    for (const { key, value } of table.getRange()) {
      const copied = other.get(key)
      if (!copied || !sameBytes(copied, value)) return false
    }
  }
  return true
}

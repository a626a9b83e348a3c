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
import { formatSize } from '../../core/units.ts'
import { catalogOptions } from './catalog.ts'
import { headProblem } from './catalog-head.ts'
import type { DiskSpace } from './disk-space.ts'
import { storeLimits } from './limits.ts'
import { prepareLockFile } from './lock-file.ts'
import { syncDirectory } from './sync-directory.ts'

interface ShrinkDeps {
  log: Log
  space: () => Promise<DiskSpace>
}

type Tree = Record<'pageSize' | 'treeBranchPageCount' | 'treeLeafPageCount' | 'overflowPages', number>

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

  const isReplaced = await replaceWithCopy(deps, { directory, draft: draftDirectory, old: oldStats }).catch(onFailure)
  await removeDraft()
  if (!isReplaced) return undefined

  // This must not fail quietly: a power cut would bring back the old file, without the commits that follow.
  await syncDirectory(directory)
  return oldStats
}

/** Copies the catalog into the draft directory, and renames the copy over it. Returns false if nothing was replaced. */
async function replaceWithCopy(
  deps: ShrinkDeps,
  { directory, draft: draftDirectory, old: oldStats }: { directory: string; draft: string; old: BigIntStats },
): Promise<boolean> {
  const path = join(directory, 'data.mdb')
  const copy = join(draftDirectory, 'data.mdb')
  // Opening the store reports the damage.
  if (await headProblem(path)) return false

  const isCopied = await withCatalog(directory, async (catalog) => {
    const fileBytes = Number(oldStats.size)
    const usedBytes = [catalog, ...tablesOf(catalog).values()].reduce((sum, table) => sum + bytesOf(table), 0)
    if (!isWorthShrinking({ fileBytes, usedBytes })) return false

    const description = `shrinking the catalog from ${formatSize(fileBytes)} to ${formatSize(usedBytes)}`
    const neededBytes = usedBytes + storeLimits.shrinkSpareBytes
    if ((await deps.space()).freeBytes < neededBytes) {
      deps.log.info(`${description} needs ${formatSize(neededBytes)} of free space, and waits for a later start`)
      return false
    }

    deps.log.info(description)
    await mkdir(draftDirectory, { mode: 0o700 })
    const compact = true
    await catalog.backup(draftDirectory, compact)

    const isCopyIntact =
      !(await headProblem(copy)) && (await withCatalog(draftDirectory, async (other) => hasSameContent(catalog, other)))
    if (!isCopyIntact) throw new Error('the copy differs from the catalog')
    return true
  })
  if (!isCopied) return false

  await chmod(copy, Number(oldStats.mode) & 0o777)
  // A command that root runs on a user's home directory must not take the file from that user.
  if (process.getuid?.() === 0) await chown(copy, Number(oldStats.uid), Number(oldStats.gid))
  await syncFile(copy)
  await rename(copy, path)
  return true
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

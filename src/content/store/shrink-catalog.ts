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
 * Call it with the home directory locked, before `openStore`. Returns the attributes of the old file if it was replaced.
 * A failure is logged, and leaves the catalog as it was.
 */
export async function shrinkCatalog(deps: ShrinkDeps, home: string): Promise<BigIntStats | undefined> {
  const directory = join(home, 'catalog')
  const draft = join(directory, 'shrinking')
  // If a path cannot be examined, opening the store reports why.
  const statsOf = (path: string) => lstat(path, { bigint: true }).catch(() => undefined)
  const onFailure = logged(deps.log, 'shrink the catalog')
  const removeDraft = () => rm(draft, { recursive: true, force: true }).catch(onFailure)

  // Skip this start after an attempt that did not end. Reading a damaged page may have killed the process.
  if (await statsOf(draft)) {
    await removeDraft()
    return undefined
  }

  const old = await statsOf(join(directory, 'data.mdb'))
  if (!old?.isFile() || old.size < storeLimits.shrinkBytesMin) return undefined

  const isReplaced = await replaceWithCopy(deps, { directory, draft, old }).catch(onFailure)
  await removeDraft()
  if (!isReplaced) return undefined

  // This must not fail quietly: a power cut would bring back the old file, without the commits that follow.
  await syncDirectory(directory)
  return old
}

async function replaceWithCopy(
  deps: ShrinkDeps,
  { directory, draft, old }: { directory: string; draft: string; old: BigIntStats },
): Promise<boolean> {
  const path = join(directory, 'data.mdb')
  const copy = join(draft, 'data.mdb')
  // Opening the store reports the damage.
  if (await headProblem(path)) return false

  const isCopied = await withCatalog(directory, async (catalog) => {
    const fileBytes = Number(old.size)
    const usedBytes = [catalog, ...tablesOf(catalog).values()].reduce((sum, table) => sum + bytesOf(table), 0)
    if (!isWorthShrinking({ fileBytes, usedBytes })) return false

    const shrinking = `shrinking the catalog from ${formatSize(fileBytes)} to ${formatSize(usedBytes)}`
    const neededBytes = usedBytes + storeLimits.shrinkSpareBytes
    if ((await deps.space()).freeBytes < neededBytes) {
      deps.log.info(`${shrinking} needs ${formatSize(neededBytes)} of free space, and waits for a later start`)
      return false
    }

    deps.log.info(shrinking)
    await mkdir(draft, { mode: 0o700 })
    await catalog.backup(draft, true)

    const isWhole = !(await headProblem(copy)) && (await withCatalog(draft, async (other) => isSame(catalog, other)))
    if (!isWhole) throw new Error('the copy differs from the catalog')
    return true
  })
  if (!isCopied) return false

  await chmod(copy, Number(old.mode) & 0o777)
  // A command that root runs on a user's home directory must not take the file from that user.
  if (process.getuid?.() === 0) await chown(copy, Number(old.uid), Number(old.gid))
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

function isSame(catalog: RootDatabase, copy: RootDatabase): boolean {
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

// Makes many files durable at once. Syncing small files one by one would take longer than all other work on them.

import { dirname, resolve } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { limits } from '../../../core/limits.ts'
import { Lanes } from '../lanes.ts'
import { closeFile, describe, openToRead, openToSync, syncFile } from './disk.ts'
import { syncWithOneFlush } from './many-files.ts'
import { syncDisk } from './sync-disk.ts'

interface Written {
  /** The file's current path, which may be temporary. */
  at: string
  /** The path that the user knows, for error messages. */
  path: string
}

/** The fewest files that justify syncing a whole file system, which also flushes other programs' writes. */
const fileSystemSyncFilesMin = 64

/** Resolves when the bytes of all these files are durable. Missing files are skipped; other disk errors are thrown. */
export async function syncTogether(files: readonly Written[]): Promise<void> {
  const canFlushOnce = platform.syncFlushesDrive && files.length > 1
  if (canFlushOnce && (await syncWithOneFlush(files))) return
  if (files.length >= fileSystemSyncFilesMin && (await syncFileSystems(files))) return

  await using lanes = new Lanes(limits.filesInFlightMax, {})
  for (const file of files) await lanes.start(() => syncOne(file).catch(ignoreMissing))
  await lanes.idle()
}

/** The files may be on several file systems, since disks can be mounted inside a directory tree. False if any fails. */
async function syncFileSystems(files: readonly Written[]): Promise<boolean> {
  const parents = new Set(files.map(({ at }) => dirname(at)))
  const folders = Array.from(parents, (folder) => resolve(folder))
  const stats = await Promise.all(folders.map(describe))
  // Keep one directory for each device.
  const folderByDisk = new Map(folders.map((folder, index) => [stats[index]?.dev, folder]))

  const synced = await Promise.all(Array.from(folderByDisk, ([disk = 0, folder]) => syncDisk(folder, disk)))
  return synced.every(Boolean)
}

async function syncOne({ at, path }: Written): Promise<void> {
  // Read access is enough to sync a file, except on Windows.
  const descriptor = platform.syncNeedsWriteAccess ? await openToSync(at, path) : await openToRead(at)
  await syncFile(descriptor, path).finally(() => closeFile(descriptor, path))
}

function ignoreMissing(error: unknown): void {
  if (codeOf(error) !== 'NOT_FOUND_PATH') throw error
}

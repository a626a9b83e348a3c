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
const togetherLeast = 64

/** Resolves when the bytes of all these files are durable. Missing files are skipped; other disk errors are thrown. */
export async function syncTogether(files: readonly Written[]): Promise<void> {
  if (platform.syncFlushesDrive && files.length > 1 && (await syncWithOneFlush(files))) return
  if (files.length >= togetherLeast) {
    // The files may be on several file systems, since disks can be mounted inside a directory tree.
    const folders = [...new Set(files.map(({ at }) => dirname(at)))].map((folder) => resolve(folder))
    const found = await Promise.all(folders.map(describe))
    const disks = new Map(folders.map((folder, at) => [found[at]?.dev, folder]))
    if ((await Promise.all(Array.from(disks, ([disk = 0, folder]) => syncDisk(folder, disk)))).every(Boolean)) return
  }
  await using lanes = new Lanes(limits.filesInFlightMax, {})
  for (const file of files)
    await lanes.start(() =>
      syncOne(file).catch((error) => {
        if (codeOf(error) !== 'NOT_FOUND_PATH') throw error
      }),
    )
  await lanes.idle()
}

async function syncOne({ at, path }: Written): Promise<void> {
  // Read access is enough to sync a file, except on Windows.
  const descriptor = await (platform.syncNeedsWriteAccess ? openToSync(at, path) : openToRead(at))
  await syncFile(descriptor, path).finally(() => closeFile(descriptor, path))
}

// Making many files durable at once: to sync each by itself takes longer than all else that is done with small ones.

import { dirname, resolve } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { limits } from '../../../core/limits.ts'
import { Lanes } from '../lanes.ts'
import { closeFile, describe, openToRead, openToSync, syncFile } from './disk.ts'
import { syncDisk } from './sync-disk.ts'

interface Written {
  /** Where the file lies. */
  at: string
  /** What people know it by, for errors. */
  path: string
}

/** For fewer it is not worth it to sync a whole file system, which other programs write to as well. */
const togetherLeast = 64

/** Resolves when the bytes of all these files are on the disk; one that is gone needs nothing. Throws what the disk throws. */
export async function syncTogether(files: readonly Written[]): Promise<void> {
  if (files.length >= togetherLeast) {
    // A folder may have other disks mounted inside.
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
  // A file that nobody may write to can be synced all the same, but not on Windows.
  const descriptor = await (platform.syncNeedsWriteAccess ? openToSync(at, path) : openToRead(at))
  await syncFile(descriptor, path).finally(() => closeFile(descriptor, path))
}

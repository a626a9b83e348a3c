// `disk add`, `disk ls` and `disk remove`, and the rule that keeps shared folders and the store's disks apart. A folder
// that contained such a disk would share the store's own files, including the plaintext of private folders.

import { resolve } from 'node:path'
import type { DiskInfo } from '../../api/disks.ts'
import type { Peer } from '../../api/operations.ts'
import { abortable } from '../../base/abort.ts'
import { FilesError } from '../../content/files/errors.ts'
import { isInside, refused } from '../../content/store/disks/adding.ts'
import type { DiskStatus } from '../../content/store/disks/disks.ts'
import type { Store } from '../../content/store/open.ts'
import { privateTables } from '../../folders/private/tables.ts'
import { openRows } from '../../folders/registry/open-rows.ts'
import type { Operations } from '../ground/in-flight.ts'
import { NodeError } from '../home/errors.ts'
import { requireNoMount } from '../mounts/places.ts'
import type { OnlineDeps } from '../node/online.ts'

type DisksDeps = Pick<OnlineDeps, 'store' | 'environment' | 'home'> & {
  operations: Operations
  /** Resolves once `capacity` has been recomputed from the disks. */
  followDisks(): Promise<void>
}

/** A smaller size almost certainly means that the user forgot the unit. */
const sizeBytesMin = 1_000_000

export function peerDisks(deps: DisksDeps): Peer['disks'] {
  const { store, operations } = deps

  return {
    add: (given, { size, ...options } = {}) =>
      operations.run(options, async (signal) => {
        if (size !== undefined) requireDiskSize(size)

        const directory = absolute(given)
        await requireNoMount(deps, directory)
        await requireNoFolder(deps, directory)

        const { path, arrival } = await abortable(store.diskChanges.add(directory, size), signal)
        await deps.followDisks()

        const statuses = await store.disks.statuses()
        const status = statuses.find((disk) => disk.path === path)!
        return { ...diskInfo(status), known: arrival === 'known' }
      }),

    list: (options = {}) =>
      operations.stream(options, async function* () {
        const statuses = await store.disks.statuses()
        yield* statuses.map(diskInfo)
      }),

    remove: (given, { lost, ...options } = {}) =>
      operations.run(options, async (signal) => {
        if (lost !== undefined && typeof lost !== 'boolean')
          throw new NodeError('REQUEST_INVALID', 'lost must be true or false')

        const removed = await store.diskChanges.remove(absolute(given), { ...options, lost, signal })
        await deps.followDisks()

        return { path: removed.path, moved: removed.movedBytes, lost: removed.lostBytes }
      }),
  }
}

function requireDiskSize(size: number): void {
  const isUnlimited = size === 0
  const isPlausible = Number.isSafeInteger(size) && size >= sizeBytesMin
  if (isUnlimited || isPlausible) return

  throw new NodeError('REQUEST_INVALID', 'the size of a disk must be at least 1 MB, such as 500GB, or 0 for no limit')
}

function isWithin(path: string, directory: string): boolean {
  return path === directory || isInside(path, directory)
}

/** Throws SPECIAL_FILE if `folder`, a path with symbolic links resolved, overlaps one of the store's disks. */
export function requireNoDisk({ disks }: Pick<Store, 'disks'>, folder: string): void {
  const disk = disks.places().find(({ path, directory }) => isWithin(path, folder) || isWithin(folder, directory))
  if (!disk) return

  throw new FilesError(
    'SPECIAL_FILE',
    `'${folder}' would include the blocks that this peer stores in ${disk.directory}; use another directory on that disk`,
  )
}

async function requireNoFolder({ store, environment, home }: DisksDeps, given: string): Promise<void> {
  const path = await environment.realPath(given).catch(() => given)
  // The home directory may be inside a shared folder, because scans skip it.
  if (path === (await environment.realPath(home.path))) return

  const plainTable = store.table('folders')
  const openFolders = [plainTable, ...privateTables(plainTable)].flatMap(openRows)

  const folder = openFolders.find((row) => row.path !== undefined && isWithin(path, row.path))
  if (folder) throw refused(`${path} is in the shared folder '${folder.name}'; use a directory outside it`)
}

function absolute(path: unknown): string {
  if (typeof path === 'string' && path !== '' && !path.includes('\0')) return resolve(path)
  throw new NodeError('REQUEST_INVALID', 'specify the disk by the path of its directory')
}

function diskInfo(status: DiskStatus): DiskInfo {
  const { path, state, why, sharesWith } = status
  return {
    path,
    state,
    ...(why !== undefined && { why }),
    home: status.isHome,
    inUse: status.isInUse,
    removing: status.isRemoving,
    size: status.sizeBytes ?? null,
    used: status.usedBytes,
    free: status.freeBytes,
    total: status.totalBytes,
    sharesWith,
  }
}

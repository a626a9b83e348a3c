// Checks for files that exist only on this machine, such as those saved in a mount point while nothing was mounted.
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { describe } from '../../content/files/system/disk.ts'
import { machineOf } from '../../folders/map/entries.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { systemMounts } from './kernel.ts'
import { hasEntries, type Placement } from './mount-point.ts'
import type { MountRow } from './rows.ts'

/** True if files were saved in the mount point while nothing was mounted there. */
export async function hasFilesInMountPoint(row: MountRow): Promise<boolean> {
  const isMountPoint = (await systemMounts()).some(({ path }) => path === row.path)
  return !isMountPoint && (await hasEntries(row.path))
}

/** How to add a mount point's files to a folder: which paths have a file, and how to name conflict copies. */
export function placementIn(folder: OpenFolder | undefined, clock: Clock): Placement {
  const machine = machineOf({ writer: folder?.options?.writer ?? '' })
  const replica = folder?.state

  const hasFile = async (path: string): Promise<boolean> => {
    const entry = await replica?.nodes.shownAt(replica.state.top, path.split('/'))
    return entry !== undefined && entry.item.type !== 'folder'
  }

  return { machine, atMs: clock.nowMs(), hasFile }
}

/** False only if the path is known not to exist. */
export async function mayExist(path: string): Promise<boolean> {
  try {
    return Boolean(await describe(path))
  } catch (error) {
    return codeOf(error) !== 'NOT_FOUND_PATH'
  }
}

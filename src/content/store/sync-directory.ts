// Makes the names in a directory durable, on systems and disks that have a way to do so.
import { open } from 'node:fs/promises'
import { codeOf } from '../../base/errors.ts'
import { whenFree } from '../../base/open-files.ts'
import { platform } from '../../base/platform.ts'

const unsupported = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EISDIR', 'EBADF']
/** Write access to a directory can be denied although files may be created in it. */
const noWriteAccess = ['EPERM', 'EACCES', 'EBUSY']

/** Rethrows file system errors, except those that only mean that the directory cannot be synced here. */
export async function syncDirectory(path: string): Promise<void> {
  const { syncNeedsWriteAccess } = platform
  try {
    await using directory = await whenFree(() => open(path, syncNeedsWriteAccess ? 'r+' : 'r'))
    await directory.sync()
  } catch (error) {
    const code = codeOf(error) ?? ''
    if (!unsupported.includes(code) && !(syncNeedsWriteAccess && noWriteAccess.includes(code))) throw error
  }
}

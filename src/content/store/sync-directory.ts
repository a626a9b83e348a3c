// Makes the names in a directory durable, on systems and disks that have a way to do so.
import fs, { constants } from 'node:fs'
import { fromCallback } from '../../base/callback.ts'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { withDescriptor } from './descriptors.ts'

const unsupported = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EISDIR', 'EBADF']
/**
 * Errors from opening a directory for writing, which some systems require for a sync. That can be denied even where
 * files may be created in the directory.
 */
const noWriteAccess = ['EPERM', 'EACCES', 'EBUSY']

/** Rethrows file system errors, except those that only mean that the directory cannot be synced here. */
export async function syncDirectory(path: string): Promise<void> {
  const { syncNeedsWriteAccess } = platform
  try {
    const flags = syncNeedsWriteAccess ? constants.O_RDWR : constants.O_RDONLY
    await withDescriptor(path, flags, (directory) => fromCallback((done) => fs.fsync(directory, done)))
  } catch (error) {
    const code = codeOf(error) ?? ''
    const cannotSyncHere = unsupported.includes(code) || (syncNeedsWriteAccess && noWriteAccess.includes(code))
    if (!cannotSyncHere) throw error
  }
}

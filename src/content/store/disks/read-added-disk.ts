// Reads a block file from a disk that the user has added, which may be unplugged or fail at any time.
import { codeOf } from '../../../base/errors.ts'
import type { BlockFiles } from '../block-files.ts'
import type { StoreDisk } from './disk.ts'

/**
 * Reads from an added disk; undefined if the file is missing or the disk is unreadable. There are two attempts, since
 * the disk may have been gone only during the first.
 */
export async function readAddedDisk<T>(
  disk: StoreDisk | undefined,
  read: (files: BlockFiles) => Promise<T | undefined>,
): Promise<T | undefined> {
  for (const attempt of ['first', 'second'] as const) {
    if (!disk?.isReadable) break

    try {
      const result = await disk.wait(read(disk.files))
      // Only a read of content resets the disk's count of errors.
      if (result instanceof Uint8Array) disk.noteRead()
      if (result !== undefined) return result

      // The file was not found. The check reveals whether the disk has been unmounted.
      await disk.check()
    } catch (error) {
      if (codeOf(error) === 'HOME_GONE') throw error

      if (attempt === 'first') {
        // Check the disk with a test write before trying again.
        await disk.checkAfterError()
        continue
      }

      // A repeated error counts against the disk, and too many make it unreadable. The file then appears to be missing.
      disk.noteRead(error)
      if (disk.isReadable) throw error
    }
  }
  return undefined
}

// Reads users' files for the blocks that are stored in them. The files can change or disappear at any time, so callers
// verify every byte. A simulation supplies its own implementation.
import { read } from 'node:fs'
import { constants, stat } from 'node:fs/promises'
import { fromCallback } from '../../base/callback.ts'
import { onDisk } from '../../base/disk-calls.ts'
import { isTooManyOpenFiles, whenFree } from '../../base/open-files.ts'
import { closeAfterReading, openForReading } from '../../base/program-locks.ts'

export interface UserFiles {
  /** Fills `bytes` from `offset` on and returns how many were read; undefined if the file is missing or unreadable. */
  read(path: string, offset: number, bytes: Uint8Array): Promise<number | undefined>
  /** The modification time; 0 if it is unknown, undefined if the file is missing. */
  mtimeMs(path: string): Promise<number | undefined>
}

/** Opening a named pipe that has replaced the file must not block. */
const readFlags = constants.O_RDONLY | (constants.O_NONBLOCK ?? 0)

export const diskUserFiles: UserFiles = {
  read: (path, offset, bytes) => onDisk(path, () => readInto(bytes, path, offset)),
  mtimeMs: (path) =>
    onDisk(path, () => stat(path)).then(
      (stats) => (stats.isFile() ? stats.mtimeMs : undefined),
      // A file that cannot be examined supplies no blocks either. Its row expires only if that lasts.
      () => undefined,
    ),
}

async function readInto(bytes: Uint8Array, path: string, offset: number): Promise<number | undefined> {
  try {
    await using opened = new AsyncDisposableStack()
    const descriptor = opened.adopt(await whenFree(() => openForReading(path, readFlags)), closeAfterReading)

    let filled = 0
    while (filled < bytes.byteLength) {
      const bytesRead = await fromCallback<number>((done) =>
        read(descriptor, bytes, filled, bytes.byteLength - filled, offset + filled, done),
      )
      if (bytesRead === 0) break
      filled += bytesRead
    }
    return filled
  } catch (error) {
    if (isTooManyOpenFiles(error)) throw error
    return undefined
  }
}

/** A simulated `UserFiles`. `contentOf` returns a file's whole content, or undefined if it is missing. */
export function memoryUserFiles(contentOf: (path: string) => Uint8Array | undefined): UserFiles {
  return {
    async read(path, offset, bytes) {
      const part = contentOf(path)?.subarray(offset, offset + bytes.byteLength)
      if (part) bytes.set(part)
      return part?.byteLength
    },
    mtimeMs: async (path) => (contentOf(path) ? 0 : undefined),
  }
}

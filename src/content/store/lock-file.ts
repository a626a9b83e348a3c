// Prepares LMDB's lock file, its table of readers, on btrfs. The file is written through a memory map, and
// copy-on-write needs new space for every such write, so on a full disk the kernel kills the process without a message.
// A file with the no-copy-on-write attribute is written in place. The attribute can be set only on an empty file, and
// Node.js has no call for it, so this runs `chattr`.

import { open, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../base/platform.ts'
import { programOutput } from './program-output.ts'

const btrfsMagic = 0x9123683e
/** The size needed for LMDB's default number of readers, rounded up to whole pages. */
const lockBytes = 3 * 4096

/** Call before opening the database, with exclusive access to its directory. File system errors are passed on. */
export async function prepareLockFile(directory: string): Promise<void> {
  if (!platform.hasLinuxCalls) return

  const { type } = await statfs(directory)
  if (type !== btrfsMagic) return

  const path = join(directory, 'lock.mdb')
  if (await isWrittenInPlace(path)) return

  const newPath = `${path}-new`
  try {
    await using file = await open(newPath, 'w', 0o600)
    await programOutput('chattr', ['+C', newPath])
    await file.write(new Uint8Array(lockBytes))
    await file.sync()
    if (await isWrittenInPlace(newPath)) await rename(newPath, path)
  } finally {
    await rm(newPath, { force: true })
  }
}

async function isWrittenInPlace(path: string): Promise<boolean> {
  const attributes = await programOutput('lsattr', [path])
  // `lsattr` prints the attributes first. `C` is no-copy-on-write.
  return /^\S*C/.test(attributes ?? '')
}

// The file in which the database notes who reads. It is written through memory, and btrfs wants new room for every such write: on a full
// disk there is none, and the system ends the process without a word. A file that is written in place has its room already; that it
// is one can be said only while it is empty, and Node.js has no call for it.

import { open, rename, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../base/platform.ts'
import { programOutput } from './program-output.ts'

const btrfs = 0x9123683e
/** For as many readers as the database has room for by default, in whole pages. */
const lockBytes = 3 * 4096

/** To be called before the database in a folder is opened, by whoever alone uses it. Throws what the disk throws. */
export async function prepareLockFile(directory: string): Promise<void> {
  if (!platform.hasLinuxCalls || (await statfs(directory)).type !== btrfs) return
  const path = join(directory, 'lock.mdb')
  if (await isWrittenInPlace(path)) return
  const made = `${path}-new`
  try {
    await using file = await open(made, 'w', 0o600)
    await programOutput('chattr', ['+C', made])
    await file.write(new Uint8Array(lockBytes))
    await file.sync()
    if (await isWrittenInPlace(made)) await rename(made, path)
  } finally {
    await rm(made, { force: true })
  }
}

async function isWrittenInPlace(path: string): Promise<boolean> {
  return /^\S*C/.test((await programOutput('lsattr', [path])) ?? '')
}

// A pulse shows that a process lives to others on this machine that cannot see it, because they are in another container: it
// is a socket in a folder that both see, and while the process lives, however it may end, the kernel answers there. It says
// nothing to other machines, and nothing at all on a file system that has no sockets. On Windows it is a named pipe.

import { existsSync } from 'node:fs'
import { mkdtemp, open, rm, rmdir, symlink } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'

/** Shows a pulse at the path until the returned function is called; undefined where that cannot be done. */
export async function showPulse(path: string): Promise<(() => Promise<void>) | undefined> {
  if (platform.pulse === 'none') return undefined
  const server = createServer((asking) => asking.destroy())
  try {
    await withShortPath(path, async (short) => {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject).listen(short, resolve)
      })
    })
  } catch {
    // Some FUSE drivers leave a regular file behind.
    await rm(path, { force: true }).catch(() => {})
    return undefined
  }
  server.on('error', () => {}).unref()
  return async () => {
    server.close()
    await rm(path, { force: true })
  }
}

/** False only if nobody can be alive who showed a pulse at the path on this machine. */
export async function hasPulse(path: string): Promise<boolean> {
  try {
    return await withShortPath(path, async (short) => {
      const answer = await new Promise<string>((resolve) => {
        const asked = connect(short, () => resolve('connected'))
        asked.once('error', (error) => resolve(codeOf(error) ?? '')).once('close', () => resolve(''))
        asked.unref()
      })
      return answer !== 'ECONNREFUSED' && answer !== 'ENOENT'
    })
  } catch {
    return existsSync(path)
  }
}

// The system takes about a hundred bytes as the address of a socket, and a home may lie deeper. Linux has a short name for an
// open folder; without /proc, a temporary symbolic link serves as one.
async function withShortPath<T>(path: string, use: (short: string) => Promise<T>): Promise<T> {
  if (platform.pulse === 'named pipe') return await use(`\\\\.\\pipe\\potluck-${basename(path)}`)
  if (!existsSync('/proc/self/fd')) return await (fitsAddress(path) ? use(path) : throughLink(path, use))
  const folder = await open(dirname(path), 'r')
  try {
    return await use(join('/proc/self/fd', String(folder.fd), basename(path)))
  } finally {
    await folder.close()
  }
}

function fitsAddress(path: string): boolean {
  return Buffer.byteLength(path) < 104
}

async function throughLink<T>(path: string, use: (short: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-'))
  const link = join(directory, 'home')
  try {
    const short = join(link, basename(path))
    if (!fitsAddress(short)) throw new RangeError(`${short} is too long for a socket`)
    await symlink(dirname(path), link)
    return await use(short)
  } finally {
    await rm(link, { force: true })
    await rmdir(directory)
  }
}

// A pulse is a liveness socket: it shows that a process is alive to processes in other containers on this machine,
// which cannot see its PID. The socket is in a shared directory, and accepts connections exactly as long as the process
// lives. It does not work across machines, or on a file system without sockets. On Windows it is a named pipe.

import { existsSync } from 'node:fs'
import { mkdtemp, open, rm, rmdir, symlink } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'

/** Listens at `path` until the returned function is called. Undefined if no socket can be created there. */
export async function startPulse(path: string): Promise<(() => Promise<void>) | undefined> {
  if (platform.pulse === 'none') return undefined

  const server = createServer((socket) => socket.destroy())
  try {
    await withShortPath(path, async (short) => {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject).listen(short, resolve)
      })
    })
  } catch {
    // Some FUSE drivers leave a regular file behind when they fail to create the socket, so remove it.
    await rm(path, { force: true }).catch(() => {})
    return undefined
  }

  server.on('error', () => {}).unref()
  return async () => {
    server.close()
    await rm(path, { force: true })
  }
}

/** Returns false only if it is certain that no process on this machine listens at `path`. */
export async function hasPulse(path: string): Promise<boolean> {
  try {
    return await withShortPath(path, async (short) => {
      const answer = await new Promise<string>((resolve) => {
        const socket = connect(short, () => resolve('connected'))
        socket.once('error', (error) => resolve(codeOf(error) ?? ''))
        socket.once('close', () => resolve(''))
        socket.unref()
      })
      return answer !== 'ECONNREFUSED' && answer !== 'ENOENT'
    })
  } catch {
    return existsSync(path)
  }
}

// A socket's path is limited to about 100 bytes, and the home directory's may be longer. On Linux, /proc/self/fd gives
// an open directory a short path. Elsewhere a temporary symbolic link does.
async function withShortPath<T>(path: string, use: (short: string) => Promise<T>): Promise<T> {
  if (platform.pulse === 'named pipe') return await use(`\\\\.\\pipe\\potluck-${basename(path)}`)
  if (!existsSync('/proc/self/fd')) return fitsAddress(path) ? await use(path) : await throughLink(path, use)

  const directory = await open(dirname(path), 'r')
  try {
    return await use(join('/proc/self/fd', String(directory.fd), basename(path)))
  } finally {
    await directory.close()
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

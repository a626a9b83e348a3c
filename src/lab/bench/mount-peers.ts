// The processes of `bench mount`: a server that holds a folder, and a laptop that stores none of it and mounts it.
import { mkdir, readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Scope } from '../../base/scope.ts'
import { potluck } from './launcher.ts'
import { freePort, Program, run, until } from './others/program.ts'
import { benchBucket, startPeer } from './s3-clusters.ts'

export interface Pair {
  scope: Scope
  directory: string
  /** The server's home directory. */
  server: string
  /** The laptop's home directory. */
  laptop: string
  webdav: string
  /** The laptop's processes. */
  programs: Program[]
}

/** Mounts the folder until the pair's scope is disposed of, and returns the mount point. */
export type Mounter = (pair: Pair) => Promise<string>

/** Calls the HTTP API, which avoids the CLI's startup time. If `given` is a buffer, put the arguments in `route`. */
export async function call<T>(home: string, route: string, given: object | Buffer<ArrayBuffer> = {}): Promise<T> {
  const { address, token } = JSON.parse(await readFile(join(home, 'api.json'), 'utf8'))

  const isBinary = Buffer.isBuffer(given)
  const body = isBinary ? new Uint8Array(given) : JSON.stringify(given)
  const headers = {
    authorization: `Bearer ${token}`,
    accept: 'application/json',
    'content-type': isBinary ? 'application/octet-stream' : 'application/json',
  }

  const response = await fetch(`${address}/api/v1/${route}`, { method: 'POST', headers, body })
  if (!response.ok) throw new Error(`${route} failed: ${await response.text()}`)
  return (await response.json()) as T
}

/** Starts both peers in one cluster. `server` is a home directory that already has the folder. */
export async function startPair(scope: Scope, directory: string, server: string): Promise<Pair> {
  const laptop = join(directory, 'laptop')
  const webdav = `127.0.0.1:${await freePort()}`

  await startPeer(scope, server)
  const program = await startPeer(scope, laptop, '--capacity', '0', '--webdav', webdav)

  await potluck(laptop, 'join', JSON.parse(await potluck(server, 'invite')).line)
  await until('the laptop knows the folder', async () => (await potluck(laptop, 'folder', 'ls')).includes(benchBucket))

  return { scope, directory, server, laptop, webdav, programs: [program] }
}

/** A cleanup can find the directory unmounted already. */
const ignoreUnmounted = (): void => {}

async function mountPoint({ scope, directory }: Pair): Promise<string> {
  const path = join(directory, 'mount')
  await mkdir(path)
  scope.defer(async () => {
    await run('fusermount3', ['-uz', path]).catch(ignoreUnmounted)
  })
  return path
}

export const mountPotluck: Mounter = async (pair) => {
  const path = await mountPoint(pair)
  await potluck(pair.laptop, 'mount', benchBucket, path)
  pair.scope.defer(async () => {
    await call(pair.laptop, 'mount/remove', { path, force: true }).catch(ignoreUnmounted)
  })
  return path
}

export async function mountRclone(command: string, pair: Pair): Promise<string> {
  const { scope, directory } = pair
  const { id, secret } = JSON.parse(await potluck(pair.laptop, 'key', 'create', 'rclone'))
  const env = {
    RCLONE_CONFIG: join(directory, 'rclone.conf'),
    RCLONE_CACHE_DIR: join(directory, 'rclone'),
    RCLONE_WEBDAV_URL: `http://${pair.webdav}`,
    RCLONE_WEBDAV_VENDOR: 'owncloud',
    RCLONE_WEBDAV_USER: id,
    RCLONE_WEBDAV_PASS: (await run(command, ['obscure', '--', secret])).stdout.trim(),
  }

  const path = await mountPoint(pair)
  const { dev } = await stat(path)
  const args = ['mount', `:webdav:${benchBucket}`, path, '--vfs-cache-mode', 'writes']
  pair.programs.push(scope.use(new Program(command, args, env)))
  await until('rclone has mounted', async () => (await stat(path)).dev !== dev)

  return path
}

/** The sum of a field of `/proc/PID/status` over the laptop's programs and their children. */
export async function megabytesOf({ programs }: Pair, field: 'VmHWM' | 'VmRSS'): Promise<number> {
  const pids = programs.map(({ pid }) => pid).join('|')
  // Matches the status of a process whose own ID (`Pid`) or whose parent's (`PPid`) is one of these.
  const countedProcessPattern = new RegExp(`^P?Pid:\\s*(${pids})$`, 'm')

  const fieldPattern = new RegExp(`^${field}:\\s*(\\d+)`, 'm')

  let kibibytes = 0
  // The entries with numeric names are the processes.
  for (const pid of (await readdir('/proc')).filter(Number)) {
    const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
    if (countedProcessPattern.test(status)) kibibytes += Number(fieldPattern.exec(status)?.[1] ?? 0)
  }

  return (kibibytes * 1024) / 1e6
}

/**
 * The megabytes that `megabytesOf` counts twice: the read-only pages of the Node.js executable, which the peer shares
 * with its child process. 0 if the peer has no child.
 */
export async function sharedMegabytesOf({ programs }: Pair): Promise<number> {
  const { pid } = programs[0]!
  const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8').catch(() => '')
  const child = Number.parseInt(children, 10)
  if (!child) return 0

  const kibibytes = Math.min(await executableKibibytes(pid), await executableKibibytes(child))
  return (kibibytes * 1024) / 1e6
}

/** Matches a read-only mapping in `/proc/PID/smaps`, and captures its file and its resident size. */
const readOnlyMapping = /^\S+ r-\S+ [^/\n]*(.*)\n(?:.*\n)*?Rss:\s*(\d+)/gm

async function executableKibibytes(pid: number | undefined): Promise<number> {
  const smaps = await readFile(`/proc/${pid}/smaps`, 'utf8')

  let total = 0
  for (const [, file, kibibytes] of smaps.matchAll(readOnlyMapping)) {
    if (file === process.execPath) total += Number(kibibytes)
  }
  return total
}

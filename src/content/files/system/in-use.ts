// Finds the files that a program has locked, or has open or mapped for writing. On Linux this reads /proc, which shows
// the locks of all users, but open files only for processes that this user may inspect. Other systems use
// in-use-without-proc.ts. The many synchronous calls run in the worker thread (file-thread.ts).

import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { platform } from '../../../base/platform.ts'
import { fileIdOf } from './file-id.ts'
import { refusesExclusiveOpen, usedByLsof } from './in-use-without-proc.ts'
import { parseMounts } from './mounts.ts'

interface Candidate {
  path: string
  stats: fs.BigIntStats
}

/** For each path, whether a program is using the file. All false where the system does not report that. */
export function areInUse(paths: readonly string[]): boolean[] {
  if (platform.openFilesFrom === 'exclusive open') return paths.map(refusesExclusiveOpen)

  const candidates: Candidate[] = []
  for (const path of paths) {
    const stats = attempt(() => fs.lstatSync(path, { bigint: true }))
    if (stats?.isFile()) candidates.push({ path, stats })
  }

  const usedPaths = platform.openFilesFrom === 'lsof' ? new Set(usedByLsof(candidates)) : usedByProc(candidates)
  return paths.map((path) => usedPaths.has(path))
}

/**
 * Matches a shared, writable mapping in /proc/PID/maps, and captures its device numbers and inode:
 *
 *     7f1c2a000000-7f1c2a008000 rw-s 00000000 fd:01 1234 /home/ann/photos.db-shm
 */
const writableMapping = / .w.s \w+ (\w+):(\w+) (\d+) /g

function usedByProc(candidates: Candidate[]): Set<string> {
  const byName = Map.groupBy(candidates, ({ path }) => basename(path))
  const busyIdentities = new Set(lockedIdentities())
  const usedPaths = new Set<string>()

  const processIds = candidates.length > 0 ? list('/proc').filter((name) => /^\d+$/.test(name)) : []
  for (const processId of processIds) {
    const maps = readText(`/proc/${processId}/maps`)
    // Skip a process without a readable memory map. It is a kernel thread, which has no files, or belongs to another
    // user, whose descriptors are hidden too.
    if (maps === '') continue

    for (const path of writtenBy(processId, byName)) usedPaths.add(path)
    for (const mapped of identitiesIn(maps, writableMapping)) busyIdentities.add(mapped)
  }

  // Read /proc/locks a second time: it is read in pieces, and can skip entries if locks change meanwhile.
  for (const identity of lockedIdentities()) busyIdentities.add(identity)

  const mounts = parseMounts(readText('/proc/self/mountinfo'))
  for (const { path, stats } of candidates) {
    if (busyIdentities.has(identityOf(mounts, path, stats))) usedPaths.add(path)
  }
  return usedPaths
}

/** A file's device and inode as /proc shows them. The device is the mount's, which on btrfs differs from `stat`'s. */
function identityOf(mounts: ReadonlyMap<string, string>, path: string, { ino }: fs.BigIntStats): string {
  let mountPoint = path
  while (!mounts.has(mountPoint) && mountPoint !== dirname(mountPoint)) mountPoint = dirname(mountPoint)
  return `${mounts.get(mountPoint)} ${fileIdOf(ino)}`
}

/**
 * Matches SQLite's exclusive lock, which it holds for every write to a database file: a write lock that ends at the
 * last byte of SQLite's shared-lock range. A line of /proc/locks ends with device, inode, first byte and last byte:
 *
 *     3: POSIX  ADVISORY  WRITE 5678 fd:01:1234 1073741824 1073742335
 */
const sqliteWriteLock = /^\d+: (?:POSIX|OFDLCK) +\w+ +WRITE .* (\w+):(\w+):(\d+) \d+ 1073742335$/gm

/** True for each database to which SQLite may be writing. All false where the system does not list locks. */
export function areLockedBySqlite(paths: readonly string[]): boolean[] {
  // Read /proc/locks twice, because a single read can skip entries if locks change meanwhile.
  const busyIdentities = new Set(identitiesIn(readText('/proc/locks') + readText('/proc/locks'), sqliteWriteLock))
  if (busyIdentities.size === 0) return paths.map(() => false)

  const mounts = parseMounts(readText('/proc/self/mountinfo'))
  return paths.map((path) => {
    const stats = attempt(() => fs.lstatSync(path, { bigint: true }))
    return stats !== undefined && busyIdentities.has(identityOf(mounts, path, stats))
  })
}

/** Matches a lock of any kind in /proc/locks. */
const anyLock = /^\d+: (?:POSIX|FLOCK|OFDLCK) .* (\w+):(\w+):(\d+) /gm

function lockedIdentities(): Generator<string> {
  return identitiesIn(readText('/proc/locks'), anyLock)
}

/**
 * The candidates that a process has locked or open for writing. Names are compared first, because `stat` on an
 * unrelated file on a dead network mount would hang.
 */
function* writtenBy(processId: string, byName: ReadonlyMap<string, Candidate[]>): Generator<string> {
  for (const descriptor of list(`/proc/${processId}/fd`)) {
    const link = `/proc/${processId}/fd/${descriptor}`
    const target = attempt(() => fs.readlinkSync(link)) ?? ''
    const sameName = byName.get(basename(target))
    if (!sameName) continue

    // The mode of the link is the access mode of the descriptor.
    const isWritable = attempt(() => fs.lstatSync(link).mode & 0o200)
    if (!isWritable && !holdsLock(processId, descriptor)) continue

    const openStats = attempt(() => fs.statSync(link, { bigint: true }))
    // A pass-through mount shows the same file under another device number, so the same inode on another device also
    // matches if the mtime is equal.
    for (const { path, stats } of sameName) {
      const isSameFile =
        stats.ino === openStats?.ino && (stats.dev === openStats.dev || stats.mtimeNs === openStats.mtimeNs)
      if (isSameFile) yield path
    }
  }
}

function holdsLock(processId: string, descriptor: string): boolean {
  return /^lock:.* (POSIX|FLOCK|OFDLCK) /m.test(readText(`/proc/${processId}/fdinfo/${descriptor}`))
}

/**
 * Yields each match in the format of `identityOf`. The pattern must capture the major and minor device numbers in
 * hexadecimal, and then the inode.
 */
function* identitiesIn(text: string, pattern: RegExp): Generator<string> {
  for (const [, major, minor, inode] of text.matchAll(pattern))
    yield `${Number.parseInt(major!, 16)}:${Number.parseInt(minor!, 16)} ${inode}`
}

const readText = (path: string): string => attempt(() => fs.readFileSync(path, 'utf8')) ?? ''
const list = (path: string): string[] => attempt(() => fs.readdirSync(path)) ?? []

/** Ignores errors, because processes exit and close files at any moment, and other users' processes are hidden. */
function attempt<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}

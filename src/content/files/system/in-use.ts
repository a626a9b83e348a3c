// Which files a program has open for writing, mapped for writing or locked, read from /proc. Locks are visible for all users, the rest
// for processes that this user may inspect. The calls are synchronous and many: this runs in the file thread.

import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { platform } from '../../../base/platform.ts'
import { refusesExclusiveOpen, usedByLsof } from './in-use-without-proc.ts'
import { parseMounts } from './mounts.ts'

interface Candidate {
  path: string
  stats: fs.BigIntStats
}

/** All false where the system does not report it. */
export function areInUse(paths: readonly string[]): boolean[] {
  if (platform.openFilesFrom === 'exclusive open') return paths.map(refusesExclusiveOpen)
  const candidates = paths.flatMap((path): Candidate[] => {
    const stats = attempt(() => fs.lstatSync(path, { bigint: true }))
    return stats?.isFile() ? [{ path, stats }] : []
  })
  const used = platform.openFilesFrom === 'lsof' ? new Set(usedByLsof(candidates)) : usedByProc(candidates)
  return paths.map((path) => used.has(path))
}

function usedByProc(candidates: Candidate[]): Set<string> {
  const byName = Map.groupBy(candidates, ({ path }) => basename(path))
  const held = new Set(locked())
  const used = new Set<string>()
  for (const id of candidates.length > 0 ? list('/proc').filter((name) => /^\d+$/.test(name)) : []) {
    const maps = readText(`/proc/${id}/maps`)
    // Threads of the kernel have no files, and those of other users' processes are hidden too.
    if (maps === '') continue
    for (const path of writtenBy(id, byName)) used.add(path)
    for (const mapped of identitiesIn(maps, / .w.s \w+ (\w+):(\w+) (\d+) /g)) held.add(mapped)
  }
  // The list is read in pieces, and skips entries if locks come and go meanwhile.
  for (const identity of locked()) held.add(identity)
  const mounts = parseMounts(readText('/proc/self/mountinfo'))
  for (const { path, stats } of candidates) if (held.has(identityOf(mounts, path, stats))) used.add(path)
  return used
}

/** /proc names the device of the mount, which on btrfs is not the one that `stat` reports. */
function identityOf(mounts: ReadonlyMap<string, string>, path: string, { ino }: fs.BigIntStats): string {
  let point = path
  while (!mounts.has(point) && point !== dirname(point)) point = dirname(point)
  return `${mounts.get(point)} ${ino}`
}

/** SQLite's exclusive lock, without which it never writes to a database file: a write lock that ends with its range for readers. */
const sqliteWriteLock = /^\d+: (?:POSIX|OFDLCK) +\w+ +WRITE .* (\w+):(\w+):(\d+) \d+ 1073742335$/gm

/** True for each database to which SQLite may be writing. All false where the system does not list locks. */
export function areLockedBySqlite(paths: readonly string[]): boolean[] {
  // Twice, since one reading can skip entries.
  const held = new Set(identitiesIn(readText('/proc/locks') + readText('/proc/locks'), sqliteWriteLock))
  if (held.size === 0) return paths.map(() => false)
  const mounts = parseMounts(readText('/proc/self/mountinfo'))
  return paths.map((path) => {
    const stats = attempt(() => fs.lstatSync(path, { bigint: true }))
    return stats !== undefined && held.has(identityOf(mounts, path, stats))
  })
}

function locked(): Generator<string> {
  return identitiesIn(readText('/proc/locks'), /^\d+: (?:POSIX|FLOCK|OFDLCK) .* (\w+):(\w+):(\d+) /gm)
}

/** Names are compared first: `stat` on somebody's file on a dead network mount would hang. */
function* writtenBy(id: string, byName: ReadonlyMap<string, Candidate[]>): Generator<string> {
  for (const descriptor of list(`/proc/${id}/fd`)) {
    const link = `/proc/${id}/fd/${descriptor}`
    const named = byName.get(basename(attempt(() => fs.readlinkSync(link)) ?? ''))
    if (!named) continue
    // The mode of the link is the access mode of the descriptor.
    const isWritable = attempt(() => fs.lstatSync(link).mode & 0o200)
    if (!isWritable && !/^lock:.* (POSIX|FLOCK|OFDLCK) /m.test(readText(`/proc/${id}/fdinfo/${descriptor}`))) continue
    const open = attempt(() => fs.statSync(link, { bigint: true }))
    // A pass-through mount shows the same file under another device number.
    for (const { path, stats } of named)
      if (stats.ino === open?.ino && (stats.dev === open.dev || stats.mtimeNs === open.mtimeNs)) yield path
  }
}

/** The pattern captures major and minor in hexadecimal, then the inode. */
function* identitiesIn(text: string, pattern: RegExp): Generator<string> {
  for (const [, major, minor, inode] of text.matchAll(pattern))
    yield `${Number.parseInt(major!, 16)}:${Number.parseInt(minor!, 16)} ${inode}`
}

const readText = (path: string): string => attempt(() => fs.readFileSync(path, 'utf8')) ?? ''
const list = (path: string): string[] => attempt(() => fs.readdirSync(path)) ?? []

/** Processes end and close files at any moment, and those of other users are hidden. */
function attempt<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}

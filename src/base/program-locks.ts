// Keeps the file locks of a program that embeds a peer. Closing any descriptor of a file releases all POSIX locks that
// the process holds on it, such as SQLite's. So a descriptor of a file that the program has open is not closed, but
// *parked*, and serves the next read of that file. It is closed once the program has closed the file.
//
// Every descriptor for reading a user's file must come from `openForReading` and go to `closeAfterReading`, and may be
// read only at explicit offsets.
import fs from 'node:fs'
import { fromCallback } from './callback.ts'
import { systemClock } from './clock.ts'
import { useFallback } from './failures.ts'
import { platform } from './platform.ts'

/** What identifies a file. `name` is the last part of its path. */
export interface FileIdentity {
  name: string
  dev: number
  ino: number
  nlink: number
}

/** How often parked descriptors are checked while nothing else is read. */
const recheckMs = 10_000

/** How often `isOpenInProgram` looks again while this module is opening files. */
const looksMax = 8

let isEmbedded = false
const reading = new Set<number>()
/** The system lists a descriptor before its `open` has called back and it is in `reading`. */
const opening = new Set<Promise<unknown>>()
const parked = new Map<number, Omit<FileIdentity, 'name'>>()
let nextSweep: Promise<void> | undefined
let cancelRecheck = (): void => {}

/** Call before a program's process reads users' files. On Windows a lock belongs to its handle, and needs no care. */
export function keepProgramLocks(): void {
  isEmbedded = platform.name !== 'win32'
}

export const keepsProgramLocks = (): boolean => isEmbedded

/** Throws the errors of `fs.open`. */
export function openForReading(path: string, flags: number): Promise<number> {
  const opened: Promise<number> = openAndNote(path, flags).finally(() => opening.delete(opened))
  opening.add(opened)
  return opened
}

async function openAndNote(path: string, flags: number): Promise<number> {
  const descriptor =
    (await takeParked(path, flags)) ?? (await fromCallback<number>((done) => fs.open(path, flags, done)))
  reading.add(descriptor)
  return descriptor
}

async function takeParked(path: string, flags: number): Promise<number | undefined> {
  if (parked.size === 0) return undefined

  const followsLinks = (flags & fs.constants.O_NOFOLLOW) === 0
  const wanted = await (followsLinks ? fs.promises.stat(path) : fs.promises.lstat(path)).catch(useFallback)
  const [descriptor] = parked.entries().find(([, file]) => isSameFile(file, wanted)) ?? []

  if (descriptor !== undefined) parked.delete(descriptor)
  return descriptor
}

/** Closes any other descriptor in the usual way. */
export async function closeAfterReading(descriptor: number): Promise<void> {
  const describe = () => fromCallback<fs.Stats>((done) => fs.fstat(descriptor, done))
  const stats = isEmbedded && reading.has(descriptor) ? await describe().catch(useFallback) : undefined
  reading.delete(descriptor)
  if (!stats?.isFile()) return await fromCallback((done) => fs.close(descriptor, done))

  // The files that are closed in one turn of the event loop share one listing of the program's descriptors.
  parked.set(descriptor, stats)
  nextSweep ??= new Promise(setImmediate).then(sweep)
  await nextSweep
}

/** Closes the parked descriptors that are not needed. It is synchronous, so the program cannot take a lock meanwhile. */
function sweep(): void {
  nextSweep = undefined
  const isOpen = filesOpenInProgram()

  for (const [descriptor, { dev, ino, nlink }] of parked) {
    if (isOpen({ name: nameOf(descriptor), dev, ino, nlink })) continue

    parked.delete(descriptor)
    attempt(() => fs.closeSync(descriptor))
  }

  cancelRecheck()
  if (parked.size > 0) cancelRecheck = systemClock.timer(recheckMs, sweep)
}

/** True if the program has the file open. Calls that open it themselves, such as `copyFile`, must then be avoided. */
export async function isOpenInProgram(path: string): Promise<boolean> {
  const stats = isEmbedded ? await fs.promises.stat(path).catch(useFallback) : undefined
  if (!stats) return false

  for (let look = 1; filesOpenInProgram()({ ...stats, name: basename(path) }); look++) {
    if (opening.size === 0 || look === looksMax) return true
    await Promise.allSettled(opening)
  }
  return false
}

/** Lists the program's descriptors now, and returns a test of whether one of them is of a given file. */
export function filesOpenInProgram(): (file: FileIdentity) => boolean {
  const listed = attempt(() => fs.readdirSync(platform.hasLinuxCalls ? '/proc/self/fd' : '/dev/fd')) ?? []
  const descriptors = listed.map(Number).filter((descriptor) => !reading.has(descriptor) && !parked.has(descriptor))
  const byName = Map.groupBy(descriptors, nameOf)

  return (file) => {
    // Compare names first where they are known, because `fstat` of an unrelated file on a dead mount would hang.
    const hasOneName = platform.hasLinuxCalls && file.nlink <= 1
    const candidates = hasOneName ? (byName.get(file.name) ?? []) : descriptors

    return candidates.some((descriptor) => isSameFile(file, statsOf(descriptor)))
  }
}

/** Empty where the system does not report it. */
function nameOf(descriptor: number): string {
  if (!platform.hasLinuxCalls) return ''
  return basename(attempt(() => fs.readlinkSync(`/proc/self/fd/${descriptor}`)) ?? '')
}

const basename = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

const statsOf = (descriptor: number): fs.Stats | undefined => attempt(() => fs.fstatSync(descriptor))

function isSameFile(a: { dev: number; ino: number }, b: { dev: number; ino: number } | undefined): boolean {
  return a.dev === b?.dev && a.ino === b.ino
}

/** Ignores errors: other threads close descriptors at any moment, and a file that was only read loses nothing. */
function attempt<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}

// Detects what a mounted file system can store, by testing it with a few temporary files. Mount options affect the
// results as much as the type does, so the type is used only for properties that cannot be tested.

import { constants } from 'node:fs'
import fs from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Random } from '../../../base/random.ts'
import { temporaryPath, underWay } from '../write/temporary.ts'
import { estimateCapabilities, exactTimes, fatTimes } from './estimated-capabilities.ts'
import { type FileSystemType, fileSystemAt } from './mounts.ts'

export interface Capabilities extends FileSystemType {
  /** Whether the tests have run. If writing was not allowed or has failed, the other fields are cautious estimates. */
  probed: boolean
  /** Names that differ only in case are one file. */
  foldsCase: boolean
  /**
   * `equivalent`: the Unicode forms of a name are one file (APFS). `rewritten`: in addition, a name is listed in
   * another form (HFS+).
   */
  unicode: 'distinct' | 'equivalent' | 'rewritten'
  /** Permission bits are really stored, not synthesized from mount options. */
  modes: boolean
  /** The precision of modification times, at least 1. */
  timeStepMs: number
  /** The range of modification times, in milliseconds since 1970. */
  earliestMs: number
  latestMs: number
  birthTimes: boolean
  symlinks: boolean
  hardLinks: boolean
  clones: boolean
}

type TimeCapabilities = Pick<Capabilities, 'timeStepMs' | 'earliestMs' | 'latestMs'>

/**
 * Tests the file system of a directory, and removes the test files. Without `mayWrite`, or if writing fails, it returns
 * an estimate. Throws if the directory is missing.
 */
export async function probeCapabilities(
  directory: string,
  { random, mayWrite }: { random: Random; mayWrite: boolean },
): Promise<Capabilities> {
  const type = await fileSystemAt(directory)
  const estimate: Capabilities = await estimateCapabilities(directory, type)
  if (!mayWrite) return estimate

  const testPath = (name: string) => temporaryPath(join(directory, name), random)
  const paths: TestPaths = {
    file: testPath('probe'),
    accented: testPath('probe-\u00e9'),
    symlink: testPath('a'),
    hardLink: testPath('b'),
    clone: testPath('c'),
  }
  for (const path of Object.values(paths)) underWay.add(path)

  try {
    const results = await runTests(directory, type, paths)
    return { ...estimate, ...results }
  } catch {
    // The tests could not run, usually because the disk is read-only or full.
    return estimate
  } finally {
    for (const path of Object.values(paths)) {
      await succeeds(fs.unlink(path))
      underWay.delete(path)
    }
  }
}

/** Where the tests create their files. */
type TestPaths = Record<'file' | 'accented' | 'symlink' | 'hardLink' | 'clone', string>

async function runTests(directory: string, type: FileSystemType, paths: TestPaths): Promise<Partial<Capabilities>> {
  const { file, accented, symlink, hardLink, clone } = paths
  await fs.writeFile(file, 'probe', { flag: 'wx', mode: 0o600 })

  // `storesModes` needs a second file, and borrows the path of the clone.
  const modes = await storesModes(file, clone)
  const times = await timesOf(file, modes)
  const looksLikeFat = type.type === 'unknown' && times.timeStepMs > 1 && !modes
  const upperCaseFile = join(directory, basename(file).replace('probe', 'PROBE'))

  return {
    stableInodes: type.stableInodes && !looksLikeFat,
    probed: true,
    foldsCase: await succeeds(fs.lstat(upperCaseFile)),
    unicode: await unicodeOf(directory, basename(accented)),
    modes,
    ...times,
    symlinks: await succeeds(fs.symlink('probe', symlink).then(() => fs.readlink(symlink))),
    hardLinks: await succeeds(fs.link(file, hardLink)),
    clones: await succeeds(fs.copyFile(file, clone, constants.COPYFILE_FICLONE_FORCE)),
  }
}

/**
 * True if permission bits are stored. Tests two modes, since one could match a synthesized mode by chance. Each file is
 * created with its mode, because a mount that refuses `chmod` may still store the mode given at creation.
 */
async function storesModes(file: string, second: string): Promise<boolean> {
  await fs.writeFile(second, '', { flag: 'wx', mode: 0o700 })
  const keeps = async (path: string, mode: number): Promise<boolean> => {
    await succeeds(fs.chmod(path, mode))
    return ((await fs.lstat(path)).mode & 0o777) === mode
  }
  return (await keeps(file, 0o600)) && (await keeps(second, 0o700))
}

async function unicodeOf(directory: string, name: string): Promise<Capabilities['unicode']> {
  const isCreated = await succeeds(fs.writeFile(join(directory, name), '', { flag: 'wx' }))
  if (!isCreated) return 'distinct'

  const isFoundDecomposed = await succeeds(fs.lstat(join(directory, name.normalize('NFD'))))
  if (!isFoundDecomposed) return 'distinct'

  const listed = await fs.readdir(directory)
  return listed.includes(name) ? 'equivalent' : 'rewritten'
}

async function timesOf(file: string, modes: boolean): Promise<TimeCapabilities> {
  const setAndReadTime = async (timeMs: number): Promise<number> => {
    await succeeds(fs.utimes(file, new Date(timeMs), new Date(timeMs)))
    return Math.round((await fs.lstat(file)).mtimeMs)
  }

  // Set a time with an odd second and some milliseconds. How the disk rounds it shows its precision.
  const testTimeMs = Date.UTC(2020, 0, 1, 0, 0, 1, 237)
  const storedMs = await setAndReadTime(testTimeMs)
  const timeStepMs = [2_000, 1_000, 10].find((stepMs) => storedMs % stepMs === 0) ?? 1

  // This disk did not store the time at all. Report a range of 0 to 0, so that no time from another machine is in
  // range.
  if (Math.abs(storedMs - testTimeMs) > 2_000) return { timeStepMs, earliestMs: 0, latestMs: 0 }

  // Coarse times and no modes suggest FAT, so use FAT's known range. The range cannot be tested, because drivers report
  // cached times that they cannot store.
  if (timeStepMs > 1 && !modes) return { ...fatTimes, timeStepMs }

  // The disk clamps extreme times to its own range. Whatever it reports, assume at least the years from 1980 to 2038.
  const lastOf32BitsMs = (2 ** 31 - 1) * 1_000
  const latestMs = Math.max(await setAndReadTime(exactTimes.latestMs), lastOf32BitsMs)
  const storedFor1970Ms = await setAndReadTime(0)
  const storedFor1601Ms = await setAndReadTime(exactTimes.earliestMs)
  const earliestMs = Math.min(storedFor1970Ms, storedFor1601Ms, fatTimes.earliestMs)
  return { timeStepMs, earliestMs, latestMs }
}

function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  )
}

// Estimates what a file system can store, without writing to it. The estimate uses its type, and the modes and times
// of a directory's existing entries. capabilities.ts replaces it with test results where it may write.

import type { Stats } from 'node:fs'
import fs from 'node:fs/promises'
import { join } from 'node:path'
import { platform } from '../../../base/platform.ts'
import { hasBirthTime } from './birth-time.ts'
import type { FileSystemType } from './mounts.ts'

/** The times that FAT can store. The range has a day of margin at each end, because FAT stores local time. */
export const fatTimes = {
  timeStepMs: 2_000,
  earliestMs: Date.UTC(1980, 0, 2),
  latestMs: Date.UTC(2107, 11, 30),
}
export const exactTimes = {
  timeStepMs: 1,
  earliestMs: Date.UTC(1601, 0),
  latestMs: Date.UTC(9999, 0),
}

/** How many directory entries `estimateCapabilities` samples for their modes and times. */
const sampleSize = 32

/** What the existing entries of a directory reveal about its file system. */
interface Clues {
  /** All change times are multiples of 10 ms, as on FAT. */
  hasRoundTimes: boolean
  hasFiles: boolean
  /**
   * All entries have the directory's own mode. Synthesized modes are the same for files and directories, unless the
   * mount has a separate mask for each.
   */
  isUniform: boolean
}

async function cluesIn(directory: string, directoryStats: Stats, type: FileSystemType): Promise<Clues> {
  const isKnownType = type.stableInodes && type.type !== 'unknown'
  const names = isKnownType ? [] : await fs.readdir(directory).catch(() => [])
  const entries = names.slice(0, sampleSize).map((name) => fs.lstat(join(directory, name)).catch(() => directoryStats))
  const sample = [directoryStats, ...(await Promise.all(entries))]

  return {
    hasRoundTimes: sample.every(({ ctimeMs }) => ctimeMs % 10 === 0),
    hasFiles: sample.some((entry) => entry.isFile()),
    isUniform: sample.every(({ mode }) => (mode & 0o777) === (directoryStats.mode & 0o777)),
  }
}

export async function estimateCapabilities(directory: string, type: FileSystemType) {
  const directoryStats = await fs.stat(directory)
  const clues = await cluesIn(directory, directoryStats, type)

  // Do not trust FAT's inode numbers: they come from positions on the disk, which change and are reused.
  const stableInodes = type.stableInodes && !looksLikeFat(type, clues)

  // Stable inodes indicate a native file system, which has exact times and real modes whatever the clues say.
  const hasCoarseTimes = !stableInodes && clues.hasRoundTimes
  const hasSynthesizedModes = !stableInodes && modesLookSynthesized(clues)
  const modes = platform.hasModes && !type.type.endsWith('FAT') && !hasSynthesizedModes

  return {
    ...type,
    stableInodes,
    probed: false,
    // Assume that names that differ only in case or Unicode form are one file. If that is wrong, it costs a directory
    // listing, whereas the opposite mistake can lose a file.
    foldsCase: true,
    unicode: 'equivalent' as const,
    modes,
    ...(hasCoarseTimes ? fatTimes : exactTimes),
    birthTimes: hasBirthTime(directoryStats),
    symlinks: modes,
    hardLinks: false,
    clones: false,
  }
}

/** macOS and Windows report no file system type, so FAT is recognized by its round times and lack of modes. */
function looksLikeFat({ type }: FileSystemType, { hasRoundTimes, hasFiles, isUniform }: Clues): boolean {
  const hasNoModes = !platform.hasModes || (isUniform && hasFiles)
  return type === 'unknown' && hasRoundTimes && hasNoModes
}

/** Directories often have equal modes anyway, so equal modes count only with a file among them, or with round times. */
function modesLookSynthesized({ hasRoundTimes, hasFiles, isUniform }: Clues): boolean {
  return isUniform && (hasRoundTimes || hasFiles)
}

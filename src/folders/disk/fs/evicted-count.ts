// Counts the files whose content a cloud service has evicted from a directory, before the directory is shared. They
// appear as placeholders without data or as iCloud's stub files. None of them is opened.
import { join } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { platform } from '../../../base/platform.ts'
import { describe, readFolder, readSmall } from '../../../content/files/system/disk.ts'
import { describeAll } from '../../../content/files/system/many-files.ts'
import {
  evictedBy,
  isPlaceholder,
  lacksBlocks,
  mayHavePlaceholders,
} from '../../../content/files/system/placeholders.ts'
import { limits } from '../../../core/limits.ts'
import { type Ignores, ignoring, rulesText } from '../../ignore/left-out.ts'
import { parseRules, ruleFileNames } from '../../ignore/patterns.ts'
import { pathIn, statsAtOnce } from './inspector.ts'

export interface EvictedCount {
  /** The number of placeholders. Sharing the directory would download them. */
  files: number
  bytes: number
  stubs: number
  /** True if the search reached its time limit, so that the counts may be too low. */
  isPartial: boolean
}

/**
 * Time limits for the search. It may run longest on macOS and Windows, where the number of placeholders decides whether
 * the directory is shared. Elsewhere the counts are only shown to the user.
 */
const searchMs = { deciding: 60_000, advisory: 3_000, stubsOnly: 200 }

function searchLimitMs(needsStats: boolean): number {
  if (platform.hasPlaceholders) return searchMs.deciding
  return needsStats ? searchMs.advisory : searchMs.stubsOnly
}

export async function countEvicted(clock: Clock, top: string, { signal }: Abortable): Promise<EvictedCount> {
  const count = { files: 0, bytes: 0, stubs: 0, isPartial: false }
  const [ignores, needsStats, stats] = await Promise.all([
    rulesIn(top),
    mayHavePlaceholders(top),
    // The count is an estimate. The folder reports unreadable paths once it is open.
    describe(top).catch(() => undefined),
  ])
  // `lacksBlocks` also notes that this device reports allocated blocks, which the checks of its files rely on.
  if (stats) lacksBlocks(stats)

  const untilMs = clock.monotonicMs() + searchLimitMs(needsStats)
  // The loop appends the subdirectories that it finds.
  const directories = ['']
  for (const directory of directories) {
    if (clock.monotonicMs() > untilMs) return { ...count, isPartial: true }
    const { entries } = await readFolder(join(top, directory)).catch(() => ({ entries: [] }))

    for (const group of chunksOf(entries, statsAtOnce)) {
      signal?.throwIfAborted()
      const places: string[] = []
      for (const entry of group) {
        const path = pathIn(directory, entry.name)
        if (ignores(evictedBy(path) ?? path, entry.isDirectory())) continue

        if (entry.isDirectory()) directories.push(path)
        else if (evictedBy(path)) count.stubs++
        else if (needsStats) places.push(join(top, path))
      }

      if (places.length > 0) await addPlaceholders(count, places)
    }
  }

  return count
}

async function addPlaceholders(count: EvictedCount, places: string[]): Promise<void> {
  const allStats = await describeAll(places)
  for (const [at, stats] of allStats.entries()) {
    if (!stats || stats instanceof Error) continue
    const isEvicted = lacksBlocks(stats) && (await isPlaceholder(places[at]!, stats))
    if (!isEvicted) continue

    count.files++
    count.bytes += stats.size
  }
}

/** The directory's ignore rules. Unreadable files are skipped, since the folder reports them once it is open. */
async function rulesIn(top: string): Promise<Ignores> {
  const read = (name: string): Promise<string> =>
    readSmall(join(top, name), limits.folderRulesBytesMax)
      .then(parseRules)
      .catch(() => '')

  const rules = await Promise.all(ruleFileNames.map(read))
  return ignoring(rulesText(rules, undefined))
}

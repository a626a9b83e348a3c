// Sentences about a recovered folder, for errors and for the commands.
// It imports only types, so the command line can load it without loading a peer.

import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { RecoveredFolder } from '../../../api/folder-access.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'

const pathsNamed = 20

/** Lists the first paths in parentheses, such as ` ("a", "b" and 3 more)`. `files` is the total number. */
export function namesText(paths: readonly string[], files: number): string {
  const named = paths.slice(0, pathsNamed).map((path) => JSON.stringify(path))
  if (named.length === 0) return ''

  const more = files > named.length ? ` and ${files - named.length} more` : ''
  return ` (${named.join(', ')}${more})`
}

export function lossReasons(folder: RecoveredFolder): string[] {
  const { lostFiles, lostPaths = [], earlier, lostVersions, unwritten } = folder
  // `lostFiles` includes the files that came back in an earlier version.
  const { files: earlierCount = 0, paths: earlierPaths = [] } = earlier ?? {}
  const unrecoveredCount = lostFiles - earlierCount
  const reasons: string[] = []

  if (unrecoveredCount > 0) {
    const names = namesText(lostPaths, unrecoveredCount)
    reasons.push(`${counted(unrecoveredCount, 'file')} could not be recovered${names}`)
  }
  if (earlierCount > 0) {
    const names = namesText(earlierPaths, earlierCount)
    reasons.push(`${counted(earlierCount, 'file')} came back only in an earlier version${names}`)
  }
  if (lostVersions > 0) reasons.push(`${counted(lostVersions, 'earlier version')} could not be recovered`)
  if (unwritten !== undefined) reasons.push(`not all files are written yet (${unwritten}), and the peer keeps trying`)

  return reasons
}

/** `12 files in /data/photos, last changed 2026-05-01 10:30 UTC`. */
export function recoveredText({ files, path, changed }: RecoveredFolder): string {
  const when = changed ? `, last changed ${changed.slice(0, 16).replace('T', ' ')} UTC` : ''
  return `${counted(files, 'file')} in ${path}${when}`
}

/** One sentence for each reason why files were left out, up to `pathsNamed` reasons. */
export function leftOutTexts({ leftOut }: Pick<RecoveredFolder, 'leftOut'>): string[] {
  const groups = [...Map.groupBy(leftOut?.listed ?? [], ({ why }) => why)].slice(0, pathsNamed)

  const texts: string[] = []
  let unlistedCount = leftOut?.files ?? 0
  for (const [why, files] of groups) {
    const paths = files.map(({ path }) => path)
    texts.push(`${counted(paths.length, 'file')} left out${namesText(paths, paths.length)}: ${why}`)
    unlistedCount -= paths.length
  }
  if (unlistedCount > 0) texts.push(`${counted(unlistedCount, 'more file')} left out`)

  return texts
}

const counted = (number: number, noun: string): string => `${number} ${noun}${number === 1 ? '' : 's'}`

export function trashText(names: readonly string[]): Sentence {
  const listed = names.map((name) => JSON.stringify(name)).join(', ')
  return advise`In the trash, and not restored: ${listed}. '${commands.kitRestore()}' with ${option('trash')} restores as much of that data as other machines still store`
}

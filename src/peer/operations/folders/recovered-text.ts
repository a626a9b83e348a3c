// Sentences about a recovered folder, for errors and for the commands.
// It imports only types, so the command line can load it without loading a peer.
import * as commands from '../../../advice/commands.ts'
import type { RecoveredFolder } from '../../../api/folder-access.ts'

const pathsNamed = 20

export function namesText(paths: readonly string[], files: number): string {
  const named = paths.slice(0, pathsNamed).map((path) => JSON.stringify(path))
  return named.length === 0
    ? ''
    : ` (${named.join(', ')}${files > named.length ? ` and ${files - named.length} more` : ''})`
}

export function lossReasons({
  lostFiles,
  lostPaths = [],
  earlier,
  lostVersions,
  unwritten,
}: RecoveredFolder): string[] {
  const { files = 0, paths = [] } = earlier ?? {}
  const gone = lostFiles - files
  return [
    ...(gone > 0 ? [`${counted(gone, 'file')} could not be recovered${namesText(lostPaths, gone)}`] : []),
    ...(files > 0 ? [`${counted(files, 'file')} came back only in an earlier version${namesText(paths, files)}`] : []),
    ...(lostVersions > 0 ? [`${counted(lostVersions, 'earlier version')} could not be recovered`] : []),
    ...(unwritten === undefined ? [] : [`not all files are written yet (${unwritten}), and the peer keeps trying`]),
  ]
}

/** `12 files in /data/photos, last changed 2026-05-01 10:30 UTC`. */
export function recoveredText({ files, path, changed }: RecoveredFolder): string {
  const when = changed ? `, last changed ${changed.slice(0, 16).replace('T', ' ')} UTC` : ''
  return `${counted(files, 'file')} in ${path}${when}`
}

/** One sentence for each reason why files were left out, up to `pathsNamed` reasons. */
export function leftOutTexts({ leftOut }: Pick<RecoveredFolder, 'leftOut'>): string[] {
  const groups = [...Map.groupBy(leftOut?.listed ?? [], ({ why }) => why)].slice(0, pathsNamed)
  const rest = groups.reduce((count, [, some]) => count - some.length, leftOut?.files ?? 0)
  const texts = groups.map(
    ([why, some]) =>
      `${counted(some.length, 'file')} left out${namesText(
        some.map(({ path }) => path),
        some.length,
      )}: ${why}`,
  )
  return rest > 0 ? [...texts, `${counted(rest, 'more file')} left out`] : texts
}

const counted = (number: number, noun: string): string => `${number} ${noun}${number === 1 ? '' : 's'}`

export function trashText(names: readonly string[]): string {
  const listed = names.map((name) => JSON.stringify(name)).join(', ')
  return `In the trash, and not restored: ${listed}. '${commands.kitRestore()}' with --trash restores as much of that data as other machines still store`
}

// Sentences about a recovered folder, for errors and for the commands.
// It imports only types, so the command line can load it without loading a peer.
import type { RecoveredFolder } from '../../api/folder-access.ts'

export function lossReasons({ lostFiles, lostVersions, unwritten }: RecoveredFolder): string[] {
  return [
    ...(lostFiles > 0 ? [`${counted(lostFiles, 'file')} could not be recovered`] : []),
    ...(lostVersions > 0 ? [`${counted(lostVersions, 'earlier version')} could not be recovered`] : []),
    ...(unwritten === undefined ? [] : [`not all files are written yet (${unwritten}), and the peer keeps trying`]),
  ]
}

/** `12 files in /data/photos, last changed 2026-05-01 10:30 UTC`. */
export function recoveredText({ files, path, changed, lostFiles, unwritten }: RecoveredFolder): string {
  const when = changed ? `, last changed ${changed.slice(0, 16).replace('T', ' ')} UTC` : ''
  const part = lostFiles > 0 || unwritten !== undefined ? 'a part of ' : ''
  return `${part}${counted(files, 'file')} in ${path}${when}`
}

const counted = (number: number, noun: string): string => `${number} ${noun}${number === 1 ? '' : 's'}`

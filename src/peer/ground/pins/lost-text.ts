// The sentence about files that no online machine can supply, for findings, errors and commands. It imports only types,
// so the command line can load it without loading a peer.
import type { LostFiles } from '../../../api/pins.ts'

/** Formats a text such as `3 files cannot be read from any machine that is online: "a", "b", "c"`. */
export function lostText({ files, paths }: Pick<LostFiles, 'files' | 'paths'>): string {
  const named = paths.slice(0, 5).map((path) => JSON.stringify(path))
  const more = files > named.length ? ` and ${files - named.length} more` : ''
  const subject = files === 1 ? '1 file' : `${files} files`

  return `${subject} cannot be read from any machine that is online: ${named.join(', ')}${more}`
}

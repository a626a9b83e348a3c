// What `link`, `send` and `publish` have in common: an argument that may be a path, and the report of what leaves.
import { lstatSync } from 'node:fs'
import type { Contents, LeftOut, Paths } from '../../api/contents.ts'
import { counted, formatSize } from '../../core/units.ts'
import { oneLine } from '../output.ts'

/** The paths of one kind that a message names, unless all are needed. */
const shownPathsMax = 10

/** The working directory, if the argument may be a path in it. The peer then decides whether it is a path or a REF. */
export function cwdFor(argument: string): { cwd?: string } {
  if (/^\.\.?[\\/]/.test(argument)) return { cwd: process.cwd() }

  try {
    lstatSync(argument)
    return { cwd: process.cwd() }
  } catch {
    // It is no path, and a REF needs no working directory.
    return {}
  }
}

export function sizeLine({ files, size }: Pick<Contents, 'files' | 'size'>): string {
  return `${counted(files, 'file')}, ${formatSize(size)}`
}

export function hiddenLines({ hidden }: Contents, most = shownPathsMax): string[] {
  return pathLines(hidden, `it includes ${counted(hidden.count, 'hidden name')}`, most)
}

/** For a link that opens in a browser. */
export function symlinkLines({ symlinks }: Contents): string[] {
  return pathLines(symlinks, `left out for browsers: ${counted(symlinks.count, 'symbolic link')}`)
}

export function privateLines(folders: Paths): string[] {
  return pathLines(folders, `left out: ${counted(folders.count, 'private folder')}`)
}

export function ignoredLines({ ignored }: Pick<LeftOut, 'ignored'>): string[] {
  return pathLines(
    ignored,
    `left out: ${counted(ignored.count, 'path')} ignored by a shared folder or a .potluckignore, or potluck's own`,
  )
}

export function specialLines({ special }: LeftOut): string[] {
  const text = counted(special.count, 'special file or invalid name', 'special files or invalid names')
  return pathLines(special, `left out: ${text}`)
}

export function unreadableLines(paths: Paths | undefined): string[] {
  if (!paths) return []
  return pathLines(paths, `left out: ${counted(paths.count, 'path')} that could not be read, or kept changing`)
}

export function leftOutLines(leftOut: LeftOut): string[] {
  const { hidden } = leftOut

  return [
    ...ignoredLines(leftOut),
    ...pathLines(hidden, `left out: ${counted(hidden.count, 'hidden name')}`),
    ...specialLines(leftOut),
  ]
}

function pathLines({ count, paths }: Paths, heading: string, most = shownPathsMax): string[] {
  if (count === 0) return []

  const shown = paths.slice(0, most).map(oneLine)
  const more = count > shown.length ? ` and ${count - shown.length} more` : ''
  return [`${heading}: ${shown.join(', ')}${more}`]
}

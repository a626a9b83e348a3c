// Builds and parses the names of conflict copies: `notes (conflict of ben, 2026-12-24 18.05.11).txt`, and
// `main.conflict-ben-1a2b3c4d` for git refs, whose names cannot contain spaces. Pure.
import { extname } from 'node:path'
import { limits } from '../../core/limits.ts'
import { timeOf } from '../../core/units.ts'

const copyMark = ' (conflict of '
/** Matches ` (conflict of MACHINE, …).EXT` at the end of a path. It captures the machine and the extension. */
const fileSuffix = / \(conflict of ([^/(),]*)[^/()]*\)(\.[^./]*)?$/
/** Matches `.conflict-MACHINE-HASH` at the end of a path. It captures the machine. */
const refSuffix = /\.conflict-([^/.]+)-[0-9a-f]{8}$/

/** The path of the file that a conflict copy belongs to; undefined for any other path. */
export function originalOf(path: string): string | undefined {
  const original = fileSuffix.test(path) ? path.replace(fileSuffix, '$2') : path.replace(refSuffix, '')
  return original === path ? undefined : original
}

/** The machine that wrote a conflict copy's content. Its entry may come from another machine, which only moved it. */
export function machineOfCopy(path: string): string | undefined {
  return (fileSuffix.exec(path) ?? refSuffix.exec(path))?.[1]
}

export function conflictRefName(ref: string, machine: string, hash: string): string {
  const safeMachine = machine.replace(/[^\p{L}\d]+/gu, '-') || 'machine'
  return `${ref}.conflict-${safeMachine}-${hash.slice(0, 8)}`
}

/**
 * The name of a conflict copy. It affects the state's CID, so every version of potluck must build the same name.
 * `more` distinguishes copies with the same machine and time.
 */
export function conflictName(name: string, machine: string, atMs: number, more?: string): string {
  const suffix = more === undefined ? '' : `, ${more}`
  return nameBeside(name, `conflict of ${machine}, ${timeInName(atMs)}${suffix}`)
}

/** Formats a time for a file name, in UTC. */
export function timeInName(atMs: number): string {
  return timeOf(atMs).slice(0, 19).replace('T', ' ').replaceAll(':', '.')
}

/** False if no conflict copy can be given this name. */
export function mayBeCopyName(name: string): boolean {
  return name.includes(copyMark)
}

/** The original names from which this conflict copy's name may have been made. Assumes that it was not shortened. */
export function rowsBehind(name: string): string[] {
  // The inserted text ends the name or precedes its extension.
  const ends = [name.length, name.lastIndexOf('.')].filter((end) => name[end - 1] === ')')

  // The original name may contain the mark too, so try each occurrence as the start of the inserted text.
  const rows: string[] = []
  for (let at = name.indexOf(copyMark); at >= 0; at = name.indexOf(copyMark, at + 1)) {
    for (const end of ends) {
      if (end > at) rows.push(name.slice(0, at) + name.slice(end))
    }
  }
  return rows
}

/**
 * True if this may be a truncated conflict name. Truncation stops as soon as a name fits, and a character has at most
 * four bytes.
 */
export function mayBeShortened(name: string): boolean {
  return mayBeCopyName(name) && Buffer.byteLength(name) > limits.nameBytesMax - 4
}

/** Inserts ` (tail)` before the extension, and truncates the stem so that the result is not too long for a name. */
export function nameBeside(name: string, tail: string): string {
  // In a name like `Dr. Who and …`, the apparent extension may be so long that it leaves no room for the tail.
  const fits = Buffer.byteLength(` (${tail})${extname(name)}`) <= limits.nameBytesMax
  const extension = fits ? extname(name) : ''
  const end = `(${tail})${extension}`

  let stem = name.slice(0, name.length - extension.length)
  while (stem !== '' && Buffer.byteLength(`${stem} ${end}`) > limits.nameBytesMax)
    stem = [...stem].slice(0, -1).join('')
  return `${stem} ${end}`
}

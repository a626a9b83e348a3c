// Reads the names of conflict copies: `notes (conflict of ben, 2026-12-24 18.05.11).txt`, and `main.conflict-ben-1a2b3c4d` for
// git refs, whose names cannot contain spaces. Pure.

const fileSuffix = / \(conflict of ([^/(),]*)[^/()]*\)(\.[^./]*)?$/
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
  return `${ref}.conflict-${machine.replace(/[^\p{L}\d]+/gu, '-') || 'machine'}-${hash.slice(0, 8)}`
}

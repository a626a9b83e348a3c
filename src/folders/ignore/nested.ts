// Ignore files below a folder's top directory. Each applies to the paths in its own directory, and only adds
// exclusions: a `!` pattern in it overrides nothing but that file's own patterns.
//
// In the text of all rules (`rulesText`), each is one comment line. So the code that looks for negations, or for rules
// that name a directory, does not see them.
import { posix } from 'node:path'
import { matcherOf } from './patterns.ts'

/** No pattern begins like this, because a carriage return ends a line of an ignore file. */
const mark = '#\r'

interface NestedFile {
  path: string
  rules: string
  /** The file has gone from the folder together with its directory, which is still on this machine. */
  isOrphan?: boolean
}

export const isNestedPath = (path: string): boolean => path.includes('/')
export const isNestedLine = (line: string): boolean => line.startsWith(mark)

const lineOf = (file: NestedFile): string => mark + JSON.stringify(file)

/** The parsed rules of the ignore file at any path of a folder, in the form that `rulesText` takes. */
export function placedRules(path: string, rules: string): string {
  return isNestedPath(path) ? lineOf({ path, rules }) : rules
}

/** Takes the result of `rulesText`. */
export function nestedFilesIn(text: string): NestedFile[] {
  const lines = text.split(/[\n\0]/).filter(isNestedLine)
  return lines.map((line) => JSON.parse(line.slice(mark.length)))
}

/** Matches what any of the files ignores. The paths of directories must end in a slash. */
export function nestedMatcher(files: readonly NestedFile[]): (path: string) => boolean {
  if (files.length === 0) return () => false

  const byDirectory = Map.groupBy(files, ({ path }) => posix.dirname(path).normalize('NFC'))
  const matchers = new Map<string, (path: string) => boolean>()
  for (const [directory, group] of byDirectory) matchers.set(directory, matcherOf(group.map(({ rules }) => rules)))

  return (given) => {
    const path = given.normalize('NFC')

    for (let end = path.indexOf('/'); end >= 0 && end < path.length - 1; end = path.indexOf('/', end + 1)) {
      if (matchers.get(path.slice(0, end))?.(path.slice(end + 1))) return true
    }
    return false
  }
}

export interface DirectoryTests {
  isHere(directory: string): Promise<boolean>
  isShared(directory: string): Promise<boolean>
}

/**
 * The rules of `lastText` that outlive their file. When another machine deletes or moves a directory, its ignored files
 * may stay here without the ignore file, and would be shared. So its rules apply until the directory is gone from this
 * machine too, or has an ignore file again. `present` are the results of `placedRules` for the files that exist.
 */
export async function orphanedRules(
  lastText: string,
  present: readonly string[],
  { isHere, isShared }: DirectoryTests,
): Promise<string[]> {
  const covered = new Set(nestedFilesIn(present.join('\n')).map(({ path }) => posix.dirname(path)))
  const orphans: string[] = []

  for (const file of nestedFilesIn(lastText)) {
    const directory = posix.dirname(file.path)
    if (covered.has(directory) || !(await isHere(directory))) continue
    if (file.isOrphan || !(await isShared(directory))) orphans.push(lineOf({ ...file, isOrphan: true }))
  }
  return orphans
}

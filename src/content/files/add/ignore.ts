// Decides which directory entries to leave out, by the rules of .gitignore. A glob with a leading or inner slash
// matches paths relative to the added directory; any other matches names at any depth. A trailing slash matches only
// directories, `!` includes an entry again, and the last matching glob decides. Pure.
import { posix } from 'node:path'

interface Rule {
  glob: string
  /** True if the glob is matched against the whole path, false if against the name. */
  ofPath: boolean
  foldersOnly: boolean
  ignores: boolean
}

const leadingSlash = /^\.?\//
const trailingSlash = /\/$/
const slashBeforeEnd = /\/./

/**
 * Returns a predicate that is true for ignored entries. `path` is relative to the added directory, with forward
 * slashes.
 */
export function ignoring(globs: string[]): (path: string, isFolder: boolean) => boolean {
  const rules = globs.map((glob) => ruleOf(glob.normalize('NFC')))
  return (path, isFolder) => {
    const applies = (rule: Rule) => (isFolder || !rule.foldersOnly) && matches(rule, path.normalize('NFC'))
    return rules.findLast(applies)?.ignores ?? false
  }
}

function ruleOf(text: string): Rule {
  const ignores = !text.startsWith('!')
  const pattern = ignores ? text : text.slice(1)
  const glob = pattern.replace(leadingSlash, '').replace(trailingSlash, '')
  return { glob, ofPath: slashBeforeEnd.test(pattern), foldersOnly: pattern.endsWith('/'), ignores }
}

function matches({ glob, ofPath }: Rule, path: string): boolean {
  const subject = ofPath ? path : posix.basename(path)
  // Unlike in a shell, `*` in a .gitignore matches a leading dot, so try again with the dots masked.
  const undotted = (text: string): string => text.replaceAll('.', '\ue000')
  return posix.matchesGlob(subject, glob) || posix.matchesGlob(undotted(subject), undotted(glob))
}

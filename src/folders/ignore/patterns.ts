// Parses an ignore file, which has the syntax of .gitignore. A pattern that silently matches nothing would share
// private files. So a pattern with a common mistake also matches what its author evidently meant, and a malformed one
// is an error. Pure.
import ignore from 'ignore'
import { decodeText } from '../../base/text-file.ts'

/** The accepted names of an ignore file. Notepad and TextEdit add an extension and hide it. */
export const ruleFileNames: readonly string[] = ['.potluckignore', '.potluckignore.txt', '.potluckignore.rtf']

/** True for the path of an ignore file, at any depth. */
export function isRuleFile(path: string): boolean {
  return ruleFileNames.includes(path.slice(path.lastIndexOf('/') + 1))
}

/** The file's patterns, one per line, in NFC. Throws a SyntaxError that says what to correct. */
export function parseRules(bytes: Uint8Array): string {
  const lines = decodeText(bytes).split('\n')

  const patterns = lines.flatMap((line, index) => {
    // Rejoin the usual pattern for macOS icon files. The carriage return in its brackets has split it into two lines.
    const isIconPattern = line.endsWith('Icon[') && lines[index + 1] === ']'
    if (isIconPattern) return [`${line.slice(0, -1)}[\r]`]

    const isBlankOrComment = /^\s*(#|$)/.test(line)
    if (isBlankOrComment) return []

    const fault = faultOf(line)
    if (fault) throw new SyntaxError(`line ${index + 1} ${fault}`)
    return readingsOf(line)
  })

  return patterns.filter(Boolean).join('\n').normalize('NFC')
}

function faultOf(line: string): string | undefined {
  if (line.includes('\ufffd')) return 'contains a character that was lost in a conversion; type it again'

  // A drive letter, the home directory or a parent directory.
  const startsOutside = /^!?([a-z]:[\\/]|~\/|\.\.[\\/])/i.test(line)
  if (startsOutside) return 'is a path outside the folder; make it relative to the folder'

  // Drop a trailing comment and blank out escaped characters, so that only real brackets are left.
  const unescaped = line.replace(/\s#.*/, '').replace(/\\./g, '\0')
  // Matches a `[` with no `]` after it, as in `photo[12`.
  const hasUnclosedSet = /\[[^\]]*$/.test(unescaped)
  if (hasUnclosedSet) return "has a '[' without a ']'; write '\\[' for the character itself"

  // Check each range, such as `a-z`, in each set.
  for (const [set] of unescaped.matchAll(/\[[^\]]*\]/g)) {
    for (const [range, from, to] of set.slice(1, -1).matchAll(/(\w)-(\w)/g)) {
      if (from! > to!) return `has the reversed range '${range}'; write '\\[' for a literal bracket`
    }
  }
  return undefined
}

/** The pattern as git reads it, and what else its author may have meant. Negations are never widened. */
function readingsOf(text: string): string[] {
  if (text.trimStart().startsWith('!')) return [text]

  const meant = withoutMistakes(text)
  return [...new Set([text, meant, ...braceExpansionsOf(meant)])]
}

/** Corrects what a shell or another program would accept, but git takes literally. */
function withoutMistakes(pattern: string): string {
  // `*.log # notes` becomes `*.log`. An escaped space, as in `a\ #1`, starts no comment.
  const trailingComment = /(?<!\\)\s#.*/
  // Spaces at the start or the end are dropped, except for trailing ones that follow a backslash.
  const outerSpaces = /^\s+|(?<![\\\s])\s+$/g
  // `"My Files"` becomes `My Files`. `"!a"` stays, because it would turn into a negation.
  const quoted = /^(["'])([^!].*)\1$/
  // A backslash becomes a slash before a letter or digit (`a\b`) and at the end (`a\`). It also does before `.` or `*`
  // (`a\*.log`), unless it starts the pattern (`\*.log`). Other escapes, such as `\#` and `\[`, stay.
  const windowsSeparator = /\\(?=[\p{L}\d]|$)|(?<=.)\\(?=[.*])/gu
  // `./build` becomes `/build`.
  const leadingDot = /^\.\//

  return pattern
    .replace(trailingComment, '')
    .replace(outerSpaces, '')
    .replace(quoted, '$2')
    .replace(windowsSeparator, '/')
    .replace(leadingDot, '/')
}

/** One pattern for each choice of the first `{a,b}`; none if there is no such list. */
function braceExpansionsOf(pattern: string): string[] {
  // Splits `*.{jpg,png}.bak` into `*.`, `jpg,png` and `.bak`. The list must have a comma, and no `!` or inner braces.
  const match = /^([^{]*)\{([^{}!,]*,[^{}!]*)\}(.*)$/.exec(pattern)
  if (!match) return []

  const [, start, choices, end] = match
  return choices!.split(',').map((choice) => start + choice + end)
}

/** The `ignore` package caches every path that it tests, so its matchers are recreated after this many paths. */
const pathsCached = 10_000

/**
 * Matches what any of the parsed files ignores. A negation applies only within its file. The paths of directories must
 * end in a slash.
 */
export function matcherOf(files: readonly string[]): (path: string) => boolean {
  const create = () => files.map((rules) => ignore({ ignoreCase: false, allowRelativePaths: true }).add(rules))
  let matchers = create()
  let testCount = 0

  return (path) => {
    testCount++
    if (testCount % pathsCached === 0) matchers = create()

    return matchers.some((matcher) => matcher.ignores(path.normalize('NFC')))
  }
}

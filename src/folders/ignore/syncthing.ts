// Syncthing's `.stignore`. Its syntax differs from git's: the first matching pattern decides, and a pattern without a
// leading slash matches at any depth. Like Syncthing, a disk applies only its own file. Pure apart from the reader that
// it is given.
import { posix } from 'node:path'
import { sentenceOf } from '../../base/errors.ts'
import { decodeLines } from '../../base/text-file.ts'
import { limits } from '../../core/limits.ts'

export const syncthingRulesName = '.stignore'

/** Syncthing's own files: its folder marker, its earlier versions and its temporary files. */
const syncthingFiles = ['/.stfolder', '/.stversions', '.syncthing.*.tmp', '~syncthing~*.tmp']
const includedFilesMax = 32

export interface SyncthingRule {
  /** A regular expression for paths, which also matches everything below a match. */
  source: string
  foldsCase: boolean
  /**
   * Undefined for a pattern that ignores its matches. For a `!` pattern, which keeps them, the text with which they all
   * begin: `docs/` for `!/docs/*.pdf`, and empty for `!*.pdf`.
   */
  keepsBelow?: string | undefined
}

/**
 * The rules of `.stignore` and of the files that it includes. Those files are ignored too, so that no other machine or
 * access key can change what this disk shares. Throws a SyntaxError that says what to correct.
 */
export async function readSyncthingRules(
  read: (path: string) => Promise<Uint8Array>,
  system: NodeJS.Platform,
): Promise<SyncthingRule[]> {
  const reader = new RuleReader(read, system)
  await reader.include(syncthingRulesName)

  const ofRuleFiles = Array.from(reader.files, (file) => ({ source: `^${RegExp.escape(file)}$`, foldsCase: true }))
  return [...ofRuleFiles, ...reader.rules]
}

/** Matches the directives `#include FILE` and `#escape=CHARACTER`. It captures the keyword and the value. */
const directivePattern = /^#(include(?=\s|$)|escape\s*=)\s*(.*)/

/** Collects the rules of a file and of those that it includes, within the limits for all of them together. */
class RuleReader {
  readonly files = new Set<string>()
  readonly rules: SyncthingRule[]
  readonly #read: (path: string) => Promise<Uint8Array>
  /** The syntax with which each file begins. */
  readonly #defaultSyntax: Syntax
  #bytesLeft: number = limits.folderRulesBytesMax

  constructor(read: (path: string) => Promise<Uint8Array>, system: NodeJS.Platform) {
    const foldsCase = system === 'darwin' || system === 'win32'
    this.#read = read
    this.#defaultSyntax = { foldsCase, escape: system === 'win32' ? '|' : '\\' }
    this.rules = syncthingFiles.map((line) => ruleOf(line, { foldsCase, escape: '\\' }))
  }

  async include(file: string): Promise<void> {
    if (this.files.has(file)) return
    this.files.add(file)
    if (this.files.size > includedFilesMax) throw new SyntaxError(`more than ${includedFilesMax} files are included`)

    const bytes = await this.#read(file)
    this.#bytesLeft -= bytes.byteLength
    if (this.#bytesLeft < 0) throw new SyntaxError('the included files are too large')

    const syntax = { ...this.#defaultSyntax }
    for (const [index, { text, isGuessed }] of decodeLines(bytes).entries()) {
      const line = text.trim().normalize('NFC')
      if (line === '' || line.startsWith('//')) continue

      const [, directive, value = ''] = directivePattern.exec(line) ?? []
      try {
        if (directive === 'include') await this.include(includedPath(file, value))
        else if (directive) syntax.escape = value
        else this.rules.push(ruleOf(line, { ...syntax, isGuessed }))
      } catch (error) {
        throw new SyntaxError(`line ${index + 1} of '${file}': ${sentenceOf(error)}`)
      }
    }
  }
}

/** An included file is named relative to the file that includes it. */
function includedPath(includingFile: string, name: string): string {
  return posix.join(posix.dirname(includingFile), name.replaceAll('\\', '/'))
}

interface Syntax {
  foldsCase: boolean
  /** The escape character. If it is not a backslash, a backslash separates directories. */
  escape: string
  /** The code page is unknown, so an accented letter may stand for any other. */
  isGuessed?: boolean
}

function ruleOf(line: string, syntax: Syntax): SyncthingRule {
  // The prefixes are `!` (negated), `(?i)` (ignores case) and `(?d)` (may be deleted, which does not matter here).
  const [prefixes] = /^(!|\(\?[id]\))*/.exec(line)!
  const written = line.slice(prefixes.length)
  const glob = syntax.escape === '\\' ? written : written.replaceAll('\\', '/')
  if (glob === '') throw new SyntaxError('the pattern is missing')
  if (glob.includes('\ufffd')) throw new SyntaxError('a character was lost in a conversion; type it again')

  const isAnchored = glob.startsWith('/')
  const isNegated = prefixes.includes('!')
  // A guessed letter matches more paths. That is safe for ignoring, but a `!` pattern could then share too much.
  const isGuessed = syntax.isGuessed === true && !isNegated

  const start = isAnchored ? '^' : '(^|/)'
  // `start` replaces a leading `/` or `**/`.
  const body = sourceOf(glob.replace(/^(\/|\*\*\/)/, ''), { ...syntax, isGuessed })
  const end = glob.endsWith('/') ? '' : '(/|$)'
  const source = start + body + end
  requireValid(source)

  // The start of the pattern, up to its first special character.
  const literalStart = isAnchored ? /^[^*?[{\\|]*/.exec(glob.slice(1))![0] : ''
  const foldsCase = syntax.foldsCase || prefixes.includes('(?i)')
  return { source, foldsCase, keepsBelow: isNegated ? literalStart : undefined }
}

function requireValid(source: string): void {
  try {
    RegExp(source, 'su')
  } catch {
    throw new SyntaxError("the pattern has an unclosed '{' or a reversed range")
  }
}

/** Translates a glob into a regular expression. */
function sourceOf(glob: string, { escape: escaping, isGuessed }: Syntax): string {
  const tokenPatterns = [
    `${RegExp.escape(escaping || '\\')}(.)`, // an escaped character, which is captured
    /\/\*\*\//.source, // `/**/`
    /\*+/.source, // a run of stars
    /\[(!?)([^\]]+)\]/.source, // a set such as `[!a-z]`; captures the `!` and the members
    '.', // any other character
  ]
  const tokens = new RegExp(tokenPatterns.join('|'), 'gsu')
  let openBraces = 0

  return glob.replace(tokens, (token, escaped?: string, negation?: string, set?: string) => {
    if (escaped) return RegExp.escape(escaped)
    if (set) return sourceOfSet(set, { isNegated: Boolean(negation) })
    if (token === '[') throw new SyntaxError("the pattern has a '[' without a ']'")

    if (token === '/**/') return '/(.*/)?'
    if (token === '*') return '[^/]*'
    if (token.startsWith('*')) return '.*'
    if (token === '?' || (isGuessed && /\P{ASCII}/u.test(token))) return '[^/]'

    if (token === '{') {
      openBraces++
      return '(?:'
    }
    if (token === '}' && openBraces > 0) {
      openBraces--
      return ')'
    }
    if (token === ',' && openBraces > 0) return '|'

    return RegExp.escape(token)
  })
}

function sourceOfSet(set: string, { isNegated }: { isNegated: boolean }): string {
  const members = set.replace(/[^-]/gu, (character) => RegExp.escape(character))
  return isNegated ? `[^/${members}]` : `[${members}]`
}

/** Builds a test for ignored paths. A directory is not ignored if an earlier `!` pattern may match something in it. */
export function syncthingMatcher(rules: readonly SyncthingRule[]): (path: string, isFolder: boolean) => boolean {
  const compiled = rules.map((rule) => ({ ...rule, pattern: new RegExp(rule.source, rule.foldsCase ? 'isu' : 'su') }))

  return (rawPath, isFolder) => {
    const path = rawPath.normalize('NFC')

    for (const { pattern, keepsBelow } of compiled) {
      const isNegated = keepsBelow !== undefined
      if (pattern.test(path)) return !isNegated
      if (!isFolder || !isNegated) continue

      const directory = `${path}/`.toLowerCase()
      const start = keepsBelow.toLowerCase()
      const mayKeepSomething = directory.startsWith(start) || start.startsWith(directory)
      if (mayKeepSomething) return false
    }
    return false
  }
}

/**
 * A path that a rule matches, unless it has nested alternatives. It reverses what `ruleOf` and `sourceOf` build: the
 * rule for `*.{jpg,png}` gives `~.jpg`.
 */
export function exampleOf({ source }: SyncthingRule): string {
  const startAnchor = /^(\^|\(\^\|\/\))/ // `^` or `(^|/)`
  const endAnchor = /\(\/\|\$\)$/ // `(/|$)`
  const body = source.replace(startAnchor, '').replace(endAnchor, '')

  // Write escaped punctuation in hex (`\.` becomes `\x2e`), so that the next step cannot take it for syntax.
  const encoded = body.replace(/\\([^\w])/g, (_, character: string) => `\\x${character.charCodeAt(0).toString(16)}`)

  // Choose one match for each wildcard, set and list of alternatives.
  const wildcard = /\.\*|\[\^[^\]]*\]\*?/g // `.*`, `[^/]` or `[^/]*` becomes `~`
  const set = /\[(\\x..|.)[^\]]*\]/gu // `[abc]` becomes `a`
  const alternatives = /\(\?:([^|)]*)[^)]*\)/g // `(?:jpg|png)` becomes `jpg`
  const chosen = encoded
    .replaceAll('/(.*/)?', '/')
    .replace(wildcard, '~')
    .replace(set, '$1')
    .replace(alternatives, '$1')

  // Decode the escapes `\xHH` and `\uHHHH`.
  return chosen.replace(/\\(x..|u....)/g, (_, code: string) => String.fromCharCode(Number.parseInt(code.slice(1), 16)))
}

// Translates one pattern of Syncthing's `.stignore` into a regular expression. For example, `/docs/*.pdf` matches what
// begins with `docs/`, has any characters but `/`, and ends in `.pdf` or continues below that. Pure.

export interface SyncthingRule {
  /** A regular expression for paths, which also matches everything below a match. */
  source: string
  foldsCase: boolean
  /**
   * Set only for a `!` pattern, which keeps its matches instead of ignoring them. It is the text with which all its
   * matches begin: `docs/` for `!/docs/*.pdf`, and the empty string for `!*.pdf`.
   */
  keepsBelow?: string | undefined
}

export interface Syntax {
  foldsCase: boolean
  /** The escape character. If it is not a backslash, a backslash separates directories. */
  escape: string
}

// The pieces of regular expressions that `ruleOf` inserts, and that `exampleOf` takes out again.
const atRoot = '^'
const atAnyDepth = '(^|/)'
const endOfName = '(/|$)'
const anyDirectories = '/(.*/)?'

export function ruleOf(line: string, syntax: Syntax): SyncthingRule {
  // The prefixes are `!` (negated), `(?i)` (ignores case) and `(?d)` (may be deleted, which does not matter here).
  const [prefixes] = /^(!|\(\?[id]\))*/.exec(line)!
  const written = line.slice(prefixes.length)
  const glob = syntax.escape === '\\' ? written : written.replaceAll('\\', '/')
  if (glob === '') throw new SyntaxError('the pattern is missing')
  if (glob.includes('\ufffd')) throw new SyntaxError('a character was lost in a conversion; type it again')

  const isAnchored = glob.startsWith('/')
  const isNegated = prefixes.includes('!')

  const start = isAnchored ? atRoot : atAnyDepth
  // `start` replaces a leading `/` or `**/`.
  const body = sourceOf(glob.replace(/^(\/|\*\*\/)/, ''), syntax)
  const end = glob.endsWith('/') ? '' : endOfName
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
function sourceOf(glob: string, { escape: escaping }: Syntax): string {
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

    if (token === '/**/') return anyDirectories
    if (token === '*') return '[^/]*'
    if (token.startsWith('*')) return '.*'
    if (token === '?') return '[^/]'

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

/**
 * A path that a rule matches, unless it has nested alternatives. It reverses what `ruleOf` and `sourceOf` build: the
 * rule for `*.{jpg,png}` gives `~.jpg`.
 */
export function exampleOf({ source }: SyncthingRule): string {
  const body = withoutAnchors(source)

  // Write escaped punctuation in hex (`\.` becomes `\x2e`), so that the next step cannot take it for syntax.
  const encoded = body.replace(/\\([^\w])/g, (_, character: string) => `\\x${character.charCodeAt(0).toString(16)}`)

  // Choose one match for each wildcard, set and list of alternatives.
  const wildcard = /\.\*|\[\^[^\]]*\]\*?/g // `.*`, `[^/]` or `[^/]*` becomes `~`
  const set = /\[(\\x..|.)[^\]]*\]/gu // `[abc]` becomes `a`
  const alternatives = /\(\?:([^|)]*)[^)]*\)/g // `(?:jpg|png)` becomes `jpg`
  const chosen = encoded
    .replaceAll(anyDirectories, '/')
    .replace(wildcard, '~')
    .replace(set, '$1')
    .replace(alternatives, '$1')

  // Decode the escapes `\xHH` and `\uHHHH`.
  return chosen.replace(/\\(x..|u....)/g, (_, code: string) => String.fromCharCode(Number.parseInt(code.slice(1), 16)))
}

function withoutAnchors(source: string): string {
  const start = [atRoot, atAnyDepth].find((anchor) => source.startsWith(anchor)) ?? ''
  const body = source.slice(start.length)
  return body.endsWith(endOfName) ? body.slice(0, -endOfName.length) : body
}

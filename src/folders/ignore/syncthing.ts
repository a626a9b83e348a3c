// Syncthing's `.stignore`. Its syntax differs from git's: the first matching pattern decides, and a pattern without a
// leading slash matches at any depth. Like Syncthing, a disk applies only its own file. Pure apart from the reader that
// it is given.
import { posix } from 'node:path'
import { sentenceOf } from '../../base/errors.ts'
import { decodeText } from '../../base/text-file.ts'
import { limits } from '../../core/limits.ts'
import { ruleOf, type SyncthingRule, type Syntax } from './syncthing-patterns.ts'

export const syncthingRulesName = '.stignore'

/** Syncthing's own files: its folder marker, its earlier versions and its temporary files. */
const syncthingFiles = ['/.stfolder', '/.stversions', '.syncthing.*.tmp', '~syncthing~*.tmp']
const includedFilesMax = 32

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
    for (const [index, text] of linesOf(file, bytes).entries()) {
      const line = text.trim().normalize('NFC')
      if (line === '' || line.startsWith('//')) continue

      const [, directive, value = ''] = directivePattern.exec(line) ?? []
      try {
        if (directive === 'include') await this.include(includedPath(file, value))
        else if (directive) syntax.escape = value
        else this.rules.push(ruleOf(line, syntax))
      } catch (error) {
        throw new SyntaxError(`line ${index + 1} of '${file}': ${sentenceOf(error)}`)
      }
    }
  }
}

/** Callers name only `.stignore` in their errors, so an included file must be named here. */
function linesOf(file: string, bytes: Uint8Array): string[] {
  try {
    return decodeText(bytes).split('\n')
  } catch (error) {
    if (file === syncthingRulesName) throw error
    throw new SyntaxError(`the included file '${file}' cannot be read: ${sentenceOf(error)}`)
  }
}

/** An included file is named relative to the file that includes it. */
function includedPath(includingFile: string, name: string): string {
  return posix.join(posix.dirname(includingFile), name.replaceAll('\\', '/'))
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

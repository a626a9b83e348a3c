// The rules of one denylist, indexed by their hashes: a lookup costs the same with half a million, and the text is not
// kept. The last rule that matches decides, and one that denies a directory matches the paths below it. Pure.
import { textOf } from '../../../base/bytes.ts'
import { sha256Code, sha256Text } from '../../../core/block.ts'
import { DigestMap } from './digest-map.ts'
import { doubleHashOf, type Rule } from './format.ts'
import { anyRoot, type ContentPath, type PathRoot } from './roots.ts'

export type Verdict = 'denied' | 'excepted'

/** The same for a rule and its exception, and for all their spellings. */
export function keyOfRule(rule: Rule): string {
  return rule.kind === 'hash' ? rule.digest : keyOfPath(rule.root, rule.path, rule.isPrefix)
}

function keyOfPath(root: string, path: string, isPrefix: boolean): string {
  return sha256Text(`${isPrefix ? '*' : '='}${root.length} ${root}${path}`)
}

/** A small integer, which takes no memory of its own in a set. Roots may share one. */
function tagOf(root: string): number {
  return Buffer.from(sha256Text(root), 'latin1').readUIntBE(0, 3)
}

export class RuleSet {
  /** By key, the position of the last rule. It is negative for an exception. */
  readonly #positions = new DigestMap()
  readonly #prefixLengths = new Set<number>()
  readonly #hashCodes = new Set<number>()
  readonly #rootsWithPaths = new Set<number>()
  /** Walks ask about the entries of one directory after another. */
  #lastDirectories = new WeakMap<PathRoot, { path: string; denial: number }>()
  #hasPlainRules = false
  #hasRulesForAnyRoot = false
  #wasAsked = false
  #count = 0

  add(rule: Rule): void {
    const position = ++this.#count
    const signed = rule.isException ? -position : position
    this.#positions.set(keyOfRule(rule), signed)
    if (this.#wasAsked) this.#lastDirectories = new WeakMap()

    if (rule.kind === 'hash') {
      this.#hashCodes.add(rule.hashCode)
      return
    }

    if (rule.kuboPath !== undefined) this.#positions.set(keyOfRule({ ...rule, path: rule.kuboPath }), signed)

    this.#hasPlainRules = true
    if (rule.isPrefix) this.#prefixLengths.add(rule.path.length)
    if (rule.root === anyRoot) this.#hasRulesForAnyRoot = true
    else if (rule.path !== '' || rule.isPrefix) this.#rootsWithPaths.add(tagOf(rule.root))
  }

  verdictOn(asked: ContentPath): Verdict | undefined {
    const position = this.#lastMatchOf(asked)
    if (position > 0 || this.#denialAbove(asked) > -position) return 'denied'

    return position < 0 ? 'excepted' : undefined
  }

  /** False if no rule names a path below this root. A double hash may name any. */
  mayMatchBelow(root: PathRoot): boolean {
    return this.#hashCodes.size > 0 || this.#hasRulesForAnyRoot || this.#rootsWithPaths.has(tagOf(root.key))
  }

  /** Like `mayMatchBelow`, for the rules that name this root openly. */
  namesPathsBelow(root: PathRoot): boolean {
    return this.#rootsWithPaths.size > 0 && this.#rootsWithPaths.has(tagOf(root.key))
  }

  /** The signed position of the last rule for exactly this path, or 0. */
  #lastMatchOf(asked: ContentPath): number {
    let last = 0
    for (const key of this.#keysOf(asked)) {
      const position = this.#positions.get(key)
      if (Math.abs(position) > Math.abs(last)) last = position
    }
    return last
  }

  /** The position of the last rule by which a directory above the path is denied, or 0. The root is judged apart. */
  #denialAbove({ root, path }: ContentPath): number {
    if (!path.includes('/') || this.#count === 0) return 0

    const directory = { root, path: path.slice(0, path.lastIndexOf('/')) }
    const known = this.#lastDirectories.get(root)
    if (known?.path === directory.path) return known.denial

    const denial = Math.max(this.#lastMatchOf(directory), this.#denialAbove(directory))
    this.#lastDirectories.set(root, { path: directory.path, denial })
    this.#wasAsked = true
    return denial
  }

  /** The keys of all rules that would match. */
  #keysOf({ root, path }: ContentPath): string[] {
    const mayHavePlainRule = this.#hasPlainRules && (path === '' || this.#rootsWithPaths.has(tagOf(root.key)))
    const keys = mayHavePlainRule ? this.#plainKeysOf(root.key, path) : []
    if (this.#hasRulesForAnyRoot && path !== '') keys.push(...this.#plainKeysOf(anyRoot, path))

    for (const code of this.#hashCodes) {
      const modern = path === '' ? root.modern() : `${root.modern()}/${path}`
      if (code === sha256Code) keys.push(sha256Text(modern), sha256Text(`${root.legacy()}/${path}`))
      else keys.push(textOf(doubleHashOf(code, modern)!))
    }
    return keys
  }

  #plainKeysOf(root: string, path: string): string[] {
    const keys = [keyOfPath(root, path, false)]
    for (const length of this.#prefixLengths)
      if (length <= path.length) keys.push(keyOfPath(root, path.slice(0, length), true))

    return keys
  }
}

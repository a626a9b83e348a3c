// Recognizes a rule that was updated for a directory move, such as `/old/key` to `/new/key`. The update can reach a
// machine before the move does, so the files of the old rule must stay ignored there (moved-paths.ts).
import { type Ignores, ignoring } from './left-out.ts'
import type { MovedPath } from './moved-paths.ts'
import { matcherOf } from './patterns.ts'
import { exampleOf, type SyncthingRule, syncthingMatcher } from './syncthing.ts'

export type LocalEntry = Pick<MovedPath, 'path' | 'isFolder'>

/**
 * One rule as a string, so that sets can compare rules. It is a line of one of potluck's ignore files, or
 * `syncthingMark` followed by the JSON of a Syncthing rule.
 */
type Rule = string
const syncthingMark = '\0'

/** In the result of `rulesText`, this separates potluck's own rules from Syncthing's. */
const syncthingSeparator = '\0'

/** A version of an ignore file that has lost some rules with a directory, and gained others. */
interface Replacement {
  matchesRemoved: Ignores
  matchesAdded: Ignores
  /** The directories that the added rules name. */
  directories: string[]
}

export class MovedRules {
  readonly #ignoredBefore: Ignores
  readonly #ignoresNow: Ignores
  readonly #replacements: Replacement[] = []

  /**
   * Takes the old and the new rules, as `rulesText` (left-out.ts) serializes them. If the old ones are unknown, it
   * assumes that they ignored every path inside a directory, so that any new rule may be an update.
   */
  constructor(before: string | undefined, after: string) {
    this.#ignoredBefore = before === undefined ? (path) => path.includes('/') : ignoring(before)
    this.#ignoresNow = ignoring(after)

    const newRules = new Set(rulesWithDirectory(after).flat())
    if (before === undefined) this.#addReplacement(this.#ignoredBefore, newRules)

    // Compare each file separately. While an edit is being synchronized, `before` has both of its versions.
    for (const file of rulesWithDirectory(before ?? '')) {
      const oldRules = new Set(file)
      const removed = oldRules.difference(newRules)
      if (removed.size === 0) continue

      const added = newRules.difference(oldRules)
      this.#addReplacement(matcherOfRules(removed), added)
    }
  }

  #addReplacement(matchesRemoved: Ignores, added: ReadonlySet<Rule>): void {
    if (added.size === 0) return

    const named = new Set([...added].flatMap(directoriesOf))
    const directories = [...named].filter((path) => !this.#ignoresNow(path, true))
    this.#replacements.push({ matchesRemoved, matchesAdded: matcherOfRules(added), directories })
  }

  get isEmpty(): boolean {
    return this.#replacements.length === 0
  }

  /** The directories that the added rules name. */
  get directories(): string[] {
    return this.#replacements.flatMap(({ directories }) => directories)
  }

  /**
   * A `listed` path stays ignored because a rule matches its `origin`, another path of the same file. If that rule was
   * updated, this returns the entry again with each origin that the new rule matches. For example, `/old/key` becoming
   * `/new/key` turns the origin `old/key` into `new/key`.
   */
  originsFor(listed: readonly MovedPath[]): MovedPath[] {
    return listed.flatMap((entry) => {
      const origins = this.targetsOf(entry.origin, entry.isFolder).filter((origin) => origin !== entry.path)
      return origins.map((origin) => ({ ...entry, origin }))
    })
  }

  /** True if the new rules ignore a whole directory. */
  skips(directory: string): boolean {
    return this.#ignoresNow(directory, true)
  }

  /**
   * For a path that has lost its rule, the paths at which an added rule would match it after a directory move. If the
   * rule `/old/key` has become `/new/key`, the path `old/key` has the target `new/key`.
   */
  targetsOf(path: string, isFolder: boolean): string[] {
    const hasLostRule = this.#ignoredBefore(path, isFolder) && !this.#ignoresNow(path, isFolder)
    if (!hasLostRule) return []

    const replacements = this.#replacements.filter(({ matchesRemoved }) => matchesRemoved(path, isFolder))

    // Prefer the moves that keep the most of the path: try the whole path first, and then ever shorter ends of it.
    const allNames = path.split('/')
    for (let start = 0; start < allNames.length; start++) {
      const names = allNames.slice(start)
      const targets = replacements.flatMap((replacement) => this.#targetsEndingIn(names, isFolder, replacement))
      if (targets.length > 0) return targets
    }
    return []
  }

  /** The paths that consist of one of the replacement's directories and `names`, and that its added rules ignore. */
  #targetsEndingIn(names: readonly string[], isFolder: boolean, { directories, matchesAdded }: Replacement): string[] {
    const candidates = directories.map((directory) => [directory, ...names].join('/'))
    return candidates.filter((target) => matchesAdded(target, isFolder) && this.#ignoresNow(target, isFolder))
  }
}

/** For each file in `text`, the rules that name a directory and are not negated with `!`. */
function rulesWithDirectory(text: string): Rule[][] {
  const [own = '', syncthing = '[]'] = text.split(syncthingSeparator)

  // An empty line separates potluck's own files.
  const files = own.split('\n\n').map((file) => file.split('\n').filter((rule) => !rule.startsWith('!')))

  // Only Syncthing's negated rules have `keepsBelow`.
  const syncthingRules: SyncthingRule[] = JSON.parse(syncthing)
  const notNegated = syncthingRules.filter(({ keepsBelow }) => keepsBelow === undefined)
  files.push(notNegated.map((rule) => syncthingMark + JSON.stringify(rule)))

  return files.map((rules) => rules.filter((rule) => directoriesOf(rule).length > 0))
}

function syncthingRuleIn(rule: Rule): SyncthingRule | undefined {
  return rule.startsWith(syncthingMark) ? JSON.parse(rule.slice(syncthingMark.length)) : undefined
}

function matcherOfRules(rules: ReadonlySet<Rule>): Ignores {
  const ownRules: string[] = []
  const syncthingRules: SyncthingRule[] = []
  for (const rule of rules) {
    const syncthingRule = syncthingRuleIn(rule)
    if (syncthingRule) syncthingRules.push(syncthingRule)
    else ownRules.push(rule)
  }

  const matchesOwn = matcherOf([ownRules.join('\n')])
  const matchesSyncthing = syncthingMatcher(syncthingRules)

  return (path, isFolder) => matchesOwn(isFolder ? `${path}/` : path) || matchesSyncthing(path, isFolder)
}

/** The directories that a rule names: `a` and `a/b` for `/a/b/key`. A pattern gives one example that it matches. */
function directoriesOf(rule: Rule): string[] {
  const syncthing = syncthingRuleIn(rule)
  const path = syncthing ? exampleOf(syncthing) : exampleOfOwn(rule)

  const innerSlashes = path.matchAll(/(?<=.)\//g)
  return Array.from(innerSlashes, ({ index }) => path.slice(0, index))
}

/** A path that a rule of potluck's own syntax matches: `a/*.key` for `/[ab]/*.key`. Wildcards match themselves. */
function exampleOfOwn(rule: string): string {
  // Remove a leading `/`, any leading `**/` and a trailing `/`.
  const bare = rule.replace(/^\/?(\*\*\/)*|\/\s*$/g, '')

  // Replace the escape `\x` with `x`, and the set `[ab]` with `a`.
  return bare.replace(/\\(.)|\[(.)[^\]]*\]/g, '$1$2')
}

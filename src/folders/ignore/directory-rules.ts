// Extracts the ignore rules that name a directory, such as `/photos/raw`, and treats potluck's and Syncthing's rules
// alike. Only these rules need an update when a directory is moved (moved-rules.ts).
import type { Ignores } from './left-out.ts'
import { isNestedLine } from './nested.ts'
import { matcherOf } from './patterns.ts'
import { syncthingMatcher } from './syncthing.ts'
import { exampleOf, type SyncthingRule } from './syncthing-patterns.ts'

/**
 * One rule as a string, so that sets can compare rules. It is a line of one of potluck's ignore files, or
 * `syncthingMark` followed by the JSON of a Syncthing rule.
 */
export type Rule = string
const syncthingMark = '\0'

/** In the result of `rulesText`, this separates potluck's own rules from Syncthing's. */
export const syncthingSeparator = '\0'

/** For each file in `text`, the rules that name a directory and are not negated with `!`. */
export function rulesWithDirectory(text: string): Rule[][] {
  const [own = '', syncthing = '[]'] = text.split(syncthingSeparator)

  // An empty line separates potluck's own files. A nested one moves with its directory, and needs no update.
  const topFiles = own.split('\n\n').filter((file) => !isNestedLine(file))
  const files = topFiles.map((file) => file.split('\n').filter((rule) => !rule.startsWith('!')))

  // Only Syncthing's negated rules have `keepsBelow`.
  const syncthingRules: SyncthingRule[] = JSON.parse(syncthing)
  const notNegated = syncthingRules.filter(({ keepsBelow }) => keepsBelow === undefined)
  files.push(notNegated.map((rule) => syncthingMark + JSON.stringify(rule)))

  return files.map((rules) => rules.filter((rule) => directoriesOf(rule).length > 0))
}

function syncthingRuleIn(rule: Rule): SyncthingRule | undefined {
  return rule.startsWith(syncthingMark) ? JSON.parse(rule.slice(syncthingMark.length)) : undefined
}

export function matcherOfRules(rules: ReadonlySet<Rule>): Ignores {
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
export function directoriesOf(rule: Rule): string[] {
  const syncthing = syncthingRuleIn(rule)
  const path = syncthing ? exampleOf(syncthing) : exampleOfOwn(rule)

  // Each slash that is not the first character ends the path of a directory.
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

// Decides which versions of an ignore file apply: the one on this disk and the one in the shared state. An unreadable
// version is an error unless it is about to be replaced, since pausing for it would also block its replacement. Pure.
import type { CID } from 'multiformats/cid'
import * as syncAdvice from '../../advice/sync.ts'
import { sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { Block, codecs } from '../../core/block.ts'
import { FoldersError } from '../errors.ts'
import type { SharedRuleFile } from '../types.ts'
import { parseRules } from './patterns.ts'

export interface RuleFileVersions {
  /** Absolute path on this machine. */
  path: string
  local: Uint8Array | undefined
  shared: SharedRuleFile | undefined
  /** The file's CID when it was last scanned or written. */
  synced: CID | undefined
}

/** The parsed rules of each version. Throws FOLDER_PAUSED. */
export function rulesInForce({ path, local, shared, synced }: RuleFileVersions): string[] {
  const isChangedElsewhere = !synced?.equals(shared?.cid)
  const isChangedHere = !local || !synced?.equals(Block.of(codecs.raw, local).cid)

  const rules: string[] = []
  try {
    if (local) rules.push(parseRules(local))
  } catch (error) {
    // The local version is about to be replaced if only the shared one has changed.
    const isAboutToBeReplaced = isChangedElsewhere && !isChangedHere
    if (!isAboutToBeReplaced) throw unreadableRules(path, error)
  }

  if (!shared) return rules

  try {
    if (shared.content instanceof Error) throw shared.content
    rules.push(parseRules(shared.content))
  } catch (error) {
    // The shared version is about to be replaced if only the local one has changed.
    const isAboutToBeReplaced = isChangedHere && !isChangedElsewhere
    if (isAboutToBeReplaced) return rules

    const why = `the rules in '${shared.name}' from ${shared.machine} cannot be read: ${sentenceOf(error)}`
    throw new FoldersError('FOLDER_PAUSED', advise`${why} (${syncAdvice.whereToFixRules})`)
  }
  return rules
}

/** True if the local version only lacks some of the shared version's rules. Takes the result of `rulesInForce`. */
export function onlyDeletesRules([local, shared]: readonly string[]): boolean {
  if (local === undefined || shared === undefined || local === shared) return false

  const kept = new Set(local.split('\n'))
  // Deleting a negation ignores more, as a new rule does. So negations stay in the comparison, and make it fail.
  const remaining = shared.split('\n').filter((rule) => kept.has(rule) || rule.startsWith('!'))
  return remaining.join('\n') === local
}

/** The parsed rules of an ignore file in the shared state. Throws FOLDER_PAUSED. */
export function sharedRulesOf({ name, content }: Pick<SharedRuleFile, 'name' | 'content'>): string {
  try {
    if (content instanceof Error) throw content
    return parseRules(content)
  } catch (error) {
    throw unreadableRules(name, error)
  }
}

export function unreadableRules(path: string, cause: unknown): FoldersError {
  return new FoldersError('FOLDER_PAUSED', `the rules in '${path}' cannot be read: ${sentenceOf(cause)}`)
}

// Stops access keys from changing the ignore rules. The rules decide which files of a disk are shared, so a client that
// could change them could read ignored files, or stop other files from being backed up.
import { posix } from 'node:path'
import type { Abortable } from '../../base/abort.ts'
import { foldedName } from '../../content/files/write/names.ts'
import { FoldersError } from '../errors.ts'
import { originalOf } from '../map/conflict-names.ts'
import { changedMatches } from '../map/matching-rows.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'
import { ruleFileNames } from './patterns.ts'

export interface ChangeOptions extends Abortable {
  /** The change is made for an access key, and is refused if it touches the ignore rules. */
  protectsRules?: boolean | undefined
}

/** True for a path at or below an ignore file or a conflict copy of one, at any depth and in any case of letters. */
export function isRulesPath(names: readonly string[]): boolean {
  return names.some(isRulesName)
}

function isRulesName(given: string): boolean {
  // Strip one conflict suffix after another, since a conflict copy may have copies of its own.
  let name: string | undefined = foldedName(given)
  while (name !== undefined) {
    if (ruleFileNames.includes(name)) return true
    name = originalOf(name)
  }
  return false
}

/** Throws RULES_PROTECTED. */
export function requireOutsideRules(names: readonly string[]): void {
  if (!isRulesPath(names)) return

  throw new FoldersError(
    'RULES_PROTECTED',
    `a device or access key cannot change '${names.join('/')}': it decides which files on the folder's machines are shared`,
  )
}

/** Throws RULES_PROTECTED if the rules are protected and one of the written paths is an ignore file. */
export function requirePermitted(puts: readonly { names: readonly string[] }[], options: ChangeOptions): void {
  if (!options.protectsRules) return

  for (const { names } of puts) requireOutsideRules(names)
}

/** Throws RULES_PROTECTED if the ignore files in or below two top directories differ. */
export async function requireSameRules(
  nodes: Nodes,
  before: Directory | undefined,
  after: Directory | undefined,
): Promise<void> {
  const trees = { before: before?.names, after: after?.names }
  const matches = (path: string): boolean => isRulesName(posix.basename(path))

  for await (const [path] of changedMatches(nodes, trees, { matches })) requireOutsideRules(path.split('/'))
}

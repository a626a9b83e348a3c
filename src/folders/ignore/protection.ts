// Stops access keys from changing the ignore rules. The rules decide which files of a disk are shared, so a client that
// could change them could read ignored files, or stop other files from being backed up.
import type { Abortable } from '../../base/abort.ts'
import { foldedName } from '../../content/files/write/names.ts'
import { FoldersError } from '../errors.ts'
import { originalOf } from '../map/conflict-names.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'
import { ruleFileNames } from './patterns.ts'

export interface ChangeOptions extends Abortable {
  /** The change is made for an access key, and is refused if it touches the ignore rules. */
  protectsRules?: boolean | undefined
}

/** True for a path at or below an ignore file or a conflict copy of one, in any case of letters. */
export function isRulesPath([first = '']: readonly string[]): boolean {
  // Strip one conflict suffix after another, since a conflict copy may have copies of its own.
  let name: string | undefined = foldedName(first)
  while (name !== undefined) {
    if (ruleFileNames.includes(name)) return true
    name = originalOf(name)
  }
  return false
}

/** Throws RULES_PROTECTED. */
export function requireOutsideRules([first = '']: readonly string[]): void {
  if (!isRulesPath([first])) return

  throw new FoldersError(
    'RULES_PROTECTED',
    `a device or access key cannot change '${first}': it decides which files on the folder's machines are shared`,
  )
}

/** Throws RULES_PROTECTED if the rules are protected and one of the written paths is an ignore file. */
export function requirePermitted(puts: readonly { names: readonly string[] }[], options: ChangeOptions): void {
  if (!options.protectsRules) return

  for (const { names } of puts) requireOutsideRules(names)
}

/** Throws RULES_PROTECTED if the ignore files of two top directories differ. */
export async function requireSameRules(
  nodes: Nodes,
  before: Directory | undefined,
  after: Directory | undefined,
): Promise<void> {
  for await (const differences of nodes.differences(before?.names, after?.names)) {
    for (const [name] of differences) requireOutsideRules([name])
  }
}

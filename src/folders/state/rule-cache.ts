// What is remembered of a folder's shared ignore files, so that a lookup costs only as much as the folder has changed.
import { posix } from 'node:path'
import { ruleFileNames } from '../ignore/patterns.ts'
import { originalOf } from '../map/conflict-names.ts'
import { MatchingRows } from '../map/matching-rows.ts'

export class RuleCache {
  /** The rows of the ignore files and of their conflict copies. */
  readonly rows = new MatchingRows({ matches: isRuleRow })
  /** The contents of the nested ignore files as last read, by CID. */
  contents: ReadonlyMap<string, Uint8Array> = new Map()
}

function isRuleRow(path: string): boolean {
  if (!path.includes('.potluck')) return false

  const name = posix.basename(path)
  return ruleFileNames.includes(originalOf(name) ?? name)
}

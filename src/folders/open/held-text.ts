// The sentences that explain held files in a folder's status. They are shown by the command line and the page, and
// nothing parses them.
import * as syncAdvice from '../../advice/sync.ts'
import type { Held, HoldReason, Problem } from '../types.ts'

export const holdExplanations: Record<HoldReason, string> = {
  deleted: 'it was deleted from the folder, and was already in this directory when the folder was opened here',
  outdated: 'it is an earlier version, and was already in this directory when the folder was opened here',
  different: 'it differs from the folder, and was already in this directory when the folder was opened here',
  suspect: 'its content changed although its size and times did not, so it may be damaged',
  rolledBack: 'this disk seems to have been rolled back since it was last synchronized',
}

export function heldProblems(held: Held | undefined): Problem[] {
  return held?.paths.map(({ path, reason }) => ({ path, why: `held: ${holdExplanations[reason]}` })) ?? []
}

export function heldSummary(name: string, { files }: Held): string {
  const subject = files === 1 ? '1 file is' : `${files} files are`
  return `${subject} held; ${syncAdvice.acceptOrRevert(name)}`
}

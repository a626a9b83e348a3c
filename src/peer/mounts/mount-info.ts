// Describes the state and the failures of a mount for the user. It combines the stored row with what the running peer
// knows, and changes nothing.
import type { MountInfo } from '../../api/mounts.ts'
import { CodedError, codeOf, sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import type { Pending } from '../fuse/protocol.ts'
import { NodeError } from '../home/errors.ts'
import type { MountRow } from './rows.ts'
import { missingFuseText } from './text.ts'

/** The state of a mount that is not in its stored row. */
export interface MountStatus {
  state: Exclude<MountInfo['state'], 'unmounted'>
  failureText: string | undefined
  /** The last report of the child process, if one is running. */
  report: Pending | undefined
  /** The number of paths with unshared changes; null if it is unknown. */
  staged: number | null
  /** Undefined if the folder is not open. */
  folderName: string | undefined
  localDirectory: string
}

export function mountInfoOf(row: MountRow, status: MountStatus): MountInfo {
  const { state, failureText, report, staged, folderName, localDirectory } = status
  const shownState = row.isWanted
    ? { state, ...(failureText && { why: failureText }) }
    : { state: 'unmounted' as const }

  // A running child process reports the local files, and why changes are not shared. Without one, the row has the
  // last report of the files, and the reason is the mount's own failure.
  const local = report ? report.local : row.local
  const notSharedText = report ? report.why : failureText

  return {
    name: folderName ?? row.name,
    path: row.path,
    readOnly: row.isReadOnly,
    ...shownState,
    staged,
    open: report?.open ?? 0,
    ...(staged !== 0 && notSharedText && { stagedWhy: notSharedText }),
    ...(local && { localIn: localDirectory }),
    ...(local && local.stranded.length > 0 && { stranded: local.stranded }),
    ...(local?.heldBack && { heldBack: local.heldBack }),
  }
}

/** True if two reports differ in why changes are not shared, or in their lists of stranded files. */
export function hasOtherProblems(before: Pending | undefined, after: Pending | undefined): boolean {
  const strandedText = (report: Pending | undefined): string => String(report?.local?.stranded)
  return after?.why !== before?.why || strandedText(after) !== strandedText(before)
}

export function asMountError(error: unknown): Error {
  if (error instanceof CodedError) return error

  const missing = missingFuseText(platform.name, codeOf(error), sentenceOf(error))
  return new NodeError(missing ? 'MOUNT_UNSUPPORTED' : 'MOUNT_FAILED', missing ?? sentenceOf(error), { cause: error })
}

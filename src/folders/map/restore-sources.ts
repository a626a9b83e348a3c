// Finds the entries that a file had at the time to which it is restored. Pure. The sources are:
// - The row's own history. That can have a *gap*: versions are missing, or their times cannot be right (past.ts).
// - A snapshot, which is used instead of any history.
// - The states that *holders*, the members that keep copies of the folder, saw at the time. A writer can falsify the
//   history but not those states, so they win where the two disagree.
// - The *bucket tree*, a second tree with the versions that S3 clients keep. It fills gaps in the history.
import type { VersionPeriod } from '../bucket/past.ts'
import { isCommit } from '../state/writers.ts'
import { entriesAt, unknownForgottenMs } from './entries.ts'
import { beforeLastChange, type Past, pastAt } from './past.ts'
import type { RowRestoring } from './restore-types.ts'
import { verifiedEntriesAt, type Witness } from './tampering.ts'
import { mayBeThinned } from './thinning.ts'
import type { Row, State } from './types.ts'

/** What is known about the file whose row is being restored. */
export interface FileRows {
  /** The row at the file's present path. */
  row: Row
  /** The row at the path that the file had at the restored time. It is `row` unless the file has been renamed. */
  formerRow: Row
  /** The file's row in the snapshot or in the holders' state. */
  referenceRow: Row
  /** True if the user has asked for this very path, and not for a directory above it. */
  isNamed: boolean
}

interface PastSources {
  how: RowRestoring
  /** The folder's state before the restore. */
  state: State
  /** The states in `how.evidence`, merged into one. */
  holdersState: State | undefined
  /** The file's S3 version at that time, if it had one. */
  s3Version: VersionPeriod | undefined
}

/** The entries that the file had at the restored time, according to all sources. */
export function pastOf(file: FileRows, sources: PastSources): Past {
  const { atMs = 0, source: snapshot } = sources.how
  if (snapshot) return { entries: file.referenceRow.live }

  const fromHistory = pastInHistory(file, sources)
  return withS3Version(fromHistory, file.formerRow, sources.s3Version, atMs)
}

function pastInHistory(
  { row, formerRow, referenceRow, isNamed }: FileRows,
  { how, state, holdersState }: PastSources,
): Past {
  const { atMs, nowMs, undo, deletedOnly, omitsUnknown, evidence, keepMs = 0 } = how
  const { forgottenMs } = state

  // Nothing existed before the first write.
  if (atMs === undefined) return { entries: [] }

  const undoesThisFile = undo && isNamed && !row.below
  const undone = undoesThisFile ? beforeLastChange(row) : []
  if (undone.length > 0) return { entries: undone }

  // Versions that ended before `forgottenMs` have expired. If that time is unknown, go by the retention period.
  const completeSinceMs = forgottenMs === unknownForgottenMs ? nowMs - keepMs : forgottenMs
  // `pastAt` lets an uncertain version replace a file only if it `isNamed`. A restore to another location, which sets
  // `omitsUnknown`, accepts such a version too.
  const acceptsUncertain = isNamed || omitsUnknown === true
  const past = pastAt(formerRow, atMs, { nowMs, forgottenMs, completeSinceMs, isNamed: acceptsUncertain })

  // If a wrong clock has made the times useless, a deleted file gets back what its last deletion removed.
  const lastDeleted = deletedOnly && past.gap === 'clock' ? beforeLastChange(row) : []
  if (lastDeleted.length > 0) return { entries: lastDeleted }

  if (!holdersState) return past

  const witness = { row: referenceRow, vector: holdersState.vector, completeMs: evidence!.completeMs }
  return checkedAgainstHolders(past, formerRow, witness, atMs)
}

/** Chooses between the answer from the row's history and the S3 version for the time `atMs`. */
function withS3Version(fromHistory: Past, { past }: Row, s3Version: VersionPeriod | undefined, atMs: number): Past {
  if (!s3Version) return fromHistory
  const fromS3 = { entries: [s3Version.entry] }

  // A version that had ended by then is offered only to undo its deletion (see `graceMs` in `restoreState`). It
  // replaces an answer that was written through S3, and no other.
  const wasAlreadyDeleted = s3Version.untilMs <= atMs
  if (wasAlreadyDeleted) {
    const wasWrittenThroughS3 = fromHistory.entries?.some(({ dot }) => isCommit(dot))
    return wasWrittenThroughS3 ? fromS3 : fromHistory
  }

  const hasCertainAnswer = !fromHistory.gap && fromHistory.entries?.length
  if (hasCertainAnswer) return fromHistory

  // Use the S3 version, unless the row shows that a write had ended it or a later version by then, as when the file was
  // deleted on a disk.
  const hadEnded = past.some((version) => {
    const wasEndedByWrite = Boolean(version.by)
    const isSameOrLater = version.atMs >= s3Version.entry.atMs
    return wasEndedByWrite && isSameOrLater && version.untilMs <= atMs
  })
  return hadEnded ? fromHistory : fromS3
}

/** Corrects the answer from a row's history by what the holders saw (`witness`). */
function checkedAgainstHolders(fromHistory: Past, row: Row, witness: Witness, atMs: number): Past {
  const verified = verifiedEntriesAt(row, atMs, witness)
  if (verified.length > 0) return { entries: verified }

  // No entry is confirmed, which normally means that the name did not exist: if an entry had been purged, the holders
  // would still have it. But the holders cannot show a version that was written after they saw the folder. So keep the
  // answer from the history if such a version may have been thinned out, or may have a wrong time.
  if (mayBeThinned(row.past, atMs)) return fromHistory

  const mayBeMisdated = fromHistory.gap === 'clock' && entriesAt(row, atMs).length === 0
  return mayBeMisdated ? fromHistory : { entries: verified }
}

// Compares a folder with the checker's own log of its versions (record.ts). Every version that must be retained is
// listed and readable, a version that was never replaced is current, and restoring to a version's time brings it back.
//
// A *dot* identifies one write, a *vector* lists the writes that a state has seen, and a *row* holds the versions of
// one path. A version is *owed* if the folder must still have it: it has not expired, was not destroyed by a rollback,
// and cannot have been thinned out.
import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { times } from '../../../core/times.ts'
import { hasSeen, keyOfDot } from '../../../folders/map/entries.ts'
import type { Entry, Row, Version } from '../../../folders/map/types.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import { startWallMs } from '../clock.ts'
import { differencesOf } from '../folders/ending.ts'
import type { Judged } from '../judged.ts'
import type { Peer } from '../peer/program.ts'
import { pick } from '../random.ts'
import type { SharedVersion } from './record.ts'
import { hasNewWritesOfOthers, pickVersion, restoreTimeOf } from './restore-choice.ts'
import type { HistoryView } from './view.ts'

const finalRestores = 4

const isEntryOf = ({ cid }: SharedVersion, { item }: Entry): boolean => item.type === 'file' && item.cid.equals(cid)
export const isCurrentIn = (row: Row | undefined, version: SharedVersion): boolean =>
  row?.live.some((entry) => isEntryOf(version, entry)) === true
const describe = ({ text, path }: SharedVersion): string => `'${text}' of ${path}`

function endOf(version: Version | undefined): string {
  if (!version) return 'it is not in the version history'
  const successor = version.by ? keyOfDot(version.by) : 'a merge'
  return `it was superseded by ${successor}`
}

export async function rowOf({ nodes, state }: SharedState, path: string): Promise<Row | undefined> {
  let directory = state.top
  let row: Row | undefined
  for (const name of path.split('/')) {
    row = directory && (await nodes.row(directory.names, name))
    directory = row?.below
  }
  return row
}

/** The members at which a user works on the folder. A `holder` only stores copies. */
function usersOf({ stage, machines }: HistoryView): Peer[] {
  return stage.ledger.members().filter(({ name }) => machines.get(name).role !== 'holder')
}

export async function checkVersions(view: HistoryView, judged: Judged): Promise<void> {
  const { record, machines, realMs } = view
  const users = usersOf(view)

  // `realMs` is the simulated time since the start, which no machine's clock affects.
  const trueWallMs = startWallMs + realMs
  const timelyPeers = users.filter((peer) => view.momentAt(peer).clockMs > trueWallMs - times.folderClockSlackMs)
  if (!checkSameState(view, { users, timelyPeers }, judged)) return

  const isStored = (cid: CID): boolean => users.some((peer) => view.folderAt(peer)!.store.has(cid))
  const lost = record.all.filter(({ cid, wasRolledBack }) => wasRolledBack && !isStored(cid))
  const lostCids = new Set(lost.map(({ cid }) => `${cid}`))
  for (const peer of users) {
    const [difference] = await differencesOf(view.folderAt(peer)!, machines.get(peer.name).disk, lostCids)
    judged.check('all have the same', difference === undefined, `${peer.name} ${difference}`)
  }

  const reference = timelyPeers[0] ?? users[0]!
  const folder = view.folderAt(reference)!
  const onDisk = new Set(machines.get(reference.name).disk.tree.values())
  const owedVersions = record.all.filter((version) => record.isOwed(version, realMs))
  for (const version of owedVersions) {
    const row = await rowOf(folder.state, version.path)
    checkVersion(version, { row, onDisk, isStored }, judged)
  }

  // The workload also writes a replicated name (name.ts). Check that no write to it was lost.
  await view.name.check(users[0]!, judged)
}

/** Checks that a version is listed in `row` and stored, and that it is current unless a user has replaced it. */
function checkVersion(
  version: SharedVersion,
  { row, onDisk, isStored }: { row: Row | undefined; onDisk: ReadonlySet<unknown>; isStored: (cid: CID) => boolean },
  judged: Judged,
): void {
  const superseded = row?.past.find((entry) => isEntryOf(version, entry))

  // Also search the disk: an edit of a version that became a conflict copy ends up under the copy's name.
  const isLive = isCurrentIn(row, version) || onDisk.has(`${version.cid}`)
  if (!version.endedMs) {
    const sentence = () => `${describe(version)} is not current: ${endOf(superseded)}`
    judged.check('a file stays until it is replaced', isLive, sentence)
  }

  const isListed = isLive || superseded !== undefined
  const sentence = `${describe(version)} is not ${isListed ? 'stored' : 'listed'}`
  judged.check('every shared version is kept', isListed && isStored(version.cid), sentence)
}

/**
 * Compares full states only among the `timelyPeers`, whose clocks are not behind. A machine with a slow clock still
 * keeps versions that have expired for the others, so only its current files must match.
 */
function checkSameState(
  view: HistoryView,
  { users, timelyPeers }: { users: Peer[]; timelyPeers: Peer[] },
  judged: Judged,
): boolean {
  const unixfsRoots = new Set(users.map((peer) => view.folderAt(peer)?.state.state.top?.unixfsRoot?.toString()))
  const roots = new Set(timelyPeers.map((peer) => view.folderAt(peer)?.state.root))
  const count = Math.max(unixfsRoots.size, roots.size)

  const isAnyMissing = unixfsRoots.has(undefined)
  const isSame = count === 1 && !isAnyMissing
  return judged.check('all have the same', isSame, `the members have ${count} distinct folder states`)
}

export async function checkRestores(view: HistoryView, judged: Judged): Promise<void> {
  for (let count = 0; count < finalRestores; count++) {
    const peer = pick(view.stage.random, usersOf(view))
    await restoreAndCheck(view, peer, judged, { isHealed: true })
  }
}

/**
 * Restores a file to the time of a random version. While faults last, the restore may fail, but it must not bring back
 * wrong content.
 */
export async function restoreAndCheck(
  view: HistoryView,
  peer: Peer,
  judged: Judged,
  { isHealed = false } = {},
): Promise<void> {
  const { record, stage } = view
  const folder = view.folderAt(peer)
  if (!folder) return
  const version = pickVersion(view, folder)
  if (!version) return
  const { path } = version

  await stage.users.call(peer, `restores ${describe(version)}`, async ({ folders }, options) => {
    const rowBefore = await rowOf(folder.state, path)
    const currentVector = () => folder.state.state.vector
    const vectorBefore = currentVector()
    const wasOwed = record.isOwed(version, view.realMs)

    // Tell the log that the restore may replace the versions that are current now. `record.changes` counts such notes.
    const wasCurrent = (other: SharedVersion): boolean => isCurrentIn(rowBefore, other)
    record.changing(path, wasCurrent, view.momentAt(peer))
    const changeCountAtStart = record.changes.get(path)
    const clockAtStartMs = view.momentAt(peer).clockMs

    const atMs = restoreTimeOf(version, rowBefore)
    const restoring = folders.restore(folder.options.name, atMs, { ...options, file: path })
    const failure = await restoring.then(() => undefined, sentenceOf)

    // The result is checked only if no other change of the path and no other machine's write came during the restore.
    const hasOthersWrites = hasNewWritesOfOthers(peer, vectorBefore, currentVector())
    const isUndisturbed = changeCountAtStart === record.changes.get(path) && !hasOthersWrites

    // Log the change again, because the restore may also have replaced versions that arrived while it ran. By the
    // machine's clock, it may have replaced them as early as its start.
    const hasArrived = ({ dot }: SharedVersion): boolean => !hasSeen(vectorBefore, dot) && hasSeen(currentVector(), dot)
    const moment = { ...view.momentAt(peer), clockMs: clockAtStartMs }
    record.changing(path, (other) => hasArrived(other) || wasCurrent(other), moment)

    const rowAfter = await rowOf(folder.state, path)
    const live = rowAfter?.live ?? []
    // The restore may have created each of these entries as a new version.
    record.restored(path, live.length)

    const isExcused = failure && !isHealed
    if (!isUndisturbed || isExcused) return

    const outcome = failure ?? `${live.length} other versions are current`
    const sentence = `${peer.name} restored ${describe(version)}: ${outcome}`
    if (wasOwed) {
      judged.check('a restore brings a version back', isCurrentIn(rowAfter, version), sentence)
    } else {
      // The version may be gone from the history. The restore must not conclude from that gap that the file did not
      // exist at the time, and delete it.
      const wasDeleted = live.length === 0 && Boolean(rowBefore?.live.length)
      judged.check('a restore takes no gap for a deletion', !wasDeleted, sentence)
    }
  })
}

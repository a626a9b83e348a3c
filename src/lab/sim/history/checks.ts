// Compares a folder with the checker's own log of its versions (record.ts). Every version that must be retained is
// listed and readable, a version that was never replaced is current, and restoring to a version's time brings it back.
//
// A *dot* identifies one write, a *vector* lists the writes that a state has seen, and a *row* holds the versions of
// one path. A version is *owed* if the folder must still have it: it has not expired, was not destroyed by a rollback,
// and cannot have been thinned out.
import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { times } from '../../../core/times.ts'
import { hasSeen, keyOfDot, machineOf } from '../../../folders/map/entries.ts'
import type { Entry, Row, Version } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import { startWallMs } from '../clock.ts'
import { differencesOf } from '../folders/ending.ts'
import type { Judged } from '../judged.ts'
import type { Peer } from '../peer/program.ts'
import { pick } from '../random.ts'
import type { SharedVersion } from './record.ts'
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
    const { vector: vectorBefore } = folder.state.state
    const wasOwed = record.isOwed(version, view.realMs)

    // Tell the log that the restore may replace the versions that are current now.
    const wasCurrent = (other: SharedVersion): boolean => isCurrentIn(rowBefore, other)
    record.changing(path, wasCurrent, view.momentAt(peer))
    const changesAtStart = record.changes.get(path)
    const clockAtStartMs = view.momentAt(peer).clockMs

    const atMs = restoreTimeOf(version, rowBefore)
    const restoring = folders.restore(folder.options.name, atMs, { ...options, file: path })
    const failure = await restoring.then(() => undefined, sentenceOf)

    // The result is checked only if no other change of the path and no other machine's write came during the restore.
    const hasOthersWrites = hasNewWritesOfOthers(peer, vectorBefore, folder.state.state.vector)
    const isUndisturbed = changesAtStart === record.changes.get(path) && !hasOthersWrites

    // Log the change again, because the restore may also have replaced versions that arrived while it ran. By the
    // machine's clock, it may have replaced them as early as its start.
    const hasArrived = ({ dot }: SharedVersion): boolean =>
      !hasSeen(vectorBefore, dot) && hasSeen(folder.state.state.vector, dot)
    const moment = { ...view.momentAt(peer), clockMs: clockAtStartMs }
    record.changing(path, (other) => hasArrived(other) || wasCurrent(other), moment)

    const rowAfter = await rowOf(folder.state, path)
    const live = rowAfter?.live ?? []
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

type Vector = SharedState['state']['vector']

/** Whether `after` has seen a write that `before` had not, by a machine other than `peer`. */
function hasNewWritesOfOthers(peer: Peer, before: Vector, after: Vector): boolean {
  for (const [writer, count] of after) {
    if (machineOf({ writer }) !== peer.name && !hasSeen(before, { writer, count })) return true
  }
  return false
}

/** Picks a version that `folder` has seen, with a bias towards the early versions of a path. */
function pickVersion(view: HistoryView, folder: OpenFolder): SharedVersion | undefined {
  const { record, stage } = view
  // Choose only versions that a time identifies. For example, if a machine with a slower clock replaced a version,
  // there may be no time at which that version was current.
  const isTimed = (version: SharedVersion): boolean => {
    if (version.wasRolledBack || record.hasExpired(version, view.realMs)) return false
    return version.atMs < version.untilMs && !record.isAmbiguous(version)
  }
  const candidates = record.all.filter((version) => hasSeen(folder.state.state.vector, version.dot) && isTimed(version))
  if (candidates.length === 0) return undefined

  const paths = new Set(candidates.map((version) => version.path))
  const path = pick(stage.random, [...paths])
  const versions = candidates.filter((version) => version.path === path)
  // The cube of a number between 0 and 1 is mostly near 0.
  const position = stage.random.unit() ** 3
  return versions[Math.floor(versions.length * position)]
}

/**
 * `version.atMs` was taken after the write finished, so on a slow disk it is later than the time that the folder lists
 * for the version. If another version falls between the two times, the listed time must be used.
 */
function restoreTimeOf(version: SharedVersion, row: Row | undefined): number {
  const entries = row ? [...row.live, ...row.past] : []
  const listed = entries.find(({ dot }) => dot.writer === version.dot.writer && dot.count === version.dot.count)
  const listedMs = listed?.atMs ?? version.atMs

  const isOvertaken = entries.some(({ atMs }) => atMs > listedMs && atMs <= version.atMs)
  return isOvertaken ? listedMs : version.atMs
}

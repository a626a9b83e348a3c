// Compares a folder with the checker's own log of its versions (record.ts). Every version that must be retained is
// listed and readable, a version that was never replaced is current, and restoring to a version's time brings it back.
import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { times } from '../../../core/times.ts'
import { hasSeen, keyOfDot, machineOf } from '../../../folders/map/entries.ts'
import type { Entry, Row, Version } from '../../../folders/map/types.ts'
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
export const isCurrentIn = (row: Row | undefined, one: SharedVersion): boolean =>
  row?.live.some((entry) => isEntryOf(one, entry)) === true
const named = ({ text, path }: SharedVersion): string => `'${text}' of ${path}`

const endOf = (version: Version | undefined): string =>
  version ? `it was superseded by ${version.by ? keyOfDot(version.by) : 'a merge'}` : 'it is not in the version history'

export async function rowOf({ nodes, state }: SharedState, path: string): Promise<Row | undefined> {
  let [directory, row]: [typeof state.top, Row | undefined] = [state.top, undefined]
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
  // Compare full states only among machines whose clocks are not behind. A machine with a slow clock still keeps
  // versions that have expired for the others, so only its current files must match.
  const timely = users.filter((peer) => view.momentAt(peer).clockMs > startWallMs + realMs - times.folderClockSlackMs)
  const unixfsRoots = new Set(users.map((peer) => `${view.folderAt(peer)?.state.state.top?.unixfsRoot}`))
  const roots = new Set(timely.map((peer) => view.folderAt(peer)?.state.root))
  const count = Math.max(unixfsRoots.size, roots.size)
  if (
    !judged.check(
      'all have the same',
      count === 1 && !unixfsRoots.has('undefined'),
      `the members have ${count} distinct folder states`,
    )
  )
    return
  const isStored = (cid: CID): boolean => users.some((peer) => view.folderAt(peer)!.store.has(cid))
  const lost = new Set(
    record.all.flatMap(({ cid, wasRolledBack }) => (wasRolledBack && !isStored(cid) ? `${cid}` : [])),
  )
  for (const peer of users) {
    const folder = view.folderAt(peer)!
    const [difference] = await differencesOf(folder, machines.get(peer.name).disk, lost)
    judged.check('all have the same', difference === undefined, `${peer.name} ${difference}`)
  }
  const judge = timely[0] ?? users[0]!
  const folder = view.folderAt(judge)!
  const onDisk = new Set(machines.get(judge.name).disk.tree.values())
  for (const one of record.all.filter((one) => record.isOwed(one, realMs))) {
    const { live = [], past = [] } = (await rowOf(folder.state, one.path)) ?? {}
    // Also search the disk: an edit of a version that became a conflict copy ends up under the copy's name.
    const isLive = live.some((entry) => isEntryOf(one, entry)) || onDisk.has(`${one.cid}`)
    if (!one.endedMs)
      judged.check(
        'a file stays until it is replaced',
        isLive,
        () => `${named(one)} is not current: ${endOf(past.find((version) => isEntryOf(one, version)))}`,
      )
    const isListed = isLive || past.some((version) => isEntryOf(one, version))
    judged.check(
      'every shared version is kept',
      isListed && isStored(one.cid),
      `${named(one)} is not ${isListed ? 'stored' : 'listed'}`,
    )
  }
  await view.name.check(users[0]!, judged)
}

export async function checkRestores(view: HistoryView, judged: Judged): Promise<void> {
  for (let count = 0; count < finalRestores; count++)
    await restoreAndCheck(view, pick(view.stage.random, usersOf(view)), judged, { isHealed: true })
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
  // Choose only versions that a time identifies. For example, if a machine with a slower clock replaced a version,
  // there may be no time at which that version was current.
  const isTimed = (one: SharedVersion): boolean =>
    !one.wasRolledBack && !record.hasExpired(one, view.realMs) && one.atMs < one.untilMs && !record.isAmbiguous(one)
  const known = record.all.filter((one) => folder && hasSeen(folder.state.state.vector, one.dot) && isTimed(one))
  if (!folder || known.length === 0) return
  const path = pick(stage.random, [...new Set(known.map((one) => one.path))])
  const versions = known.filter((one) => one.path === path)
  const one = versions[Math.floor(versions.length * stage.random.unit() ** 3)]!
  await stage.users.call(peer, `restores ${named(one)}`, async ({ folders }, options) => {
    const before = await rowOf(folder.state, path)
    const { vector } = folder.state.state
    const wasOwed = record.isOwed(one, view.realMs)
    record.changing(path, (other) => isCurrentIn(before, other), view.momentAt(peer))
    const changes = record.changes.get(path)
    const began = view.momentAt(peer)
    // `one.atMs` was taken after the write finished, so on a slow disk it is later than the time that the folder lists
    // for `one`. If another version falls between the two times, restore to the listed time.
    const entries = [...(before?.live ?? []), ...(before?.past ?? [])]
    const listedMs =
      entries.find(({ dot }) => dot.writer === one.dot.writer && dot.count === one.dot.count)?.atMs ?? one.atMs
    const isOvertaken = entries.some(({ atMs }) => atMs > listedMs && atMs <= one.atMs)
    const restoring = folders.restore(folder.options.name, isOvertaken ? listedMs : one.atMs, {
      ...options,
      file: path,
    })
    const failure = await restoring.then(() => undefined, sentenceOf)
    const isOwnOrOld = ([writer, count]: [string, number]): boolean =>
      machineOf({ writer }) === peer.name || hasSeen(vector, { writer, count })
    const isAlone = changes === record.changes.get(path) && [...folder.state.state.vector].every(isOwnOrOld)
    // Record the change again, because the restore may also have replaced versions that arrived while it ran.
    const hasArrived = ({ dot }: SharedVersion): boolean =>
      !hasSeen(vector, dot) && hasSeen(folder.state.state.vector, dot)
    record.changing(path, (other) => hasArrived(other) || isCurrentIn(before, other), {
      ...view.momentAt(peer),
      clockMs: began.clockMs,
    })
    const live = (await rowOf(folder.state, path))?.live ?? []
    record.restored(path, live.length)
    if (!isAlone || (failure && !isHealed)) return
    const said = `${peer.name} restored ${named(one)}: ${failure ?? `${live.length} other versions are current`}`
    if (wasOwed)
      judged.check(
        'a restore brings a version back',
        live.some((entry) => isEntryOf(one, entry)),
        said,
      )
    else judged.check('a restore takes no gap for a deletion', live.length > 0 || !before?.live.length, said)
  })
}

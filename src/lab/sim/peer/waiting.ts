// Two checks of the `wait` operation. `checkWaitEnds` checks that it does return in a healthy cluster, and `checkWait`
// that it does not return too early.
import type { Settled } from '../../../api/wait.ts'
import { contentsSince } from '../../../folders/map/contents.ts'
import type { UnsettledError } from '../../../peer/home/errors.ts'
import { differencesOf } from '../folders/ending.ts'
import type { Judged } from '../judged.ts'
import { pick } from '../random.ts'
import type { FolderMachines } from './machines.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

const checker = 'wait returns only when the work is done'
const timeoutMs = 60_000

/** Calls `wait` in the public API of the program that runs on a simulated machine. */
const callWait = (machine: Peer): Promise<Settled> => programOf(machine).peer.wait({ timeoutMs })

/**
 * Checks that `wait` succeeds in a cluster that has all its copies, unless the user must act first, for example on held
 * files or revoked access.
 */
export async function checkWaitEnds(world: World, peer: Peer, judged: Judged): Promise<void> {
  const failure = await callWait(peer).then(
    () => undefined,
    (error: UnsettledError) => error,
  )

  const reasonKinds = failure?.reasons?.map(({ kind }) => kind)
  const excusedKinds = excusedKindsOf(world, peer, reasonKinds ?? [])
  const isExcused = reasonKinds?.every((kind) => excusedKinds.has(kind)) === true
  judged.check('wait returns in a healthy cluster', !failure || isExcused, `${peer.name}: ${failure?.message}`)
}

/** The reasons for which `wait` may fail on this machine. `givenKinds` are the reasons that it has given. */
function excusedKindsOf({ shape, faults }: World, peer: Peer, givenKinds: readonly string[]): Set<string> {
  const folders = programOf(peer).online.folders!.all()
  const excusedKinds = new Set(['localChanges', 'revoked'])

  // Accept files that could not be written if the run simulates file systems with quirks, or if the user has local
  // changes.
  const hasQuirkyDisks = shape.disks === true
  if (hasQuirkyDisks || givenKinds.includes('localChanges')) excusedKinds.add('unwritten')

  // Accept unshareable files on a partial machine: the user may have written one before the selection excluded it.
  const isPartial = folders.some(({ options }) => options.only)
  if (isPartial) excusedKinds.add('unshareable')

  // Accept held files on a machine that lost its home directory. It reopens the folder over its existing files, and any
  // that the folder has replaced or deleted meanwhile are held for the user to decide.
  const holdReasons = folders.flatMap(({ disk }) => disk.status().held?.reasons ?? [])
  const areAllOvertaken = holdReasons.every(({ reason }) => ['outdated', 'deleted'].includes(reason))
  if (faults.wiped.has(peer.name) && areAllOvertaken) excusedKinds.add('held')

  return excusedKinds
}

/**
 * Makes some last edits, and at once calls `wait` on every member. When a call returns, the user's files must be
 * shared, the directories must match the reported state, and the reported copies must exist on the disks.
 */
export async function checkWait(world: World, judged: Judged): Promise<void> {
  // Skip leaving members, which may be switched off during the call.
  const { gone, leaving } = world.faults
  const staying = world.cluster.running().filter((peer) => !gone.has(peer) && !leaving.has(peer))

  const editors = staying.filter((peer) => !world.storage.has(peer))
  for (const workload of world.users.workloads) workload.edit?.(pick(world.random, editors))

  await Promise.all(staying.map((peer) => checkReturn(world, peer, judged)))
}

/** Calls `wait`. If it returns, compares its reported copies and the machine's directories with the disks. */
async function checkReturn({ pool, users }: World, peer: Peer, judged: Judged): Promise<void> {
  // Ignore a failure of `wait`, which is legitimate if content is lost or members are full.
  const waiting = callWait(peer).catch(() => undefined)

  // Start this before `wait` returns: the answer may be about any state that the folder has during the call.
  const copiesCheck = checkReportedCopies(pool, peer, waiting)

  const settled = await waiting
  const checks = [copiesCheck]
  for (const { machines } of users.workloads) {
    if (settled && machines) checks.push(checkDirectory(peer, machines, settled, judged))
  }
  await Promise.all(checks)
}

/** Compares the copies that `wait` reports with the disks. Does nothing unless the machine has the pool's folder. */
function checkReportedCopies(
  pool: World['pool'],
  peer: Peer,
  waiting: Promise<Settled | undefined>,
): Promise<void> | undefined {
  if (!pool) return undefined
  const folder = programOf(peer).folderOf(pool.machines.folder)
  if (!folder) return undefined

  // `said` names the source of the number in a finding.
  const readReportedCopies = async (): Promise<{ said: string; copies: number }> => {
    const settled = await waiting
    const reported = settled?.folders.find(({ name }) => name === folder.options.name)
    return { said: 'wait', copies: reported?.copies ?? 0 }
  }

  // `wait` reports only on current files, so earlier versions are not checked.
  return pool.claims.ofCurrent(peer, folder, readReportedCopies)
}

/** Checks that a complete, writable directory matches the reported state, and that the user's files are shared. */
async function checkDirectory(peer: Peer, machines: FolderMachines, settled: Settled, judged: Judged): Promise<void> {
  const folder = programOf(peer).folderOf(machines.folder)
  const reported = settled.folders.find(({ name }) => name === machines.folder.name)
  if (!reported || !folder) return

  const isFullDirectory = folder.options.path !== undefined && !folder.options.only
  if (!isFullDirectory || folder.access !== 'write') return

  // Read these before the first `await`, as they are when `wait` returns. `unreported` builds a new map of the user's
  // files that the program has never reported as shared.
  const { disk } = machines.get(peer.name)
  const treeAtReturn = folder.state.state.top
  const unsharedPathsByCid = disk.unreported

  // Compare only if the state is still the reported one: another machine's change may have arrived since.
  const isStillReportedState = reported.cid === `${treeAtReturn?.unixfsRoot}`
  const differences = isStillReportedState ? await differencesOf(folder, disk) : []

  // A file is shared if the state has its content. Without an earlier state, `contentsSince` lists all content.
  const stateAtReturn = { ...folder.state.state, top: treeAtReturn }
  for await (const cid of contentsSince(folder.state.nodes, undefined, stateAtReturn)) {
    unsharedPathsByCid.delete(`${cid}`)
  }
  for (const path of unsharedPathsByCid.values()) differences.push(`has not shared ${path}`)

  const [wrong] = differences
  judged.check(checker, wrong === undefined, `after wait, ${peer.name} ${wrong} in ${reported.name}`)
}

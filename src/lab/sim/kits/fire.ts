// The end of a run with recovery kits: a fire destroys all but the storage machines, and each kit is restored on a new
// machine. In some runs the fire interrupts a write, the storage machines have corrupt blocks, or one of them has been
// off since before the last change.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { isSealed } from '../../../core/block.ts'
import type { State } from '../../../network/rights/state.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { Judged } from '../judged.ts'
import { Dags, type FileEntry } from '../peer/dags.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { pick } from '../random.ts'
import { marks } from '../rights/witness.ts'
import { privateFolder } from '../rights/workload.ts'
import { isServed, type KitsWorkload, type Paper, restoredInto } from './workload.ts'

const checkers = {
  whole: 'a restore that succeeds has every file and version',
  works: 'a valid kit restores after a fire',
  refused: 'a revoked kit is refused',
  fails: 'a restore that lacks something says so',
} as const

/** The additional fault of a run. `none` is listed twice, so that it is picked twice as often. */
const troubles = ['none', 'none', 'interrupted', 'rot', 'stale'] as const
const lateText = `${marks.private} late`

interface StateBeforeFire {
  files: FileEntry[]
  ledger: State
  /** True if the storage machines have every block of the folder, undamaged. */
  isHeld: boolean
}

export async function checkFire(kits: KitsWorkload, judged: Judged): Promise<void> {
  const { cluster, storage, random, history } = kits.stage
  for (const checker of Object.values(checkers)) judged.add(checker, 0)

  const holders = [...storage.keys()]
  const writer = writerOf(kits, holders)
  if (!writer) return

  const trouble = pick(random, troubles)
  const write = (): Promise<void> =>
    programOf(writer).put(privateFolder, `${marks.private}-late`, Buffer.from(lateText))
  const sleepMs = (ms: number): Promise<void> => new Promise((resolve) => cluster.time.schedule(ms, resolve))

  const staleHolder = trouble === 'stale' && holders.length > 1 ? holders.at(-1) : undefined
  if (staleHolder) {
    await cluster.stop(staleHolder)
    await write()
    await sleepMs(60_000)
  }

  const before = await stateOf(kits, writer, holders)
  if (trouble === 'interrupted') {
    write().catch(mayFailUnderFaults)
    await sleepMs(1_500 * random.unit())
  }

  history.event(`the house burns down; additional fault: ${trouble}`)
  for (const peer of cluster.peers) {
    if (!storage.has(peer)) cluster.crash(peer, { power: true })
  }
  if (staleHolder) {
    cluster.partition([staleHolder])
    await cluster.start(staleHolder)
  }
  if (trouble === 'rot') rotSealedBlocks(kits, holders)
  await sleepMs(30_000)

  const isHeld = before.isHeld && trouble !== 'rot' && trouble !== 'interrupted'
  for (const paper of kits.papers) await restore(kits, paper, { ...before, isHeld }, judged)
  kits.rights.witness.searchSent(kits.doors.sent.map((bytes) => ['a message of the recovery protocol', bytes]))
}

/**
 * A writer that has the folder open. Returns undefined, which skips the test, if there is none, or if a storage machine
 * no longer has a role.
 */
function writerOf({ stage }: KitsWorkload, holders: readonly Peer[]): Peer | undefined {
  const firstHolder = programOf(holders[0]!)
  const isWriter = (peer: Peer): boolean => firstHolder.levelOf(peer.peer) === 'write'
  const writer = stage.cluster.peers.find((peer) => isWriter(peer) && programOf(peer).folderOf(privateFolder))
  if (!writer) return undefined

  const haveRoles = holders.every(({ peer }) => firstHolder.components.ledger.roleOf(peer))
  return haveRoles ? writer : undefined
}

/** Destroys about three in ten of each holder's encrypted blocks. */
function rotSealedBlocks({ stage }: KitsWorkload, holders: readonly Peer[]): void {
  for (const { disk } of holders) {
    const rotten = disk.blocks.held().filter((cid) => isSealed(cid) && stage.random.unit() < 0.3)
    disk.blocks.lose(rotten)
  }
}

async function stateOf(
  { rights: { witness } }: KitsWorkload,
  writer: Peer,
  holders: readonly Peer[],
): Promise<StateBeforeFire> {
  witness.disks.update()
  const dags = new Dags((cid) => witness.disks.get(cid)?.bytes)
  const { cid: root, state } = programOf(writer).folderOf(privateFolder)!.state
  const blocks = root ? dags.blocksOf(root) : []
  return {
    files: await dags.filesOf(state.top),
    ledger: programOf(writer).components.ledger.state,
    isHeld: blocks.every((cid) => holders.some((holder) => witness.disks.namesOn(holder, cid).length > 0)),
  }
}

/** Restores one kit on a new machine, and checks that the outcome is the one that the kit's access calls for. */
async function restore(kits: KitsWorkload, paper: Paper, before: StateBeforeFire, judged: Judged): Promise<void> {
  const { cluster, history } = kits.stage
  const fresh = cluster.add()
  fresh.invitedBy = []
  cluster.fabric.unplugged.add(fresh.machine)
  const program = await cluster.start(fresh)

  const error = await program.peer.kits.restore(paper.key, restoredInto).then(
    () => undefined,
    (error: unknown) => error,
  )
  const outcome = error ? `fails: ${sentenceOf(error)}` : 'succeeds'
  const outcomeSentence = `the kit ${paper.id} ${outcome}`
  history.event(`on ${fresh.name}, ${outcomeSentence}`)

  const kit = before.ledger.kits.values().find(({ key }) => key === paper.identity)
  const folder = program.folderOf(privateFolder)
  if (kit?.isRevoked) judged.check(checkers.refused, codeOf(error) === 'RECOVERY_REFUSED' && !folder, outcomeSentence)
  if (isServed(before.ledger, paper) && before.isHeld) judged.check(checkers.works, !error && !!folder, outcomeSentence)

  // Check for missing files only if the folder was restored, or if the ledger gives this kit the folder's keys.
  const shouldHaveFiles = folder !== undefined || isServed(before.ledger, paper)
  const missingFile = shouldHaveFiles ? await lackingOn(kits, fresh, before.files) : undefined
  const missingSentence = `${outcomeSentence}, and ${missingFile} is missing`
  if (missingFile) judged.check(checkers.fails, error !== undefined, missingSentence)
  if (shouldHaveFiles && !error) judged.check(checkers.whole, !missingFile, missingSentence)

  await cluster.stop(fresh)
}

/** The first missing file, if any. Versions are read through the peer, and current files from its user's disk. */
async function lackingOn(
  { machines }: KitsWorkload,
  peer: Peer,
  files: readonly FileEntry[],
): Promise<string | undefined> {
  const onDisk = new Set(machines.get(peer.name).disk.tree.values())
  for (const { path, cid, isCurrent } of files) {
    const failure = await programOf(peer).readAll(privateFolder, [{ path, cid }])
    const isUnwritten = isCurrent && !onDisk.has(`${cid}`)
    if (failure !== undefined || isUnwritten) return `${path} (${cid})`
  }
  return undefined
}

// The end of a run with recovery kits: a fire destroys all but the storage machines, and each kit is restored on a new
// machine. In some runs the fire interrupts a write, the storage machines have corrupt blocks, or one of them has been
// off since before the last change.

import type { CID } from 'multiformats/cid'
import { isSealed } from '../../../core/block.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import type { Judged } from '../judged.ts'
import { Dags } from '../peer/dags.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { pick } from '../random.ts'
import { marks } from '../rights/witness.ts'
import { privateFolder } from '../rights/workload.ts'
import { checkers, checkRestore, type StateBeforeFire } from './restore-check.ts'
import type { KitsWorkload } from './workload.ts'

/** The additional fault of a run. `none` is listed twice, so that it is picked twice as often. */
const troubles = ['none', 'none', 'interrupted', 'rot', 'stale'] as const
/** `marks.private` is a word that the checks for leaks search for. */
const lateText = `${marks.private} late`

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

  // A stale holder is off during the last change, and is cut off from the others when it returns after the fire.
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
  for (const paper of kits.papers) await checkRestore(kits, paper, { ...before, isHeld }, judged)

  // No message of the restores may reveal private content or a kit's secret.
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
  const isOnSomeHolder = (cid: CID): boolean => holders.some((holder) => witness.disks.namesOn(holder, cid).length > 0)

  return {
    files: await dags.filesOf(state.top),
    ledger: programOf(writer).components.ledger.state,
    isHeld: blocks.every(isOnSomeHolder),
  }
}

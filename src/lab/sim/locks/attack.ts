// The final check of a run with locks. A compromised admin machine destroys as much as it can, even by forging records.
// Each other machine must then be able to read all locked content on its own until the locks expire, however wrong its
// clock is, and must release the content afterwards.

import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../../base/failures.ts'
import { dayMs, hourMs } from '../../../base/quantities.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { times } from '../../../core/times.ts'
import type { LockedFolder } from '../../../folders/locks/locked-folder.ts'
import { lockedFolders, lockedHere } from '../../../peer/ground/folders/locked.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { pick } from '../random.ts'
import { attack } from './thief.ts'
import { name as folderName, type LocksWorkload, lockMs } from './workload.ts'

const settleMs = 3_000

export async function checkAttack(workload: LocksWorkload, judged: Judged): Promise<void> {
  const { cluster } = workload.stage
  const [thief, ...holders] = cluster.peers as [Peer, ...Peer[]]

  // Moves all clocks forward by `skipMs`, lets the machines run for `runMs`, and then collects their garbage.
  const passTime = async ({ skipMs = 0, runMs = settleMs } = {}): Promise<void> => {
    cluster.skip(skipMs)
    await new Promise<void>((resolve) => cluster.time.schedule(runMs, resolve))
    for (const peer of cluster.running()) await programOf(peer).peer.gc()
  }

  await workload.lock(thief)
  await passTime({ runMs: 3 * settleMs })
  await attack(workload, thief, () => passTime())

  // Locks last far longer than the machines run, so only skipped time counts here. `cluster.skippedMs` is its total so
  // far, and each locked file has the total at the moment it was locked.
  const firstLockedMs = Math.min(cluster.skippedMs, ...workload.locked.map(({ skippedMs }) => skippedMs))
  const firstExpiryMs = firstLockedMs + lockMs

  // Let more than a week pass, so that whatever the attack has put into the trash expires.
  await passTime({ skipMs: 8 * dayMs })

  cluster.crash(thief, { power: true })
  for (const peer of holders) {
    isolateAndSkew(workload.stage, peer)
    await cluster.start(peer)
  }

  // Read an hour before the first lock expires.
  const untilFirstExpiryMs = firstExpiryMs - cluster.skippedMs
  await passTime({ skipMs: Math.max(0, untilFirstExpiryMs - hourMs) })
  for (const peer of holders) {
    const { components, store } = programOf(peer)
    const readableKeys = await readableIn(lockedFolders(components, store, folderName, {}))
    checkReadable(peer, workload, readableKeys, judged)
  }

  // Skip past `lock.max`. A wrong clock may have set an expiry far in the future, and only that limit ends such a lock.
  const lockMaxMs = programOf(holders[0]!).peer.settings['lock.max']
  await passTime({ skipMs: lockMaxMs + 2 * dayMs })

  // If locks remain, reconnect the machines and allow up to three periods of twenty years. A folder that survived the
  // attack copies its locks into new groups, which can delay their end.
  const hasLocks = (peer: Peer): boolean => lockedHere(programOf(peer).components).length > 0
  if (holders.some(hasLocks)) cluster.fabric.heal()
  const centuryMs = times.lockForeverMs
  const twentyYearsMs = centuryMs / 5
  for (let count = 0; count < 3 && holders.some(hasLocks); count++)
    await passTime({ skipMs: twentyYearsMs, runMs: 10 * settleMs })

  for (const peer of holders) judged.check('locks end', !hasLocks(peer), `${peer.name} still has locks`)
}

function checkReadable(peer: Peer, { locked }: LocksWorkload, readableKeys: ReadonlySet<string>, judged: Judged): void {
  for (const { path, block } of locked) {
    const isReadable = readableKeys.has(keyOfBlock(block.cid))
    judged.check('each holder alone can read what is locked', isReadable, `${peer.name} cannot read ${path}`)
  }
}

/** Cuts a machine off, crashes it, and sets its clock wrong by up to ten years. The caller starts it again. */
function isolateAndSkew({ cluster, random, history }: LocksWorkload['stage'], peer: Peer): void {
  const years = pick(random, [-10, 0, 1, 10])
  history.event(`${peer.name} is cut off and restarts, with its clock skewed by ${years} years`)
  cluster.partition([peer])
  cluster.crash(peer, { power: true })
  cluster.skew(peer, years * 365 * dayMs)
}

/** The blocks that can be reached from a locked state. */
async function readableIn(folders: readonly LockedFolder[]): Promise<Set<string>> {
  const readableKeys = new Set<string>()
  for (const folder of folders) {
    const snapshots = await folder.snapshots()
    const unvisitedCids: CID[] = snapshots.map(({ snapshot }) => snapshot.top.unixfsRoot)
    for (const state of folder.states) {
      const bucketRoot = (await folder.read(state))?.state.bucket?.names
      if (bucketRoot) unvisitedCids.push(bucketRoot)
    }

    while (unvisitedCids.length > 0) {
      const cid = unvisitedCids.pop()!
      if (readableKeys.has(keyOfBlock(cid))) continue
      const block = await folder.get(cid).catch(missingBlock)
      if (!block) continue
      readableKeys.add(keyOfBlock(cid))
      unvisitedCids.push(...linksOf(block))
    }
  }
  return readableKeys
}

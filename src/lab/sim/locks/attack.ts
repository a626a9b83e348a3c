// The final check of a run with locks. A compromised admin machine destroys as much as it can, even by forging records.
// Each other machine must then be able to read all locked content on its own until the locks expire, however wrong its
// clock is, and must release the content afterwards.

import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../../base/failures.ts'
import { dayMs, hourMs } from '../../../base/quantities.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { buildManifest, noContents } from '../../../content/pins/groups/manifest.ts'
import { withNotices } from '../../../content/pins/groups/record.ts'
import { lockReleasePrefix, lockReleases } from '../../../content/pins/locks/formats.ts'
import {
  encodePin,
  type GroupPin,
  groupPrefix,
  isGroup,
  type Pin,
  pinOf,
  withoutRequests,
} from '../../../content/pins/pin.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { times } from '../../../core/times.ts'
import type { LockedFolder } from '../../../folders/locks/locked-folder.ts'
import { lockedFolders, lockedHere } from '../../../peer/operations/folders/locked.ts'
import type { Judged } from '../judged.ts'
import { type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import { pick } from '../random.ts'
import { name as folderName, type LocksWorkload, lockMs } from './workload.ts'

const settleMs = 3_000
/** The probability that each of the attacks is tried. */
const attackChance = 0.6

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

  // These times are measured by `skippedMs`, the total by which the clocks have been moved forward.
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
  await passTime({ skipMs: Math.max(0, firstExpiryMs - cluster.skippedMs - hourMs) })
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
  const twentyYearsMs = times.lockForeverMs / 5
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

/** Removes the thief's own limits, and then tries a random selection of the attacks, with a `pause` after each. */
async function attack({ stage, options }: LocksWorkload, thief: Peer, pause: () => Promise<void>): Promise<void> {
  const { random, users, cluster } = stage
  const { components, peer, store } = programOf(thief)
  const { records } = options.kind === 'private' ? components.vault()! : components
  const { copies, capacity } = peer.settings
  components.changePins({ copies, capacity, graceMs: 0, concurrency: 1, lockMaxMs: 0 })

  // Rewrites the record of every group: declares its locks over, applies `change`, and forges a release of the locks.
  const forge = async (change: (pin: GroupPin) => Pin): Promise<void> => {
    for (const record of acceptPartial(await records.list(groupPrefix)).entries) {
      const pin = pinOf(record)
      if (!isGroup(pin)) continue

      const endedLocks = (pin.group.locks ?? []).map((lock) => ({ ...lock, isOver: true }))
      const forged = change(withNotices(pin, endedLocks))
      await records.put(record.key, encodePin(forged), { context: record.context })
      await records.put(lockReleasePrefix + record.key, lockReleases.encode({ serial: 2 ** 40, isReplaced: false }))
    }
  }

  const empty = buildManifest(noContents, undefined, options.kind === 'private')
  using lease = store.lease('a forged manifest')
  await using writer = store.writer(lease)
  await writer.put(empty.blocks[0]!)
  await writer.flush()

  const attacks = attacksOf(forge, empty.root, cluster)
  for (const [what, attempt] of Object.entries(attacks)) {
    if (random.unit() < attackChance) await users.run(thief, what, attempt).then(pause)
  }
}

/** The attacks, by their description. `emptyRoot` is a manifest that lists no blocks. */
function attacksOf(
  forge: (change: (pin: GroupPin) => Pin) => Promise<void>,
  emptyRoot: CID,
  cluster: LocksWorkload['stage']['cluster'],
): Record<string, (program: PeerProgram) => Promise<unknown>> {
  const everyRequest = (): boolean => true
  const endedAtMs = 0

  // A forged stamp or revision is so high that it wins over the genuine one.
  return {
    'purges everything': (program) =>
      program.call(async ({ folders }, options) => {
        for await (const { label } of folders.snapshots(folderName, options)) {
          await folders.removeSnapshot(folderName, label, options)
        }
        await folders.set(folderName, { ...options, keepMs: 0 })
        await folders.purge(folderName, '', options)
      }),
    'asks for one copy': () =>
      forge((pin) => ({
        ...pin,
        group: { ...pin.group, placement: { ...pin.group.placement, stamp: 1e6, copies: 1 } },
      })),
    'removes the folder': (program) => program.call(({ folders }, options) => folders.remove(folderName, options)),
    'empties the groups': () =>
      forge((pin) => ({ ...pin, cid: `${emptyRoot}`, group: { ...pin.group, revision: 1e6, blocks: 0 } })),
    'unpins the groups': () => forge((pin) => withoutRequests(pin, everyRequest, endedAtMs)),
    'forgets a holder': (program) => program.forget(cluster.peers.at(-1)!.peer),
  }
}

/** The blocks that can be reached from a locked state. */
async function readableIn(folders: readonly LockedFolder[]): Promise<Set<string>> {
  const readableKeys = new Set<string>()
  for (const folder of folders) {
    const snapshots = await folder.snapshots()
    const unvisitedCids: CID[] = snapshots.map(({ snapshot }) => snapshot.top.unixfsRoot)
    for (const state of folder.states) {
      const names = (await folder.read(state))?.state.bucket?.names
      if (names) unvisitedCids.push(names)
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

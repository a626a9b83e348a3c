// Cuts the power to a house right after a write is acknowledged, and restarts only one of its machines. All data that
// this machine had made durable must be available after `recover`, or after a restore from this machine with the
// printed key. The friend's machine is in another house, and keeps running.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import { pick } from '../random.ts'
import { pairsOf } from './features.ts'
import { canRead, failureOf, lackingOn, newMachine, reopen, restore } from './loss.ts'
import { type ClaimsWorkload, folder, saveInBucket, upload } from './workload.ts'

export const survivorChecker = 'a single survivor gives back every acknowledged write'

/**
 * Call this only when `status` has no findings. Returns false without testing if the chosen survivor is not guaranteed
 * to have all data, or if there is no way to recover from it.
 */
export async function testSurvivor(world: World, claims: ClaimsWorkload): Promise<boolean> {
  const { cluster, judged, random } = world
  const { laptop, house } = claims
  const runUntilDone = <T>(work: Promise<T>): Promise<T> => cluster.time.until(work, 600_000)

  // With more machines than copies, the survivor need not have everything.
  const others = house.filter((peer) => peer !== laptop)
  if (others.length === 0 || house.length > claims.settingsOf(laptop).copies!) return false
  const survivor = pick(random, others)

  const ways = waysToRecover(claims, survivor)
  if (ways.length === 0) return false
  const way = pick(random, ways)

  if (!(await writeLast(world, claims, survivor))) return false
  const files = claims.expected()

  if (way === 'recover') {
    // Start one more write for the power cut to interrupt. It may be lost, but earlier writes must survive.
    upload(programOf(laptop), 'interrupted', Buffer.from('interrupted')).catch(mayFailUnderFaults)
    await cluster.time.run(pick(random, [0, 30, 100, 250]) * random.unit())
  }

  cutPower(world, house, survivor)
  await cluster.startAll([survivor])
  await cluster.time.run(60_000)

  let reader = survivor
  let recovering: Promise<void>
  if (way === 'paper') {
    reader = await newMachine(world)
    recovering = restore(claims, reader, { holder: survivor })
  } else {
    recovering = recover(claims, survivor)
  }

  const failure = await runUntilDone(failureOf(recovering))
  const settleMs = way === 'paper' ? 0 : 30_000
  await cluster.time.run(settleMs)

  // `defect` says what is wrong, and is undefined if all is well.
  const findDefect = () => lackingOn(claims, reader, files, { hasSnapshots: true }).catch(sentenceOf)
  const defect = failure ?? (await runUntilDone(findDefect()))
  judged.check(survivorChecker, !defect, `on ${reader.name} (recovery method: ${way}): ${defect}`)

  // Count each pair of features that this run has tested together.
  claims.used.add('single survivor')
  for (const pair of pairsOf(claims.used)) judged.add(pair)
  return true
}

/** `recover` continues on the survivor itself. `paper` restores on a new machine, with the printed key. */
type Way = 'recover' | 'paper'

function waysToRecover(claims: ClaimsWorkload, survivor: Peer): Way[] {
  const { laptop, papers } = claims
  const hasPaper = papers.length > 0 && programOf(laptop).folderOf(folder)!.isPrivate

  const ways: Way[] = []
  if (canRead(claims, laptop, survivor)) ways.push('recover')
  if (hasPaper) ways.push('paper')
  return ways
}

/** Crashes all machines of the house. All but the survivor are gone for good. */
function cutPower({ cluster, faults, history, users }: World, house: readonly Peer[], survivor: Peer): void {
  history.event(`the power fails, and only ${survivor.name} comes back`)
  for (const peer of house) {
    if (peer !== survivor) faults.gone.add(peer)
    cluster.crash(peer, { power: true })
    users.abandon(peer)
  }
}

/** Writes on the laptop, and returns once the survivor must have the data. False if that cannot be guaranteed. */
async function writeLast({ cluster, random }: World, claims: ClaimsWorkload, survivor: Peer): Promise<boolean> {
  const { laptop, house, features } = claims
  const { voters } = programOf(laptop).components.records.votes.status()
  const isSurvivorVoting = features.use === 'bucket' && voters.includes(survivor.peer)

  if (isSurvivorVoting && voters.length > 2) {
    // Unplug the other machines, so that every majority includes the survivor.
    for (const peer of house) {
      if (peer !== laptop && peer !== survivor) cluster.fabric.unplugged.add(peer.machine)
    }
    cluster.fabric.changed()
    await cluster.time.run(20_000)
  }

  // The survivor votes only on bucket commits, so `isCommit` limits the edits to those that go through one.
  const edits = pick(random, [1, 2, 4])
  for (let count = 0; count < edits; count++) {
    await cluster.time.until(claims.edit(laptop, { isCommit: isSurvivorVoting }), 600_000)
  }

  // Writes that did not need the survivor's vote are guaranteed only once `wait` returns.
  try {
    if (!isSurvivorVoting) await cluster.time.until(programOf(laptop).peer.wait(), 600_000)
    return true
  } catch (error) {
    if (codeOf(error) === 'UNSETTLED' && features.friend === 'friend full') return false
    throw error
  }
}

async function recover({ house }: ClaimsWorkload, survivor: Peer): Promise<void> {
  const program = programOf(survivor)
  for (const { peer } of house) {
    if (peer !== survivor.peer) await program.peer.forget(peer)
  }

  await program.peer.recover({ acceptLoss: true })
  await reopen(survivor)
  await saveInBucket(program, 'after the recovery', Buffer.from('text'))
}

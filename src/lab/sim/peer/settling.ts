// After the faults have ended, a simulated cluster settles in rounds. This says how much time each round skips, and
// finds the signs that the cluster has not come to rest.

import { dayMs } from '../../../base/quantities.ts'
import { custodyTimes } from '../../../content/pins/custody/limits.ts'
import { times } from '../../../core/times.ts'
import { type Peer, programOf } from './program.ts'
import type { World } from './world.ts'

/** A round skips this much time, so that all hourly work becomes due. */
const roundSkipMs = 65 * 60_000
/** How long the cluster runs after each skip. */
export const roundRunMs = 22_000
export const roundsMax = 14
/**
 * The rounds that skip days, after which the groups of an interrupted add or a lost writer are released. They come
 * late, so that most runs end before versions expire.
 */
const longRounds = [7, 11]
/**
 * A machine that causes more simulator events per second is in a busy loop. An idle one stays below a tenth of this.
 */
const eventsPerSecondMax = 200

export function skipMsOf(round: number, world: World, members: readonly Peer[]): number {
  if (!longRounds.includes(round)) return roundSkipMs

  const longMs = times.folderAwayMs + dayMs
  // The last long round may skip further, because in a cluster with roles, expired content stays in custody for one
  // more retention period.
  return round === longRounds.at(-1) ? longMs + defaultCustodyMs(world, members) : longMs
}

/**
 * Extra time to skip if the founder is no longer an admin. Holders then ignore the retention period that the founder
 * set, and keep expired content for their default period.
 */
function defaultCustodyMs({ cluster }: World, members: readonly Peer[]): number {
  const founder = cluster.peers[0]!.peer
  const isDemoted = members.some((peer) => programOf(peer).components.ledger.roleOf(founder) !== 'admin')
  return isDemoted ? custodyTimes.folderMs : 0
}

/** A sentence for each member whose state differs from its earlier one. */
export function changesSince(
  world: World,
  members: readonly Peer[],
  earlierStates: ReadonlyMap<Peer, Set<string>>,
): string[] {
  const sentences: string[] = []
  for (const peer of members) {
    const [changed] = settledStateOf(world, peer).symmetricDifference(earlierStates.get(peer) ?? new Set())
    if (changed !== undefined) sentences.push(`${peer.name} has not settled; still changing: ${changed}`)
  }
  return sentences
}

/**
 * The state that must not change once the cluster has settled. It includes leaf blocks only. Manifests and inner
 * nodes come and go, because a member without free space fetches them to compute the content's size whenever it is
 * asked to hold that content.
 */
export function settledStateOf(world: World, peer: Peer): Set<string> {
  const { components, online, recordVersions } = programOf(peer)
  const leaves = leavesOn(world, peer)
  const folders = online.folders?.all().map(({ options, state }) => `${options.name} at ${state.root}`) ?? []
  return new Set([...leaves, ...folders, ...recordVersions, `the ledger at ${components.ledger.heads()}`])
}

function leavesOn(world: World, peer: Peer): string[] {
  const dags = world.pool?.dags
  if (!dags) return []

  const leaves = peer.disk.blocks.held().filter((cid) => dags.isLeaf(cid))
  return leaves.map((cid) => dags.nameOf(cid))
}

/** One sentence if a round has had more simulator events than idle machines cause, and otherwise none. */
export function busyLoopSentences(eventCount: number, peerCount: number): string[] {
  const eventsPerSecond = eventCount / (roundRunMs / 1000)
  const eventsPerSecondPerPeer = Math.round(eventsPerSecond / peerCount)
  if (eventsPerSecondPerPeer <= eventsPerSecondMax) return []
  return [`a worker is in a busy loop: ${eventsPerSecondPerPeer} events/s per machine`]
}

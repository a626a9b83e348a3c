// Computes the exposure of a group or pin: whether it survives the loss of given machines, and which obstacles prevent
// a proven copy elsewhere. Content on those machines is `proven` only if a surviving machine answers and has proven its
// copy; missing evidence makes it `unknown`. The evidence comes from the content's coordinator, the member that audits
// its copies. These are pure functions.

import type { PlaceInfo } from '../../../api/pins.ts'
import type { Obstacle } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'

/** In rising order of danger. Content that the lost machines do not store also counts as `proven`. */
export const levels = { proven: 0, unknown: 1, loss: 2 } as const
export type Level = (typeof levels)[keyof typeof levels]

export interface Exposure {
  level: Level
  obstacles: Obstacle[]
}

export interface Scenario {
  /** The machines that are assumed to be lost together. */
  targets: ReadonlySet<PeerId>
  /** Members that did not answer during this check, although they may not have been declared dead yet. */
  silent: ReadonlySet<PeerId>
  /**
   * The surviving members; set only if all of them are offline. Content without a coordinator's report then lists them
   * as its obstacles.
   */
  offline?: readonly PeerId[] | undefined
}

/** What is known about the copies of a group or whole pin. */
export interface CopyEvidence {
  /** The holders that the coordinator reports; undefined if it has not reported on the content's current revision. */
  holders: readonly { peer: PeerId; state: PlaceInfo['state'] }[] | undefined
  /** The coordinator has not seen the current revision yet. */
  isBehind: boolean
  /** Machines that added the content and may have kept a copy. Those copies are not audited. */
  keepers: readonly PeerId[]
  /** Other machines that may have some of its blocks. */
  involved: readonly PeerId[]
}

export const proven: Exposure = { level: levels.proven, obstacles: [] }

const reasons: Record<PlaceInfo['state'], Obstacle['reason']> = {
  // A holder with a proven copy is an obstacle only if it did not answer.
  held: 'offline',
  away: 'offline',
  fetching: 'copying',
  asked: 'copying',
  failing: 'unproven',
  full: 'full',
}

export function exposureOfCopies(evidence: CopyEvidence, scenario: Scenario): Exposure {
  const { holders, keepers, involved } = evidence
  const { targets, silent } = scenario
  if (!holders) return exposureWithoutReport(evidence, scenario)

  const survivors = holders.filter(({ peer }) => !targets.has(peer))
  const hasProvenCopy = survivors.some(({ peer, state }) => state === 'held' && !silent.has(peer))
  if (hasProvenCopy) return proven

  // No survivor has a proven copy. That matters only if the lost machines have some of the content. A holder that is
  // `full` had no room, and has none of it.
  const assigned = holders.filter(({ state }) => state !== 'full').map(({ peer }) => peer)
  const isOnLostMachine = [...assigned, ...keepers, ...involved].some((peer) => targets.has(peer))
  if (!isOnLostMachine) return proven

  const obstacles = survivors.map((holder) => obstacleOf(holder, scenario))
  const unaudited = keepers.filter((peer) => !targets.has(peer) && !assigned.includes(peer))
  for (const peerId of unaudited) obstacles.push({ reason: 'unproven', peerId })

  const mayHaveCopy = obstacles.some(({ reason }) => reason !== 'full')
  return { level: mayHaveCopy ? levels.unknown : levels.loss, obstacles }
}

/** Without a report from the coordinator, the content is known to be lost only if no member survives. */
function exposureWithoutReport({ isBehind }: CopyEvidence, { offline }: Scenario): Exposure {
  if (!offline) return { level: levels.unknown, obstacles: [{ reason: isBehind ? 'copying' : 'untracked' }] }
  if (offline.length === 0) return { level: levels.loss, obstacles: [] }

  return { level: levels.unknown, obstacles: offline.map((peerId) => ({ reason: 'offline', peerId })) }
}

/** Why a surviving holder does not count as a proven copy. */
function obstacleOf({ peer, state }: { peer: PeerId; state: PlaceInfo['state'] }, { silent }: Scenario): Obstacle {
  const isOffline = silent.has(peer) && state !== 'full'
  return { reason: isOffline ? 'offline' : reasons[state], peerId: peer }
}

/** Combines the exposures of content that needs all of its parts: the highest level, and all obstacles. */
export function worstOf(parts: readonly Exposure[]): Exposure {
  const level = parts.reduce<Level>((worst, { level }) => Math.max(worst, level) as Level, levels.proven)
  return { level, obstacles: distinct(parts.flatMap(({ obstacles }) => obstacles)) }
}

/**
 * Raises `unknown` to `loss` for a write made after `lastSeenMs`. Every other machine that could have a copy has been
 * offline since that time, so none can have received the write.
 */
export function levelOfWrite(level: Level, { atMs, lastSeenMs }: { atMs: number; lastSeenMs: number }): Level {
  return level === levels.unknown && atMs > lastSeenMs ? levels.loss : level
}

export function distinct(obstacles: readonly Obstacle[]): Obstacle[] {
  const byKey = new Map(obstacles.map((obstacle) => [`${obstacle.reason} ${obstacle.peerId}`, obstacle]))
  return [...byKey.values()]
}

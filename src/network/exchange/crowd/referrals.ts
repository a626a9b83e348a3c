// The seeder's part in a crowd. The "seeder" is the peer from which several others fetch the same blocks. It remembers
// who has asked for each block, and "refers" the next asker to one of them, the "helper", instead of sending the block
// again. An asker may "refuse" a helper, and report it as slow. This file does no I/O.
import { backOffMs } from '../../../base/backoff.ts'
import { Lru } from '../../../base/lru.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Referral, type Refusal, tagOf } from '../blocks-protocol.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

/** A peer that requests blocks from this seeder. */
interface Asker {
  /** The short hash of its peer ID, by which referrals and refusals name it. */
  readonly tag: number
  askedMs: number
  /** By tag, the time until which this peer refuses a helper. */
  readonly refused: Lru<number, number>
  /** The latest report that this peer has failed as a helper. */
  report: { by: Asker; untilMs: number; count: number } | undefined
  /** The helper that this peer has reported last. */
  reported: Asker | undefined
  /** Until then, its requests wait for others to overtake it. */
  givesWayUntilMs: number
}

/** A peer that has asked for a block, and so has it or will soon. */
interface Taker {
  readonly asker: Asker
  readonly atMs: number
  /** The number of helpers between it and the seeder. */
  depth: number
  helper: Taker | undefined
  /** How many peers were referred to it for this block. */
  followers: number
}

export class Referrals {
  readonly #askers = new Lru<PeerId, Asker>(crowdLimits.peersRemembered)
  readonly #takers = new Lru<string, Taker[]>(crowdLimits.blocksRemembered)

  /** Records that `peer` asks for a block. Returns undefined if the seeder has to send it. */
  refer(peer: PeerId, { key, sizeBytes }: { key: string; sizeBytes: number }, nowMs: number): Referral | undefined {
    const asker = this.#ensureAsker(peer)
    asker.askedMs = nowMs

    const isActive = (taker: Taker): boolean => nowMs - taker.asker.askedMs < crowdTimes.lingerMs
    const takers = this.#takers.peek(key)?.filter(isActive) ?? []
    const ownEntry = takers.find((taker) => taker.asker === asker)
    const helper = chooseHelper(takers, { asker, own: ownEntry, nowMs })
    const depth = helper ? helper.depth + 1 : 0

    if (ownEntry) {
      // The peer asks for this block again, for example after it has refused its helper.
      ownEntry.depth = depth
      ownEntry.helper = helper
    } else {
      takers.push({ asker, atMs: nowMs, depth, helper, followers: 0 })
    }
    this.#takers.set(key, takers.slice(-crowdLimits.takersMax))

    if (!helper) {
      letOvertake(takers[0]!, asker, nowMs)
      return undefined
    }

    helper.followers++
    return { tag: helper.asker.tag, depth, sizeBytes }
  }

  refuse(peer: PeerId, { tag, forMs, isSlow }: Refusal, nowMs: number): void {
    const asker = this.#ensureAsker(peer)
    asker.refused.set(tag, nowMs + Math.min(forMs, crowdTimes.refusal.mostMs))

    const helper = [...this.#askers.values()].find((candidate) => candidate.tag === tag)
    if (!helper || !isSlow || hasFailed(helper, nowMs)) return

    const count = (helper.report?.count ?? 0) + 1
    helper.report = { by: asker, untilMs: nowMs + backOffMs(count, crowdTimes.refusal), count }
    asker.reported = helper
  }

  /** How long the next request of `peer` should wait. */
  delayMs(peer: PeerId, nowMs: number): number {
    return Math.max(0, this.#ensureAsker(peer).givesWayUntilMs - nowMs)
  }

  #ensureAsker(peer: PeerId): Asker {
    const existingAsker = this.#askers.get(peer)
    if (existingAsker) return existingAsker

    const never = Number.NEGATIVE_INFINITY
    const refused = new Lru<number, number>(crowdLimits.takersMax)
    const asker = {
      tag: tagOf(peer),
      askedMs: never,
      refused,
      report: undefined,
      reported: undefined,
      givesWayUntilMs: never,
    }
    this.#askers.set(peer, asker)
    return asker
  }
}

/** Prefers the taker with the fewest followers, so that each fetcher uploads about one copy. */
function chooseHelper(
  takers: readonly Taker[],
  { asker, own, nowMs }: { asker: Asker; own: Taker | undefined; nowMs: number },
): Taker | undefined {
  const usable = takers.filter(
    (taker) => taker !== own && taker.depth < crowdLimits.depthMax && !refuses(asker, taker.asker, nowMs),
  )

  // Helpers answer in order. That cannot deadlock as long as each referral waits only for earlier ones, so a peer for
  // which others already wait must not get a new helper.
  if (own && own.followers > 0) return usable.find((taker) => taker === own.helper)

  return usable.sort((a, b) => a.followers - b.followers || a.depth - b.depth)[0]
}

function refuses({ refused }: Asker, helper: Asker, nowMs: number): boolean {
  if (hasFailed(helper, nowMs)) return true

  const refusedUntilMs = refused.peek(helper.tag)
  return refusedUntilMs !== undefined && refusedUntilMs > nowMs
}

/**
 * Whether a helper is currently reported as slow. Nobody is then referred to it, which spares the others the same
 * delay. Only each peer's latest report counts, or one peer could dissolve the crowd by reporting everybody.
 */
function hasFailed(helper: Asker, nowMs: number): boolean {
  const { report } = helper
  if (!report) return false

  const isReportersLatest = report.by.reported === helper
  return isReportersLatest && report.untilMs > nowMs
}

/**
 * Called when the seeder has to send a block to `asker`. If the first taker of that block has failed as a helper, the
 * seeder is sending every block twice: to that peer, which is ahead, and to the others. So that peer's requests are
 * delayed by as long as it is ahead. The others then overtake it, and can serve it.
 */
function letOvertake(firstTaker: Taker, asker: Asker, nowMs: number): void {
  const { mostMs, everyMs } = crowdTimes.giveWay
  const leader = firstTaker.asker
  if (leader === asker || !hasFailed(leader, nowMs)) return

  const gaveWayRecently = nowMs - leader.givesWayUntilMs < everyMs
  if (gaveWayRecently) return

  const leadMs = nowMs - firstTaker.atMs
  leader.givesWayUntilMs = nowMs + Math.min(leadMs + crowdTimes.slackMs, mostMs)
}

// The seeder's part in a crowd: remembers who has asked for each block, and decides to whom the next asker is referred.
// It does no I/O.
import { backOffMs } from '../../../base/backoff.ts'
import { Lru } from '../../../base/lru.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Referral, type Refusal, tagOf } from '../blocks-protocol.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

interface Asker {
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
    const asker = this.#asker(peer)
    asker.askedMs = nowMs

    const takers = this.#takers.peek(key)?.filter((one) => nowMs - one.asker.askedMs < crowdTimes.lingerMs) ?? []
    const own = takers.find((one) => one.asker === asker)
    const helper = chooseHelper(takers, { asker, own, nowMs })
    const depth = helper ? helper.depth + 1 : 0

    if (own) Object.assign(own, { depth, helper })
    else takers.push({ asker, atMs: nowMs, depth, helper, followers: 0 })
    this.#takers.set(key, takers.slice(-crowdLimits.takersMax))

    if (!helper) return void letOvertake(takers[0]!, asker, nowMs)
    helper.followers++
    return { tag: helper.asker.tag, depth, sizeBytes }
  }

  refuse(peer: PeerId, { tag, forMs, isSlow }: Refusal, nowMs: number): void {
    const asker = this.#asker(peer)
    asker.refused.set(tag, nowMs + Math.min(forMs, crowdTimes.refusal.mostMs))

    const helper = [...this.#askers.values()].find((one) => one.tag === tag)
    if (!helper || !isSlow || hasFailed(helper, nowMs)) return

    const count = (helper.report?.count ?? 0) + 1
    helper.report = { by: asker, untilMs: nowMs + backOffMs(count, crowdTimes.refusal), count }
    asker.reported = helper
  }

  /** How long the next request of `peer` should wait. */
  delayMs(peer: PeerId, nowMs: number): number {
    return Math.max(0, this.#asker(peer).givesWayUntilMs - nowMs)
  }

  #asker(peer: PeerId): Asker {
    const known = this.#askers.get(peer)
    if (known) return known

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
    (one) => one !== own && one.depth < crowdLimits.depthMax && !refuses(asker, one.asker, nowMs),
  )

  // Helpers answer in order. That cannot deadlock as long as each referral waits only for earlier ones, so a peer for
  // which others already wait must not get a new helper.
  if (own && own.followers > 0) return usable.find((one) => one === own.helper)

  return usable.sort((a, b) => a.followers - b.followers || a.depth - b.depth)[0]
}

function refuses({ refused }: Asker, helper: Asker, nowMs: number): boolean {
  return hasFailed(helper, nowMs) || (refused.peek(helper.tag) ?? nowMs) > nowMs
}

/** A report spares everybody the same delay. Only each peer's latest counts, or one peer could dissolve the crowd. */
function hasFailed(helper: Asker, nowMs: number): boolean {
  return helper.report?.by.reported === helper && helper.report.untilMs > nowMs
}

/**
 * A fetcher that is ahead of the others but cannot pass blocks on makes the seeder send every block twice. It waits for
 * as long as it is ahead, and is then served by the others.
 */
function letOvertake({ asker: first, atMs }: Taker, asker: Asker, nowMs: number): void {
  const { mostMs, everyMs } = crowdTimes.giveWay
  const isInTheWay = first !== asker && hasFailed(first, nowMs)
  if (!isInTheWay || nowMs - first.givesWayUntilMs < everyMs) return

  first.givesWayUntilMs = nowMs + Math.min(nowMs - atMs + crowdTimes.slackMs, mostMs)
}

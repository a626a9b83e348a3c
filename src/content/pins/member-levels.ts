// Asks members for their *level*, the number that says which features their version of potluck supports (upgrades.ts),
// and caches the answers in a local table. Level 0 means unknown, or a version without groups.
import { withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { groupTimes } from './groups/limits.ts'
import type { PinClient } from './peers.ts'
import type { PinsDeps } from './ports.ts'
import type { Presence } from './presence.ts'

/** The key prefix of a member's level record, and of the local row that caches it. */
export const levelPrefix = 'level/'

export type MemberLevelsDeps = Pick<
  PinsDeps,
  'membership' | 'records' | 'table' | 'readableTable' | 'clock' | 'log'
> & {
  presence: Presence
  peers: PinClient
}

export class MemberLevels {
  readonly #deps: MemberLevelsDeps
  /** Members that answered without a level, as versions without groups do, with their incarnation at the time. */
  readonly outdated = new Map<PeerId, number>()
  /** Members that have answered, with their incarnation at the time. */
  readonly answered = new Map<PeerId, number>()

  constructor(deps: MemberLevelsDeps) {
    this.#deps = deps
  }

  cached(peer: PeerId): number {
    return levelOf(this.#deps.table.get(levelPrefix + peer))
  }

  /**
   * A peer runs two instances of the pins, one for unencrypted and one for encrypted content. The second may never have
   * met a member, so it can also read the cache of the first. In the first instance, this returns 0.
   */
  cachedByOtherInstance(peer: PeerId): number {
    return levelOf(this.#deps.readableTable?.get(levelPrefix + peer))
  }

  /** The other members whose cached level is lower than `level`, or unknown. */
  below(level: number): Member[] {
    const { membership } = this.#deps
    const others = membership.members().filter(({ peer, state }) => state !== 'left' && peer !== membership.self)
    return others.filter(({ peer }) => this.cached(peer) < level)
  }

  /** Repeats `ask` briefly, because a member that has just connected refuses requests until its handshake ends. */
  async askPatiently(member: Member, signal: AbortSignal | undefined): Promise<void> {
    const { presence, clock } = this.#deps
    const untilMs = clock.monotonicMs() + groupTimes.handshakeMs

    for (;;) {
      const hasResult = await this.ask(member, signal)
      if (hasResult || !presence.seesPeer(member.peer) || clock.monotonicMs() >= untilMs) return

      await sleep(clock, groupTimes.handshakeMs / 20, signal)
    }
  }

  /**
   * Asks a member for its level, or else reads its record. Returns false if neither gave a result. With `awaitsOnline`,
   * the record of an online member is not read.
   */
  async ask(
    { peer, incarnation }: Member,
    signal: AbortSignal | undefined,
    { awaitsOnline = false } = {},
  ): Promise<boolean> {
    const { peers, presence, records, table } = this.#deps

    // The request `used` asks for a member's used space, and the answer also has its level.
    const askMember = (signal: AbortSignal) => peers.ask(peer, { kind: 'used' }, 'noted', { signal })
    const answer = presence.seesPeer(peer) ? await this.#probe(peer, askMember, signal) : undefined
    if (!answer && awaitsOnline && presence.seesPeer(peer)) return false

    let level = answer?.level ?? 0
    if (!answer) {
      const readRecord = (signal: AbortSignal) => records.get(levelPrefix + peer, { signal })
      const record = acceptPartial(await this.#probe(peer, readRecord, signal))
      for (const { value } of record?.siblings ?? []) level = Math.max(level, levelOf(value))
    }
    signal?.throwIfAborted()

    // Cache the result. An answer without a level comes from a version that does not support groups.
    if (level > 0) {
      this.outdated.delete(peer)
      if (level !== this.cached(peer)) await table.write([{ put: levelPrefix + peer, value: Uint8Array.of(level) }])
    } else if (answer) {
      this.outdated.set(peer, incarnation)
    }

    if (answer) this.answered.set(peer, incarnation)
    return level > 0 || answer !== undefined
  }

  /** Runs a request for a member's level under a time limit. A failure is logged, and gives undefined. */
  #probe<T>(
    peer: PeerId,
    request: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T | undefined> {
    const { clock, log } = this.#deps
    const what = `asking which version of potluck ${peer} runs`
    const asking = withDeadline(clock, groupTimes.probeMs, what, request, { signal })
    return asking.catch(logged(log, 'ask a member for its version', signal))
  }
}

export function levelOf(value: Uint8Array | undefined): number {
  return value?.[0] ?? 0
}

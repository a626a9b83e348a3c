// Which members want to hear of the writes that this peer issues. Each member reports the prefixes that it watches
// (watch-reports.ts). One that has not is assumed to watch everything.

import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { RecentWrite, Watched } from './messages.ts'
import type { Replica } from './replica.ts'

/** The members that can receive gossip now. Storage machines lack the key for it. */
export function listeningMembers(membership: Membership): Member[] {
  const storage = membership.view().members.filter(({ isStorage }) => isStorage)
  const isExcluded = (peer: PeerId): boolean =>
    peer === membership.self || storage.some((member) => member.peer === peer)
  return membership
    .members()
    .filter(({ peer, state, liveness }) => state !== 'left' && liveness !== 'dead' && !isExcluded(peer))
}

export class Audience {
  readonly #membership: Membership
  readonly #replica: Replica
  readonly #clock: Clock
  readonly #watched = new Map<PeerId, Watched>()
  /** For single keys, the members that await a change, each with the time at which that ends. */
  readonly #awaited = new Lru<string, Map<PeerId, number>>(recordLimits.newsWaiting)
  /** When the latest keys were written, for members whose report of a new watch is still on its way. */
  readonly #writtenAtMs = new Lru<string, number>(recordLimits.perMessage)
  /** The time of the newest write that `#writtenAtMs` has dropped. */
  #forgottenAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: { membership: Membership; replica: Replica; clock: Clock }) {
    this.#replica = deps.replica
    this.#membership = deps.membership
    this.#clock = deps.clock
  }

  /** Records a member's report, unless a later one has overtaken it. */
  learn(peer: PeerId, watched: Watched): void {
    const previous = this.#watched.get(peer)
    // `run` identifies the member's process, and `revision` orders the reports of one process.
    if (previous?.run === watched.run && previous.revision > watched.revision) return
    this.#watched.set(peer, watched)
  }

  hasReported(peer: PeerId): boolean {
    return this.#watched.has(peer)
  }

  /** Includes a member in the audience of one key for `recordTimes.awaitedMs`. */
  addBriefly(peer: PeerId, key: string): void {
    const untilMs = this.#clock.monotonicMs() + recordTimes.awaitedMs
    const peers = this.#awaited.get(key) ?? new Map()
    this.#awaited.set(key, peers.set(peer, untilMs))
  }

  /** Records that a key was written, and returns the members that want to hear of it. */
  noteWrite(key: string): PeerId[] {
    const nowMs = this.#clock.monotonicMs()
    const evicted = this.#writtenAtMs.set(key, nowMs)
    for (const [, atMs] of evicted) this.#forgottenAtMs = atMs

    const awaited = this.#awaited.peek(key)
    const wants = (peer: PeerId): boolean => {
      const awaitedUntilMs = awaited?.get(peer)
      if (awaitedUntilMs !== undefined && awaitedUntilMs > nowMs) return true

      const watched = this.#watched.get(peer)
      return !watched || watched.prefixes.some((prefix) => key.startsWith(prefix))
    }
    return listeningMembers(this.#membership)
      .map(({ peer }) => peer)
      .filter(wants)
  }

  /** The keys under the prefixes that were written in the last `withinMs`. `more`: others may have been forgotten. */
  recent(prefixes: readonly string[], withinMs: number): { recent: RecentWrite[]; more: boolean } {
    const nowMs = this.#clock.monotonicMs()
    const recent: RecentWrite[] = []
    let roomBytes = recordLimits.bytesPerMessage

    for (const [key, atMs] of this.#writtenAtMs) {
      const ageMs = Math.floor(nowMs - atMs)
      if (ageMs > withinMs || !prefixes.some((prefix) => key.startsWith(prefix))) continue

      const stored = this.#replica.bytesOf(key)
      const set = stored && stored.byteLength <= roomBytes ? stored : null
      roomBytes -= set?.byteLength ?? 0
      recent.push({ key, ageMs, set })
    }
    return { recent, more: prefixes.length > 0 && nowMs - this.#forgottenAtMs <= withinMs }
  }
}

// Describes each member by combining its signed claim with what this peer has observed: liveness, latency and problems.
// The list of all members is cached.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { ClaimEntry } from './claim.ts'
import type { Diagnosis } from './diagnosis.ts'
import type { MemberList } from './member-list.ts'
import type { Probing } from './probing.ts'

interface MemberCacheDeps {
  self: PeerId
  memberList: MemberList
  probing: Probing
  diagnosis: Diagnosis
}

export class MemberCache {
  readonly #deps: MemberCacheDeps
  #members: ReadonlyMap<PeerId, Member> | undefined
  /** The location of another machine with this peer's identity, as it was known when `#members` was built. */
  #duplicate: string | undefined

  constructor(deps: MemberCacheDeps) {
    this.#deps = deps
  }

  /** Call whenever anything changes that `describe` reads. */
  invalidate(): void {
    this.#members = undefined
  }

  all(): Member[] {
    const { memberList } = this.#deps

    // The knowledge of a duplicate expires without any event, so check here whether the cache is stale.
    const { duplicate } = memberList
    if (duplicate !== this.#duplicate) this.invalidate()
    this.#duplicate = duplicate

    this.#members ??= new Map(memberList.claims().map((entry) => [entry.peer, this.describe(entry)]))
    return [...this.#members.values()]
  }

  /** Describes one member, without using the cache. */
  describe({ peer, claim }: ClaimEntry): Member {
    const { self, probing, diagnosis } = this.#deps
    const trouble = diagnosis.troubleOf(peer)
    if (peer === self) return { ...claim, liveness: 'alive', trouble }

    // Members that have left are not monitored, and count as dead.
    const liveness = probing.livenessOf(peer) ?? 'dead'
    return { ...claim, liveness, latencyMs: probing.latencyOf(peer), trouble }
  }
}

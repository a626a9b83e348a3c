// The queue of updates that are piggybacked on probes: liveness opinions and member list entries. Each is sent O(log n)
// times for n members, which reaches all of them with high probability (SWIM). A probe carries a limited number of
// bytes, so a member's traffic does not depend on the size of the cluster.
//
// Delivery is best-effort. Lost entries are recovered when members compare their lists.

import type { PeerId } from '../../core/peer.ts'
import type { Entry } from './claim.ts'
import { memberLimits } from './limits.ts'
import { type Opinion, type Rumour, sizeOf } from './messages.ts'

interface Carried {
  about: PeerId
  /** The incarnation that an opinion refers to; undefined for an entry. */
  incarnation: number | undefined
  rumour: Rumour
  sizeBytes: number
  sent: number
}

export class Rumours {
  readonly #carried = new Map<string, Carried>()
  /** The same updates, grouped by how often they have been sent. */
  readonly #bySendCount: Map<string, Carried>[] = []

  get size(): number {
    return this.#carried.size
  }

  addOpinion(opinion: Opinion): void {
    const { peer, incarnation, liveness, from } = opinion
    // One report of a death is enough. Suspicions are kept per accuser, since their number matters.
    const key = liveness === 'dead' ? `${peer}/dead` : `${peer}/${from}`
    this.#add(key, { about: peer, incarnation, rumour: opinion, sizeBytes: sizeOf(opinion), sent: 0 })
  }

  addEntry(entry: Entry): void {
    // The entry supersedes opinions about earlier incarnations of its peer.
    for (const [key, { about, incarnation }] of this.#carried) {
      if (about !== entry.peer || incarnation === undefined) continue
      if (entry.kind === 'forgotten' || incarnation < entry.claim.incarnation) this.#delete(key)
    }

    const sizeBytes = entry.bytes.byteLength + 3
    if (sizeBytes > memberLimits.rumourBytesMax) return
    this.#add(entry.peer, { about: entry.peer, incarnation: undefined, rumour: entry.bytes, sizeBytes, sent: 0 })
  }

  /** The updates for the next message, least often sent first. `living` is the number of live members. */
  pick(living: number): Rumour[] {
    const sendsMax = memberLimits.rumourRounds * Math.ceil(Math.log2(living + 1))
    const picked = this.#leastSent()

    for (const [key, carried] of picked) {
      this.#delete(key)
      const sent = carried.sent + 1
      if (sent < sendsMax) this.#add(key, { ...carried, sent })
    }

    return picked.map(([, { rumour }]) => rumour)
  }

  #leastSent(): [string, Carried][] {
    const picked: [string, Carried][] = []
    let room = memberLimits.rumourBytesMax

    for (const level of this.#bySendCount) {
      for (const [key, carried] of level) {
        // An update that does not fit keeps its place for the next message.
        if (carried.sizeBytes > room) return picked

        room -= carried.sizeBytes
        picked.push([key, carried])
      }
    }
    return picked
  }

  #add(key: string, carried: Carried): void {
    this.#delete(key)

    this.#carried.set(key, carried)
    this.#bySendCount[carried.sent] ??= new Map()
    this.#bySendCount[carried.sent]!.set(key, carried)

    if (this.#carried.size > memberLimits.rumoursMax) this.#dropMostSent()
  }

  #dropMostSent(): void {
    const mostSent = this.#bySendCount.findLast(({ size }) => size > 0)!
    const [key] = mostSent.keys()
    this.#delete(key!)
  }

  #delete(key: string): void {
    const carried = this.#carried.get(key)
    if (!carried) return

    this.#carried.delete(key)
    this.#bySendCount[carried.sent]!.delete(key)
  }
}

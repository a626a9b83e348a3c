// The queue of updates ("rumours") that are piggybacked on probes. An update is either an "opinion", which reports a
// member as suspect or dead, or an entry of the member list. Each is sent O(log n) times for n members, which reaches
// all of them with high probability (SWIM). A probe carries a limited number of bytes, so a member's traffic does not
// depend on the size of the cluster.
//
// Delivery is best-effort. Lost entries are recovered when members compare their lists.

import type { PeerId } from '../../core/peer.ts'
import type { Entry } from './claim.ts'
import { memberLimits } from './limits.ts'
import { type Opinion, type Rumour, sizeOf } from './messages.ts'

interface QueuedUpdate {
  about: PeerId
  /** For an opinion, the version of the member's entry that it refers to. Undefined for an entry. */
  incarnation: number | undefined
  rumour: Rumour
  sizeBytes: number
  /** How often it has been sent. */
  sent: number
}

export class Rumours {
  readonly #updates = new Map<string, QueuedUpdate>()
  /** The same updates, grouped by how often they have been sent. */
  readonly #bySendCount: Map<string, QueuedUpdate>[] = []

  get size(): number {
    return this.#updates.size
  }

  addOpinion(opinion: Opinion): void {
    const { peer, incarnation, liveness, from } = opinion
    // One report of a death is enough. Suspicions are kept per accuser, since their number matters.
    const key = liveness === 'dead' ? `${peer}/dead` : `${peer}/${from}`
    this.#add(key, { about: peer, incarnation, rumour: opinion, sizeBytes: sizeOf(opinion), sent: 0 })
  }

  addEntry(entry: Entry): void {
    // The entry supersedes opinions about earlier incarnations of its peer.
    for (const [key, { about, incarnation }] of this.#updates) {
      if (about !== entry.peer || incarnation === undefined) continue
      if (entry.kind === 'forgotten' || incarnation < entry.claim.incarnation) this.#delete(key)
    }

    const cborHeaderBytes = 3
    const sizeBytes = entry.bytes.byteLength + cborHeaderBytes
    if (sizeBytes > memberLimits.rumourBytesMax) return
    this.#add(entry.peer, { about: entry.peer, incarnation: undefined, rumour: entry.bytes, sizeBytes, sent: 0 })
  }

  /** The updates for the next message, least often sent first. `living` is the number of live members. */
  pick(living: number): Rumour[] {
    const sendsMax = memberLimits.rumourRounds * Math.ceil(Math.log2(living + 1))
    const picked = this.#leastSent()

    for (const [key, update] of picked) {
      this.#delete(key)
      const sendCount = update.sent + 1
      if (sendCount < sendsMax) this.#add(key, { ...update, sent: sendCount })
    }

    return picked.map(([, { rumour }]) => rumour)
  }

  #leastSent(): [string, QueuedUpdate][] {
    const picked: [string, QueuedUpdate][] = []
    let roomBytes = memberLimits.rumourBytesMax

    for (const group of this.#bySendCount) {
      for (const [key, update] of group) {
        // An update that does not fit keeps its place for the next message.
        if (update.sizeBytes > roomBytes) return picked

        roomBytes -= update.sizeBytes
        picked.push([key, update])
      }
    }
    return picked
  }

  #add(key: string, update: QueuedUpdate): void {
    this.#delete(key)

    this.#updates.set(key, update)
    this.#bySendCount[update.sent] ??= new Map()
    this.#bySendCount[update.sent]!.set(key, update)

    if (this.#updates.size > memberLimits.rumoursMax) this.#dropMostSent()
  }

  #dropMostSent(): void {
    const mostSent = this.#bySendCount.findLast(({ size }) => size > 0)!
    const [key] = mostSent.keys()
    this.#delete(key!)
  }

  #delete(key: string): void {
    const update = this.#updates.get(key)
    if (!update) return

    this.#updates.delete(key)
    this.#bySendCount[update.sent]!.delete(key)
  }
}

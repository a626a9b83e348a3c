// The failure detector's suspicions, which come from this peer's failed probes and from the opinions of other members.
// A suspect that is not heard from before its suspicion ends is declared dead.
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { DetectorAction } from './detector-events.ts'
import type { DetectorTiming } from './detector-timing.ts'
import { memberLimits, memberTimes } from './limits.ts'
import type { Opinion } from './messages.ts'
import { confirmationsWanted, type Suspicion, suspicionMs } from './suspicion.ts'
import type { Watched, WatchedMembers } from './watched-members.ts'

interface OpinionsDeps {
  self: PeerId
  timing: DetectorTiming
  members: WatchedMembers
  act: (action: DetectorAction) => void
}

export class Opinions {
  ownIncarnation = 0
  readonly #self: PeerId
  readonly #timing: DetectorTiming
  readonly #members: WatchedMembers
  readonly #act: OpinionsDeps['act']
  /** The highest incarnation of this peer that was suspected. */
  #suspectedIncarnation = -1

  constructor({ self, timing, members, act }: OpinionsDeps) {
    this.#self = self
    this.#timing = timing
    this.#members = members
    this.#act = act
  }

  suspectAfterFailedProbe(peer: PeerId): void {
    const incarnation = this.#members.get(peer)?.incarnation ?? 0
    this.#suspect({ peer, incarnation, liveness: 'suspect', from: this.#self })
  }

  /** Handles a gossiped opinion. In the grace period after a sleep, only one about this peer itself counts. */
  receive(opinion: Opinion, { isInGrace }: { isInGrace: boolean }): void {
    const { peer, incarnation, liveness, from } = opinion
    if (peer === this.#self) {
      this.#onAccused(incarnation)
      return
    }

    const watched = this.#members.get(peer)
    // Accept an opinion only about the member's current incarnation. Opinions are unsigned, and the member could not
    // refute one about an incarnation that it never claimed.
    if (!watched || incarnation !== watched.incarnation || watched.liveness === 'dead') return
    if (from === this.#self || isInGrace) return

    // A report of a death counts only as a suspicion if the member was just heard, or if lag may explain it.
    const wasHeard = this.#timing.awakeMs - watched.heardMs < 2 * memberTimes.probeEveryMs
    if (liveness === 'suspect' || wasHeard || this.#timing.lagOf(watched) > 0) {
      this.#suspect({ ...opinion, liveness: 'suspect' })
      return
    }

    recordAccusation(watched, incarnation, from)
    this.#members.setLiveness(peer, watched, 'dead')
    this.#act({ kind: 'spread', opinion, urgent: false })
  }

  /** Handles another member's opinion that this peer is suspect or dead. */
  #onAccused(incarnation: number): void {
    // Refute only a suspicion of our current incarnation. A higher incarnation is either forged, or dates from before
    // our disk was lost. member-list.ts handles the second case when our old signed claim arrives.
    if (incarnation !== this.ownIncarnation) return

    // We may really have been slow, so raise the local health multiplier, but only once per incarnation.
    if (incarnation > this.#suspectedIncarnation) this.#timing.adjustHealthPenalty(1)
    this.#suspectedIncarnation = Math.max(this.#suspectedIncarnation, incarnation)

    this.#act({ kind: 'refute', incarnation })
  }

  /** Begins a suspicion of a live member, or adds an accuser to a running one. Spreads the opinion if it did either. */
  #suspect(opinion: Opinion): void {
    const { peer, incarnation, from } = opinion
    const watched = this.#members.get(peer)
    if (!watched || watched.liveness === 'dead') return

    const isNew = recordAccusation(watched, incarnation, from)
    if (watched.liveness === 'alive') {
      // Ignore a repeated accusation that direct contact has since disproved, unless our own probe failed.
      const isRepeatedGossip = !isNew && from !== this.#self
      if (isRepeatedGossip) return
      this.#beginSuspicion(peer, watched, from)
    } else {
      const isCounted = addConfirmation(watched.suspicion!, from)
      if (!isCounted) return
    }

    // A broadcast costs every member time, so a suspicion that lag may explain travels only with the probes.
    const urgent = from === this.#self && this.#timing.lagOf(watched) === 0
    this.#act({ kind: 'spread', opinion, urgent })
  }

  #beginSuspicion(peer: PeerId, watched: Watched, accuser: PeerId): void {
    const accusers = new Set([accuser])
    watched.suspicion = { startMs: this.#timing.awakeMs, accusers, wanted: confirmationsWanted(this.#members.living) }
    this.#members.setLiveness(peer, watched, 'suspect')
  }

  /** Gives every suspect its full time again. */
  restartSuspicions(): void {
    for (const peer of this.#members.peers()) {
      const { suspicion } = this.#members.get(peer)!
      if (suspicion) suspicion.startMs = this.#timing.awakeMs
    }
  }

  nextDeadlineMs(): number {
    let soonestMs = Number.POSITIVE_INFINITY
    for (const peer of this.#members.suspects) {
      const endMs = this.#endOfSuspicion(this.#members.get(peer))
      soonestMs = Math.min(soonestMs, endMs)
    }
    return soonestMs
  }

  expireSuspicions(): void {
    for (const peer of [...this.#members.suspects]) {
      const watched = this.#members.get(peer)!
      if (this.#endOfSuspicion(watched) > this.#timing.awakeMs) continue

      const urgent = watched.knownAccusers.has(this.#self)
      this.#members.setLiveness(peer, watched, 'dead')

      const opinion: Opinion = { peer, incarnation: watched.accusedIncarnation, liveness: 'dead', from: this.#self }
      this.#act({ kind: 'spread', opinion, urgent })
    }
  }

  #endOfSuspicion(watched: Watched | undefined): number {
    const { suspicion } = watched ?? {}
    if (!suspicion) return Number.POSITIVE_INFINITY

    const allowanceMs = memberLimits.lagsPerSuspicion * this.#timing.lagOf(watched)
    return suspicion.startMs + suspicionMs(suspicion, this.#members.living) + allowanceMs
  }
}

/** Records an accusation. True if it is this accuser's first about this incarnation. */
function recordAccusation(watched: Watched, incarnation: number, from: PeerId): boolean {
  if (incarnation > watched.accusedIncarnation) {
    watched.accusedIncarnation = incarnation
    watched.knownAccusers.clear()
  }

  const isNew = !watched.knownAccusers.has(from)
  if (watched.knownAccusers.size < limits.membersMax) watched.knownAccusers.add(from)
  return isNew
}

/** Adds an accuser to a suspicion. False if it is listed already, or the suspicion has all the accusers that count. */
function addConfirmation(suspicion: Suspicion, accuser: PeerId): boolean {
  // The first accuser is not a confirmation.
  const confirmations = suspicion.accusers.size - 1
  if (suspicion.accusers.has(accuser) || confirmations >= suspicion.wanted) return false

  suspicion.accusers = new Set([...suspicion.accusers, accuser])
  return true
}

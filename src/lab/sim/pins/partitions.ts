// Watches how a simulated cluster is split into *sides*, the groups of members that reach one another. Counts long
// absences from the majority, and checks that a minority records no new holders.

import type { Pin } from '../../../content/pins/pin.ts'
import { graceMs, type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'

/** By CID, the pins whose records a member owns. */
type PinsKnownTo = (peer: Peer) => Map<string, Pin>

/** Members that reach one another, and are at most half of the cluster. */
interface Minority {
  /** The time by which these members must have detected that they are cut off. */
  detectedByMs: number
  /** The holders that these members' pin records list, as `holder of CID`. */
  recorded: Set<string>
}

export const isolationChecker = 'an isolated peer names no new holders'
/** Time to detect a partition. A member that has just started or woken distrusts its measurements, and needs longer. */
const noticeMs = 20_000
const noticeAfterStartMs = 60_000
/** An absence is counted this much early, since the other members measure from their last contact with the peer. */
const absenceMarginMs = 5_000

/** Notes when a member is away from the majority for longer than the grace period. */
export class LongAbsences {
  /** Lists a member once for each such absence. */
  readonly peers: Peer[] = []
  readonly #stage: Stage
  readonly #ongoing = new Map<Peer, { sinceMs: number; isCounted: boolean }>()

  constructor(stage: Stage) {
    this.#stage = stage
  }

  observe(sides: readonly Peer[][]): void {
    const { cluster, ledger } = this.#stage
    const { nowMs } = cluster.time
    const members = ledger.members()
    const majority = sides.find((side) => 2 * side.length > members.length) ?? []

    for (const peer of members) {
      const absence = this.#ongoing.get(peer) ?? { sinceMs: nowMs, isCounted: false }
      const isLong = nowMs - absence.sinceMs >= graceMs - absenceMarginMs
      if (isLong && !absence.isCounted) {
        absence.isCounted = true
        this.peers.push(peer)
      }

      if (majority.includes(peer)) this.#ongoing.delete(peer)
      else this.#ongoing.set(peer, absence)
    }
  }
}

/** Checks that a minority records no new holders once it has had time to detect that it is cut off. */
export class IsolationCheck {
  readonly #stage: Stage
  /** Since when each program has been running and awake. */
  #upSinceMs = new Map<PeerProgram, number>()
  /** By the names of their members. */
  #minorities = new Map<string, Minority>()
  readonly #pinsKnownTo: PinsKnownTo

  constructor(stage: Stage, pinsKnownTo: PinsKnownTo) {
    this.#stage = stage
    this.#pinsKnownTo = pinsKnownTo
  }

  observe(awake: readonly Peer[], sides: readonly Peer[][]): void {
    const { nowMs } = this.#stage.cluster.time
    this.#upSinceMs = new Map(awake.map(programOf).map((program) => [program, this.#upSinceMs.get(program) ?? nowMs]))

    const before = this.#minorities
    this.#minorities = new Map()
    for (const side of sides) {
      const isMajority = side.some((peer) => 2 * side.length > memberCountKnownTo(peer))
      if (!isMajority) this.#checkMinority(side, before)
    }
  }

  /** `before`: the minorities after the previous step. */
  #checkMinority(side: readonly Peer[], before: ReadonlyMap<string, Minority>): void {
    const { cluster, judged } = this.#stage
    const { nowMs } = cluster.time
    const name = side.map((peer) => peer.name).join(' ')
    const lastStartMs = Math.max(...side.map((peer) => this.#upSinceMs.get(programOf(peer))!))
    const recorded = holdersRecordedBy(side, this.#pinsKnownTo)

    // If a member of this side has started or woken in this very step, the side counts as a new minority.
    const earlier = lastStartMs === nowMs ? undefined : before.get(name)
    if (!earlier) {
      const hasStartedRecently = nowMs - lastStartMs < noticeAfterStartMs
      const detectionMs = hasStartedRecently ? noticeAfterStartMs : noticeMs
      this.#minorities.set(name, { detectedByMs: nowMs + detectionMs, recorded })
      return
    }

    if (nowMs > earlier.detectedByMs) {
      const [added] = recorded.difference(earlier.recorded)
      judged.check(isolationChecker, !added, `${name} recorded ${added} while isolated`)
    }
    this.#minorities.set(name, { detectedByMs: earlier.detectedByMs, recorded })
  }
}

function memberCountKnownTo(peer: Peer): number {
  return programOf(peer).components.members.view().members.length
}

function holdersRecordedBy(side: readonly Peer[], pinsKnownTo: PinsKnownTo): Set<string> {
  const recorded = new Set<string>()
  for (const peer of side) {
    for (const { cid, holders } of pinsKnownTo(peer).values()) {
      for (const holder of holders) recorded.add(`${holder} as a holder of ${cid}`)
    }
  }
  return recorded
}

/** Groups peers into connected components. A link counts if it works in either direction. */
export function sidesOf({ cluster: { fabric } }: Stage, peers: Peer[]): Peer[][] {
  const areLinked = (a: Peer, b: Peer): boolean =>
    fabric.reaches(a.machine, b.machine) || fabric.reaches(b.machine, a.machine)
  const unassignedPeers = new Set(peers)
  const sides: Peer[][] = []

  for (const first of unassignedPeers) {
    unassignedPeers.delete(first)
    const side = [first]
    // This loop also visits the peers that it appends.
    for (const peer of side) {
      const neighbors = [...unassignedPeers].filter((other) => areLinked(peer, other))
      for (const neighbor of neighbors) unassignedPeers.delete(neighbor)
      side.push(...neighbors)
    }
    sides.push(side)
  }
  return sides
}

// The failure detector's probes. A probe first pings a member directly, and then asks other members (helpers) to try.
// If neither reaches the member in time, the member is suspected.
import type { PeerId } from '../../core/peer.ts'
import type { DetectorAction, DetectorEvent } from './detector-events.ts'
import type { DetectorTiming } from './detector-timing.ts'
import { memberLimits, memberTimes } from './limits.ts'
import type { Opinions } from './opinions.ts'
import type { ProbeOrder } from './probe-order.ts'
import type { WatchedMembers } from './watched-members.ts'

interface Probe {
  /** Identifies the probe in events and actions. */
  number: number
  peer: PeerId
  phase: 'direct' | 'indirect'
  startMs: number
  deadlineMs: number
  isDialing: boolean
  isUnreachable: boolean
  helpers: number
  /** The number of helpers that answered that they could not reach the member either. */
  nacks: number
  /** The number of helpers that did not answer. */
  silences: number
}

interface ProbesDeps {
  order: ProbeOrder
  timing: DetectorTiming
  members: WatchedMembers
  opinions: Opinions
  act: (action: DetectorAction) => void
}

export class Probes {
  readonly #order: ProbeOrder
  readonly #timing: DetectorTiming
  readonly #members: WatchedMembers
  readonly #opinions: Opinions
  readonly #act: ProbesDeps['act']
  readonly #probes = new Map<number, Probe>()
  #nextProbeNumber = 1

  constructor({ order, timing, members, opinions, act }: ProbesDeps) {
    this.#order = order
    this.#timing = timing
    this.#members = members
    this.#opinions = opinions
    this.#act = act
  }

  addMember(peer: PeerId): void {
    this.#order.add(peer)
  }

  removeMember(peer: PeerId): void {
    this.#order.remove(peer)

    for (const [number, probe] of this.#probes) {
      if (probe.peer === peer) this.#probes.delete(number)
    }
  }

  clear(): void {
    this.#probes.clear()
  }

  nextDeadlineMs(): number {
    let soonestMs = Number.POSITIVE_INFINITY
    for (const { deadlineMs } of this.#probes.values()) soonestMs = Math.min(soonestMs, deadlineMs)
    return soonestMs
  }

  startRound(): void {
    const members = this.#members
    const beingProbed = new Set([...this.#probes.values()].map(({ peer }) => peer))
    const isDue = (peer: PeerId) => members.neighbours.has(peer) && !beingProbed.has(peer) && !members.isDead(peer)
    for (const peer of this.#order.next(memberLimits.probesPerPeriod, isDue)) this.#startProbe(peer)
  }

  startUnlessRunning(peer: PeerId): void {
    const isBeingProbed = this.#probes.values().some((probe) => probe.peer === peer)
    if (!isBeingProbed) this.#startProbe(peer)
  }

  onResult(event: Extract<DetectorEvent, { probe: number }>): void {
    const probe = this.#probes.get(event.probe)
    if (!probe) return

    if (event.kind === 'dialing') this.#onDialing(probe)
    else if (event.kind === 'answered') this.#succeed(probe)
    else if (event.kind === 'unreachable') this.#onUnreachable(probe)
    else this.#onHelped(probe, event.reached)
  }

  #onDialing(probe: Probe): void {
    if (!probe.isDialing) probe.deadlineMs += memberTimes.probeDialMs
    probe.isDialing = true
  }

  #onUnreachable(probe: Probe): void {
    probe.isUnreachable = true

    const hasFailedAtOnce = this.#timing.awakeMs - probe.startMs < memberTimes.probeDirectMs
    if (hasFailedAtOnce) this.#members.get(probe.peer)!.isRefusing = true

    if (probe.phase === 'direct') this.#askHelpers(probe)
    else this.#failIfAllReported(probe)
  }

  /** `reached` is the helper's report. It is undefined if the helper did not answer. */
  #onHelped(probe: Probe, reached: boolean | undefined): void {
    if (reached) {
      this.#succeed(probe)
      return
    }

    if (reached === false) probe.nacks++
    else probe.silences++
    this.#failIfAllReported(probe)
  }

  #startProbe(peer: PeerId): void {
    if (this.#probes.size >= memberLimits.probesInFlightMax) return

    const number = this.#nextProbeNumber++
    const withinMs = this.#phaseMs(peer, memberTimes.probeDirectMs)

    this.#probes.set(number, {
      number,
      peer,
      phase: 'direct',
      startMs: this.#timing.awakeMs,
      deadlineMs: this.#timing.awakeMs + withinMs,
      isDialing: false,
      isUnreachable: false,
      helpers: 0,
      nacks: 0,
      silences: 0,
    })

    this.#act({ kind: 'ping', probe: number, peer, withinMs })
  }

  #askHelpers(probe: Probe): void {
    const isFit = (peer: PeerId) =>
      peer !== probe.peer && this.#members.neighbours.has(peer) && this.#members.get(peer)?.liveness === 'alive'
    const helpers = this.#order.sample(memberLimits.probeHelpers, isFit)

    const withinMs = this.#phaseMs(probe.peer, memberTimes.probeIndirectMs)
    probe.phase = 'indirect'
    probe.helpers = helpers.length
    probe.deadlineMs = this.#timing.awakeMs + withinMs

    if (helpers.length === 0) this.#failIfAllReported(probe)
    else this.#act({ kind: 'ask', probe: probe.number, peer: probe.peer, helpers, withinMs })
  }

  /** Fails a probe before its deadline, if the direct ping has failed and no helper can still succeed. */
  #failIfAllReported(probe: Probe): void {
    const haveAllReported = probe.nacks + probe.silences >= probe.helpers
    if (probe.phase === 'indirect' && probe.isUnreachable && haveAllReported) this.#fail(probe)
  }

  #succeed({ number, peer }: Probe): void {
    this.#probes.delete(number)
    this.#timing.adjustHealthPenalty(-1)
    this.#members.noteHeard(peer)
  }

  #fail({ number, peer, helpers, nacks }: Probe): void {
    this.#probes.delete(number)

    // A helper's nack shows that this peer's own network works. Each helper that sent none suggests that the fault is
    // with this peer, and so does a failed probe without any helpers.
    const silentHelpers = helpers - nacks
    this.#timing.adjustHealthPenalty(helpers === 0 ? 1 : silentHelpers)

    this.#opinions.suspectAfterFailedProbe(peer)
  }

  expire(): void {
    for (const probe of this.#probes.values()) {
      if (probe.deadlineMs > this.#timing.awakeMs) continue

      if (probe.phase === 'direct') this.#askHelpers(probe)
      else this.#fail(probe)
    }
  }

  /** How long a phase of a probe lasts, given its length between healthy members. */
  #phaseMs(peer: PeerId, healthyMs: number): number {
    const allowanceMs = memberLimits.lagsPerProbe * this.#timing.lagOf(this.#members.get(peer))
    return this.#timing.slowedMs(healthyMs) + allowanceMs
  }
}

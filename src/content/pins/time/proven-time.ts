// Counts elapsed time in such a way that a wrong clock cannot make versions, the trash or locks expire early.
//
// Time counts while the peer runs, as its monotonic clock measures it. If the wall clock is further ahead, as after a
// stop or a sleep, that *gap* counts only once the clocks of other members (*witnesses*) confirm it. reckoning.ts has
// the arithmetic. This class stores the count (a `Reckoning`) and reads the witnesses' clocks.
//
// Time that passes beside an outdated member is like an unconfirmed gap, until that member is upgraded or stopped.

import { decode, encode } from '@ipld/dag-cbor'
import { abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { surveyRestMs } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { ClusterTime } from '../cluster-time.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { PinClient } from '../peers.ts'
import type { PinsDeps } from '../ports.ts'
import type { Presence } from '../presence.ts'
import type { PassedTime } from '../retention.ts'
import { advanced, compared, expiredBeforeMs, type Reckoning, startReckoning, unprovenMs } from './reckoning.ts'

type Deps = Pick<PinsDeps, 'clock' | 'table' | 'membership' | 'log'> & {
  /** The median of the members' wall clocks. */
  time: ClusterTime
  presence: Presence
  peers: PinClient
}

const row = 'passed-time'
/** How often the witnesses' clocks are read even if there is no gap. */
const compareEveryMs = pinTimes.clockStoredEveryMs

/** How far a member's wall clock is ahead of the local monotonic clock. */
interface ClockOffset {
  peer: PeerId
  offsetMs: number
}

export class ProvenTime extends WakeableWorker implements PassedTime {
  readonly name = 'measuring time'
  readonly #deps: Deps
  #reckoning: Reckoning
  #stored: Reckoning | undefined
  /** The monotonic time up to which `#reckoning` has counted. */
  #advancedAtMs: number
  #comparedAtMs = Number.NEGATIVE_INFINITY
  /** While a member is outdated, the count when it connected. */
  #paused: Reckoning | undefined

  constructor(deps: Deps) {
    super()
    const bytes = deps.table.get(row)
    this.#deps = deps
    this.#stored = bytes && decode<Reckoning>(bytes)
    this.#reckoning = this.#stored ?? startReckoning(deps.clock.nowMs())
    this.#advancedAtMs = deps.clock.monotonicMs()
  }

  get elapsedMs(): number {
    return this.#countForExpiry().elapsedMs
  }

  /** Includes a gap that the witnesses have yet to confirm. */
  get elapsedAtMostMs(): number {
    const reckoning = this.#countUpToNow()
    return reckoning.elapsedMs + unprovenMs(reckoning, this.#deps.clock.nowMs())
  }

  expiredBeforeMs(periodMs: number): number {
    const { time, clock } = this.#deps
    const reckoning = this.#countForExpiry()
    // Use the earlier of the two times, so that nothing expires because only one of them is ahead.
    const earlierNowMs = Math.min(time.nowMs(), clock.nowMs())
    return expiredBeforeMs(reckoning, periodMs, earlierNowMs)
  }

  onMembersChanged(): void {
    this.#notePause()
    if (this.#isComparisonDue(this.#witnesses())) this.wake()
  }

  restMs(): number {
    return surveyRestMs(this.#deps.membership.members())
  }

  status(): string {
    return 'counts the time by which versions and the trash expire'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { membership } = this.#deps
    const witnesses = this.#witnesses()
    const isAlone = membership.members().every(({ peer, state }) => peer === membership.self || state === 'left')

    if (this.#isComparisonDue(witnesses)) {
      const answers = await abortable(Promise.all(witnesses.map((peer) => this.#readClockOf(peer, signal))), signal)
      const offsets = answers.filter((answer) => answer !== undefined)
      this.#compareClocks(offsets, { isAlone })
    }

    if (isWorthStoring(this.#countUpToNow(), this.#stored)) await this.store()

    // A comparison that is still due means that some witness has not answered.
    const mustAskAgain = witnesses.length > 0 && this.#isComparisonDue(witnesses)
    if (mustAskAgain) return { next: 'later', delayMs: pinTimes.clockAskAgainMs }

    const checkForGapEveryMs = pinTimes.clockDriftMs
    return whileActive(checkForGapEveryMs)
  }

  /** Counts a gap if the witnesses' clocks confirm it, and discards it otherwise. */
  #compareClocks(offsets: readonly ClockOffset[], { isAlone }: { isAlone: boolean }): void {
    const { clock } = this.#deps
    const before = this.#countUpToNow()
    const wallMs = clock.nowMs()
    const monotonicMs = clock.monotonicMs()
    // If there are other members and none has answered, the gap stays undecided.
    if (offsets.length === 0 && !isAlone) return

    // The answers arrived at different moments, so compute what each witness's clock shows now.
    const readings = offsets.map(({ peer, offsetMs }) => [peer, monotonicMs + offsetMs] as const)
    this.#reckoning = compared(before, wallMs, readings)
    this.#comparedAtMs = monotonicMs
  }

  /** Persists the count. After a restart, running time that was not stored counts only if other clocks confirm it. */
  async store(): Promise<void> {
    const reckoning = this.#countUpToNow()
    await this.#deps.table.write([{ put: row, value: encode(reckoning) }])
    this.#stored = reckoning
  }

  #countForExpiry(): Reckoning {
    this.#notePause()
    return this.#paused ?? this.#countUpToNow()
  }

  #notePause(): void {
    if (pausesDeletion(this.#deps.membership)) this.#paused ??= this.#countUpToNow()
    else this.#paused = undefined
  }

  /** Adds the running time since the last call to `#reckoning`, and returns it. */
  #countUpToNow(): Reckoning {
    const { clock, time } = this.#deps
    const nowMs = clock.monotonicMs()
    this.#reckoning = advanced(this.#reckoning, nowMs - this.#advancedAtMs, clock.nowMs(), time.nowMs())
    this.#advancedAtMs = nowMs
    return this.#reckoning
  }

  /** Up to `clocksAsked` other online members; those whose clocks were read before come first. */
  #witnesses(): PeerId[] {
    const { membership, presence } = this.#deps
    const known = new Set(this.#reckoning.members.map(([peer]) => peer))

    const here = membership.members().filter((member) => member.peer !== membership.self && presence.isHere(member))
    const peers = here.map(({ peer }) => peer).sort((a, b) => Number(known.has(b)) - Number(known.has(a)))
    return peers.slice(0, pinLimits.clocksAsked)
  }

  #isComparisonDue(witnesses: readonly PeerId[]): boolean {
    const { clock } = this.#deps
    const reckoning = this.#countUpToNow()
    const hasGap = unprovenMs(reckoning, clock.nowMs()) > 0
    if (hasGap) return true
    if (clock.monotonicMs() - this.#comparedAtMs >= compareEveryMs) return true

    const wasReadBefore = (peer: PeerId): boolean => reckoning.members.some(([known]) => known === peer)
    return !witnesses.every(wasReadBefore)
  }

  /** Undefined if the member does not answer. */
  async #readClockOf(peer: PeerId, signal: AbortSignal): Promise<ClockOffset | undefined> {
    const { peers, clock } = this.#deps
    // Every answer has the member's time, so any request will do. This one is `used`, whose answer is called `noted`.
    const answer = await peers
      .ask(peer, { kind: 'used' }, 'noted', { signal })
      .catch(logged(this.#deps.log, 'ask a member for its time', signal))
    if (!answer) return undefined

    return { peer, offsetMs: answer.nowMs - clock.monotonicMs() }
  }
}

function isWorthStoring(current: Reckoning, stored: Reckoning | undefined): boolean {
  if (!stored || current.elapsedMs - stored.elapsedMs >= pinTimes.clockStoredEveryMs) return true

  return outlineOf(current) !== outlineOf(stored)
}

/**
 * A text that changes when a clock has jumped or a new witness was read, but not when time merely passes. `zeroMs` is
 * the wall clock's offset from the count, and `lows` are earlier offsets, rounded so that drift causes no write.
 */
function outlineOf({ zeroMs, members, lows }: Reckoning): string {
  const peers = members.map(([peer]) => peer).sort()
  const roundedLows = lows.map(([, low]) => Math.round(low / pinTimes.clocksAgreeMs))
  return [zeroMs, ...peers, ...roundedLows].join()
}

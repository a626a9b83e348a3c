// The scrub verifies every block once per cycle, including referenced blocks in users' files, so that corruption is
// found while other machines still have good copies. It reads a few blocks at a time in key order, paced so that the
// fraction of bytes read matches the fraction of the cycle that has passed. A machine that was off catches up, at no
// more than `storeLimits.scrubBytesPerSecond`. The position survives a restart. The scrub itself only reports damage;
// the store quarantines a corrupt block when it is read.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted, formatSize, formatTime } from '../../core/units.ts'
import { storeLimits, storeTimes } from './limits.ts'
import type { Store } from './open.ts'
import type { Examined } from './verify.ts'

export interface ScrubDeps extends ActivityDeps {
  store: Pick<Store, 'examine' | 'usage'>
  /** Stores the scrub's position. */
  table: Table
  clock: Clock
  log: Log
  /** Called for every corrupt or unreadable block. The CID is raw, because the store does not know the codec. */
  onRot: (cid: CID, problem: string) => void
}

/** The progress of a scrub cycle. */
export interface Cycle {
  /** Wall time of its start. */
  startedMs: number
  /** Bytes read in this cycle. */
  doneBytes: number
  /** The key read last; undefined at the start. */
  upTo: Uint8Array | undefined
}

const cycleRow = 'cycle'

export class Scrub implements Worker {
  readonly name = 'scrub'
  readonly #deps: ScrubDeps
  #cycle: Cycle | undefined
  #savedMs = Number.NEGATIVE_INFINITY
  #problemCount = 0

  constructor(deps: ScrubDeps) {
    this.#deps = deps
  }

  /** The number of corrupt or unreadable blocks found since the peer started. */
  get problems(): number {
    return this.#problemCount
  }

  status(): string {
    const { store, clock } = this.#deps
    const { bytes } = store.usage()
    if (!this.#cycle) return `about to check ${formatSize(bytes)} for damage`

    const problems = counted(this.#problemCount, 'block was', 'blocks were')
    const problemsText = this.#problemCount === 0 ? '' : `; ${problems} unreadable since the start`
    const { doneBytes, upTo, startedMs } = this.#cycle
    if (upTo) return `${formatSize(doneBytes)} of ${formatSize(bytes)} checked for damage${problemsText}`

    const waitMs = Math.max(0, startedMs - clock.nowMs())
    const when = waitMs === 0 ? 'now' : `in ${formatTime(waitMs)}`
    return `the next check of all blocks starts ${when}${problemsText}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { store, clock } = this.#deps
    const nowMs = clock.nowMs()
    const cycle = this.#cycle ?? this.#loadCycle() ?? { startedMs: nowMs, doneBytes: 0, upTo: undefined }
    this.#cycle = sane(cycle, nowMs)

    const waitMs = this.#waitMs(this.#cycle, nowMs)
    // Check again after at most `scrubPollMs`, because wall time may jump, and timers stop while a machine sleeps.
    if (waitMs > 0) return whileActive(Math.min(waitMs, storeTimes.scrubPollMs))

    const examined = await store.examine(this.#cycle.upTo, { signal })
    for (const { cid, problem } of examined.problems) this.#report(cid, problem)

    this.#cycle = this.#advanced(this.#cycle, examined)
    const hasCycleEnded = !examined.upTo
    const isSaveDue = hasCycleEnded || clock.monotonicMs() - this.#savedMs >= storeTimes.scrubSaveMs
    if (isSaveDue) await this.#save(this.#cycle)

    return { next: 'later', delayMs: pauseAfterMs(examined) }
  }

  #waitMs(cycle: Cycle, nowMs: number): number {
    const { store, activities } = this.#deps
    // An idle peer scrubs only once per `times.batchEveryMs`, so read that far ahead to finish the cycle in time.
    const aheadMs = activities && cycle.upTo ? times.batchEveryMs : 0
    return untilDueMs(cycle, store.usage().bytes, nowMs + aheadMs)
  }

  /** The position after a batch, or the next cycle if no block was left. */
  #advanced(cycle: Cycle, { bytes, upTo }: Examined): Cycle {
    if (!upTo) return cycleAfter(cycle, this.#deps.clock.nowMs())
    return { startedMs: cycle.startedMs, doneBytes: cycle.doneBytes + bytes, upTo }
  }

  #report(cid: CID, problem: string): void {
    this.#problemCount++
    this.#deps.log.warn(`found while checking blocks for damage: ${problem}`)
    this.#deps.onRot(cid, problem)
  }

  #loadCycle(): Cycle | undefined {
    const value = this.#deps.table.get(cycleRow)
    return value && decodeCycle(value)
  }

  async #save(cycle: Cycle): Promise<void> {
    await this.#deps.table.write([{ put: cycleRow, value: encodeCycle(cycle) }])
    this.#savedMs = this.#deps.clock.monotonicMs()
  }
}

/** The pause that keeps the scrub within `scrubBytesPerSecond`. */
function pauseAfterMs({ blocks, bytes }: Examined): number {
  // Even a tiny block costs a seek, so each block counts with a minimum size.
  const costBytes = Math.max(bytes, blocks * storeLimits.scrubBlockBytes)
  return Math.ceil((costBytes / storeLimits.scrubBytesPerSecond) * 1_000)
}

/** Resets a start time too far in the future, so that correcting a fast clock does not stall the scrub. Pure. */
export function sane(cycle: Cycle, nowMs: number): Cycle {
  // A cycle that is under way has started by now. One that is not starts within one period.
  const latestMs = cycle.upTo ? nowMs : nowMs + storeTimes.scrubCycleMs
  return cycle.startedMs > latestMs ? { ...cycle, startedMs: nowMs } : cycle
}

/** The time until the next blocks are due; zero or negative if they are due now. Pure. */
export function untilDueMs({ startedMs, doneBytes }: Cycle, storeBytes: number, nowMs: number): number {
  const part = Math.min(1, doneBytes / Math.max(1, storeBytes))
  return startedMs + part * storeTimes.scrubCycleMs - nowMs
}

/** The next cycle. It starts one period after the last one did, or now if that time has passed. Pure. */
export function cycleAfter({ startedMs }: Cycle, nowMs: number): Cycle {
  return { startedMs: Math.max(nowMs, startedMs + storeTimes.scrubCycleMs), doneBytes: 0, upTo: undefined }
}

function encodeCycle({ startedMs, doneBytes, upTo }: Cycle): Uint8Array {
  return Buffer.concat([varintBytes(Math.round(startedMs)), varintBytes(doneBytes), upTo ?? new Uint8Array(0)])
}

function decodeCycle(value: Uint8Array): Cycle {
  const { value: startedMs, next } = readVarint(value, 0)
  const { value: doneBytes, next: at } = readVarint(value, next)
  const upTo = at < value.byteLength ? value.slice(at) : undefined
  return { startedMs, doneBytes, upTo }
}

// Simulated time, which advances from one scheduled event to the next. Events fire in the order of their due times,
// ties in the order of creation, and promises settle between events, so a seed determines a run. After each event, Node
// gets one real turn of the event loop to drain microtasks and report unhandled rejections. Code that waits for real
// sockets, files or threads must not run here.
//
// Each peer has its own `PeerClock`. Its wall time may be skewed and may jump, its timers pause while the machine
// sleeps, and none fires after a crash.
import type { Clock } from '../../base/clock.ts'

interface Event {
  dueMs: number
  order: number
  /** The callback; undefined once the event has fired or was cancelled. */
  fire: (() => void) | undefined
}

/** Wall time at the start of every simulation. */
export const startWallMs = Date.UTC(2030, 0, 1)

/**
 * The shortest delay of a timer, as in Node. Without this minimum, rounding would let a worker wait for a moment that
 * never comes.
 */
const leastTimerMs = 1

/** `PeerClock.skip` treats timers of at least this length as periodic work, and fires them sooner. */
const longTimerMs = 45_000

/** More events than this at one instant are treated as an infinite loop. */
const eventsAtSameTimeMax = 100_000

/** Cancelled events are purged once they exceed this number and make up more than half of the queue. */
const purgeThreshold = 1_024

/** A scratch buffer for reading the bits of a floating-point number. */
const bits = new DataView(new ArrayBuffer(8))

export class SimulatedTime {
  #nowMs = 0
  #scheduledCount = 0
  #firedCount = 0
  #cancelledCount = 0
  /** A running hash of the fired events, with the constants of 32-bit FNV. */
  #digest = 0x811c9dc5
  /** A binary heap by due time, then order. */
  #queue: Event[] = []

  /** Milliseconds since the start of the simulation. */
  get nowMs(): number {
    return this.#nowMs
  }

  get fired(): number {
    return this.#firedCount
  }

  /** A digest of every event so far: equal for two runs of one seed. */
  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0')
  }

  /** Calls `fire` once after `delayMs` of simulated time; the returned function cancels. */
  schedule(delayMs: number, fire: () => void): () => void {
    const event: Event = { dueMs: this.#nowMs + Math.max(0, delayMs), order: this.#scheduledCount++, fire }
    this.#push(event)

    return () => {
      if (!event.fire) return
      event.fire = undefined
      this.#cancelledCount++
      if (this.#cancelledCount > purgeThreshold && this.#cancelledCount * 2 > this.#queue.length) this.#purgeCancelled()
    }
  }

  /** Lets promises settle without time passing. */
  async settle(): Promise<void> {
    for (let count = 0; count < 2; count++) await turn()
  }

  /** Fires events until `isDone()` or for `limitMs`, and returns `isDone()`. Errors thrown by events propagate. */
  async run(limitMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const untilMs = this.#nowMs + limitMs
    let eventsAtSameTime = 0
    await turn()

    for (;;) {
      if (isDone()) return true

      const next = this.#queue[0]
      if (!next || next.dueMs > untilMs) break

      this.#pop()
      const { fire } = next
      if (!fire) {
        this.#cancelledCount--
        continue
      }

      next.fire = undefined
      eventsAtSameTime = next.dueMs > this.#nowMs ? 0 : eventsAtSameTime + 1
      if (eventsAtSameTime > eventsAtSameTimeMax) {
        throw new Error(
          `${eventsAtSameTimeMax} events ran without simulated time advancing; this is probably an endless loop`,
        )
      }

      this.#nowMs = next.dueMs
      this.#firedCount++
      this.#addToDigest(next)
      fire()
      await turn()
    }

    this.#nowMs = untilMs
    return isDone()
  }

  /** Runs until the promise settles, and returns its result. Throws if that takes longer than `limitMs`. */
  async until<T>(promise: Promise<T>, limitMs: number): Promise<T> {
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    promise.then(settle, settle)

    const isInTime = await this.run(limitMs, () => isSettled)
    if (!isInTime) throw new Error(`nothing happened within ${limitMs} simulated ms`)
    return await promise
  }

  #addToDigest({ dueMs, order }: Event): void {
    bits.setFloat64(0, dueMs)
    this.#mix(bits.getInt32(0))
    this.#mix(bits.getInt32(4))
    this.#mix(order)
  }

  #mix(word: number): void {
    this.#digest = Math.imul(this.#digest ^ word, 0x01000193)
    this.#digest ^= this.#digest >>> 15
  }

  #purgeCancelled(): void {
    const live = this.#queue.filter(({ fire }) => fire)
    this.#queue = []
    this.#cancelledCount = 0
    for (const event of live) this.#push(event)
  }

  /** Inserts into the heap: the event rises from the end until its parent is due earlier. */
  #push(event: Event): void {
    const queue = this.#queue
    let at = queue.length
    queue.push(event)
    while (at > 0) {
      const parent = (at - 1) >>> 1
      if (!isBefore(event, queue[parent]!)) break
      queue[at] = queue[parent]!
      at = parent
    }
    queue[at] = event
  }

  /** Removes the heap's first event: the last one sinks from the top until its children are due later. */
  #pop(): void {
    const queue = this.#queue
    const last = queue.pop()!
    const size = queue.length
    if (size === 0) return

    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= size) break
      if (child + 1 < size && isBefore(queue[child + 1]!, queue[child]!)) child++
      if (!isBefore(queue[child]!, last)) break

      queue[at] = queue[child]!
      at = child
    }
    queue[at] = last
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)
}

/** The callers that wait for a turn, and the number of immediates that are scheduled and have not run. */
const turns = { waiting: [] as (() => void)[], scheduled: 0 }
/**
 * The number of immediates to schedule at once. Node drains microtasks after each immediate, so each serves as one
 * turn, and a whole batch needs only one pass of the event loop.
 */
const turnsPerPass = 64

/** Resolves after one turn of the event loop, when all earlier microtasks have run. */
function turn(): Promise<void> {
  return new Promise((resolve) => {
    turns.waiting.push(resolve)
    if (turns.waiting.length <= turns.scheduled) return

    turns.scheduled += turnsPerPass
    for (let count = 0; count < turnsPerPass; count++) setImmediate(nextTurn)
  })
}

function nextTurn(): void {
  turns.scheduled--
  turns.waiting.shift()?.()
}

interface PeerTimer {
  /** When the timer fires, in the peer's own monotonic time. */
  dueMs: number
  delayMs: number
  fire: () => void
  /** Cancels the scheduled event. A timer that is set during sleep has none until the machine wakes. */
  cancel: (() => void) | undefined
}

/** The clock of one machine. */
export class PeerClock implements Clock {
  readonly #time: Pick<SimulatedTime, 'nowMs' | 'schedule'>
  readonly #timers = new Set<PeerTimer>()
  #skewMs: number
  /** How far the monotonic clock lags simulated time: the completed periods of sleep, minus the skipped periods. */
  #monotonicLagMs = 0
  #asleepSinceMs: number | undefined
  #isStopped = false
  /** The processor time that each timer and each received message takes. With 0 the processor is infinitely fast. */
  eventMs = 0
  /** The events that wait for the processor, oldest first. */
  readonly #backlog: (() => void)[] = []

  constructor(time: Pick<SimulatedTime, 'nowMs' | 'schedule'>, { skewMs = 0 }: { skewMs?: number } = {}) {
    this.#time = time
    this.#skewMs = skewMs
  }

  get asleep(): boolean {
    return this.#asleepSinceMs !== undefined
  }

  /** The number of timers that have not fired. A clean stop of the program leaves none. */
  get pendingTimers(): number {
    return this.#timers.size
  }

  nowMs(): number {
    return startWallMs + this.#time.nowMs + this.#skewMs
  }

  monotonicMs(): number {
    return (this.#asleepSinceMs ?? this.#time.nowMs) - this.#monotonicLagMs
  }

  timer(delayMs: number, fire: () => void): () => void {
    if (this.#isStopped) return () => {}

    const timer: PeerTimer = {
      dueMs: this.monotonicMs() + Math.max(leastTimerMs, delayMs),
      delayMs,
      fire,
      cancel: undefined,
    }

    this.#timers.add(timer)
    if (!this.asleep) this.#arm(timer)
    return () => {
      timer.cancel?.()
      this.#timers.delete(timer)
    }
  }

  /** Runs an event when the processor has finished the earlier ones. */
  process(event: () => void): void {
    if (this.eventMs === 0 && this.#backlog.length === 0) {
      event()
      return
    }

    this.#backlog.push(event)
    if (this.#backlog.length === 1) this.#processNext()
  }

  #processNext(): void {
    this.#time.schedule(this.eventMs, () => {
      const event = this.#backlog.shift()!
      if (this.#backlog.length > 0) this.#processNext()
      event()
    })
  }

  /** Sets the wall clock forward or back, as a person or NTP does. */
  jump(byMs: number): void {
    this.#skewMs += byMs
  }

  /**
   * Advances the clock by `byMs` at once. Long timers (periodic work) fire that much sooner, while short timers, such
   * as deadlines, keep their remaining time.
   */
  skip(byMs: number): void {
    this.#skewMs += byMs
    this.#monotonicLagMs -= byMs
    for (const timer of this.#timers) {
      if (timer.delayMs < longTimerMs) {
        timer.dueMs += byMs
      } else if (!this.asleep) {
        timer.cancel?.()
        this.#arm(timer)
      }
    }
  }

  /** Suspends the machine. As on a laptop, timers pause and the wall clock keeps running. */
  sleep(): void {
    if (this.asleep) return
    this.#asleepSinceMs = this.#time.nowMs
    for (const timer of this.#timers) timer.cancel?.()
  }

  wake(): void {
    if (this.#asleepSinceMs === undefined) return
    this.#monotonicLagMs += this.#time.nowMs - this.#asleepSinceMs
    this.#asleepSinceMs = undefined
    for (const timer of this.#timers) this.#arm(timer)
  }

  /** Cancels all timers when the program ends. Timers that are set later never fire. */
  stop(): void {
    this.#isStopped = true
    for (const timer of this.#timers) timer.cancel?.()
    this.#timers.clear()
  }

  #arm(timer: PeerTimer): void {
    const fire = (): void => {
      // While the timer waited for the processor, it may have been cancelled, or the machine may have gone to sleep.
      if (this.asleep || !this.#timers.has(timer)) return
      this.#timers.delete(timer)
      timer.fire()
    }
    timer.cancel = this.#time.schedule(timer.dueMs - this.monotonicMs(), () => this.process(fire))
  }
}

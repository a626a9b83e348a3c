// How much of the recent time this peer has been running and awake, from which `presence` is suggested. It is noted once an hour,
// and no longer once the user has decided.
import type { Clock } from '../../base/clock.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { Table } from '../../core/ports.ts'
import { count, message, row, type TypeOf } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'

const shape = row('uptime', { watchedMs: count('time'), onMs: count('time'), lastMs: count('time') })
export type Uptime = TypeOf<typeof shape>
const rows = message(shape, { refuse: (what) => new NodeError('HOME_INVALID', `the home has ${what}`) })

export const uptimeTable = 'setup'
const key = 'uptime'
const everyMs = 3_600_000
/** Older time fades, and a longer gap is taken for a wrong clock. */
const windowMs = 14 * 24 * everyMs

export function uptimeIn(table: Table): Uptime | undefined {
  const bytes = table.get(key)
  return bytes && rows.decode(bytes)
}

/** The peer is running at `nowMs`. A gap of little more than an hour counts as time on, so a restart costs nothing. */
export function afterTick(before: Uptime | undefined, nowMs: number): Uptime {
  const { watchedMs = 0, onMs = 0, lastMs = nowMs } = before ?? {}
  const gapMs = nowMs - lastMs
  if (gapMs <= 0 || gapMs > windowMs) return { watchedMs, onMs, lastMs: nowMs }
  const faded = (ms: number): number => Math.round(ms * Math.min(1, windowMs / (watchedMs + gapMs)))
  return {
    watchedMs: faded(watchedMs + gapMs),
    onMs: faded(onMs + (gapMs <= 1.5 * everyMs ? gapMs : 0)),
    lastMs: nowMs,
  }
}

/** An idle peer counts in memory, and stores the result when it is next active or stops. */
export function uptimeWorker(
  { table, clock, activity }: ActivityDeps & { table: Table; clock: Clock },
  isWanted: () => boolean,
): Worker & AsyncDisposable {
  let unstored: Uptime | undefined
  const store = async (): Promise<void> => {
    if (unstored) await table.write([{ put: key, value: rows.encode(unstored) }])
    unstored = undefined
  }
  let stopListening: (() => void) | undefined
  return {
    name: 'noting how long this machine is on',
    status: () => (isWanted() ? 'records the uptime every hour' : 'presence is set'),
    onWork(wake) {
      stopListening = activity?.onResume(() => unstored && wake())
    },
    async step(): Promise<StepResult> {
      if (isWanted()) unstored = afterTick(unstored ?? uptimeIn(table), Math.max(0, Math.round(clock.nowMs())))
      if (!activity?.isIdle) await store()
      return { next: 'later', delayMs: everyMs }
    },
    async [Symbol.asyncDispose]() {
      stopListening?.()
      await store().catch(() => {})
    },
  }
}

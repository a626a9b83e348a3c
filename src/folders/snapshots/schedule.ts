// Which scheduled snapshots are due, and which automatic ones have expired. The wall clock only decides when one is
// taken and what it is called; expiry goes by ages that this machine has measured itself. Pure.
import type { Schedule, SnapshotEntry, State } from '../map/types.ts'
import { automaticLabel, type Listed } from './labels.ts'
import { massLimits, snapshotLimits } from './limits.ts'

export type Counts = Pick<Schedule, 'monthly' | 'yearly'>
export const periods = ['monthly', 'yearly'] as const
export type Period = (typeof periods)[number]

const isSchedule = (entry: SnapshotEntry): entry is Schedule => entry.kind === 'schedule'

export function schedulesOf({ snapshots = [] }: Pick<State, 'snapshots'>): Schedule[] {
  return snapshots.filter(isSchedule)
}

/**
 * How many monthly and yearly snapshots to keep: the highest counts among the state's schedule entries, so only
 * removing an entry lowers them. Undefined if the state has no schedule.
 */
export function scheduleOf(state: Pick<State, 'snapshots'>): Counts | undefined {
  const schedules = schedulesOf(state)
  if (schedules.length === 0) return undefined

  const highest = (period: Period): number => Math.max(...schedules.map((schedule) => schedule[period]))
  return { monthly: highest('monthly'), yearly: highest('yearly') }
}

export function duePeriods(all: readonly Listed[], schedule: Counts | undefined, nowMs: number): Period[] {
  const scheduled = all.map(({ snapshot }) => snapshot).filter(({ kind }) => kind === 'monthly' || kind === 'yearly')
  if (!schedule || scheduled.length >= snapshotLimits.scheduledMax) return []

  const latestMs = nowMs + snapshotLimits.futureMs
  const isTaken = (period: Period): boolean =>
    scheduled.some(({ label, atMs }) => label === automaticLabel(period, nowMs) && atMs <= latestMs)
  return periods.filter((period) => schedule[period] > 0 && !isTaken(period))
}

/** With a count of N, a snapshot expires once it is N periods old and N newer ones exist. */
export function expired(
  all: readonly Listed[],
  schedule: Counts | undefined,
  ageMs: (listed: Listed) => number,
): Listed[] {
  const ofKind = (kind: string): Listed[] => all.filter(({ snapshot }) => snapshot.kind === kind)

  const gone = ofKind('massChange').filter((listed) => ageMs(listed) >= massLimits.keptMs)
  if (!schedule) return gone

  for (const period of periods) {
    const count = schedule[period]
    const periodMs = period === 'monthly' ? snapshotLimits.monthMs : snapshotLimits.yearMs

    const newestFirst = ofKind(period).sort((a, b) => ageMs(a) - ageMs(b) || b.snapshot.atMs - a.snapshot.atMs)
    const surplus = newestFirst.slice(count)
    gone.push(...surplus.filter((listed) => ageMs(listed) >= count * periodMs))
  }
  return gone
}

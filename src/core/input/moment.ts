// Reads a point in time: a date, a time of day, a word such as `yesterday`, or a duration from now. The result does not
// depend on the locale: `3/4`, which could be day-first or month-first, is refused, and `3.4.` is day-first. Times
// without a time zone are local.
import { CoreError } from '../block.ts'
import { lastDateMs, parseTime } from '../units.ts'
import { type Direction, dayReadings } from './date.ts'
import { type Day, dayAfter, describeDay, endOf, exists, isoDay, startOf } from './day.ts'
import { normalizeValue, quoted } from './text.ts'
import { atTime, splitOffTime, type TimeOfDay } from './time-of-day.ts'

/**
 * Returns milliseconds since 1970. A day without a time means the day's start if `direction` is `past`, and its end
 * otherwise. Throws TIME_INVALID.
 */
export function parseMoment(text: string, direction: Direction, nowMs: number): number {
  const value = normalizeValue(text)
  // Try a duration first. Anything else must be a date or a time of day, or the result is NaN, as with `Date.parse`.
  const atMs = relativeMoment(value, direction, nowMs) ?? absoluteMoment(value, direction, nowMs)
  if (Number.isNaN(atMs) || atMs > lastDateMs) {
    const examples = direction === 'past' ? '10m, 2 days ago, yesterday' : '12h, 30d, tomorrow'
    throw invalid(text, `is not a time; write ${examples}, or a date such as '2026-12-24 18:00'`)
  }
  if (direction === 'future' && atMs < nowMs) throw invalid(text, 'is in the past')

  return Math.max(0, Math.round(atMs))
}

/** Undefined if the value is neither `now` nor a duration. */
function relativeMoment(value: string, direction: Direction, nowMs: number): number | undefined {
  if (value === 'now') return nowMs

  const duration = direction === 'past' ? pastDurationIn(value) : futureDurationIn(value)
  try {
    return nowMs + signOf(direction) * parseTime(duration)
  } catch (error) {
    // An ambiguous duration cannot be a date, so keep the error, which explains both meanings.
    if (isAmbiguousDuration(duration)) throw error
    return undefined
  }
}

/** The comma of `1,500h` may be a decimal comma, and the `m` of `1y6m` may mean months or minutes. */
function isAmbiguousDuration(duration: string): boolean {
  return /^\d+,\d{3} ?[a-z]*$/.test(duration) || /^\d+y ?\d+m$/.test(duration)
}

/** The plain duration in a phrase about the past. */
function pastDurationIn(value: string): string {
  return value
    .replace(/^last (?=[a-z])/, '1 ') // `last week` becomes `1 week`.
    .replace(/^-|^last |(?<=[a-z])[ .]ago$/, '') // `-2 days`, `last 2 days` and `2 days ago` become `2 days`.
    .replace(/(?<=\d)\.(?=[a-z])/, ' ') // `2.days`, from git's `2.days.ago`, becomes `2 days`.
}

/** `2 days` for `in 2 days`, `+2 days` or `2 days from now`. */
function futureDurationIn(value: string): string {
  return value.replace(/^next /, '1 ').replace(/^\+|^in | from now$/, '')
}

/** NaN if the value is not a date or time. */
function absoluteMoment(typed: string, direction: Direction, nowMs: number): number {
  // A Unix time, in seconds.
  if (/^@\d+$/.test(typed)) return Number(typed.slice(1)) * 1000

  const { date, time } = splitOffTime(typed)
  if (time && date === '') return nearestTime(time, direction, nowMs)

  const readings = dayReadings(date, direction, nowMs)
  if (readings.length === 0) return otherIsoMoment(typed)

  const day = onlyExistingDay(readings, typed)
  if (!day) return Number.NaN
  if (time) return atTime(day, time)
  return direction === 'past' ? startOf(day) : endOf(day)
}

/** Reads the remaining forms of ISO 8601, such as `2026-12`. NaN for anything else. */
function otherIsoMoment(typed: string): number {
  const startsWithYear = /^\d{4}-/.test(typed)
  return startsWithYear ? Date.parse(typed.toUpperCase()) : Number.NaN
}

/** A time without a date: today's, or yesterday's or tomorrow's if today's is on the wrong side of now. */
function nearestTime(time: TimeOfDay, direction: Direction, nowMs: number): number {
  const todayMs = atTime(dayAfter(nowMs, 0), time)
  if (direction === 'past' && todayMs > nowMs) return atTime(dayAfter(nowMs, -1), time)
  if (direction === 'future' && todayMs < nowMs) return atTime(dayAfter(nowMs, 1), time)
  return todayMs
}

/** The reading of a date that exists; undefined if none does. Throws TIME_INVALID if two different ones do. */
function onlyExistingDay(readings: Day[], typed: string): Day | undefined {
  const [day, other] = readings.filter(exists)
  if (day && other && isoDay(other) !== isoDay(day))
    throw invalid(typed, `is ambiguous: write ${describeDay(day)} or ${describeDay(other)}`)
  return day
}

const signOf = (direction: Direction): number => (direction === 'past' ? -1 : 1)

function invalid(text: string, reason: string): CoreError {
  return new CoreError('TIME_INVALID', `${quoted(text)} ${reason}`)
}

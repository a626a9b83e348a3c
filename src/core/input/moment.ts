// Reads a point in time: a date, a time of day, a word such as `yesterday`, or a duration from now. The result does not
// depend on the locale: `3/4`, which could be day-first or month-first, is refused, and `3.4.` is day-first. Times
// without a time zone are local.
import { CoreError } from '../block.ts'
import { lastDateMs, parseTime } from '../units.ts'
import { normalizeValue, quoted } from './text.ts'

/** Whether `2h` and `friday` count backwards or forwards. */
export type Direction = 'past' | 'future'

interface Day {
  year: number
  /** From 1 to 12. */
  month: number
  day: number
}

const months = 'January February March April May June July August September October November December'.split(' ')
const weekdays = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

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

const timeOfDayParts = [
  // What separates the time from a date, if there is one: ` at `, a space, or a `t` or `_` after a digit.
  /(?:^|,? at |,? |(?<=\d)[t_])/,
  // A colon, a.m. or p.m. must follow the hours, or the number could be a day.
  /(?<hours>\d\d?)(?=:| ?[ap]\.?m)/,
  // Optionally `:30`, `:30:05` or `:30:05.250`.
  /(?::(?<minutes>\d\d)(?::(?<seconds>\d\d(?:\.\d+)?))?)?/,
  // Optionally `am` or `p.m.`, of which only the first letter is captured.
  /(?: ?(?<meridiem>[ap])\.?m\.?)?/,
  // Optionally `utc` or `+02:00`.
  /(?: ?(?<zone>z|utc|gmt|[+-]\d\d:?\d\d))?$/,
]
/** Matches a time at the end of a value, such as ` 18:00`, ` at 6 p.m.` or `t18:00:05+02:00`. */
const timeOfDay = new RegExp(timeOfDayParts.map(({ source }) => source).join(''))

/** NaN if the value is not a date or time. */
function absoluteMoment(typed: string, direction: Direction, nowMs: number): number {
  // A Unix time, in seconds.
  if (/^@\d+$/.test(typed)) return Number(typed.slice(1)) * 1000

  const value = withColonsInTime(typed)
  const time = timeOfDay.exec(value)
  const date = value.slice(0, time?.index)
  if (time && date === '') return nearestTime(time, direction, nowMs)

  const readings = dayReadings(date, direction, nowMs)
  // The remaining forms of ISO 8601, such as `2026-12`.
  if (readings.length === 0) return /^\d{4}-/.test(typed) ? Date.parse(typed.toUpperCase()) : Number.NaN

  const day = onlyExistingDay(readings, typed)
  if (!day) return Number.NaN
  if (time) return atTime(day, time)
  return direction === 'past' ? startOf(day) : endOf(day)
}

/** Rewrites `noon`, and a time with dots after a date, such as `18.05.11` in the names of conflict copies. */
function withColonsInTime(typed: string): string {
  const dottedTimeAfterYear = /(?<=\d{4}.* )\d\d(\.\d\d){1,2}$/
  return typed.replace(/\bnoon$/, '12:00').replace(dottedTimeAfterYear, (time) => time.replaceAll('.', ':'))
}

/** A time without a date: today's, or yesterday's or tomorrow's if today's is on the wrong side of now. */
function nearestTime(time: RegExpExecArray, direction: Direction, nowMs: number): number {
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

/** `time` is a match of `timeOfDay`. NaN if there is no such time, as with `13 p.m.` */
function atTime(day: Day, time: RegExpExecArray): number {
  const { hours, minutes = '00', seconds = '00', meridiem, zone = '' } = time.groups!

  let hour = Number(hours)
  if (meridiem && hour > 12) return Number.NaN
  if (meridiem) hour %= 12
  if (meridiem === 'p') hour += 12

  // `z`, `utc` and `gmt` all become `Z`.
  const offset = zone.replace(/[a-z]+/, 'Z')
  return Date.parse(`${isoDay(day)}T${twoDigits(hour)}:${minutes}:${seconds}${offset}`)
}

/** The days that a date can mean, including ones that do not exist. */
function dayReadings(date: string, direction: Direction, nowMs: number): Day[] {
  const offset = dayOffset(date, direction, nowMs)
  if (offset !== undefined) return [dayAfter(nowMs, offset)]

  // 2026-12-24
  const yearFirst = /^(?<year>\d{4})(?<separator>[-/.:])(?<month>\d\d?)\k<separator>(?<day>\d\d?)$/.exec(date)?.groups
  if (yearFirst) return [{ year: Number(yearFirst.year), month: Number(yearFirst.month), day: Number(yearFirst.day) }]

  const dayOf = (typedYear: string | undefined, month: number, day: number): Day => {
    const year = typedYear ? fullYear(typedYear) : nearestYear({ month, day }, direction, nowMs)
    return { year, month, day }
  }

  // 24.12.2026
  const dotted = /^(?<day>\d\d?)\. ?(?<month>\d\d?)\. ?(?<year>\d{4}|\d\d)?$/.exec(date)?.groups
  if (dotted) return [dayOf(dotted.year, Number(dotted.month), Number(dotted.day))]

  // 24/12/2026 or 12/24/2026
  const slashed = /^(\d\d?)\/(\d\d?)(?:\/(\d{4}|\d\d))?$/.exec(date)
  const inEitherOrder = slashed ?? /^(\d\d?)-(\d\d?)-(\d{4})$/.exec(date)
  if (inEitherOrder) {
    const [, first, second, year] = inEitherOrder
    return [dayOf(year, Number(second), Number(first)), dayOf(year, Number(first), Number(second))]
  }

  const dateParts = dateInWords(date)
  return dateParts ? [dayOf(dateParts.year, dateParts.month, dateParts.day)] : []
}

/** Reads `thursday, 24th of december 2026` or `dec 24`. */
function dateInWords(date: string): { year: string | undefined; month: number; day: number } | undefined {
  // Drop the `th` or `th of` after a number.
  const words = date.replace(/(?<=\d)(st|nd|rd|th)( of)?\b/, '').split(/[ ,./-]+/)
  if (indexOfName(weekdays, words[0]) >= 0) words.shift()

  const [first = '', second = '', ...rest] = words
  const isDayFirst = /^\d/.test(first)
  const day = isDayFirst ? first : second
  const monthName = isDayFirst ? second : first
  const month = indexOfName(months, monthName) + 1

  const isDate = month > 0 && /^\d\d?$/.test(day) && /^(\d{4})?$/.test(rest.join(' '))
  return isDate ? { year: rest[0], month, day: Number(day) } : undefined
}

/** Two digits mean a year from 1970 to 2069. */
function fullYear(typed: string): number {
  const year = Number(typed)
  if (typed.length === 4) return year
  return year < 70 ? 2000 + year : 1900 + year
}

/** The year of a date that has none: this year, unless that puts it on the wrong side of today. */
function nearestYear({ month, day }: Omit<Day, 'year'>, direction: Direction, nowMs: number): number {
  const today = dayAfter(nowMs, 0)
  const aheadMs = startOf({ year: today.year, month, day }) - startOf(today)

  if (direction === 'past' && aheadMs > 0) return today.year - 1
  if (direction === 'future' && aheadMs < 0) return today.year + 1
  return today.year
}

/** Days from today to `yesterday` or `last friday`. */
function dayOffset(date: string, direction: Direction, nowMs: number): number | undefined {
  if (date === 'yesterday') return -1
  if (date === 'today') return 0
  if (date === 'tomorrow') return 1

  const weekday = indexOfName(weekdays, date.replace(direction === 'past' ? /^last / : /^next /, ''))
  if (weekday < 0) return undefined

  // Today's own weekday means a week ago or in a week.
  const daysAhead = (weekday - new Date(nowMs).getDay() + 7) % 7
  if (direction === 'past') return daysAhead - 7
  return daysAhead === 0 ? 7 : daysAhead
}

/** Accepts abbreviations of at least three letters. -1 if no name matches. */
function indexOfName(names: readonly string[], word = ''): number {
  return word.length < 3 ? -1 : names.findIndex((name) => name.toLowerCase().startsWith(word))
}

function dayAfter(nowMs: number, days: number): Day {
  const date = new Date(nowMs)
  date.setDate(date.getDate() + days)
  return { year: date.getFullYear(), month: date.getMonth() + 1, day: date.getDate() }
}

const signOf = (direction: Direction): number => (direction === 'past' ? -1 : 1)
const startOf = ({ year, month, day }: Day): number => new Date(year, month - 1, day).getTime()
const endOf = (date: Day): number => startOf({ ...date, day: date.day + 1 }) - 1
/** A day that does not exist, such as 30 February, rolls over into another month. */
const exists = (date: Day): boolean => new Date(startOf(date)).getMonth() + 1 === date.month
const twoDigits = (number: number): string => String(number).padStart(2, '0')
const isoDay = ({ year, month, day }: Day): string => [year, month, day].map(twoDigits).join('-')
const describeDay = (date: Day): string => `${isoDay(date)} (${date.day} ${months[date.month - 1]})`

function invalid(text: string, reason: string): CoreError {
  return new CoreError('TIME_INVALID', `${quoted(text)} ${reason}`)
}

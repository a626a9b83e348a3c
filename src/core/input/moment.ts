// Reads a point in time: a date, a time of day, a word such as `yesterday`, or a duration from now. The result does not depend
// on the locale; `3/4`, which could be day-first or month-first, is refused, and `3.4.` is day-first. Times without a
// time zone are local.
import { CoreError } from '../block.ts'
import { lastDateMs, parseTime } from '../units.ts'
import { normalizeValue, quoted } from './text.ts'

/** Whether `2h` and `friday` count backwards or forwards. */
export type Direction = 'past' | 'future'

type Day = [year: number, month: number, day: number]

const months = 'January February March April May June July August September October November December'.split(' ')
const weekdays = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

/**
 * Returns milliseconds since 1970. A day without a time means the day's start if `direction` is `past`, and its end
 * otherwise. Throws TIME_INVALID.
 */
export function parseMoment(text: string, direction: Direction, nowMs: number): number {
  const value = normalizeValue(text)
  const atMs = relativeMoment(value, direction, nowMs) ?? absoluteMoment(value, direction, nowMs)
  if (!(atMs <= lastDateMs)) {
    const examples = direction === 'past' ? '10m, 2 days ago, yesterday' : '12h, 30d, tomorrow'
    throw invalid(text, `is not a time; write ${examples}, or a date such as '2026-12-24 18:00'`)
  }
  if (direction === 'future' && atMs < nowMs) throw invalid(text, 'is in the past')
  return Math.max(0, Math.round(atMs))
}

function relativeMoment(value: string, direction: Direction, nowMs: number): number | undefined {
  if (value === 'now') return nowMs
  const duration =
    direction === 'past'
      ? value
          .replace(/^last (?=[a-z])/, '1 ')
          .replace(/^-|^last |(?<=[a-z])[ .]ago$/, '')
          .replace(/(?<=\d)\.(?=[a-z])/, ' ')
      : value.replace(/^next /, '1 ').replace(/^\+|^in | from now$/, '')
  try {
    return nowMs + (direction === 'past' ? -1 : 1) * parseTime(duration)
  } catch (error) {
    // `1,500h` and `1y6m` are ambiguous durations and cannot be dates, so keep the error, which explains both meanings.
    if (/^\d+,\d{3} ?[a-z]*$|^\d+y ?\d+m$/.test(duration)) throw error
    return undefined
  }
}

const timeOfDay =
  /(?:^|,? at |,? |(?<=\d)[t_])(\d\d?)(?=:| ?[ap]\.?m)(?::(\d\d)(?::(\d\d(?:\.\d+)?))?)?(?: ?([ap])\.?m\.?)?(?: ?(z|utc|gmt|[+-]\d\d:?\d\d))?$/

/** NaN if the value is not a date or time. */
function absoluteMoment(typed: string, direction: Direction, nowMs: number): number {
  if (/^@\d+$/.test(typed)) return Number(typed.slice(1)) * 1000
  // Also accept a time with dots after a date, such as `18.05.11`, as in the names of conflict copies.
  const value = typed
    .replace(/\bnoon$/, '12:00')
    .replace(/(?<=\d{4}.* )\d\d(\.\d\d){1,2}$/, (time) => time.replaceAll('.', ':'))
  const time = timeOfDay.exec(value)
  const date = value.slice(0, time?.index)
  const candidates = time && date === '' ? [dayAfter(nowMs, 0)] : dayReadings(date, direction, nowMs)
  // The remaining forms of ISO 8601, such as `2026-12`.
  if (candidates.length === 0) return /^\d{4}-/.test(typed) ? Date.parse(typed.toUpperCase()) : Number.NaN
  const [day, other] = candidates.filter(exists)
  if (!day) return Number.NaN
  if (other && other.join() !== day.join())
    throw invalid(typed, `is ambiguous: write ${describeDay(day)} or ${describeDay(other)}`)
  if (!time) return direction === 'past' ? startOf(day) : startOf([day[0], day[1], day[2] + 1]) - 1
  const atMs = atTime(day, time)
  const sign = direction === 'past' ? -1 : 1
  return date === '' && (atMs - nowMs) * sign < 0 ? atTime(dayAfter(nowMs, sign), time) : atMs
}

function atTime(day: Day, [, hours, minutes = '00', seconds = '00', half, zone = '']: RegExpExecArray): number {
  if (half && Number(hours) > 12) return Number.NaN
  const hour = half ? (Number(hours) % 12) + (half === 'p' ? 12 : 0) : Number(hours)
  return Date.parse(`${isoDay(day)}T${twoDigits(hour)}:${minutes}:${seconds}${zone.replace(/[a-z]+/, 'Z')}`)
}

/** The days that a date can mean, including ones that do not exist. */
function dayReadings(date: string, direction: Direction, nowMs: number): Day[] {
  const offset = dayOffset(date, direction, nowMs)
  if (offset !== undefined) return [dayAfter(nowMs, offset)]
  const yearFirst = /^(\d{4})([-/.:])(\d\d?)\2(\d\d?)$/.exec(date)
  if (yearFirst) return [[Number(yearFirst[1]), Number(yearFirst[3]), Number(yearFirst[4])]]
  const dayOf = (year: string | undefined, month: number, day: number): Day => {
    if (year) return [Number(year.padStart(4, Number(year) < 70 ? '20' : '19')), month, day]
    const today = dayAfter(nowMs, 0)
    const sign = direction === 'past' ? -1 : 1
    const isOtherYear = (startOf([today[0], month, day]) - startOf(today)) * sign < 0
    return [today[0] + (isOtherYear ? sign : 0), month, day]
  }
  const dotted = /^(\d\d?)\. ?(\d\d?)\. ?(\d{4}|\d\d)?$/.exec(date)
  if (dotted) return [dayOf(dotted[3], Number(dotted[2]), Number(dotted[1]))]
  const [, first, second, year] =
    /^(\d\d?)\/(\d\d?)(?:\/(\d{4}|\d\d))?$/.exec(date) ?? /^(\d\d?)-(\d\d?)-(\d{4})$/.exec(date) ?? []
  if (first) return [dayOf(year, Number(second), Number(first)), dayOf(year, Number(first), Number(second))]
  const words = date.replace(/(?<=\d)(st|nd|rd|th)( of)?\b/, '').split(/[ ,./-]+/)
  if (indexOfName(weekdays, words[0]) >= 0) words.shift()
  const [day = '', name] = /^\d/.test(words[0] ?? '') ? words : [words[1], words[0]]
  const month = indexOfName(months, name) + 1
  const isDate = month > 0 && /^\d\d?$/.test(day) && /^(\d{4})?$/.test(words.slice(2).join(' '))
  return isDate ? [dayOf(words[2], month, Number(day))] : []
}

/** Days from today to `yesterday` or `last friday`. */
function dayOffset(date: string, direction: Direction, nowMs: number): number | undefined {
  const near = ['yesterday', 'today', 'tomorrow'].indexOf(date)
  if (near >= 0) return near - 1
  const weekday = indexOfName(weekdays, date.replace(direction === 'past' ? /^last / : /^next /, ''))
  if (weekday < 0) return undefined
  const ahead = (weekday - new Date(nowMs).getDay() + 7) % 7
  return direction === 'past' ? ahead - 7 : ahead || 7
}

function indexOfName(names: readonly string[], word = ''): number {
  return word.length < 3 ? -1 : names.findIndex((name) => name.toLowerCase().startsWith(word))
}

function dayAfter(nowMs: number, days: number): Day {
  const date = new Date(nowMs)
  date.setDate(date.getDate() + days)
  return [date.getFullYear(), date.getMonth() + 1, date.getDate()]
}

const startOf = ([year, month, day]: Day): number => new Date(year, month - 1, day).getTime()
const exists = (day: Day): boolean => new Date(startOf(day)).getMonth() + 1 === day[1]
const twoDigits = (number: number): string => String(number).padStart(2, '0')
const isoDay = (day: Day): string => day.map(twoDigits).join('-')
const describeDay = (day: Day): string => `${isoDay(day)} (${day[2]} ${months[day[1] - 1]})`

function invalid(text: string, reason: string): CoreError {
  return new CoreError('TIME_INVALID', `${quoted(text)} ${reason}`)
}

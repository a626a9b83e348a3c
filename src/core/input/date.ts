// Reads the date in a point in time (moment.ts), such as `yesterday`, `2026-12-24`, `24.12.` or `dec 24`. The text is
// already in lower case.
import { type Day, dayAfter, months, startOf, weekdays } from './day.ts'

/** Whether `2h` and `friday` count backwards or forwards. */
export type Direction = 'past' | 'future'

/** The days that a date can mean, including ones that do not exist. */
export function dayReadings(date: string, direction: Direction, nowMs: number): Day[] {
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

  const yearText = rest.join(' ')
  const isYearValid = yearText === '' || /^\d{4}$/.test(yearText)
  const isDate = month > 0 && /^\d\d?$/.test(day) && isYearValid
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

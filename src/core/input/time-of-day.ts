// Reads the time of day at the end of a point in time (moment.ts), such as `18:00`, `6 p.m.` or `noon`. The text is
// already in lower case.
import { type Day, isoDay, twoDigits } from './day.ts'

/** A time of day as it was typed. */
export interface TimeOfDay {
  hours: string
  minutes?: string
  seconds?: string
  /** `a` or `p`, for a.m. or p.m. */
  meridiem?: string
  zone?: string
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

/** Splits `dec 24 at 18:00` into the date `dec 24` and its time. The date is empty if there is only a time. */
export function splitOffTime(typed: string): { date: string; time: TimeOfDay | undefined } {
  const text = withColonsInTime(typed)
  const match = timeOfDay.exec(text)
  if (!match) return { date: text, time: undefined }

  return { date: text.slice(0, match.index), time: { hours: match.groups!.hours!, ...match.groups } }
}

/** Rewrites `noon`, and a time with dots after a date, such as `18.05.11` in the names of conflict copies. */
function withColonsInTime(typed: string): string {
  // Matches the `18.05.11` of `2026-12-24 18.05.11`. Without a year before it, that would be a date.
  const dottedTimeAfterYear = /(?<=\d{4}.* )\d\d(\.\d\d){1,2}$/
  return typed.replace(/\bnoon$/, '12:00').replace(dottedTimeAfterYear, (time) => time.replaceAll('.', ':'))
}

/** The time in milliseconds since 1970. NaN if there is no such time, as with `13 p.m.` */
export function atTime(day: Day, time: TimeOfDay): number {
  const { hours, minutes = '00', seconds = '00', meridiem, zone = '' } = time

  let hour = Number(hours)
  if (meridiem && hour > 12) return Number.NaN
  if (meridiem) hour %= 12
  if (meridiem === 'p') hour += 12

  // `z`, `utc` and `gmt` all become `Z`.
  const offset = zone.replace(/[a-z]+/, 'Z')
  return Date.parse(`${isoDay(day)}T${twoDigits(hour)}:${minutes}:${seconds}${offset}`)
}

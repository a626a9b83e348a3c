// Sizes and times as people write and read them: `10MB`, `1.5GiB`, `30s`, `12h`. Figures have no sign and no exponent.
import { CoreError } from './block.ts'
import { numberReadings } from './input/number.ts'
import { normalizeValue, quoted } from './input/text.ts'

/** Each key lists the spellings of one unit, separated by `|`. An empty spelling stands for a number without a unit. */
function unitTable(units: Record<string, number>): Record<string, number> {
  const table: Record<string, number> = {}
  for (const [spellings, value] of Object.entries(units)) {
    for (const name of spellings.split('|')) table[name] = value
  }

  return table
}

const sizeUnits = unitTable({
  '|b|byte|bytes': 1,
  'kb|ko|kbyte|kbytes|kilobyte|kilobytes': 1e3,
  'mb|mo|mbyte|mbytes|megabyte|megabytes': 1e6,
  'gb|go|gbyte|gbytes|gigabyte|gigabytes|gig|gigs': 1e9,
  'tb|to|tbyte|tbytes|terabyte|terabytes': 1e12,
  'pb|petabyte|petabytes': 1e15,
  'k|ki|kib|kibibyte|kibibytes': 2 ** 10,
  'm|mi|mib|mebibyte|mebibytes': 2 ** 20,
  'g|gi|gib|gibibyte|gibibytes': 2 ** 30,
  't|ti|tib|tebibyte|tebibytes': 2 ** 40,
  'p|pi|pib|pebibyte|pebibytes': 2 ** 50,
  'kbit|kbits': 1e3 / 8,
  'mbit|mbits': 1e6 / 8,
  'gbit|gbits': 1e9 / 8,
})

const timeUnits = unitTable({
  'ms|msec|msecs|millisecond|milliseconds': 1,
  '|s|sec|secs|second|seconds': 1e3,
  'm|min|mins|minute|minutes': 6e4,
  'h|hr|hrs|hour|hours': 3.6e6,
  'd|day|days': 8.64e7,
  'w|wk|wks|week|weeks': 7 * 8.64e7,
  'mo|mos|mon|month|months': 30 * 8.64e7,
  'y|yr|yrs|year|years': 365 * 8.64e7,
})

/**
 * The value of one number with its unit, or NaN if it is malformed. Throws if the number is ambiguous: `1,500` may be
 * 1.5 or 1500. `typed` is the user's whole input, for the message.
 */
function quantity(
  term: string,
  units: Record<string, number>,
  code: 'SIZE_INVALID' | 'TIME_INVALID',
  typed: string,
): number {
  const numberThenUnit = /^([^a-z]*\d) ?([a-z]*)$/
  const [, number = '', unit = ''] = numberThenUnit.exec(term) ?? []
  if (!Object.hasOwn(units, unit)) return Number.NaN

  const [value, alternative] = numberReadings(number)
  if (value === undefined) return Number.NaN
  if (alternative === undefined) return value * units[unit]!

  // `unit` is in lowercase. The message repeats it as it was typed.
  const typedUnit = new RegExp(unit, 'i').exec(typed)?.[0] ?? unit
  throw new CoreError(code, `${quoted(typed)} is ambiguous: write ${value}${typedUnit} or ${alternative}${typedUnit}`)
}

/** Bytes of `10MB`, `1.5GiB` or `1,5 terabytes`. Throws SIZE_INVALID. */
export function parseSize(text: string): number {
  const size = Math.floor(quantity(normalizeValue(text), sizeUnits, 'SIZE_INVALID', text))
  if (!Number.isSafeInteger(size))
    throw new CoreError('SIZE_INVALID', `${quoted(text)} is not a size; write 10MB or 1.5GiB`)
  return size
}

/** Bytes per second of `20MB`, `20MB/s` or `100Mbps`; `unlimited` is 0. Throws SIZE_INVALID. */
export function parseRate(text: string): number {
  if (/^(unlimited|no limit)$/.test(normalizeValue(text))) return 0

  const size = text
    .trim()
    .replace(/Bps$/, 'B')
    .replace(/bps$/, 'bit')
    .replace(/ ?(\/ ?|per )s(ec|econd)?$/i, '')
  return parseSize(size)
}

const numberWords = ['one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten', 'eleven', 'twelve']

/** Milliseconds of `30s`, `2 days`, `1h30m` or `P1W`; a bare number is seconds. Throws TIME_INVALID. */
export function parseTime(text: string): number {
  const terms = durationTerms(text)

  if (hasYearsThenM(terms))
    throw new CoreError('TIME_INVALID', `${quoted(text)} is ambiguous: write 'mo' for months or 'min' for minutes`)

  // Refuse `1h30`: its last term would mean 30 seconds, which is unlikely to be intended.
  const lacksUnit = terms.length > 1 && /\d$/.test(terms.at(-1)!)
  const termsMs = terms.map((term) => quantity(term, timeUnits, 'TIME_INVALID', text))
  const time = Math.round(termsMs.reduce((sum, termMs) => sum + termMs, 0))
  if (lacksUnit || !Number.isSafeInteger(time))
    throw new CoreError('TIME_INVALID', `${quoted(text)} is not a time; write 30s, 5m, 12h, 2 days or 1w`)

  return time
}

/** True for terms such as `1y` and `6m`. That would mean 6 minutes, although months are probably intended. */
function hasYearsThenM(terms: readonly string[]): boolean {
  // The pattern is matched against the terms joined with `|`, such as `1y|6m|3d`.
  const yearsThenM = /\d ?(y|yrs?|years?)\|[\d.]+ ?m(\||$)/
  return yearsThenM.test(terms.join('|'))
}

/** Splits a duration into terms of a number and a unit: `two days and 3h30m` gives `2 days`, `3h` and `30m`. */
function durationTerms(text: string): string[] {
  // A term ends where a letter is followed by a digit. A comma, a space or `and` may stand between them.
  const betweenTerms = /(?<=[a-z])(?:,? and |,? )?(?=\d)/
  // The dot of an abbreviation, as in `5 min.`
  const finalDot = /(?<=[a-z])\.$/

  const value = withoutIsoSyntax(normalizeValue(text))
  return withoutNumberWords(value).replace(finalDot, '').split(betweenTerms)
}

/** `1mo2h` for `p1mt2h`: before the `t` of an ISO 8601 duration, `m` means months. Other values stay as they are. */
function withoutIsoSyntax(value: string): string {
  const isoDuration = /^p((?:[\d.]+[ymwd])*)(?:t((?:[\d.]+[hms])+))?$/
  return value.replace(isoDuration, (_, date, time = '') => date.replace('m', 'mo') + time)
}

/** `2 days` for `two days`, `1 hour` for `an hour`, and `0.5 hour` for `half an hour`. */
function withoutNumberWords(value: string): string {
  if (value === 'forever') return '100y'

  const wordBeforeUnit = /\b[a-z]+(?= [a-z])/g
  const wordAsNumber = (word: string): string => {
    const index = numberWords.indexOf(word)
    return index < 0 ? word : String(index + 1)
  }
  return value
    .replace(/^half an? /, '0.5 ')
    .replace(/^an? /, '1 ')
    .replace(wordBeforeUnit, wordAsNumber)
}

/** `30 days`, `90 seconds`: exact, and readable by `parseTime`. */
export function describeDuration(durationMs: number): string {
  const fits = (unit: string) => durationMs >= timeUnits[unit]! && durationMs % timeUnits[unit]! === 0
  const unit = ['year', 'day', 'hour', 'minute'].find(fits) ?? 'second'
  return counted(durationMs / timeUnits[unit]!, unit)
}

/** `1.5 GiB`. */
export function formatSize(sizeBytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let value = sizeBytes
  let index = 0
  while (value >= 1024 && index < units.length - 1) {
    value /= 1024
    index++
  }

  const number = index === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)
  return `${number} ${units[index]}`
}

/** `100GB`, `8MiB`: the exact size as a whole number, in the unit (up to TiB) that gives the shortest text. */
export function exactSize(sizeBytes: number): string {
  return shortestExact(sizeBytes, ['B', 'kB', 'MB', 'GB', 'TB', 'KiB', 'MiB', 'GiB', 'TiB'], sizeUnits)
}

/** `12h`, `30d`: the exact duration as a whole number, in the unit (up to days) that gives the shortest text. */
export function exactTime(durationMs: number): string {
  return shortestExact(durationMs, ['d', 'h', 'm', 's', 'ms'], timeUnits)
}

/** Formats a configured size as the user probably typed it: 100 GB instead of 93.1 GiB. */
export function givenSize(sizeBytes: number): string {
  const exact = exactSize(sizeBytes)
  // A short exact form is probably what was typed. Put a space before its unit.
  return exact.length <= 7 ? exact.replace(/(?=[a-zA-Z])/, ' ') : formatSize(sizeBytes)
}

function shortestExact(amount: number, candidates: readonly string[], units: Record<string, number>): string {
  const texts: string[] = []
  for (const unit of candidates) {
    const value = amount / units[unit.toLowerCase()]!
    if (Number.isInteger(value)) texts.push(`${value}${unit}`)
  }

  return texts.reduce((best, text) => (text.length < best.length ? text : best))
}

/** `350 ms`, `2.4 s`, `3 min 5 s`, `12 h`, `2 h 10 min`. */
export function formatTime(durationMs: number): string {
  if (durationMs < 1000) return `${Math.round(durationMs)} ms`
  if (durationMs < 60_000) return `${(durationMs / 1000).toFixed(1)} s`

  const seconds = Math.round(durationMs / 1000)
  const minutes = Math.floor(seconds / 60)
  if (seconds < 3600) return withRest(`${minutes} min`, seconds % 60, 's')

  return withRest(`${Math.floor(seconds / 3600)} h`, minutes % 60, 'min')
}

function withRest(whole: string, rest: number, unit: string): string {
  return rest === 0 ? whole : `${whole} ${rest} ${unit}`
}

/** The latest time that a Date can represent, in milliseconds since 1970. */
export const lastDateMs = 8.64e15

/** A time in ISO 8601, clamped to `lastDateMs` since another member may have written a larger value. */
export function timeOf(atMs: number): string {
  return new Date(Math.min(atMs, lastDateMs)).toISOString()
}

/** `1 pin`, `2 pins`. The forms may include a verb: `counted(n, 'pin is', 'pins are')`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`
}

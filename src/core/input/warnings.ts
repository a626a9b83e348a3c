// Warnings for input that is valid but probably not what was meant. The input keeps its literal meaning, because
// scripts rely on that.
import { numberReadings } from './number.ts'
import { normalizeValue } from './text.ts'

/** Checks a duration that is normally hours or days, where `30` (seconds) or `6M` (minutes) is probably a mistake. */
export function durationWarning(text: string): string | undefined {
  const value = normalizeValue(text)
  const [seconds = 0] = numberReadings(value)
  if (seconds > 0 && seconds < 3_600)
    return `'${seconds}' means ${seconds} second${seconds === 1 ? '' : 's'}; for days write ${seconds}d`

  // A capital M, as in `6M` or `in 6M`. This needs the original text, since `value` is in lower case.
  const [, count] = /^\s*(?:in )?([\d.,]+) ?M(?: ago)?\s*$/.exec(text) ?? []
  if (count) return `'${count}M' means ${count} minute${count === '1' ? '' : 's'}; for months write ${count}mo`

  return decimalPointWarning(text)
}

/** Checks a point in time. A bare number counts seconds from now, even if it looks like a date or a Unix time. */
export function momentWarning(text: string): string | undefined {
  const value = normalizeValue(text)
  // A date without dashes, such as 20261224.
  const date = /^(20\d\d)(0[1-9]|1[0-2])([0-3]\d)$/.exec(value)
  if (date) return `'${value}' means ${value} seconds; for the date write ${date.slice(1).join('-')}`

  const looksLikeUnixTime = /^1\d{9}(\d{3})?$/.test(value)
  if (looksLikeUnixTime) return `'${value}' means ${value} seconds; for a Unix time write @${value.slice(0, 10)}`

  return durationWarning(text)
}

/** Checks a size that is normally given in `unit`, where a small bare number (bytes) is probably a mistake. */
export function sizeWarning(text: string, unit: 'MB' | 'GB'): string | undefined {
  const [bytes = 0] = numberReadings(normalizeValue(text))
  const name = unit === 'GB' ? 'gigabytes' : 'megabytes'
  const plausibleBytes = unit === 'GB' ? 1e6 : 1e4
  if (bytes > 0 && bytes < plausibleBytes) return `'${bytes}' means ${bytes} bytes; for ${name} write ${bytes}${unit}`

  // A lower-case b, as in `100Mb/s`, usually means bits.
  const [, bits] = /^([\d.,]+ ?[kKMG])b\/s$/.exec(text) ?? []
  return bits ? `'${text}' means ${bits}B/s; for bits write ${bits}bit/s` : decimalPointWarning(text)
}

/** Warns about a number such as `1.500`, which in much of the world means fifteen hundred. */
function decimalPointWarning(value: string): string | undefined {
  const [, number, unit] = /^([1-9]\d{0,2}\.\d{3})( ?[a-z/]+)$/i.exec(value) ?? []
  if (number === undefined) return undefined
  return `'${value}' means ${Number(number)}${unit}; if the point separates thousands, write ${number.replace('.', '')}${unit}`
}

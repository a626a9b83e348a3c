// Warnings for input that is valid but probably not what was meant. They never change the value: scripts rely on it.
import { describeDuration, parseTime } from '../units.ts'
import { normalizeValue, unquote } from './text.ts'

/** For a duration that is normally hours or days. Throws TIME_INVALID. */
export function durationWarning(text: string): string | undefined {
  const durationMs = parseTime(text)
  const value = normalizeValue(text)
  if (/^[\d.,]+$/.test(value) && durationMs > 0 && durationMs < 3_600_000)
    return `'${value}' means ${value} second${value === '1' ? '' : 's'}; for days write ${value}d`
  const [typed, count] = /([\d.,]+) ?M$/.exec(unquote(text)) ?? []
  if (typed === unquote(text)) return `'${typed}' means ${describeDuration(durationMs)}; for months write ${count}mo`
  return decimalPointWarning(value)
}

/** In much of the world `1.500` is fifteen hundred. */
function decimalPointWarning(value: string): string | undefined {
  const [, number, unit] = /^([1-9]\d{0,2}\.\d{3})( ?[a-z]+)$/.exec(value) ?? []
  if (number === undefined) return undefined
  return `'${value}' means ${Number(number)}${unit}; if the point separates thousands, write ${number.replace('.', '')}${unit}`
}

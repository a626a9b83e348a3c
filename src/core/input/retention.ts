// Refuses a retention period that may mean months or days. Elsewhere `6m` is six minutes and `90` is ninety seconds, but
// data that is deleted that much too early cannot be brought back.
import { CoreError } from '../block.ts'
import { numberReadings } from './number.ts'
import { normalizeValue, quoted } from './text.ts'

/** `text` is a duration, or a time in the future. Throws TIME_INVALID. */
export function requireClearRetention(text: string): void {
  const value = normalizeValue(text).replace(/^\+|^in | from now$/g, '')

  const [count = 0] = numberReadings(value)
  if (count > 0) throw ambiguous(text, `write ${count}d for days, or ${count}s for seconds`)

  if (mayMeanMonths(value)) throw ambiguous(text, "write 'mo' for months, or 'min' for minutes")
}

function mayMeanMonths(value: string): boolean {
  const hasUnitM = /[\d ]m(?![a-z])/.test(value)
  const isZero = /^0+ ?m$/.test(value)
  // In ISO 8601, and beside hours or seconds as in `1h30m`, the unit is clear.
  const isClear = /^pt?\d|\d ?[hs]/.test(value)

  return hasUnitM && !isZero && !isClear
}

function ambiguous(text: string, advice: string): CoreError {
  return new CoreError('TIME_INVALID', `${quoted(text)} is ambiguous: ${advice}`)
}

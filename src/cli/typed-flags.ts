// Reads flag values with the shared parsers and prints their warnings on stderr, so that piped output stays the same.

import { systemClock } from '../base/clock.ts'
import { parseMoment } from '../core/input/moment.ts'
import { requireClearRetention } from '../core/input/retention.ts'
import { durationWarning, momentWarning } from '../core/input/warnings.ts'
import { parseTime } from '../core/units.ts'
import { NodeError } from '../peer/home/errors.ts'
import type { Output } from './output.ts'

type Messages = Pick<Output, 'say'>

function warn(output: Messages, flag: string, warning: string | undefined): void {
  if (warning !== undefined) output.say(`warning: ${flag} ${warning}`)
}

/** Parses a duration that is normally hours or days, and returns milliseconds. Throws TIME_INVALID. */
export function durationFlag(output: Messages, flag: string, value: unknown): number | undefined {
  if (value === undefined) return undefined
  const durationMs = parseTime(String(value))
  warn(output, flag, durationWarning(String(value)))
  return durationMs
}

/** Parses how long data is kept, and returns milliseconds. Throws TIME_INVALID, also for `6m` and `90`. */
export function retentionFlag(output: Messages, flag: string, value: unknown): number | undefined {
  if (value !== undefined) requireClearRetention(String(value))
  return durationFlag(output, flag, value)
}

/** Parses the end of a lock, as `futureFlag` does. Throws TIME_INVALID, also for `6m` and `90`. */
export function lockFlag(output: Messages, value: unknown): number | undefined {
  if (value === undefined) return undefined
  requireClearRetention(String(value))
  return futureFlag(output, '--lock', String(value))
}

/** Parses a positive whole number. Throws REQUEST_INVALID. */
export function countFlag(flag: string, value: unknown): number | undefined {
  if (value === undefined) return undefined
  if (/^[1-9]\d{0,14}$/.test(String(value))) return Number(value)
  throw new NodeError('REQUEST_INVALID', `${flag} takes a number of at least 1, not '${value}'`)
}

/** Parses the value of `--at` or `--since` into milliseconds since 1970. Throws REQUEST_INVALID. */
export function pastFlag(output: Messages, flag: string, text: string): number {
  try {
    const atMs = parseMoment(text, 'past', systemClock.nowMs())
    warn(output, flag, momentWarning(text))
    return atMs
  } catch (cause) {
    throw new NodeError('REQUEST_INVALID', (cause as Error).message, { cause })
  }
}

/** Parses the value of `--expires` into milliseconds since 1970; undefined for no expiry. Throws TIME_INVALID. */
export function expiresFlag(output: Messages | undefined, value: unknown): number | undefined {
  if (value === undefined || /^(never|forever)$/i.test(String(value))) return undefined
  return futureFlag(output, '--expires', String(value))
}

/** Parses a date, or a duration from now, into milliseconds since 1970. Throws TIME_INVALID. */
function futureFlag(output: Messages | undefined, flag: string, text: string): number {
  const atMs = parseMoment(text, 'future', systemClock.nowMs())
  if (output) warn(output, flag, momentWarning(text))
  return atMs
}

// Reads flag values with the shared parsers and prints their warnings on stderr, so that piped output stays the same.
import { durationWarning } from '../core/input/warnings.ts'
import { parseTime } from '../core/units.ts'
import type { Output } from './output.ts'

type Messages = Pick<Output, 'say'>

function warn(output: Messages, flag: string, warning: string | undefined): void {
  if (warning !== undefined) output.say(`warning: ${flag} ${warning}`)
}

/** Milliseconds of a flag that is normally hours or days. Throws TIME_INVALID. */
export function durationFlag(output: Messages, flag: string, value: unknown): number | undefined {
  if (value === undefined) return undefined
  warn(output, flag, durationWarning(String(value)))
  return parseTime(String(value))
}

// Lets a request give durations, times and sizes as text, as on the command line: `"keepMs": "90 days"`.

import type { Schema } from '../../api/schema.ts'
import type { Direction } from '../../core/input/date.ts'
import { parseMoment } from '../../core/input/moment.ts'
import { requireClearRetention } from '../../core/input/retention.ts'
import { normalizeValue } from '../../core/input/text.ts'
import { durationWarning } from '../../core/input/warnings.ts'
import { parseSize, parseTime } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { faultOf } from '../../peer/http-client/check.ts'

/** Returns `args` with the text in each `quantity` field converted to a number. Throws REQUEST_INVALID. */
export function readQuantities(
  schema: Schema,
  args: unknown,
  nowMs: number,
  warn: (text: string | undefined) => void,
): unknown {
  let converted = args as Record<string, unknown>

  for (const [name, field] of Object.entries(schema.properties as Record<string, Schema>)) {
    // The schema marks such a field with `x-text`, which says what kind of quantity it is.
    const kind = field['x-text']
    const text = converted[name]
    if (kind === undefined || typeof text !== 'string') continue
    // A field may also take a word of its own, such as `never`.
    if (faultOf(field, text, name) === undefined) continue

    try {
      if (field['x-retention']) requireClearRetention(text)
      const value = kind === 'size' ? parseSize(text) : readTime(text, kind as Direction | 'duration', nowMs)
      converted = { ...converted, [name]: value }
    } catch (cause) {
      throw new NodeError('REQUEST_INVALID', (cause as Error).message, { cause })
    }
    if (kind !== 'size') warn(durationWarning(text))
  }

  return converted
}

function readTime(text: string, kind: Direction | 'duration', nowMs: number): number {
  const value = normalizeValue(text)
  // A bare number is ambiguous: the field's name implies milliseconds, but the command line reads seconds.
  if (/^\d+([.,]\d+)?$/.test(value))
    throw new Error(`'${value}' needs a unit: for seconds write ${value}s, for days write ${value}d`)
  return kind === 'duration' ? parseTime(text) : parseMoment(text, kind, nowMs)
}

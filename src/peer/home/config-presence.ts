// The settings that say whether this machine stays on, and how long absent machines are waited for. They are part of
// `configKeys` in config.ts.
import type { Presence } from '../../core/member.ts'
import { times } from '../../core/times.ts'
import { exactTime, parseTime } from '../../core/units.ts'
import { amount, invalid } from './config-parsers.ts'

export interface PresenceConfig {
  /** Empty until the user has chosen. */
  readonly presence: Presence | ''
  /** Milliseconds for which a machine may be offline before its copies are rebuilt. */
  readonly 'repair.grace': number
  /** The same for a machine whose presence is `sometimes`. */
  readonly 'repair.sleep': number
}

const absence = amount(
  parseTime,
  times.absenceMs,
  `a time such as 12h, at most ${times.absenceMs / 86_400_000} days: a machine that is offline for longer is treated as a new one`,
)

export const presenceKeys = {
  presence: {
    atOnce: true,
    fallback: '',
    explain:
      '`always`: this machine is always on, and a problem is reported if it stays offline; `sometimes`: it is often off, its copies still count while it is offline, and writes do not wait for it',
    choices: ['', 'always', 'sometimes'],
    parse: (value: unknown): Presence | '' => {
      if (value === '' || value === 'always' || value === 'sometimes') return value
      throw invalid('always or sometimes')
    },
  },
  'repair.grace': {
    atOnce: true,
    fallback: 12 * 3_600_000,
    explain:
      'how long a machine may be offline before others rebuild its copies, such as 12h; a bare number is seconds, but milliseconds as a JSON number',
    show: exactTime,
    parse: absence,
  },
  'repair.sleep': {
    atOnce: true,
    fallback: times.sleepGraceMs,
    explain:
      'how long a machine whose presence is `sometimes` may be offline before others rebuild its copies, such as 14d',
    show: exactTime,
    parse: absence,
  },
} as const

// The settings for the locks that this machine enforces.
// They are part of `configKeys` in config.ts.

import { dayMs } from '../../base/quantities.ts'
import { exactTime, parseTime } from '../../core/units.ts'
import { amount, flag } from './config-parsers.ts'

export interface LockConfig {
  /** Milliseconds. */
  readonly 'lock.max': number
  readonly 'lock.rescue': boolean
}

export const lockKeys = {
  'lock.max': {
    atOnce: true,
    isRetention: true,
    /** Five years of 366 days, so that any five-year lock fits. */
    fallback: 1_830 * dayMs,
    explain:
      'the longest lock that this machine accepts and enforces, such as 365d; lowering it also shortens existing locks here',
    show: exactTime,
    parse: amount(parseTime, 36_600 * dayMs, 'a time such as 365d, at most 36600d; 0 enforces no locks'),
  },
  'lock.rescue': {
    atOnce: true,
    fallback: false,
    explain:
      'let revoked kits and recovery keys fetch the private folders that are locked here; turn it on if a thief has revoked your kit or key',
    parse: flag,
  },
} as const

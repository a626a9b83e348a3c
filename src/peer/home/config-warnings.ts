// Warnings for settings, whether they come from a flag, config.json, the HTTP API or the options of `createPeer`.
import { durationWarning, sizeWarning } from '../../core/input/warnings.ts'
import { exactSize, exactTime } from '../../core/units.ts'
import { type ConfigKey, configKeys } from './config.ts'

/** A warning for a valid value that is probably a mistake, such as a capacity of 500 bytes. */
export function settingWarning(key: string, value: unknown): string | undefined {
  if (!Object.hasOwn(configKeys, key)) return undefined

  const warning = amountWarning(key as ConfigKey, value)
  return warning ? `${key} ${warning}` : undefined
}

function amountWarning(key: ConfigKey, value: unknown): string | undefined {
  const { show } = configKeys[key]
  if (show === exactSize) return sizeWarning(String(value), key === 'capacity' ? 'GB' : 'MB')
  if (show !== exactTime) return undefined
  if (typeof value !== 'number') return durationWarning(String(value))

  const isUnderSecond = value > 0 && value < 1_000
  return isUnderSecond ? `${value} means ${value} milliseconds; for hours write "${value}h"` : undefined
}

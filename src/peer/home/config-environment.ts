// Settings from POTLUCK_SET_* variables. Only `potluck start` reads them, and they are never saved.

import { advise } from '../../base/suggestions.ts'
import { type Config, type ConfigKey, configKeys, parseSetting, unknownKeyAdvice } from './config.ts'
import { NodeError } from './errors.ts'

const prefix = 'POTLUCK_SET_'

/** For `log.level`: POTLUCK_SET_LOG_LEVEL. */
export function variableOf(key: string): string {
  return prefix + key.toUpperCase().replaceAll('.', '_')
}

/** Throws CONFIG_INVALID naming the variable. */
export function settingsIn(env: Readonly<Record<string, string | undefined>>): Partial<Config> {
  const keys = Object.keys(configKeys) as ConfigKey[]
  const settings: Record<string, unknown> = {}

  for (const [variable, value] of Object.entries(env)) {
    if (!variable.startsWith(prefix) || value === undefined) continue

    const key = keys.find((name) => variableOf(name) === variable)
    if (!key) {
      const advice = unknownKeyAdvice(variable.slice(prefix.length), variableOf)
      throw new NodeError('CONFIG_INVALID', advise`${variable} names no setting; ${advice}`)
    }

    settings[key] = parseSetting(key, value, variable)
  }

  return settings
}

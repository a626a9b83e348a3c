// Describes each setting for a form: its current value, its allowed values, and whether a change needs a restart.
import type { SettingInfo } from '../../../api/overview.ts'
import { exactSize, exactTime } from '../../../core/units.ts'
import { type Config, type ConfigKey, configKeys, mergeConfig, showSetting } from '../../home/config.ts'
import { variableOf } from '../../home/config-environment.ts'

/** `file` is what config.json holds. */
export function* describeSettings(
  inForce: Config,
  file: Partial<Config>,
  fromEnvironment: Partial<Config> = {},
): Generator<SettingInfo> {
  const next = mergeConfig(fromEnvironment, file)

  for (const key of Object.keys(configKeys) as ConfigKey[]) {
    const { explain, atOnce = false, choices } = configKeys[key]
    const current = plain(key, inForce[key])
    const afterRestart = plain(key, next[key])

    yield {
      key,
      value: current,
      explain,
      atOnce,
      kind: kindOf(key),
      isDefault: !Object.hasOwn(file, key),
      ...(afterRestart !== current && { next: afterRestart }),
      ...(choices && { choices: [...choices] }),
      ...(Object.hasOwn(fromEnvironment, key) && { variable: variableOf(key) }),
    }
  }
}

/** The value in the form that `config` accepts, in which an empty list is an empty string. */
function plain(key: ConfigKey, value: Config[ConfigKey]): string {
  return Array.isArray(value) && value.length === 0 ? '' : showSetting(key, value)
}

function kindOf(key: ConfigKey): SettingInfo['kind'] {
  const { choices, fallback, show } = configKeys[key]
  if (choices) return 'choice'
  if (Array.isArray(fallback)) return 'list'
  if (typeof fallback === 'boolean') return 'flag'
  if (typeof fallback !== 'number') return 'text'

  if (show === exactSize) return 'size'
  if (show === exactTime) return 'time'
  return 'number'
}

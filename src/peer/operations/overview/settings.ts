// Describes each setting for a form: its current value, its allowed values, and whether a change needs a restart.
import type { SettingInfo, Usable } from '../../../api/overview.ts'
import { exactSize, exactTime } from '../../../core/units.ts'
import { type Config, type ConfigKey, configKeys, mergeConfig, showSetting } from '../../home/config.ts'
import { variableOf } from '../../home/config-environment.ts'

/** The settings of folders, copies and published content. A name that ends with a dot stands for a whole group. */
const forMembers = [
  ...['s3', 's3.', 'webdav', 'devices', 'devices.', 'cache.size', 'lock.', 'offsite.'],
  ...['copies', 'zone', 'presence', 'repair.', 'alerts.after', 'cluster.'],
  ...['public.listen', 'public.bootstrap', 'public.announce'],
]
const forPrivateNetworks = ['rendezvous', 'pins.origins']
const forOpenNetwork = ['relay.peers']

/** Whether a setting does anything on this kind of peer. */
export function hasEffect(key: string, { isOpen, isHub }: Omit<Usable, 'operations'>): boolean {
  const isIn = (names: string[]): boolean =>
    names.some((name) => (name.endsWith('.') ? key.startsWith(name) : key === name))

  if (isIn(forMembers)) return !isOpen && !isHub
  return !isIn(isOpen ? forPrivateNetworks : forOpenNetwork)
}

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

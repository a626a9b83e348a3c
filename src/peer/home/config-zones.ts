// The settings for this machine's zone, and for the folders that need no copy in another zone.
// They are part of `configKeys` in config.ts.
import { isLabel } from '../../core/input/names.ts'
import { limits } from '../../core/limits.ts'
import { defaultZone } from '../../core/member.ts'
import { invalid } from './config-parsers.ts'

export interface ZoneConfig {
  readonly zone: string
  readonly 'offsite.except': readonly string[]
}

export const zoneKeys = {
  zone: {
    atOnce: true,
    fallback: defaultZone,
    explain: 'location of this machine, such as a house or a data center; copies are spread across zones',
    parse: (value: unknown): string => {
      if (typeof value === 'string' && isLabel(value) && Buffer.byteLength(value) <= limits.zoneBytesMax) return value
      throw invalid(
        `a name of letters, digits, spaces and punctuation such as . _ - ' ( ) after the first character, at most ${limits.zoneBytesMax} bytes`,
      )
    },
  },
  'offsite.except': {
    atOnce: true,
    fallback: [],
    explain: 'folders that this machine reports as safe without a copy in a second zone, separated by commas',
    show: (names: readonly string[]): string => names.join(', '),
    // Split only at commas, because folder names may contain spaces.
    parse: (value: unknown): string[] => {
      const names = typeof value === 'string' ? value.split(',') : value
      const isList = Array.isArray(names) && names.every((name) => typeof name === 'string')
      if (!isList || names.length > limits.oneSiteListed)
        throw invalid(`at most ${limits.oneSiteListed} names of folders, separated by commas`)

      return names.map((name: string) => name.trim().normalize('NFC')).filter((name) => name !== '')
    },
  },
} as const

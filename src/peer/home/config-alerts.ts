// The settings that say where this machine sends alerts. They are part of `configKeys` in config.ts.
import { times } from '../../core/times.ts'
import { exactTime, parseTime } from '../../core/units.ts'
import { amount, flag, invalid, oneOf } from './config-parsers.ts'

const alertFormats = ['json', 'ntfy', 'slack', 'mattermost', 'discord', 'gotify'] as const
export type AlertFormat = (typeof alertFormats)[number]

export interface AlertsConfig {
  /** May contain a secret. If empty, no alerts are posted. */
  readonly 'alerts.url': string
  /** May contain a secret. If empty, no heartbeat is sent. */
  readonly 'alerts.heartbeat': string
  readonly 'alerts.format': 'auto' | AlertFormat
  /** Milliseconds. */
  readonly 'alerts.after': number
  readonly 'alerts.desktop': boolean
}

const urlCharactersMax = 2_000

/** The error does not repeat the value, which may be a secret. */
function alertUrl(value: unknown): string {
  if (value === '' || value === 'off') return ''
  // Reject whitespace and control characters first, because the URL parser would silently drop line breaks and tabs.
  const url = typeof value === 'string' && /^https?:\/\/[^\s\p{Cc}]+$/iu.test(value) ? URL.parse(value) : null
  if (url && url.href.length <= urlCharactersMax) return url.href
  throw invalid(
    `an http or https URL without spaces, such as https://ntfy.sh/TOPIC, of at most ${urlCharactersMax} characters, or off`,
  )
}

function delay(value: unknown): number {
  const expected = `a time such as 1h, from 1 second to ${times.absenceMs / 86_400_000} days`
  const ms = amount(parseTime, times.absenceMs, expected)(value)
  if (ms < 1_000) throw invalid(expected)
  return ms
}

export const alertKeys = {
  'alerts.url': {
    atOnce: true,
    fallback: '',
    explain: 'URL that gets a POST when a problem begins and when it ends, such as https://ntfy.sh/TOPIC; empty: off',
    parse: alertUrl,
  },
  'alerts.format': {
    atOnce: true,
    fallback: 'auto',
    explain:
      'format of the requests to `alerts.url`: `json`, `ntfy`, `slack`, `mattermost`, `discord`, `gotify`, or `auto`, which chooses by the URL',
    ...oneOf(['auto', ...alertFormats]),
  },
  'alerts.heartbeat': {
    atOnce: true,
    fallback: '',
    explain: 'URL that is requested every five minutes while there is no problem; empty: off',
    parse: alertUrl,
  },
  'alerts.after': {
    atOnce: true,
    fallback: 3_600_000,
    explain: 'how long an always-on machine may be offline before it is reported as a problem, such as 1h',
    show: exactTime,
    parse: delay,
  },
  'alerts.desktop': {
    atOnce: true,
    fallback: true,
    explain: 'show alerts as notifications on the desktop of this machine',
    parse: flag,
  },
} as const

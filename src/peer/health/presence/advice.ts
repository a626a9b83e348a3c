// What `start`, `join` and `doctor` say about the setting `presence`. They only suggest; the user sets it.
import * as commands from '../../../advice/commands.ts'
import type { CheckResult } from '../../../api/peer.ts'
import { dayMs } from '../../../base/quantities.ts'
import type { Presence } from '../../../core/member.ts'
import type { PresenceFacts } from './facts.ts'

export interface Suggestion {
  presence: Presence
  why: string
}

const watchedMinMs = 3 * dayMs

/** Observed uptime counts for more than a battery: an old laptop may be the household's server. */
export function suggestPresence({ hasBattery, uptime }: PresenceFacts): Suggestion | undefined {
  if (uptime && uptime.watchedMs >= watchedMinMs) {
    const share = uptime.onMs / uptime.watchedMs
    const percent = Math.round(100 * share)
    const days = Math.round(uptime.watchedMs / dayMs)
    const why = `this machine has been on for ${percent} % of the last ${days} days`
    if (share >= 0.95) return { presence: 'always', why }
    if (share <= 0.8) return { presence: 'sometimes', why }
  }

  return hasBattery ? { presence: 'sometimes', why: 'this machine has a battery' } : undefined
}

export function adviceOn(suggestion: Suggestion | undefined, home?: string): string {
  const ifSleeps = `'${commands.inHome(home, commands.configPresence('sometimes'))}' tells the other machines not to wait for it, and to count its copies while it is offline`
  const ifStays = `'${commands.inHome(home, commands.configPresence('always'))}' makes the other machines report a problem when it is offline`

  if (!suggestion) return `if this machine is often off, ${ifSleeps}; if it is always on, ${ifStays}`
  const { presence, why } = suggestion
  if (presence === 'always') return `${why}; if it is always on, ${ifStays}`
  return `${why}; if it is often off, ${ifSleeps}`
}

/** `isIgnored`: the setting is `sometimes`, and a member runs a potluck version that does not support it. */
export function presenceCheck(presence: Presence | '', facts: PresenceFacts & { isIgnored: boolean }): CheckResult {
  const check = 'presence'
  if (presence === '') return { check, ok: true, message: `presence is not set: ${adviceOn(suggestPresence(facts))}` }

  if (!facts.isIgnored) {
    const mark = presence === 'always' ? 'always on' : 'often off'
    return { check, ok: true, message: `this machine is marked as ${mark}` }
  }

  return {
    check,
    ok: false,
    message: 'presence has no effect while a member runs a release before 0.3.0',
    mend: 'upgrade potluck on every machine, and start it there once',
  }
}

// Describes a channel of alerts that cannot be reached, so that the other channels and members report it.
import * as commands from '../../../advice/commands.ts'
import type { Setback } from '../../../base/setbacks.ts'

export function channelSetback(setting: 'alerts.url' | 'alerts.heartbeat', why: string): Setback {
  return {
    subject: setting,
    what: `${setting} fails: ${why}`,
    mend: `check the URL with '${commands.config(setting)}'; '${commands.alertsTest()}' sends a test request`,
    summary: `${setting} fails`,
    cause: 'network',
  }
}

// `potluck alerts`: tests the channels through which this machine sends alerts, or dismisses a problem.
import * as commands from '../../advice/commands.ts'
import type { AlertsTested } from '../../api/alerts.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'

export const registerAlerts: Register = (parent) => {
  const alerts = parent
    .command('alerts')
    .description('send a test alert, or dismiss the alert about a lost off-site copy')

  define(alerts, {
    name: 'dismiss',
    args: '<id>',
    summary:
      "dismiss, on all machines, the alert that an off-site copy is no longer kept; 'potluck status' shows the ID",
    examples: ['potluck alerts dismiss off-site/12D3KooW…'],
    action: onPeer(async ({ peer, output, signal }, [id = '']) => {
      const dismissed = await peer.alerts.dismiss(id, { signal })
      await output.result(dismissed, `${dismissed.id}  is dismissed`)
    }),
  })

  define(alerts, {
    name: 'test',
    summary: 'send a test alert to alerts.url and the desktop, and request alerts.heartbeat',
    examples: ['potluck config alerts.url https://ntfy.sh/TOPIC', 'potluck alerts test'],
    async action(context) {
      await using peer = await context.anyPeer('alerts test')
      const tested = await peer.alerts.test({ signal: context.signal })
      await context.output.result(tested, tested.channels.map(line).join('\n'))

      const failed = tested.channels.filter(({ state }) => state === 'failed')
      if (failed.length > 0) throw new NodeError('ALERT_FAILED', failed.map(line).join('; '))
      if (!tested.channels.some(({ state }) => state === 'sent'))
        throw new NodeError(
          'ALERT_FAILED',
          `nothing was sent; '${commands.configAlertsUrl('URL')}' sets where alerts go`,
        )
    },
  })
}

function line({ channel, state, why }: AlertsTested['channels'][number]): string {
  const texts = { sent: 'sent', off: 'off', unavailable: 'this machine has no desktop', failed: `failed: ${why}` }
  return `alerts.${channel}: ${texts[state]}`
}

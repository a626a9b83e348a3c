// The button in the settings that sends a test alert, and the result for each channel.
// It does what `potluck alerts test` does.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { ask } from '../peer.js'
import { Act } from './act.js'

/** @typedef {import('../../../api/alerts.ts').AlertsTested['channels']} Channels */

const names = { url: 'Alert address', heartbeat: 'Heartbeat', desktop: 'Desktop' }
const states = { sent: 'sent', off: 'off', unavailable: 'this machine has none', failed: 'failed' }

export function AlertTest() {
  const [channels, setChannels] = useState(/** @type {Channels} */ ([]))
  const run = async () => {
    setChannels([])
    const tested = await ask('alerts/test')
    setChannels(tested.channels)
  }

  return html`
    <div class="buttons"><${Act} run=${run}>Send a test alert<//></div>
    <div role="status">
      ${channels.map(({ channel, state, why }) => html`<p key=${channel} class=${why ? 'wrong' : 'quiet'}>${names[channel]}: ${why ?? states[state]}.</p>`)}
    </div>
  `
}

// Whether potluck starts automatically on this machine, with the button that changes it. The running peer is not affected.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { ask } from '../peer.js'
import { sentence } from '../words.js'
import { Act } from './act.js'
import { useAnswer } from './answer.js'

/** @typedef {import('../../../api/autostart.ts').InstalledService} InstalledService */

export const EndsAtLogout = () =>
  html`<p class="banner care">potluck stops when you log out, until you run <code>sudo loginctl enable-linger $USER</code>.</p>`

export function Autostart() {
  /** @type {ReturnType<typeof useAnswer<import('../../../api/autostart.ts').ServiceStatus>>} */
  const { value: status, error, reload } = useAnswer('service/status')
  const [added, setAdded] = useState(/** @type {InstalledService | undefined} */ (undefined))

  if (error) return html`<p class="wrong" role="alert">${sentence(error.message)}</p>`
  if (!status) return html`<p class="quiet" role="status">Checking the service manager …</p>`
  if (!status.available)
    return html`<p class="banner care">
      potluck cannot set this up here, because this machine runs neither systemd nor launchd. Add <code>potluck start</code> to
      whatever starts programs on it. In a container, use its restart policy.
    </p>`

  const change = async () => {
    const result = await ask(status.enabled ? 'service/remove' : 'service/install')
    setAdded(status.enabled ? undefined : result)
    reload()
  }

  const when = status.starts === 'boot' ? 'with this machine' : 'when you log in'

  return html`
    <div class="form">
      <p role="status">
        ${
          status.enabled
            ? `potluck starts automatically ${when}.`
            : 'potluck does not start automatically. While it is not running, changes here get no copies.'
        }
      </p>
      ${
        status.enabled &&
        !status.running &&
        html`<p class="quiet">potluck was started by hand this time: keep its window open. The service takes over after the next restart of this machine, or after <code>potluck service restart</code>.</p>`
      }
      ${status.starts === 'session' && html`<${EndsAtLogout} />`}
      ${added?.versionedPath && html`<p class="quiet wraps">The service depends on ${added.versionedPath}. If an upgrade removes that, turn this off and on again.</p>`}
      <div class="buttons">
        <${Act} class=${status.enabled ? '' : 'main'} run=${change}>${status.enabled ? 'Do not start automatically' : 'Start automatically'}<//>
      </div>
    </div>
  `
}

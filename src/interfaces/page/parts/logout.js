// Ends every browser's login to this page. It asks first, because logging in again needs a terminal on the machine.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { ask } from '../peer.js'
import { Act } from './act.js'
import { Dialog } from './dialog.js'

async function logOut() {
  await ask('ui', { logout: true }, { isLookup: true })
  location.reload()
}

export function Logout() {
  const [isAsking, setAsking] = useState(false)
  const close = () => setAsking(false)

  const question = html`
    <${Dialog} title="Log out all browsers?" onClose=${close}>
      <p>
        This browser is logged out too, and unused login links and pairing codes stop working. To get back in, run${' '}
        <code>potluck ui</code> on the machine that runs potluck.
      </p>
      <div class="buttons"><${Act} class="danger" run=${logOut}>Log out<//><button onClick=${close}>Cancel</button></div>
    <//>
  `

  return html`
    <div class="form">
      <p>A browser stays logged in to this page for 90 days. Logging out does not affect paired phones and access keys.</p>
      <div class="buttons"><button onClick=${() => setAsking(true)}>Log out all browsers</button></div>
    </div>
    ${isAsking && question}
  `
}

// The buttons that remove a name or an IPNS key after a question, and the one that exports a key as a file for the
// user to keep elsewhere.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { after } from '../../clock.js'
import { Act } from '../../parts/act.js'
import { Dialog } from '../../parts/dialog.js'
import { say } from '../../parts/notice.js'
import { ask, askBlob } from '../../peer.js'

/** Long enough for the browser to have read a file of a few hundred bytes. */
const savingMs = 60_000

/** @param {{ name: string, effect: string, run: () => Promise<unknown> }} props */
export function RemoveButton({ name, effect, run }) {
  const [isAsking, setAsking] = useState(false)
  const close = () => setAsking(false)

  return html`
    <button onClick=${() => setAsking(true)}>Remove</button>
    ${
      isAsking &&
      html`<${Dialog} title=${`Remove ${name}?`} onClose=${close}>
        <p>${effect}</p>
        <div class="buttons"><${Act} class="danger" run=${() => run().then(close)}>Remove it<//></div>
      <//>`
    }
  `
}

/**
 * `name` is the IPNS name. Unlike the label, it cannot pass to another key.
 * @param {{ label: string, name: string }} props
 */
export const KeyActions = ({ label, name }) => html`
  <${Act} run=${() => exportKey(name, label)}>Export<//>
  <${RemoveButton}
    name=${label}
    effect="Its IPNS name stops working when the last record expires. For 7 days, “potluck ipns restore” brings the key back."
    run=${() => ask('ipns/rm', { name })}
  />
`

/** @type {(name: string, label: string) => Promise<void>} */
async function exportKey(name, label) {
  const href = URL.createObjectURL(await askBlob('ipns/export', { name }))
  Object.assign(document.createElement('a'), { href, download: `${label}.key` }).click()
  after(savingMs, () => URL.revokeObjectURL(href))

  say('Keep the file on another device. Whoever has it can change what the name points to.')
}

// The dialogs that take a recovery kit's key: one checks that the kit would restore everything, and one restores.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { DirectoryPicker } from '../parts/directory-picker.js'
import { Field } from '../parts/fields.js'
import { Message } from '../parts/message.js'
import { ask } from '../peer.js'
import { counted } from '../words.js'
import { RecoveryResult } from './folder-chooser.js'
import { useNames } from './folder-private.js'

/** @typedef {import('../../../api/kits.ts').KitChecked} KitChecked */
/** @typedef {import('../../../api/kits.ts').KitRestored} KitRestored */

function useKey() {
  const [key, setKey] = useState('')
  const [from, setFrom] = useState('')
  const fields = html`
    <${Field} label="Key of the kit" placeholder="potluckkit1-…" isLong value=${key} onChange=${setKey}
      hint="If the kit names a rendezvous and you have not turned that off, its nodes learn this machine's IP address and whom it connects to." />
    <${Field} label="Address of a machine with a copy" hint="Needed only if the addresses in the key no longer work." value=${from} onChange=${setFrom} />`
  return { args: { key: key.trim(), from: from.trim() || undefined }, fields }
}

/** @param {{ onClose: () => void }} props */
export function CheckKitDialog({ onClose }) {
  const { args, fields } = useKey()
  const [checked, setChecked] = useState(/** @type {KitChecked | undefined} */ (undefined))
  const check = async () => setChecked(await ask('kit/check', args))

  return html`
    <${Dialog} title="Check a kit" onClose=${onClose}>
      ${
        checked
          ? html`<${Checked} ...${checked} />`
          : html`
              <p>This asks the machines with copies whether the kit would restore everything without this machine and its house. It changes nothing.</p>
              ${fields}
              <${Act} class="main" disabled=${!args.key} run=${check}>Check it<//>`
      }
    <//>`
}

/** @param {KitChecked} props */
function Checked({ id, state, folders, uncovered, unshared = [], ...rest }) {
  const names = useNames()

  const warnings = []
  if (state === 'unconfirmed')
    warnings.push('the kit gets no new keys until it is confirmed on a machine that can read the folders')
  for (const { message } of unshared) warnings.push(`a restore would lack some changes: ${message}`)
  for (const folder of uncovered) {
    const reason = folder.private ? 'a new kit from this machine would open it' : 'it is not private'
    warnings.push(`the folder ${folder.name} is not in the kit: ${reason}`)
  }

  const whereText = (/** @type {readonly string[]} */ holders) =>
    holders.length > 0 ? `is complete on ${names(holders)}` : 'is spread over several machines'

  return html`
    <p role="status"><strong>The kit ${id} restores ${counted(folders.length, 'folder')}.</strong></p>
    ${folders.map(({ name, holders }) => html`<p class="wraps"><bdi>${name}</bdi> ${whereText(holders)}.</p>`)}
    ${warnings.map((text) => html`<p class="banner care"><${Message} text=${text} /></p>`)}
    <${LeftOut} ...${rest} />`
}

/** @param {Pick<KitRestored, 'others' | 'trash' | 'holders'>} props */
const LeftOut = ({ others, trash, holders }) => html`
  ${others > 0 && html`<p class="banner care">The cluster has ${counted(others, 'private folder')} that this kit was not made for.</p>`}
  ${trash && html`<p class="quiet wraps">In the trash: <bdi>${trash.join(', ')}</bdi>. <code>potluck kit restore --trash</code> includes them.</p>`}
  ${holders.some(({ peerId }) => !peerId) && html`<p class="quiet">Some addresses in the key did not answer. What only those machines have is not included.</p>`}`

/** @param {{ onDone: () => void, onClose: () => void }} props */
export function RestoreKitDialog({ onDone, onClose }) {
  const { args, fields } = useKey()
  const [path, setPath] = useState(/** @type {string | undefined} */ (undefined))
  const [restored, setRestored] = useState(/** @type {KitRestored | undefined} */ (undefined))
  const restore = async () => setRestored(await ask('kit/restore', { ...args, path }))

  if (restored)
    return html`
      <${Dialog} title=${`Restored ${counted(restored.folders.length, 'folder')}`} onClose=${onDone}>
        ${restored.folders.map((folder) => html`<${RecoveryResult} ...${folder} />`)}
        <${LeftOut} ...${restored} />
        <p>They are new private folders of this machine. Give them copies elsewhere, and print a new kit.</p>
        <button class="main" onClick=${onDone}>Done</button>
      <//>`

  return html`
    <${Dialog} title="Restore from a kit" onClose=${onClose}>
      ${fields}
      <${DirectoryPicker} onChange=${setPath} />
      <p class="quiet">Each folder gets a directory in this one; files that are there already become part of it. Keep the page open until it is done.</p>
      <${Act} class="main" disabled=${!args.key || !path} run=${restore}>Restore here<//>
    <//>`
}

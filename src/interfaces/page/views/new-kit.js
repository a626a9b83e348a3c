// Shows a new recovery kit for printing, on request or with the first private folder. Its key exists only in this
// view's state.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Dialog } from '../parts/dialog.js'
import { Option } from '../parts/fields.js'
import { QrCode } from '../parts/qr.js'
import { ask } from '../peer.js'
import { RecoveryKeyDialog } from './folder-readers.js'

/** @typedef {import('../../../api/kits.ts').KitInfo} KitInfo */
/** @typedef {import('../../../api/kits.ts').KitCreated} KitCreated */

/**
 * Follows the making of a private folder. It shows a new kit, or the folder's own key if a kit covers the folder
 * already or none can be made.
 * @param {{ name: string, names: (peers: string[]) => string, onClose: () => void }} props
 */
export function SpareKeyDialog({ name, names, onClose }) {
  const [kit, setKit] = useState(/** @type {KitCreated | null | undefined} */ (undefined))
  useEffect(() => {
    firstKit(name).then(setKit, () => setKit(null))
  }, [])

  if (kit === undefined) return null
  if (kit === null) return html`<${RecoveryKeyDialog} name=${name} onClose=${onClose} />`

  return html`<${FirstKitDialog} name=${name} kit=${kit} names=${names} onClose=${onClose} />`
}

/**
 * The page also has the folder's own key, because a kit counts only if it has the address of a machine with a copy, and
 * there may be none yet.
 * @param {{ name: string, kit: KitCreated, names: (peers: string[]) => string, onClose: () => void }} props
 */
function FirstKitDialog({ name, kit, names, onClose }) {
  /** @type {ReturnType<typeof useAnswer<{ key: string }>>} */
  const { value } = useAnswer('folder/key', { name, preview: true })

  const confirmStored = async () => {
    if (value) await ask('folder/key', { name })
    onClose()
  }
  const folderKey = value && { name, key: value.key }

  return html`
    <${Dialog} title=${`Print the recovery kit for ${name}`} onClose=${onClose}>
      <${NewKit} kit=${kit} folderKey=${folderKey} names=${names} onDone=${confirmStored} />
    <//>
  `
}

/** @param {string} folder */
async function firstKit(folder) {
  /** @type {KitInfo[]} */
  const kits = await ask('kit/ls')
  const isCovered = kits.some(
    ({ state, unstored, folders }) => state === 'active' && !unstored && folders.includes(folder),
  )

  return isCovered ? null : await ask('kit/create', { preview: true })
}

/**
 * @param {object} props
 * @param {KitCreated} props.kit
 * @param {{ name: string, key: string }} [props.folderKey]
 * @param {(peers: string[]) => string} props.names
 * @param {() => unknown} props.onDone
 */
export function NewKit({ kit, folderKey, names, onDone }) {
  const { id, key, machine, maker, created, folders, localOnly, unreached } = kit
  const [isStored, setStored] = useState(false)

  const confirmStored = async () => {
    // The peer then counts the kit as printed, and stops warning that the folders cannot be recovered.
    await ask('kit/confirm', { id })
    await onDone()
  }
  const folderKeyNote = folderKey ? `\nRecovery key of the folder ${folderKey.name}\n${folderKey.key}\n` : ''
  const keyFileUrl = `data:text/plain;charset=utf-8,${encodeURIComponent(`${key}\n${folderKeyNote}`)}`

  return html`
    <div class="form kit">
      <p>No machine keeps this key, so <strong>it cannot be shown again</strong>. Store it outside your house.</p>
      ${folders.length === 0 && html`<p class="banner care">This machine has no private folder yet. A kit restores only private folders.</p>`}
      ${localOnly && html`<p class="banner care">No other machine has an address that is known to work from everywhere, so a restore may need the address of a machine with a copy.</p>`}
      ${unreached.length > 0 && html`<p class="banner care">${names(unreached)} will accept this kit only after the next connection.</p>`}
      <div class="buttons">
        <button class="main" onClick=${() => print()}>Print</button>
        <a class="button" download=${`potluck kit ${id}.txt`} href=${keyFileUrl}>Save as a file</a>
      </div>
      <section class="card form paper" aria-label="The page to print">
        <h2>potluck recovery kit ${id}</h2>
        <p>Made on ${machine ?? maker}, ${created.slice(0, 10)}. Whoever has it can read the private folders.</p>
        <${QrCode} text=${key.toUpperCase()} label="QR code of the key" />
        <p class="secret">${key}</p>
        <p>
          To restore, install potluck on any machine, run <code>potluck start --open</code> and choose “Restore from a kit”. The key up
          to its period is enough if you also give the address of a machine that holds the folders.
        </p>
        ${folderKey && html`<p>This recovery key restores only ${folderKey.name}:</p><p class="secret">${folderKey.key}</p>`}
      </section>
      <${Option} label="I have printed or stored this kit" checked=${isStored} onChange=${setStored} />
      <div class="buttons"><${Act} disabled=${!isStored} run=${confirmStored}>Done<//></div>
    </div>`
}

// A private folder's readers and its recovery key. The dialogs explain the effect of granting or revoking access before
// applying it, and ask the user to store the key.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Choice, Option } from '../parts/fields.js'
import { Icon } from '../parts/icon.js'
import { nameOf } from '../parts/members.js'
import { useRole } from '../parts/roles.js'
import { useUnconfirmedWarning } from '../parts/unconfirmed.js'
import { ask } from '../peer.js'
import { sentence } from '../words.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */
/** @typedef {'write' | 'read' | 'none'} Access */
/** @typedef {{ peerId: string, machine: string, access: Access, member?: MemberInfo }} Reader */

const labels = { write: 'Read and write', read: 'Read only', none: 'No access' }
const accessOptions = Object.entries(labels).map(([value, label]) => ({ value, label }))

/** @param {{ folder: import('../../../api/folders.ts').FolderInfo, onClose: () => void }} props */
export function ReadersDialog({ folder: { name, readers = [] }, onClose }) {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []
  const [chosen, choose] = useState(/** @type {Reader | undefined} */ (undefined))
  if (chosen) return html`<${AccessDialog} name=${name} reader=${chosen} onClose=${() => choose(undefined)} />`

  const rows = rowsOf(readers, members)
  const mayChange = rows.some(({ member, access }) => member?.self && access === 'write')

  return html`
    <${Dialog} title=${`Who can read ${name}`} onClose=${onClose}>
      <ul class="rows choice">
        ${rows.map(
          (row) => html`
            <li key=${row.peerId}>
              <button disabled=${!mayChange || row.member?.self} onClick=${() => choose(row)}>
                <${Icon} name="machine" />
                <span class="name">${row.machine}${row.member?.self && html`<small>This machine</small>`}</span>
                <span class=${row.access === 'none' ? 'quiet' : 'state well'}>${labels[row.access]}</span>
              </button>
            </li>`,
        )}
      </ul>
      <p class="quiet">
        ${mayChange ? 'Choose a machine to change its access.' : 'Only a machine that can write to this folder can change access.'}
        ${' '}Other machines, and all storage machines, keep it only encrypted.
      </p>
    <//>
  `
}

/** @param {{ name: string, reader: Reader, onClose: () => void }} props */
function AccessDialog({ name, reader: { peerId, machine, access: before, member }, onClose }) {
  const [access, setAccess] = useState(before)
  const { isAdmin } = useRole()

  const isReduced = access !== before && (before === 'write' || access === 'none')
  const isForbidden = isReduced && !isAdmin && member?.role === 'admin'

  const warnIfUnconfirmed = useUnconfirmedWarning()
  const save = async () => {
    const changed =
      access === 'none'
        ? await ask('folder/revoke', { name, machine: peerId })
        : await ask('folder/grant', { name, machine: peerId, readOnly: access === 'read' })
    onClose()
    if (isReduced) warnIfUnconfirmed(changed)
  }

  const change = { machine, access, isReduced, isForbidden }

  return html`
    <${Dialog} title=${machine} onClose=${onClose}>
      <${Choice} legend=${`Access to ${name}`} options=${accessOptions} value=${access} onChange=${setAccess} />
      ${access !== before && html`<p class="banner care" role="status">${effectText(change)}</p>`}
      <div class="buttons">
        <${Act} class=${isReduced ? 'danger' : 'main'} disabled=${access === before || isForbidden} run=${save}>
          ${actionText(change)}
        <//>
        <button onClick=${onClose}>Cancel</button>
      </div>
    <//>
  `
}

/** @typedef {{ machine: string, access: Access, isReduced: boolean, isForbidden: boolean }} AccessChange */

/** @param {AccessChange} change */
function effectText({ machine, access, isReduced, isForbidden }) {
  if (isForbidden) return 'Only an admin can reduce the access of an admin. This machine is a member.'
  if (access === 'none')
    return `${machine} cannot read what is written from now on, and its recovery key stops working. It keeps the files that it already has.`
  if (isReduced) return `Changes on ${machine} are no longer accepted.`
  return `${machine} can read every file and all earlier versions. Revoking later does not take these back.`
}

/** @param {AccessChange} change */
function actionText({ access, isReduced }) {
  if (!isReduced) return 'Grant access'
  return access === 'none' ? 'Revoke access' : 'Make it read-only'
}

/**
 * The machines to list: the folder's readers, and then the other members that could become readers.
 * @param {readonly { peerId: string, access: Access }[]} readers
 * @param {MemberInfo[]} members
 */
function rowsOf(readers, members) {
  const eligible = members.filter(({ state, role }) => state !== 'left' && role !== 'storage')
  const peers = new Set([...readers, ...eligible].map(({ peerId }) => peerId))

  return Array.from(peers, (peerId) => {
    const member = members.find((candidate) => candidate.peerId === peerId)
    const access = readers.find((reader) => reader.peerId === peerId)?.access ?? 'none'
    return /** @type {Reader} */ ({ peerId, member, access, machine: member ? nameOf(member) : peerId })
  })
}

/** @param {{ name: string, onClose: () => void, children?: unknown }} props */
export function RecoveryKeyDialog({ name, onClose, children }) {
  /** @type {ReturnType<typeof useAnswer<{ key: string }>>} */
  const { value, error } = useAnswer('folder/key', { name, preview: true })
  const [isStored, setStored] = useState(false)

  const confirmStored = async () => {
    // Without `preview`, the peer records the key as printed and stops warning that the folder cannot be recovered.
    await ask('folder/key', { name })
    onClose()
  }

  const note = `Recovery key of the potluck folder ${name}\n\n${value?.key}\n`
  const noteUrl = `data:text/plain;charset=utf-8,${encodeURIComponent(note)}`

  return html`
    <${Dialog} title=${`Keep the recovery key of ${name}`} onClose=${onClose}>
      ${children}
      <p>
        If every machine that reads this folder is lost, you need this key or a recovery kit to restore it. Store it <strong>away from this machine</strong>,
        on paper or in a password manager. Whoever has it and reaches a machine that holds the folder can read everything.
      </p>
      ${error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`}
      ${
        value &&
        html`
          <div>
            <p class="secret">${value.key}</p>
            <${Copy} text=${value.key} what="Recovery key" />
          </div>
          <${Option} label="I have stored the key somewhere else" checked=${isStored} onChange=${setStored} />
          <div class="buttons">
            <${Act} class="main" disabled=${!isStored} run=${confirmStored}>Done<//>
            <a class="button" download="potluck recovery key.txt" href=${noteUrl}>Save as a file</a>
          </div>`
      }
    <//>
  `
}

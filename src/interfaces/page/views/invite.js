// Adding a machine: the terms of an invite, then the invite itself to copy or scan. Nothing is issued before the user asks.

import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Choice, Field, Option } from '../parts/fields.js'
import { nameOf } from '../parts/members.js'
import { Message } from '../parts/message.js'
import { QrCode } from '../parts/qr.js'
import { roleOptions, rolesNotice, useRole } from '../parts/roles.js'
import { ask } from '../peer.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */
/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/** These are sent as durations for the peer to parse, so the browser's clock does not matter. */
const expiries = ['1 hour', '2 days', '30 days']

/** @param {{ onClose: () => void }} props */
export function InviteDialog({ onClose }) {
  const { hasRoles } = useRole()
  const [role, setRole] = useState(hasRoles ? 'member' : 'admin')
  const [chosenExpiry, setExpiry] = useState(hasRoles ? '2 days' : '')
  const [chosenOnce, setOnce] = useState(hasRoles)
  const [zone, setZone] = useState('')
  const [invite, setInvite] = useState(/** @type {Invited | undefined} */ (undefined))
  const [folders, setFolders] = useState(/** @type {string[]} */ ([]))
  const grants = role !== 'storage' && folders.length > 0
  const [once, expiry] = grants ? [true, chosenExpiry || '2 days'] : [chosenOnce, chosenExpiry]
  const hasTerms = hasRoles || role !== 'admin' || expiry !== '' || once
  const create = async () =>
    setInvite(
      await ask('invite', {
        zone: zone.trim() || undefined,
        ...(hasTerms && { role, once, expiresMs: expiry || undefined }),
        ...(grants && { folders }),
      }),
    )
  const withRendezvous = async () => {
    await ask('config', { key: 'rendezvous', value: 'public' })
    await create()
  }
  const terms = `It admits ${once ? 'one machine' : 'any number of machines'} as ${role}, and ${expiry ? `expires in ${expiry}` : 'does not expire'}.`
  return html`
    <${Dialog} title="Add a machine" onClose=${onClose}>
      ${
        invite
          ? html`<${Invite} invite=${invite} terms=${terms} onRendezvous=${withRendezvous} onClose=${onClose} />`
          : html`
              <${Choice} legend="Role of the new machine" options=${roleOptions} value=${role} onChange=${setRole} />
              ${role !== 'storage' && html`<${FolderGrants} chosen=${folders} onChange=${setFolders} />`}
              <${Field} label="Where does it stand?" value=${zone} onChange=${setZone}
                hint="Name the place if it is another house, such as “cabin”. Only then do its copies count as off-site." />
              <label>
                The invite expires
                <select value=${expiry} onChange=${(/** @type {{ target: HTMLSelectElement }} */ { target }) => setExpiry(target.value)}>
                  ${expiries.map((one) => html`<option value=${one}>In ${one}</option>`)}
                  <option value="" disabled=${grants}>Never</option>
                </select>
              </label>
              <${Option} label="For one machine only" checked=${once} disabled=${grants} onChange=${setOnce} />
              ${hasTerms && !hasRoles && html`<p class="banner care" role="status">${rolesNotice}</p>`}
              <${Act} class="main" run=${create}>Create the invite<//>`
      }
    <//>
  `
}

/** @param {{ chosen: string[], onChange: (ids: string[]) => void }} props */
function FolderGrants({ chosen, onChange }) {
  /** @type {ReturnType<typeof useAnswer<import('../../../api/folders.ts').ListedFolder[]>>} */
  const { value: all = [] } = useAnswer('folder/ls')
  const offered = all.filter((folder) => folder.private && !folder.readOnly)
  if (offered.length === 0) return null
  const toggle = (/** @type {string} */ id) => (/** @type {boolean} */ isOn) =>
    onChange([...chosen.filter((other) => other !== id), ...(isOn ? [id] : [])])
  return html`
    <fieldset class="options">
      <legend>Which private folders may it read and change?</legend>
      ${offered.map(({ name, id = name, path }) => html`<${Option} key=${id} label=${name} hint=${path} checked=${chosen.includes(id)} onChange=${toggle(id)} />`)}
    </fieldset>
  `
}

/** The names of the machines that have joined since the first render. */
export function useNewMembers() {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []
  const present = members.filter(({ state }) => state !== 'left')
  const [before] = useState(() => new Set(present.map(({ peerId }) => peerId)))
  return present.filter(({ peerId }) => !before.has(peerId)).map(nameOf)
}

/** @param {{ invite: Invited, terms: string, onRendezvous: () => Promise<void>, onClose: () => void }} props */
function Invite({ invite: { line, note, role, rotated, disclosure, grants }, terms, onRendezvous, onClose }) {
  const [isCode, showCode] = useState(false)
  const joined = useNewMembers()
  return html`
    ${
      joined.length > 0 &&
      html`<p class="banner" role="status">
        <strong>${joined.join(', ')} ${joined.length === 1 ? 'has' : 'have'} joined.</strong>
        <button class="main" onClick=${onClose}>Done</button>
      </p>`
    }
    <ol class="how">
      <li>Install potluck on the other machine, and run <code>potluck start --open</code> there.</li>
      <li>
        Choose “Join a cluster” and paste this line, or run it in a terminal.
        <${Copy} text=${`potluck join ${line}`} what="Command" />
      </li>
    </ol>
    <p>${terms} ${grants && `It grants access to ${grants.join(', ')}.`} Whoever has it can join, so send it privately. ${role && 'This machine must be running when it is used.'}</p>
    ${Boolean(rotated?.missed.length) && html`<p class="banner care">Start the machines that are offline within 7 days, so that they get the new cluster secret.</p>`}
    ${note && html`<p class="banner"><${Message} text=${note} /></p>`}
    ${
      disclosure &&
      html`<div class="banner">
        <p>The rendezvous connects two homes without an open port. If you turn it on, ${disclosure}. Your other machines need it too.</p>
        <${Act} run=${onRendezvous}>Turn it on, invite again<//>
      </div>`
    }
    <button aria-expanded=${isCode} onClick=${() => showCode(!isCode)}>${isCode ? 'Hide the QR code' : 'Show it as a QR code'}</button>
    ${isCode && html`<${QrCode} text=${line} label="QR code of the invite line" />`}
  `
}

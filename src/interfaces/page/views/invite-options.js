// The options of an invite: the new machine's place, its role, the expiry, and the private folders that it gets.
import { html } from 'htm/preact'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Choice, Field, Option } from '../parts/fields.js'
import { Message } from '../parts/message.js'
import { roleOptions } from '../parts/roles.js'
import { to } from '../place.js'
import { isLocalOnly, useAddresses } from './invite-steps.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */
/** @typedef {import('./invite-request.js').Terms} Terms */

/** These are sent as durations for the peer to parse, so the browser's clock does not matter. */
const expiries = ['1 hour', '2 days', '30 days']

/**
 * @param {object} parts
 * @param {string} parts.zone
 * @param {Invited | undefined} parts.invite
 * @param {(part: Partial<Terms>) => void} parts.change
 * @param {() => Promise<void>} parts.turnOnRendezvous
 */
export function otherHouseOptions({ zone, invite, change, turnOnRendezvous }) {
  const onZone = (/** @type {string} */ typed) => change({ zone: typed })

  return html`
    <details class="extras">
      <summary>The machine is in another house</summary>
      <${Field} label="Name of that place" value=${zone} onChange=${onZone}
        hint="Such as “cabin”. Its copies count as off-site only if the place has a name." />
      ${invite?.warning && html`<p class="banner care"><${Message} text=${invite.warning} /></p>`}
      ${isLocalOnly(invite) && html`<${LocalOnlyAdvice} disclosure=${invite?.disclosure} onRendezvous=${turnOnRendezvous} />`}
    </details>
  `
}

/**
 * The ways to make an invite work from other networks. `disclosure` says what third parties would learn if the
 * rendezvous were turned on. Without it, the rendezvous is not offered.
 * @param {Pick<Invited, 'disclosure'> & { onRendezvous: () => Promise<void> }} props
 */
function LocalOnlyAdvice({ disclosure, onRendezvous }) {
  const port = /\/tcp\/(\d+)/.exec(useAddresses().join(' '))?.[1] ?? 4101
  return html`
    <div class="form">
      <p><strong>This invite does not work outside your local network.</strong></p>
      ${
        disclosure
          ? html`<p>The rendezvous connects two houses without an open port. If you turn it on, ${disclosure}. Your other machines need it too.</p>
              <${Act} run=${onRendezvous}>Turn on the rendezvous<//>`
          : html`<p>The rendezvous is on, but has not connected. Try again later.</p>`
      }
      <p class="wraps">
        Or forward TCP port ${port} of your router to this machine. Then enter <code>/ip4/ADDRESS/tcp/${port}</code>, with the
        router's public address, as “Public addresses” in the <a href=${to('settings')}>settings</a>, and create a new invite.
      </p>
      <div>Or rent a small server as a hub, and invite it with:<${Copy} text="potluck invite --hub" what="Hub invitation" /></div>
    </div>
  `
}

/** @param {Terms & { onChange: (part: Partial<Terms>) => void }} props */
export function RoleAndExpiry({ role, expiry, once, folders, onChange }) {
  const onRole = (/** @type {string} */ value) => onChange({ role: value })
  const onExpiry = (/** @type {{ target: HTMLSelectElement }} */ { target }) => onChange({ expiry: target.value })
  const onOnce = (/** @type {boolean} */ value) => onChange({ once: value })
  const grantsFolders = folders.length > 0

  return html`
    <details class="extras">
      <summary>Role and expiry</summary>
      <${Choice} legend="Role of the new machine" options=${roleOptions} value=${role} onChange=${onRole} />
      <label>
        The invite expires
        <select value=${expiry} onChange=${onExpiry}>
          ${expiries.map((span) => html`<option value=${span}>In ${span}</option>`)}
          <option value="" disabled=${grantsFolders}>Never</option>
        </select>
      </label>
      <${Option} label="For one machine only" checked=${once} disabled=${grantsFolders} onChange=${onOnce} />
    </details>
  `
}

/** @param {{ chosen: string[], onChange: (ids: string[]) => void }} props */
export function FolderGrants({ chosen, onChange }) {
  /** @type {ReturnType<typeof useAnswer<import('../../../api/folders.ts').ListedFolder[]>>} */
  const { value: all = [] } = useAnswer('folder/ls', { partial: true })
  const offered = all.filter((folder) => folder.private && !folder.readOnly)
  if (offered.length === 0) return null

  /** @type {(id: string, isOn: boolean) => void} */
  const setGranted = (id, isOn) => {
    const others = chosen.filter((other) => other !== id)
    onChange(isOn ? [...others, id] : others)
  }

  const options = offered.map(({ name, id = name, path }) => {
    const toggle = (/** @type {boolean} */ isOn) => setGranted(id, isOn)
    return html`<${Option} key=${id} label=${name} hint=${path} checked=${chosen.includes(id)} onChange=${toggle} />`
  })

  return html`
    <fieldset class="options">
      <legend>Which private folders may the new machine read and change?</legend>
      ${options}
    </fieldset>
  `
}

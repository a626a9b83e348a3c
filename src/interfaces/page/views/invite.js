// Adding a machine: an invite to copy or scan, and its options. The first invite is created at once. After a change of
// options, the next one is created only on a click, because creating it may turn on roles for the cluster.

import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Choice, Field, Option } from '../parts/fields.js'
import { nameOf } from '../parts/members.js'
import { Message } from '../parts/message.js'
import { useNewest } from '../parts/newest.js'
import { QrCode } from '../parts/qr.js'
import { roleOptions, rolesNotice, useRole } from '../parts/roles.js'
import { ask } from '../peer.js'
import { to } from '../place.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */
/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/** These are sent as durations for the peer to parse, so the browser's clock does not matter. */
const expiries = ['1 hour', '2 days', '30 days']

/** @typedef {{ role: string, expiry: string, once: boolean, zone: string, folders: string[] }} Terms */

/**
 * Adjusts the chosen terms: a storage machine gets no folders, and an invite that grants folders must expire and admit
 * only one machine.
 * @param {Terms} chosen
 * @returns {Terms}
 */
function effectiveTerms(chosen) {
  if (chosen.role === 'storage' || chosen.folders.length === 0) return { ...chosen, folders: [] }
  return { ...chosen, once: true, expiry: chosen.expiry || '2 days' }
}

/** @param {{ onClose: () => void }} props */
export function InviteDialog({ onClose }) {
  const { hasRoles } = useRole()
  const joinedNames = useNewMembers()

  const defaults = hasRoles
    ? { role: 'member', expiry: '2 days', once: true }
    : { role: 'admin', expiry: '', once: false }
  const [chosen, choose] = useState(/** @type {Terms} */ ({ ...defaults, zone: '', folders: [] }))
  const change = (/** @type {Partial<Terms>} */ part) => choose({ ...chosen, ...part })
  // `chosen` is what the user has selected, and `terms` is what the invite will have.
  const terms = effectiveTerms(chosen)
  // Only an invite that admits any number of admins for ever works in a cluster without roles.
  const usesRoles = hasRoles || terms.role !== 'admin' || terms.expiry !== '' || terms.once

  const { created, isChanged, create, turnOnRendezvous } = useInvite(chosen, requestOf(terms, usesRoles))
  const onFolders = (/** @type {string[]} */ folders) => change({ folders })

  return html`
    <${Dialog} title="Add a machine" onClose=${onClose}>
      ${joinedNames.length > 0 && joinedBanner(joinedNames, onClose)}
      <${Invite} ...${created} terms=${terms} isChanged=${isChanged} />
      <${ShareInstead} />
      ${terms.role !== 'storage' && html`<${FolderGrants} chosen=${terms.folders} onChange=${onFolders} />`}
      <div>
        ${otherHouseOptions({ zone: terms.zone, invite: created.invite, change, turnOnRendezvous })}
        <${RoleAndExpiry} ...${terms} onChange=${change} />
        ${created.invite && !isChanged && html`<${InviteCode} line=${created.invite.line} />`}
      </div>
      ${usesRoles && !hasRoles && html`<p class="banner care" role="status">${rolesNotice}</p>`}
      ${(isChanged || created.error) && html`<${Act} class="main" run=${create}>Create the invite<//>`}
    <//>
  `
}

/**
 * @param {Terms} terms
 * @param {boolean} usesRoles
 */
function requestOf({ role, expiry, once, zone, folders }, usesRoles) {
  return {
    zone: zone.trim() || undefined,
    ...(usesRoles && { role, once, expiresMs: expiry || undefined }),
    ...(folders.length > 0 && { folders }),
  }
}

/** @typedef {{ invite?: Invited, error?: Error, chosen?: Terms }} Created The outcome of a request, and its terms. */

/**
 * Creates an invite on the first render, and another with each call of `create`. `created` has the latest invite or
 * error. `isChanged` is true if the user has chosen other terms since then.
 * @param {Terms} chosen
 * @param {ReturnType<typeof requestOf>} request
 */
function useInvite(chosen, request) {
  // Answers can arrive out of order. Each request gets its own setter, which does nothing once a later one was used.
  const [created, newSetter] = useNewest(/** @type {Created} */ ({ chosen }))

  const create = () => {
    const outcome = ask('invite', request).then(
      (invite) => ({ invite, chosen }),
      (error) => ({ error, chosen }),
    )
    const setCreated = newSetter()
    return outcome.then(setCreated)
  }
  useLayoutEffect(() => void create(), [])

  const turnOnRendezvous = async () => {
    await ask('config', { key: 'rendezvous', value: 'public' })
    // Discard the invite, which lacks the rendezvous, so that the dialog offers to create a new one.
    const setCreated = newSetter()
    setCreated({})
  }

  // Every choice makes a new object, so comparing identities is enough.
  return { created, isChanged: created.chosen !== chosen, create, turnOnRendezvous }
}

/** @type {(names: string[], onClose: () => void) => unknown} */
const joinedBanner = (names, onClose) => html`
  <p class="banner" role="status">
    <strong>${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} joined.</strong>
    <button class="main" onClick=${onClose}>Done</button>
  </p>
`

/**
 * The peer adds a `note` to an invite that will not work from other networks.
 * @param {Invited | undefined} invite
 */
const isLocalOnly = (invite) => Boolean(invite?.note)

/**
 * @param {object} parts
 * @param {string} parts.zone
 * @param {Invited | undefined} parts.invite
 * @param {(part: Partial<Terms>) => void} parts.change
 * @param {() => Promise<void>} parts.turnOnRendezvous
 */
function otherHouseOptions({ zone, invite, change, turnOnRendezvous }) {
  const onZone = (/** @type {string} */ typed) => change({ zone: typed })

  return html`
    <details class="extras">
      <summary>The machine is in another house</summary>
      <${Field} label="Name of that place" value=${zone} onChange=${onZone}
        hint="Such as “cabin”. Its copies count as off-site only if the place has a name." />
      ${invite?.warning && html`<p class="banner care"><${Message} text=${invite.warning} /></p>`}
      ${isLocalOnly(invite) && html`<${LocalOnlyAdvice} ...${invite} onRendezvous=${turnOnRendezvous} />`}
    </details>
  `
}

export const ShareInstead = () => html`
  <p class="quiet">To share files with another person, do not send an invite: open them in <a href=${to('folders')}>your folders</a> and choose “Link”.</p>
`

/** @param {{ line: string }} props */
function InviteCode({ line }) {
  const [isShown, show] = useState(false)
  return html`
    <details class="extras" onToggle=${() => show(true)}>
      <summary>Show the invite as a QR code</summary>
      ${isShown && html`<${QrCode} text=${line} label="QR code of the invite" />`}
    </details>
  `
}

/** @param {Terms & { onChange: (part: Partial<Terms>) => void }} props */
function RoleAndExpiry({ role, expiry, once, folders, onChange }) {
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
function FolderGrants({ chosen, onChange }) {
  /** @type {ReturnType<typeof useAnswer<import('../../../api/folders.ts').ListedFolder[]>>} */
  const { value: all = [] } = useAnswer('folder/ls', { partial: true })
  const offered = all.filter((folder) => folder.private && !folder.readOnly)
  if (offered.length === 0) return null

  const toggle = (/** @type {string} */ id) => (/** @type {boolean} */ isOn) => {
    const others = chosen.filter((other) => other !== id)
    onChange(isOn ? [...others, id] : others)
  }

  return html`
    <fieldset class="options">
      <legend>Which private folders may the new machine read and change?</legend>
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

/** @returns {string[]} */
const useAddresses = () =>
  useLive((/** @type {{ status?: { addresses?: string[] } }} */ { status }) => status?.addresses) ?? []

const loopbackAddress = /^\/(ip4\/127\.|ip6\/::1\/)/

/** @param {{ invite?: Invited, error?: Error, terms: Terms, isChanged: boolean }} props */
function Invite({ invite, error, terms: { role, once, expiry }, isChanged }) {
  const isLoopback = useAddresses().every((address) => loopbackAddress.test(address))
  const steps = useRef(/** @type {HTMLElement | null} */ (null))

  // Scroll up to the new invite, which may be a whole screen above the button that created it.
  useLayoutEffect(() => {
    if (!isChanged) steps.current?.closest('dialog')?.scrollTo(0, 0)
  }, [isChanged])

  const command = () => {
    if (invite && !isChanged) return html`<${Copy} text=${`potluck join ${invite.line}`} what="Command" />`

    const progress = error ? 'No invite was created.' : 'Creating the invite …'
    return html`<p class="copy quiet" role="status">${isChanged ? 'Choose “Create the invite” below.' : progress}</p>`
  }

  const admitted = once ? 'one machine' : 'any number of machines'
  const validity = expiry ? `expires in ${expiry}` : 'does not expire'
  // An invite with a role does not contain the cluster secret, so the new machine must reach this one.
  const needsThisMachine = Boolean(invite?.role)
  const hasMissedMembers = Boolean(invite?.rotated?.missed.length)

  return html`
    <ol class="how" ref=${steps}>
      <li>
        Copy this invite.
        ${command()}
      </li>
      <li>Install potluck on the other machine, and run <code>potluck start --open</code> there.</li>
      <li>Choose “Join a cluster”, and paste the invite.</li>
    </ol>
    ${error && html`<p class="wrong" role="alert"><${Message} text=${error.message} /></p>`}
    <p class="quiet">
      The invite admits ${admitted} as ${role}, and ${validity}.
      ${!isChanged && invite?.grants && ` It grants access to ${invite.grants.join(', ')}.`}
      ${' '}Anyone who has it can join, so send it privately. ${needsThisMachine && 'This machine must be running when it is used.'}
    </p>
    ${hasMissedMembers && html`<p class="banner care">Start the machines that are offline within 7 days, so that they get the new cluster secret.</p>`}
    ${isLocalOnly(invite) && isLoopback && html`<p class="banner care">Other machines cannot reach this one. Connect it to a network, or check “Listen addresses” in the settings.</p>`}
  `
}

/**
 * The ways to make an invite work from other networks. `disclosure` says what third parties would learn if the
 * rendezvous were turned on. Without it, the rendezvous is not offered.
 * @param {Invited & { onRendezvous: () => Promise<void> }} props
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

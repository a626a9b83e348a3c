// Adding a machine: an invite to copy or scan, and its options. The first invite is created at once. After a change of
// options, the next one is created only on a click, because every invite stays valid until it expires.

import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { useRole } from '../parts/roles.js'
import { to } from '../place.js'
import { FolderGrants, otherHouseOptions, RoleAndExpiry } from './invite-options.js'
import { effectiveTerms, requestOf, useInvite, usualExpiry } from './invite-request.js'
import { Invite, InviteCode } from './invite-steps.js'

/** @typedef {import('./invite-request.js').Terms} Terms */
/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/** @param {{ onClose: () => void }} props */
export function InviteDialog({ onClose }) {
  const { hasNonAdmin } = useRole()
  const joinedNames = useNewMembers()

  const defaults = hasNonAdmin ? { role: 'member', once: true } : { role: 'admin', once: false }
  const [chosen, choose] = useState(/** @type {Terms} */ ({ ...defaults, expiry: usualExpiry, zone: '', folders: [] }))
  const change = (/** @type {Partial<Terms>} */ part) => choose({ ...chosen, ...part })
  // `chosen` is what the user has selected, and `terms` is what the invite will have.
  const terms = effectiveTerms(chosen)

  const { created, isChanged, create, turnOnRendezvous } = useInvite(chosen, requestOf(terms))
  const onFolders = (/** @type {string[]} */ folders) => change({ folders })

  return html`
    <${Dialog} title="Add a machine" onClose=${onClose}>
      ${joinedNames.length > 0 && joinedBanner(joinedNames, onClose)}
      <${Invite} invite=${created.invite} error=${created.error} terms=${terms} isChanged=${isChanged} />
      <${ShareInstead} />
      ${terms.role !== 'storage' && html`<${FolderGrants} chosen=${terms.folders} onChange=${onFolders} />`}
      <div>
        ${otherHouseOptions({ zone: terms.zone, invite: created.invite, change, turnOnRendezvous })}
        <${RoleAndExpiry} ...${terms} onChange=${change} />
        ${created.invite && !isChanged && html`<${InviteCode} line=${created.invite.line} />`}
      </div>
      ${(isChanged || created.error) && html`<${Act} class="main" run=${create}>Create the invite<//>`}
    <//>
  `
}

/** @type {(names: string[], onClose: () => void) => unknown} */
const joinedBanner = (names, onClose) => html`
  <p class="banner" role="status">
    <strong>${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} joined.</strong>
    <button class="main" onClick=${onClose}>Done</button>
  </p>
`

export const ShareInstead = () => html`
  <p class="quiet">To share files with another person, do not send an invite: open them in <a href=${to('folders')}>your folders</a> and choose “Share”.</p>
`

/** The names of the machines that have joined since the first render. A name arrives a little later. */
export function useNewMembers() {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []
  const present = members.filter(({ state }) => state !== 'left')
  const [before] = useState(() => new Set(present.map(({ peerId }) => peerId)))
  return present.filter(({ peerId }) => !before.has(peerId)).map(({ name }) => name ?? 'A new machine')
}

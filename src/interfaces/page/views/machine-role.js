// Changing the role of a machine. The dialog lists the effects before the user confirms.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Choice } from '../parts/fields.js'
import { nameOf } from '../parts/members.js'
import { say } from '../parts/notice.js'
import { roleOptions, rolesNotice, useRole } from '../parts/roles.js'
import { useUnconfirmedWarning } from '../parts/unconfirmed.js'
import { ask } from '../peer.js'

/** @param {{ member: import('../../../api/cluster.ts').MemberInfo, onClose: () => void }} props */
export function RoleDialog({ member, onClose }) {
  const before = member.role ?? 'admin'
  const name = nameOf(member)
  const [role, setRole] = useState(before)
  const { hasRoles } = useRole()
  const warnIfUnconfirmed = useUnconfirmedWarning()

  const save = async () => {
    const changed = await ask('role', { machine: member.peerId, role })
    onClose()
    say(`The role of ${name} is now ${role}`)
    warnIfUnconfirmed(changed)
  }

  const effects = [
    !hasRoles && rolesNotice,
    role === 'storage' &&
      `${name} loses access to all folders, pins and names, and the cluster secret is replaced. What is on its disk already stays readable there.`,
    role === 'member' && member.self && 'This machine cannot undo this: only another admin can.',
    role === 'admin' && `${name} can then remove machines, including this one, and delete history.`,
    before === 'storage' && `${name} can then read every folder that is not private.`,
  ].filter(Boolean)

  return html`
    <${Dialog} title=${`Role of ${name}`} onClose=${onClose}>
      <${Choice} legend="Role" options=${roleOptions} value=${role} onChange=${setRole} />
      ${role !== before && effects.length > 0 && html`<p class="banner care" role="status">${effects.join(' ')}</p>`}
      <div class="buttons">
        <${Act} class="main" disabled=${role === before} run=${save}>Change the role<//>
        <button onClick=${onClose}>Cancel</button>
      </div>
    <//>
  `
}

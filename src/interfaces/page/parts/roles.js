// The roles of machines as the page names them, and this machine's role, with which views explain why a control is
// absent or disabled.
import { html } from 'htm/preact'
import { useLive } from '../live.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

export const roleOptions = [
  {
    value: 'admin',
    label: 'Admin',
    hint: 'Reads and changes files, invites and removes machines, and deletes history.',
  },
  { value: 'member', label: 'Member', hint: 'Reads and changes files, but cannot manage machines or delete history.' },
  { value: 'storage', label: 'Storage', hint: 'Keeps encrypted copies of private folders, and can read nothing.' },
]

export const rolesNotice =
  'This turns on roles for the cluster, permanently. The present machines become admins, and earlier invites stop working.'

/** Every machine is an admin while the cluster uses no roles. */
export function useRole() {
  /** @type {MemberInfo[] | undefined} */
  const members = useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members)
  const role = members?.find(({ self }) => self)?.role
  const hasNonAdmin = members?.some((member) => member.role !== undefined && member.role !== 'admin') ?? false
  return { role: role ?? 'admin', isAdmin: (role ?? 'admin') === 'admin', hasRoles: role !== undefined, hasNonAdmin }
}

/**
 * Explains an absent or disabled control, unless this machine is an admin. `action` completes "Only an admin can".
 * @param {{ action: string }} props
 */
export function AdminOnly({ action }) {
  const { role, isAdmin } = useRole()
  if (isAdmin) return null
  return html`<p class="quiet">Only an admin can ${action}. This machine is a ${role === 'storage' ? 'storage machine' : role}.</p>`
}

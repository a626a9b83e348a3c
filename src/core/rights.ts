// Roles, as the components that check them see them. A cluster has no roles until an admin first restricts somebody; until then
// every member is an admin. src/rights keeps the signed statements that the answers come from.
import { CoreError } from './block.ts'
import type { PeerId } from './peer.ts'

export const roles = ['admin', 'member', 'storage'] as const
export type Role = (typeof roles)[number]

export interface Rights {
  /** True once the cluster uses roles. It never becomes false again. */
  readonly hasRoles: boolean
  /** True if some machine that takes part in this component is not an admin. */
  readonly isRestricted: boolean
  /** Undefined for a peer without an admission. */
  roleOf(peer: PeerId): Role | undefined
  /** True for an admin, and for a former one that lost the role after this wall time. */
  wasAdmin(peer: PeerId, atMs: number): boolean
  /** The returned function stops the calls. */
  onChange(listener: () => void): () => void
}

/** The rights in a cluster without roles. */
export const equalRights: Rights = {
  hasRoles: false,
  isRestricted: false,
  roleOf: () => 'admin',
  wasAdmin: () => true,
  onChange: () => () => {},
}

/** Throws ROLE_REFUSED. `action` completes "only an admin can …". */
export function requireAdmin(rights: Pick<Rights, 'roleOf'>, peer: PeerId, action: string): void {
  const role = rights.roleOf(peer)
  if (role === 'admin') return
  const has = role ? `has the role ${role}` : 'is not admitted'
  throw new CoreError(
    'ROLE_REFUSED',
    `only an admin can ${action}, and this machine ${has}; 'potluck members' shows the admins`,
  )
}

/** Public-key encryption to the identity of a peer. */
export interface Envelopes {
  /** `context` must be the same when it is opened. Throws if `to` is not an Ed25519 identity. */
  seal(to: PeerId, plain: Uint8Array, context: Uint8Array): Uint8Array
  /** Undefined unless it was sealed for this peer with this context, and is unaltered. */
  open(sealed: Uint8Array, context: Uint8Array): Uint8Array | undefined
}

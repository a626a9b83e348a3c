// Roles, and the actions that each role permits. A cluster has no roles until an admin first uses a feature that needs
// them; until then every member is an admin. src/network/rights implements `Rights` from the *ledger*, the signed
// history of roles.
import * as memberAdvice from '../advice/members.ts'
import { advise } from '../base/suggestions.ts'
import { CoreError } from './block.ts'
import type { PeerId } from './peer.ts'

export const roles = ['admin', 'member', 'storage'] as const
export type Role = (typeof roles)[number]

export interface Rights {
  /** True once the cluster uses roles. It never becomes false again. */
  readonly hasRoles: boolean
  /** True if some machine that takes part in this component is not an admin. */
  readonly isRestricted: boolean
  /** Undefined for a peer that has not been admitted to the cluster. */
  roleOf(peer: PeerId): Role | undefined
  /** True for an admin, and for a former one that lost the role after this wall time. */
  wasAdmin(peer: PeerId, atMs: number): boolean
  /** Calls the listener when rights change. The returned function unsubscribes. */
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

export interface Permission {
  /** The lowest role that may perform the action. */
  least: 'admin' | 'member'
  /** Completes "only an admin can …". */
  text: string
  /** The API operation that checks this permission before it starts; with `option`, only if that option is set. */
  operation?: string
  option?: string
  /** Keys of records for which receivers accept any write only from a permitted author. */
  writes?: RegExp
  /** Keys of records for which receivers accept a removal only from a permitted author. */
  removes?: RegExp
}

const table = {
  invite: { least: 'admin', text: 'invite', operation: 'invite' },
  forgetMachine: { least: 'admin', text: 'forget a machine', operation: 'forget' },
  replaceSecret: { least: 'admin', text: 'replace the secret', operation: 'rotate' },
  changeRoles: { least: 'admin', text: 'change roles', operation: 'role' },
  acceptLoss: { least: 'admin', text: 'accept a loss', operation: 'recover', option: 'acceptLoss' },
  createAdminKey: { least: 'admin', text: 'create an admin key' },
  createPublishingKey: { least: 'admin', text: 'create a key that publishes' },
  removeOthersKey: { least: 'admin', text: "remove another machine's key" },
  keepOthersKey: { least: 'admin', text: 'reactivate an access key', operation: 'keys.keep' },
  handOverKeys: { least: 'admin', text: 'keep its access keys when it leaves', operation: 'leave', option: 'keepKeys' },
  dismissProblem: { least: 'admin', text: 'dismiss a problem', operation: 'alerts.dismiss' },
  removeFolder: { least: 'admin', text: 'remove a folder', writes: /^folder-ended\//, removes: /^folder\// },
  restoreFolder: { least: 'admin', text: 'restore a folder from the trash' },
  makePrivate: { least: 'admin', text: 'make a folder private' },
  purgeVersions: { least: 'admin', text: 'purge versions' },
  shortenRetention: { least: 'admin', text: 'shorten how long a folder keeps its versions' },
  removeSnapshot: { least: 'admin', text: 'remove a snapshot', writes: /^folder-snapshots\// },
  lowerSchedule: { least: 'admin', text: 'lower the number of scheduled snapshots' },
  lowerCopies: { least: 'admin', text: 'lower the copies of a pin' },
  skipTrash: { least: 'admin', text: 'remove a pin without the trash' },
  manageOrphans: { least: 'admin', text: 'list, restore or release orphans', operation: 'pinOrphans' },
  readCustody: { least: 'admin', text: 'list the removed content that a machine still keeps' },
  releaseCustody: {
    least: 'admin',
    text: 'release the removed content that machines still keep',
    writes: /^release\//,
  },
  publish: { least: 'admin', text: 'publish', operation: 'publish', writes: /^release\/public\// },
  unpublish: { least: 'admin', text: 'unpublish', operation: 'unpublish' },
  deny: { least: 'admin', text: 'change what is denied', writes: /^release\/deny\// },
  useIpnsKeys: { least: 'admin', text: 'use IPNS keys', writes: /^release\/ipns\// },
  writeRecords: { least: 'member', text: 'write names, pins and folders' },
} satisfies Record<string, Permission>
export type Action = keyof typeof table

/** The role that each action requires. Operations, components and receivers of records all check this table. */
export const permissions: Readonly<Record<Action, Permission>> = table
export const actions = Object.keys(table) as Action[]

export function may(rights: Pick<Rights, 'roleOf'>, peer: PeerId, action: Action): boolean {
  const role = rights.roleOf(peer)
  return role === 'admin' || role === permissions[action].least
}

/** Throws ROLE_REFUSED. */
export function requireRight(rights: Pick<Rights, 'roleOf'>, peer: PeerId, action: Action): void {
  if (may(rights, peer, action)) return

  const role = rights.roleOf(peer)
  const { least, text } = permissions[action]
  const who = least === 'admin' ? 'an admin' : 'an admin or a member'
  const has = role ? `has the role ${role}` : 'is not admitted to the cluster'
  throw new CoreError(
    'ROLE_REFUSED',
    advise`only ${who} can ${text}, and this machine ${has}; ${memberAdvice.findAdmins}`,
  )
}

/** Public-key encryption to the identity of a peer. */
export interface Envelopes {
  /** `context` must be the same when it is opened. Throws if `to` is not an Ed25519 identity. */
  seal(to: PeerId, plain: Uint8Array, context: Uint8Array): Uint8Array
  /** Undefined unless it was sealed for this peer with this context, and is unaltered. */
  open(sealed: Uint8Array, context: Uint8Array): Uint8Array | undefined
}

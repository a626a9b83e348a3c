// Decides which role may write which record; every machine checks the records that it receives. Pure. The author's role
// at the time of signing applies, since records are forwarded long afterwards. The "vault" is the separate set of
// records that has only encrypted content, and a "storage" machine holds only such content.
import type { PeerId } from '../../core/peer.ts'
import { type Action, actions, permissions } from '../../core/rights.ts'

interface Write {
  key: string
  /** The record's new value; undefined for a removal. */
  value: Uint8Array | undefined
  author: PeerId
  atMs: number
}

interface Roles {
  readonly hasRoles: boolean
  wasAdmin(peer: PeerId, atMs: number): boolean
  wasStorage(peer: PeerId, atMs: number): boolean
}

/**
 * Matches the record keys that only the peer named in them may write, and captures its PeerId:
 * `folder-head/FOLDER/PEER`, `machine/PEER` and `level/PEER`, each optionally followed by `/full`.
 */
const ownKeys = /^(?:folder-head\/[^/]+|machine|level)\/([^/]+)(?:\/full)?$/

/** Whether the author had the right to the action when it signed the write. */
function wasPermitted(roles: Roles, { author, atMs }: Write, action: Action): boolean {
  if (permissions[action].least === 'admin') return roles.wasAdmin(author, atMs)
  return !roles.wasStorage(author, atMs)
}

/** The rules for a key that apply both to unencrypted records and to the vault. */
function permitsKey(roles: Roles, write: Write): boolean {
  const owner = ownKeys.exec(write.key)?.[1]
  if (owner !== undefined) return owner === write.author

  // The write must be permitted under every action whose key patterns match it.
  const isRemoval = !write.value
  return actions.every((action) => {
    const { writes, removes } = permissions[action]
    const applies = writes?.test(write.key) || (isRemoval && removes?.test(write.key))
    return !applies || wasPermitted(roles, write, action)
  })
}

/** Whether a write to the unencrypted records (names, pins and plain folders) is allowed. */
export function permitsReadable(roles: Roles, write: Write): boolean {
  if (!roles.hasRoles) return true
  return wasPermitted(roles, write, 'writeRecords') && permitsKey(roles, write)
}

/** Whether a write to the vault is allowed. Readers also check that a folder's records come from its writers. */
export function permitsSealed(roles: Roles, write: Write): boolean {
  const { key } = write
  const isNameOrPin = /^(name|pin)\//.test(key)
  if (isNameOrPin) return false
  if (!roles.hasRoles) return true

  // A storage machine coordinates groups, but may write none of a folder's other records.
  const isOpenToStorage = /^(group|machine|level)\//.test(key)
  if (!wasPermitted(roles, write, 'writeRecords') && !isOpenToStorage) return false
  return permitsKey(roles, write)
}

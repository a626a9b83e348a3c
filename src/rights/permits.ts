// Which role may write which record. Every machine that receives a record applies this. Pure. A write counts by the role that its
// author had when it signed, since records are passed on long afterwards.
import type { PeerId } from '../core/peer.ts'

interface Write {
  key: string
  /** Undefined for a removal. */
  value: Uint8Array | undefined
  author: PeerId
  atMs: number
}

interface Roles {
  readonly hasRoles: boolean
  wasAdmin(peer: PeerId, atMs: number): boolean
  wasStorage(peer: PeerId, atMs: number): boolean
}

/** Keys that name the only machine that may write them. */
const ownKeys = /^(?:folder-head\/[^/]+|machine|level)\/([^/]+)(?:\/full)?$/

/** The rule for a key in both circles; undefined if any member of the circle may write it. */
function ruleFor(roles: Roles, { key, value, author, atMs }: Write): boolean | undefined {
  const owner = ownKeys.exec(key)?.[1]
  if (owner !== undefined) return owner === author
  const isFinal = key.startsWith('release/') || key.startsWith('folder-ended/') || (key.startsWith('folder/') && !value)
  return isFinal ? roles.wasAdmin(author, atMs) : undefined
}

/** For names, pins and plain folders. */
export function permitsReadable(roles: Roles, write: Write): boolean {
  return !roles.hasRoles || (!roles.wasStorage(write.author, write.atMs) && (ruleFor(roles, write) ?? true))
}

/** For the vault. Readers also check that a folder's records come from its writers. */
export function permitsSealed(roles: Roles, write: Write): boolean {
  const { key, author, atMs } = write
  if (/^(name|pin)\//.test(key)) return false
  if (!roles.hasRoles) return true
  // A storage machine drives groups, and has no other say in a folder.
  if (roles.wasStorage(author, atMs) && !/^(group|machine|level)\//.test(key)) return false
  return ruleFor(roles, write) ?? true
}

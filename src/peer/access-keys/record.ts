// An access key as the cluster stores it, and what it allows. S3 signatures need the secret itself, so every machine
// that serves a key knows it. The secret of a key for private folders is therefore encrypted with the folder key of
// each of those folders.

import { base32upper } from 'multiformats/bases/base32'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Envelopes } from '../../core/rights.ts'
import type { FolderKey } from '../../core/sealed.ts'
import { bytes, flag, list, map, maybe, message, peerId, type TypeOf, text } from '../../core/shapes.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import { recipientsIn } from '../../network/rights/keys.ts'
import { levelIn, roleIn, type State } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { NodeError } from '../home/errors.ts'

export const keyLimits = {
  keysMax: 1_000,
  foldersMax: 64,
  /** 240 bits, written as the 40 characters that S3 clients expect. */
  secretBytes: 30,
  /** How long a key is cached before its record is read again, in case the notification of its removal was lost. */
  cachedMs: 5_000,
  /** How often the key of a request under way is looked up again. */
  recheckMs: 1_000,
} as const

export const keyPrefix = 'key/'
export const adminKeyContext: Uint8Array = Buffer.from('potluck admin key 1')

const stored = map('access key', {
  name: text('name', limits.machineNameBytesMax),
  secret: bytes('secret', limits.recordValueBytesMax),
  /** Names of plain folders, and IDs of private ones. */
  folders: maybe(list('list of folders', text('folder', limits.recordKeyBytesMax), keyLimits.foldersMax)),
  isReadOnly: flag,
  /** The key belongs to a paired device, and works only on the machine that made it. */
  isDevice: maybe(flag),
  /** An append-only key has `isReadOnly` set too, so that older releases treat it as read-only. */
  isAppendOnly: maybe(flag),
  /** An admin key's secret is first encrypted to the machine that made it, then with any private folders' keys. */
  isAdmin: maybe(flag),
  /** An admin took the key over with `key keep`. The machine that created it may still know its secret. */
  isKept: maybe(flag),
  /** A key for the remote API has `isKept` set too, so that no release gives it an admin's rights. */
  isApi: maybe(flag),
  /** The admins that handed the key over as they left. Their departure does not end a key for private folders. */
  handedOverBy: maybe(list('list of members', peerId, limits.membersMax)),
  /** The IDs of the plain folders among `folders`. Absent before potluck 0.6.0. */
  plainIds: maybe(
    list(
      'list of IDs',
      text('ID', limits.folderWriterCharactersMax),
      keyLimits.foldersMax * limits.recordSiblingsHeldMax,
    ),
  ),
})
export type StoredKey = TypeOf<typeof stored>
/** What a key is called and what it allows. */
export type KeyTerms = Pick<StoredKey, 'name' | 'folders' | 'plainIds' | 'isReadOnly'>
export const storedKeys = message(stored, {
  bytesMax: limits.recordValueBytesMax,
  refuse: (what) => new NodeError('TOKEN_INVALID', `the record of an access key has ${what}`),
})

/** What a client with this access key may do on this machine. */
export interface Grant {
  readonly id: string
  readonly name: string
  readonly secret: string
  readonly isReadOnly: boolean
  /** The key can replace or delete only restic's lock files, and cannot change settings. */
  readonly isAppendOnly?: boolean
  /** The key may bypass the governance mode of S3 Object Lock, and lift a legal hold. */
  readonly isAdmin?: boolean
  /** The key may use the remote API. */
  readonly isApi?: boolean
  /**
   * Maps each allowed folder (by name, or by ID if private) to whether it is writable. Undefined: all plain folders.
   */
  readonly folders: ReadonlyMap<string, boolean> | undefined
  /** The IDs of the plain folders among `folders`. Another folder that takes one of their names is not allowed. */
  readonly plainIds?: readonly string[] | undefined
}

/**
 * The ID for a folder that a key creates: the first 8 characters of `randomId` as a salt, and a hash of that salt and
 * the key's ID. Every member can tell from it that the folder belongs to the key, so a client can delete its bucket and
 * create it again.
 */
export function ownFolderId(keyId: string, randomId: string): string {
  const salt = randomId.slice(0, 8)
  const mark = sha256(Buffer.from(`potluck bucket 1\n${keyId}\n${salt}`))

  return salt + Buffer.from(mark).toString('base64url', 0, 6)
}

/** Whether a plain folder is one that the key was made for, or has created itself. */
export function isBoundTo({ id, plainIds }: Pick<Grant, 'id' | 'plainIds'>, folderIds: readonly string[]): boolean {
  if (!plainIds) return true

  // A folder's ID begins with its salt, so deriving the ID from itself gives the same ID if this key created it.
  const wasCreatedByKey = (folderId: string): boolean => folderId === ownFolderId(id, folderId)
  return folderIds.some((folderId) => plainIds.includes(folderId) || wasCreatedByKey(folderId))
}

/** The ID is derived from the secret, so that a key's record can be found from a bearer token alone. */
export function idOf(secret: string): string {
  const digest = sha256(Buffer.from(`potluck access key 1\n${secret}`))
  return `PK${base32upper.baseEncode(digest).slice(0, 18)}`
}

export function isKeyId(text: string): boolean {
  return /^PK[A-Z2-7]{18}$/.test(text)
}

interface Rights {
  state: State
  keys: Pick<FolderKeys, 'keyFor' | 'held'>
  envelopes: Pick<Envelopes, 'open'>
  self: PeerId
  /** True for a machine that is leaving or has left by itself, and was not forgotten. */
  hasDeparted?: (peer: PeerId) => boolean
}

/** A key's decoded record. `maker` is the machine that wrote the record, at the time `atMs`. */
export interface Known {
  id: string
  key: StoredKey
  maker: PeerId
  atMs: number
}

/** The reasons why a key can stop working on all machines without having been removed. */
export const endings = {
  makerGone: 'the machine that made it is no longer a member',
  makerDemoted: 'the machine that made it has lost its rights',
  makerRevoked: 'the machine that made it can no longer read its private folder',
  exposed: 'a machine that has lost access to its private folder knows its secret',
}
export const refusals = {
  ...endings,
  storage: 'this is a storage machine',
  adminElsewhere: 'an admin key works only on the machine that made it',
  unreadable: 'this machine cannot read its private folder',
  damaged: 'its record is damaged',
}
export type Refusal = keyof typeof refusals

/**
 * Decrypts the secret. `isExposed`: a former reader of one of the key's private folders may know it too. The result is
 * `unreadable` if this machine cannot get through the folders' layers, and `damaged` if what is inside does not match
 * the key's ID.
 */
export function secretOf(
  rights: Rights,
  { id, key }: Known,
): { text: string; isExposed: boolean } | 'unreadable' | 'damaged' {
  const { state, keys, envelopes, self, hasDeparted } = rights
  const departedAdmins = key.handedOverBy?.filter((peer) => hasDeparted?.(peer)) ?? []
  const privateIds = key.folders?.filter(isPrivateId) ?? []

  // Becomes undefined if a layer fails to decrypt.
  let secret: Uint8Array | undefined = key.secret
  let isExposed = false

  // Each private folder has added a layer of encryption, the last folder the outermost.
  for (const folder of privateIds.toReversed()) {
    if (!secret || levelIn(state, folder, self) === 'none') return 'unreadable'
    const folderKey: FolderKey | undefined = keys.keyFor(folder, secret)
    if (!folderKey) return 'unreadable'

    if (isKnownToOthers(rights, folder, folderKey, departedAdmins)) isExposed = true
    secret = folderKey.open(secret)?.plain
  }
  if (key.isAdmin && secret) secret = envelopes.open(secret, adminKeyContext)

  const text = Buffer.from(secret ?? []).toString()
  return idOf(text) === id ? { text, isExposed } : 'damaged'
}

/** Whether a private folder's key was ever given to somebody who is no longer entitled to it. */
function isKnownToOthers(
  { state, keys }: Rights,
  folder: string,
  folderKey: FolderKey,
  departedAdmins: readonly PeerId[],
): boolean {
  const holders = keys.held(folder).find((held) => held.key.id === folderKey.id)?.holders
  const entitled = new Set([...recipientsIn(state, folder), ...withRecoveryKeys(state, folder, departedAdmins)])

  return holders === undefined || !holders.isSubsetOf(entitled)
}

/** Those of `departedAdmins` whose access was not revoked, plus their recovery keys and the keys of their kits. */
function withRecoveryKeys(state: State, folder: string, departedAdmins: readonly PeerId[]): PeerId[] {
  const folderRights = state.folders.get(folder)
  const admins = departedAdmins.filter((peer) => folderRights?.readers.get(peer)?.level !== 'none')
  const entitled = [...admins]

  for (const [recoveryKey, maker] of folderRights?.recovery ?? []) {
    if (admins.includes(maker)) entitled.push(recoveryKey)
  }
  for (const { key, isRevoked, sponsors } of state.kits.values()) {
    if (!isRevoked && sponsors.some((sponsor) => admins.includes(sponsor))) entitled.push(key)
  }

  return entitled
}

/** The grant, or why the key does not work on this machine. */
export function grantOf(rights: Rights, known: Known): Grant | Refusal {
  const { state, self } = rights
  const { id, key, maker } = known

  const makerRole = roleIn(state, maker)
  if (makerRole === undefined || makerRole === 'storage') return 'makerDemoted'
  if (key.isAdmin && maker !== self) return 'adminElsewhere'
  const isLostToMaker = (folder: string): boolean => isPrivateId(folder) && levelIn(state, folder, maker) === 'none'
  if (key.folders?.some(isLostToMaker)) return 'makerRevoked'

  const secret = secretOf(rights, known)
  if (typeof secret === 'string') return secret
  if (secret.isExposed) return 'exposed'

  const mayWrite = (folder: string): boolean => !isPrivateId(folder) || levelIn(state, folder, maker) === 'write'
  const folders = key.folders && new Map(key.folders.map((folder) => [folder, mayWrite(folder)]))

  return {
    id,
    name: key.name,
    secret: secret.text,
    isReadOnly: onlyReads(key),
    isAppendOnly: key.isAppendOnly === true,
    isAdmin: hasAdminRights(state, known),
    ...(key.isApi && { isApi: true }),
    folders,
    plainIds: key.plainIds,
  }
}

export const onlyReads = (key: StoredKey): boolean => key.isReadOnly && !key.isAppendOnly

/** A key has the rights of an admin only while every machine that may have read its secret is an admin. */
export function hasAdminRights(state: State, { key, maker, atMs }: Known): boolean {
  if (roleIn(state, maker) !== 'admin') return false
  if (key.isReadOnly || key.isDevice || key.isKept) return false
  // Only its maker can decrypt an admin key. Any other key qualifies only if it is not limited to some folders.
  if (key.isAdmin) return true
  if (key.folders) return false

  // Any machine that has been an ordinary member since the key was made can have read its secret.
  for (const { standing, memberUntilMs } of state.machines?.values() ?? []) {
    if (standing === 'admin') continue

    const mayHaveReadSecret = standing === 'member' || memberUntilMs >= atMs
    if (mayHaveReadSecret) return false
  }
  return true
}

export interface EndedKey {
  id: string
  name: string
  why: keyof typeof endings
  mayBeKept: boolean
}

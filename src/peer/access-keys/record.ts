// An access key as the cluster stores it, and what it allows. S3 signatures need the secret itself, so every machine
// that serves a key knows it. The secret of a key for private folders is therefore encrypted with the folder key of
// each of those folders.

import { base32upper } from 'multiformats/bases/base32'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { bytes, exactBytes, flag, list, map, maybe, message, peerId, type TypeOf, text } from '../../core/shapes.ts'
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
const adminKeyContext: Uint8Array = Buffer.from('potluck admin key 1')
/** With another context, potluck 0.7.0 cannot decrypt a deploy key and give it the rights of its own publishing keys. */
const deployKeyContext: Uint8Array = Buffer.from('potluck deploy key 1')

const deployTerms = map('terms of a deploy key', {
  /** The SHA-256 of the secret. With it, every admin can check the secret, and none has to store it. */
  digest: exactBytes('digest', 32),
  /** The one IPNS name that the key may move. */
  ipnsName: maybe(peerId),
})
export type DeployTerms = TypeOf<typeof deployTerms>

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
  /**
   * The key never has an admin's rights, in any release. Set for every new key but an admin key, and when another
   * machine takes a key over, since the machine that created it may still know its secret.
   */
  isKept: maybe(flag),
  /** The key may use the remote API. */
  isApi: maybe(flag),
  /**
   * The key publishes. Its secret is encrypted like an admin key's, since members could otherwise publish with it.
   * Without `deploy` it is from potluck 0.7.0, and works only on its maker.
   */
  isPublishing: maybe(flag),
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
  /** Makes a key that publishes a *deploy key*, which works at every admin. */
  deploy: maybe(deployTerms),
})
export type StoredKey = TypeOf<typeof stored>
/** What a key is called and what it allows. */
export type KeyTerms = Pick<StoredKey, 'name' | 'folders' | 'plainIds' | 'isReadOnly'>
export const storedKeys = message(stored, {
  bytesMax: limits.recordValueBytesMax,
  refuse: (what) => new NodeError('TOKEN_INVALID', `the record of an access key has ${what}`),
})

/** The folders that a key may use. Undefined: all plain folders. A key that publishes has only those that it names. */
export function foldersOf({ folders, isPublishing }: Partial<StoredKey>): readonly string[] | undefined {
  return folders ?? (isPublishing ? [] : undefined)
}

/** Whether only the machine that created the key can decrypt its secret. */
export function isSealed({ isAdmin, isPublishing }: Partial<StoredKey>): boolean {
  return Boolean(isAdmin || isPublishing)
}

export function sealingContextOf({ deploy }: Partial<StoredKey>): Uint8Array {
  return deploy ? deployKeyContext : adminKeyContext
}

/** What a client with this access key may do on this machine. */
export interface Grant {
  readonly id: string
  readonly name: string
  /** Undefined for a deploy key that another machine has created. */
  readonly secret: string | undefined
  readonly isReadOnly: boolean
  /** The key can replace or delete only restic's lock files, and cannot change settings. */
  readonly isAppendOnly?: boolean
  /** The key may bypass the governance mode of S3 Object Lock, and lift a legal hold. */
  readonly isAdmin?: boolean
  /** The key may use the remote API. */
  readonly isApi?: boolean
  /** The key is one of potluck 0.7.0, and what it adds over Kubo's RPC is published. */
  readonly mayPublish?: boolean
  readonly deploy?: DeployTerms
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

/** A key's decoded record. `maker` is the machine that wrote the record, at the time `atMs`. */
export interface Known {
  id: string
  key: StoredKey
  maker: PeerId
  atMs: number
}

/** A key with the version of its record. A write that replaces only this version cannot undo a later removal. */
export interface FoundKey extends Known {
  version: string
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
  publishingElsewhere: 'a publishing key from potluck 0.7.0 works only on the machine that made it',
  notAdmin: 'a key that publishes works only on admins',
  unreadable: 'this machine cannot read its private folder',
  damaged: 'its record is damaged',
}
export type Refusal = keyof typeof refusals

export interface EndedKey {
  id: string
  name: string
  why: keyof typeof endings
  /** False for an admin key and a paired device, which another machine cannot take over with `key keep`. */
  mayBeKept: boolean
}

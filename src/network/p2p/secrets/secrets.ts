// The secrets of a cluster as one peer holds them: the current one, and previous ones that are still accepted for a
// while. Rotation replaces the current secret. The previous one then admits, until it expires, only the peers that were
// members at that time and, if nobody was excluded, bootstrap peers. A hub has the network key alone: it completes
// handshakes and relays, and proves no membership. A storage machine has the same key, and is a member because the
// ledger says so. The secret from before roles is the exception to the expiry (changeover.ts).
//
// Secrets are immutable values. A member's secret that was never rotated is stored as its bare 32 bytes, as in older
// potluck versions. Everything else is stored as a tag followed by dag-cbor.
import { compare as compareBytes } from 'uint8arrays/compare'
import * as inviteAdvice from '../../../advice/invites.ts'
import { sameBytes } from '../../../base/bytes.ts'
import { advise } from '../../../base/suggestions.ts'
import { sha256 } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { NetError } from '../errors.ts'
import { encodeInvite, type Invite } from './invite.ts'
import { type ClusterKeys, deriveKeys, hubKeys, secretBytes } from './keys.ts'
import { rotationLimits } from './limits.ts'
import { awaiting, keptOf, type PreviousSecret } from './previous-secret.ts'
import { damaged, storedSecrets } from './secret-shapes.ts'

/** The cluster secret, or on a hub or storage machine the network key derived from it. Both have 32 bytes. */
export interface ClusterKey {
  kind: 'member' | 'hub' | 'storage'
  bytes: Uint8Array
}

export interface Secrets {
  readonly current: ClusterKey
  /** How often the cluster's secret has been replaced. */
  readonly generation: number
  /** The signed rotation that introduced the current secret, for passing on. Undefined if it came from an invite. */
  readonly rotation: Uint8Array | undefined
  /** The latest first. */
  readonly previous: readonly PreviousSecret[]
}

/** A new cluster secret and its recipients, as signed by the member that created it (`by`). */
export interface Rotation {
  by: PeerId
  generation: number
  secret: Uint8Array
  /** The recipients of the secret, including the author. */
  members: readonly PeerId[]
  /**
   * Members that lose access. If there are any, the old secret expires after only `rotationLimits.exclusionOverlapMs`.
   */
  excluded: readonly PeerId[]
  /** The author's wall-clock time. */
  startedMs: number
  /**
   * Set once roles are in use. `storage` peers get the network key. Role invites before generation `ticketsSince` are
   * void.
   */
  roles?: { storage: readonly PeerId[]; ticketsSince: number } | undefined
  /** SHA-256 of the secret. Set only in the form for storage machines, where `secret` holds the network key. */
  secretHash?: Uint8Array | undefined
}

/** Secrets of a peer that has only this key. */
export function secretsOf(current: ClusterKey, generation = 0): Secrets {
  return { current, generation, rotation: undefined, previous: [] }
}

/** Derives the keys from a cluster secret or a network key. */
export function keysOf({ kind, bytes }: ClusterKey): ClusterKeys {
  return kind === 'member' ? deriveKeys(bytes) : hubKeys(bytes)
}

/** An invite for a member, or for a hub. Throws NOT_A_MEMBER if a hub or a storage machine tries to invite a member. */
export function inviteLine(
  secrets: Secrets,
  { hub, ...rest }: { hub: boolean } & Omit<Invite, 'key' | 'generation'>,
): string {
  const { current, generation } = secrets
  if (current.kind !== 'member' && !hub)
    throw new NetError(
      'NOT_A_MEMBER',
      advise`a hub cannot create invites for members because it has no cluster secret; ${inviteAdvice.createOnMember}`,
    )

  const key: Invite['key'] = hub
    ? { kind: 'hub', bytes: keysOf(current).networkKey }
    : { kind: 'member', bytes: current.bytes }
  return encodeInvite({ key, generation, ...rest })
}

/** The key that a rotation brings. */
export function keyOfRotation({ secret, secretHash }: Rotation): ClusterKey {
  return { kind: secretHash ? 'storage' : 'member', bytes: secret }
}

interface Audience {
  recipients?: readonly PeerId[]
  /** For a changeover: the members and hubs that the replaced secret admits without a time limit. */
  awaited?: readonly PeerId[]
}

/**
 * The secrets after a rotation. `signed` is its encoded form. Only the `recipients` of the new key may go on
 * connecting with a previous secret, apart from bootstrap peers and the `awaited` ones.
 */
export function rotated(
  secrets: Secrets,
  rotation: Rotation,
  signed: Uint8Array,
  nowMs: number,
  { recipients = [...rotation.members, ...(rotation.roles?.storage ?? [])], awaited = [] }: Audience = {},
): Secrets {
  const current = keyOfRotation(rotation)
  const excludes = rotation.excluded.length > 0

  // An author whose clock is ahead must not extend the old secret's lifetime.
  const startedMs = Math.min(nowMs, rotation.startedMs)
  const overlapMs = excludes ? rotationLimits.exclusionOverlapMs : times.rotationOverlapMs
  const untilMs = startedMs + overlapMs

  const olderSecrets = secrets.previous.map((previous) => narrowed(previous, { recipients, excludes, untilMs }))
  const replaced = { secret: secrets.current.bytes, untilMs, members: recipients, bootstrap: !excludes }

  const kept = keptOf([awaiting(replaced, awaited), ...olderSecrets], nowMs)
  const previous = kept.map((secret) => convertedToKind(secret, secrets.current.kind, current.kind))

  return { current, generation: rotation.generation, rotation: signed, previous }
}

/**
 * An older secret after another rotation. It no longer admits the peers that the rotation leaves out. After an
 * exclusion, it also admits no bootstrap peers or hubs, and expires by `untilMs` for all but the awaited members.
 */
function narrowed(
  previous: PreviousSecret,
  { recipients, excludes, untilMs }: { recipients: readonly PeerId[]; excludes: boolean; untilMs: number },
): PreviousSecret {
  const recipientSet = new Set(recipients)
  const members = previous.members.filter((peer) => recipientSet.has(peer))
  if (!excludes) return { ...previous, members }

  const awaited = previous.awaited?.filter((peer) => recipientSet.has(peer)) ?? []
  return awaiting({ ...previous, members, untilMs: Math.min(previous.untilMs, untilMs), bootstrap: false }, awaited)
}

/** Adapts a previous secret when a rotation turns a storage machine into a member, or the reverse. */
function convertedToKind(previous: PreviousSecret, from: ClusterKey['kind'], to: ClusterKey['kind']): PreviousSecret {
  if (from === to) return previous

  // The machine has become a member. Its previous secrets are still only network keys, so mark them as such.
  if (to === 'member') return { ...previous, kind: 'storage' }

  // The machine has become a storage machine, which must not keep a cluster secret. Keep only the network key.
  const { kind: markedKind, ...unmarked } = previous
  const { networkKey } = keysOf({ kind: markedKind ?? from, bytes: previous.secret })
  return { ...unmarked, secret: networkKey }
}

/** The fields by which `outranks` compares two secrets. */
export interface Rank {
  generation: number
  excludes: boolean
  /** SHA-256 of the secret. */
  hash: Uint8Array
}

export function rankOf(rotation: Pick<Rotation, 'generation' | 'secret' | 'excluded' | 'secretHash'>): Rank {
  const { generation, secret, excluded, secretHash } = rotation
  return { generation, excludes: excluded.length > 0, hash: secretHash ?? sha256(secret) }
}

/**
 * True if `rank` replaces `held`. The higher generation wins, then a rotation that excludes a member, then the smaller
 * hash. All peers that receive the same rotations therefore end up with the same secret.
 */
export function outranks(rank: Rank, held: Rank): boolean {
  if (rank.generation !== held.generation) return rank.generation > held.generation
  if (rank.excludes !== held.excludes) return rank.excludes
  return compareBytes(rank.hash, held.hash) < 0
}

const tag = new TextEncoder().encode('potluck cluster key 1\n')

/** The bytes of `cluster.key`. */
export function encodeSecrets(secrets: Secrets): Uint8Array {
  const { current, generation, rotation, previous } = secrets
  const isBareSecret = current.kind === 'member' && generation === 0 && previous.length === 0
  if (isBareSecret) return current.bytes

  const body = storedSecrets.encode({ ...current, generation, rotation: rotation ?? null, previous })
  return new Uint8Array(Buffer.concat([tag, body]))
}

/** Reads `cluster.key`. Throws SECRET_INVALID. */
export function decodeSecrets(encoded: Uint8Array): Secrets {
  if (encoded.byteLength === secretBytes) return secretsOf({ kind: 'member', bytes: encoded })
  if (!sameBytes(encoded.subarray(0, tag.byteLength), tag)) throw damaged()

  const { kind, bytes, generation, rotation, previous } = storedSecrets.decode(encoded.subarray(tag.byteLength))
  return { current: { kind, bytes }, generation, rotation: rotation ?? undefined, previous }
}

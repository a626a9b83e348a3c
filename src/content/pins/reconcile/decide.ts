// Decides what happens to this machine's copies of one pin or group, given its record. Pure; reconciler.ts executes the
// decisions.
//
// A machine can have two copies under one key: a *replica*, which it holds for the cluster, and its *own copy* of what
// was pinned here. They share their blocks. The last of them is released only if the record shows that all pin requests
// have ended, or if all holders pass an audit at that moment (release-proof.ts). The exceptions are a replica in the
// trash that was never complete, and a copy without a record that an admin releases. src/core/roots.ts lists every
// reason for a release, also those of other callers.
import type { PeerId } from '../../../core/peer.ts'
import { compareRevisions } from '../groups/record.ts'
import type { Replica } from '../holder/copy-index.ts'
import { copiesOf, hasUnreadable, isGroup, isTrash, mergePins, type Pin, pinOf, turnsOf } from '../pin.ts'
import type { ReadRecord } from '../ports.ts'

export interface LocalCopies {
  self: PeerId
  replica: Pick<Replica, 'pin' | 'wasHeld' | 'verified'> | undefined
  /** There was no space for the replica's latest revision. */
  isFull?: boolean
  /** The record as it was when the content was pinned here. */
  own: Pin | undefined
}

export type Decision =
  /** `retries`: check again later, because the record may soon allow a release and nobody will announce that. */
  | { action: 'keep'; retries: boolean }
  /** Write `pin`, because the record is lost, or lacks a request or revision that this machine has. */
  | { action: 'publish'; pin: Pin }
  /** Keep the blocks, and leave the decision to an admin. */
  | { action: 'orphan' }
  | Release

export interface Release {
  action: 'release'
  own: boolean
  replica: boolean
  /** The record whose holders must prove their copies first. */
  provenFor: Pin | undefined
  retries: boolean
}

/** What an admin has decided about an orphan. */
export type Ruling = 'restore' | 'release'

const keep: Decision = { action: 'keep', retries: false }

/** True if the coordinator's view of the record accounts for every copy here, which saves a read of the record. */
export function isAccountedFor({ self, replica, own }: LocalCopies, reported: Pin): boolean {
  if (own && !hasOwnRequest(own, reported, self)) return false
  if (!replica) return true

  const isHolder = reported.pinRequests.length > 0 && reported.holders.includes(self)
  return isHolder && !isUnfinishedTrash(replica, reported) && !isNewerRevision(replica.pin, reported)
}

/** False for a read that reached too few owners, unless it shows that all requests have ended. */
export function isConclusive(record: ReadRecord): boolean {
  return !record.stale || pinOf(record)?.pinRequests.length === 0
}

/**
 * Decides for a key with a record or a tombstone. `isReplicated`: the coordinator reports enough confirmed holders.
 * `isRequestedAgain`: a coordinator has asked for the replica since this check was queued, and counts on it.
 */
export function decide(
  copies: LocalCopies,
  record: ReadRecord,
  { isReplicated, isRequestedAgain }: { isReplicated: boolean; isRequestedAgain: boolean },
): Decision {
  if (hasUnreadable(record)) return keep

  const { self, own, replica } = copies
  const pin = pinOf(record)
  const lost = pin && lostUpdate(copies, pin)
  if (lost) return { action: 'publish', pin: { ...mergePins(pin, lost), holders: pin.holders } }

  const mayReleaseReplica = replica !== undefined && !isRequestedAgain
  const releasesReplica = mayReleaseReplica && isSurplus(replica, pin, { ...copies, isReplicated })
  const releasesOwn = own !== undefined && !hasOwnRequest(own, pin, self)

  const isNoLongerHolder = pin !== undefined && !pin.holders.includes(self)
  const retries = mayReleaseReplica && !releasesReplica && isNoLongerHolder
  if (!releasesOwn && !releasesReplica) return { action: 'keep', retries }

  const keepsOwn = own !== undefined && !releasesOwn
  const keepsReplica = replica !== undefined && !releasesReplica
  const isIncompleteTrash = replica !== undefined && isUnfinishedTrash(replica, pin)
  const needsProof = !keepsOwn && !keepsReplica && !isIncompleteTrash
  return {
    action: 'release',
    own: releasesOwn,
    replica: releasesReplica,
    provenFor: needsProof ? pin : undefined,
    retries,
  }
}

/**
 * Decides for a key of which the owners have neither a record nor a tombstone. Usually the record was lost with its
 * owners. After a long absence (`wasAway`) the pin may also have been removed, and its tombstone deleted.
 */
export function decideWithoutRecord(
  { replica, own }: LocalCopies,
  record: ReadRecord,
  { wasAway, ruling }: { wasAway: boolean; ruling?: Ruling | undefined },
): Decision {
  const pin = replica?.pin ?? own
  if (!pin || record.acks < record.wanted) return keep

  // Release on an admin's ruling, or if the copy has no request to publish. A failed `pin add` on a full disk leaves
  // such an own copy.
  const isOnlyOwnCopy = !replica
  const isOnlyOldReplica = wasAway && !own
  const hasNothingToPublish = pin.pinRequests.length === 0 && (isOnlyOwnCopy || isOnlyOldReplica)
  if (ruling === 'release' || hasNothingToPublish) {
    return { action: 'release', own: !!own, replica: !!replica, provenFor: undefined, retries: false }
  }

  if (wasAway && ruling !== 'restore') return { action: 'orphan' }
  return { action: 'publish', pin: { ...pin, holders: [], proven: undefined } }
}

/** The local value, if it has a newer revision than the record, or an unended request that the record lacks. */
function lostUpdate({ self, replica, own }: LocalCopies, pin: Pin): Pin | undefined {
  if (own && !hasOwnRequest(own, pin, self)) {
    const isUnended = hasOwnRequest(own, mergePins(pin, own), self)
    if (isUnended) return own
  }

  if (replica && isNewerRevision(replica.pin, pin)) return replica.pin
  return undefined
}

type LocalReplica = NonNullable<LocalCopies['replica']>

/** `pin` is undefined for a tombstone. */
function isSurplus(
  replica: LocalReplica,
  pin: Pin | undefined,
  { self, isFull, isReplicated }: LocalCopies & { isReplicated: boolean },
): boolean {
  if (!pin || pin.pinRequests.length === 0 || isUnfinishedTrash(replica, pin)) return true

  // If a group has grown too large for this machine and has too few holders, keep the earlier revision: it still has
  // most of the blocks.
  const isOutgrown = isFull && replica.verified !== undefined && pin.holders.length < copiesOf(pin)
  return isReplicated && !isOutgrown && !pin.holders.includes(self)
}

function isNewerRevision(ours: Pin, theirs: Pin): boolean {
  return isGroup(ours) && isGroup(theirs) && compareRevisions(ours, theirs) > 0
}

/** True if the pin was removed before this replica was ever complete. */
function isUnfinishedTrash({ wasHeld }: LocalReplica, pin: Pin | undefined): boolean {
  return !wasHeld && pin !== undefined && isTrash(pin)
}

/** True if the record has a request that this machine made, in the trash or not. */
function hasOwnRequest(own: Pin, pin: Pin | undefined, self: PeerId): boolean {
  if (!pin) return false

  const ownRequests = own.pinRequests.filter(({ by }) => by === self)
  const stems = new Set(ownRequests.map(({ id }) => turnsOf(id).stem))
  return pin.pinRequests.some(({ id }) => stems.has(turnsOf(id).stem))
}

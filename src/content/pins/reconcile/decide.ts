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
import { copiesOf, hasUnreadable, isGroup, isTrash, mergeOwnCopy, mergePins, type Pin, pinOf, turnsOf } from '../pin.ts'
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
  /**
   * Set if no local copy would remain. The release then goes ahead only if all requests in this record have ended, or
   * its holders prove their copies.
   */
  provenFor: Pin | undefined
  /** As for `keep`: check the replica again later. */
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

  const { self, own } = copies
  const pin = pinOf(record)

  // If the record lacks something that this machine has, repair the record before anything is released.
  const repaired = pin && repairedRecord(copies, pin)
  if (repaired) return { action: 'publish', pin: { ...repaired, holders: pin.holders } }

  const replicaFate = isRequestedAgain ? 'keep' : fateOfReplica(copies, pin, { isReplicated })
  const retries = replicaFate === 'check again'
  const releases = {
    own: own !== undefined && !hasOwnRequest(own, pin, self),
    replica: replicaFate === 'release',
  }
  if (!releases.own && !releases.replica) return { action: 'keep', retries }

  const provenFor = needsProof(copies, pin, releases) ? pin : undefined
  return { action: 'release', ...releases, provenFor, retries }
}

/** `pin` is undefined for a tombstone. */
function fateOfReplica(
  { self, replica, isFull }: LocalCopies,
  pin: Pin | undefined,
  { isReplicated }: { isReplicated: boolean },
): 'keep' | 'check again' | 'release' {
  if (!replica) return 'keep'
  if (!pin || pin.pinRequests.length === 0 || isUnfinishedTrash(replica, pin)) return 'release'
  if (pin.holders.includes(self)) return 'keep'

  // This machine is no longer a holder, so the replica can go once the others have enough copies.
  if (!isReplicated) return 'check again'

  // If a group has grown too large for this machine and has too few holders, keep the earlier revision: it still has
  // most of the blocks.
  const hasCompleteRevision = replica.verified !== undefined
  const isOutgrown = isFull && hasCompleteRevision && pin.holders.length < copiesOf(pin)
  return isOutgrown ? 'check again' : 'release'
}

/** False if one of the two local copies stays, or the replica was never complete and its pin is in the trash. */
function needsProof(
  { own, replica }: LocalCopies,
  pin: Pin | undefined,
  releases: Pick<Release, 'own' | 'replica'>,
): boolean {
  const ownStays = own && !releases.own
  const replicaStays = replica && !releases.replica
  if (ownStays || replicaStays) return false

  const isExempt = replica && isUnfinishedTrash(replica, pin)
  return !isExempt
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
  if (!pin) return keep

  // An owner that has not answered may have the record.
  if (record.acks < record.wanted) return keep

  if (ruling === 'release' || isAbandoned({ replica, own }, pin, { wasAway })) {
    return { action: 'release', own: !!own, replica: !!replica, provenFor: undefined, retries: false }
  }

  if (wasAway && ruling !== 'restore') return { action: 'orphan' }
  return { action: 'publish', pin: { ...pin, holders: [], proven: undefined } }
}

/** True for a copy without a record that has no request to publish, and can be released without a ruling. */
function isAbandoned(
  { replica, own }: Pick<LocalCopies, 'replica' | 'own'>,
  pin: Pin,
  { wasAway }: { wasAway: boolean },
): boolean {
  if (pin.pinRequests.length > 0) return false

  // A failed `pin add` on a full disk leaves an own copy without requests.
  if (!replica) return true

  // A replica without requests is released only after a long absence, and only if it is the only copy here.
  return wasAway && !own
}

/** The record merged with the local value, if that has a newer revision, or an unended request that the record lacks. */
function repairedRecord({ self, replica, own }: LocalCopies, pin: Pin): Pin | undefined {
  if (own && !hasOwnRequest(own, pin, self)) {
    // The record lacks this machine's request. A merge drops requests that the record lists as ended, so one that
    // survives the merge was lost.
    const merged = mergeOwnCopy(pin, own)
    const wasLost = hasOwnRequest(own, merged, self)
    if (wasLost) return merged
  }

  if (replica && isNewerRevision(replica.pin, pin)) return mergePins(pin, replica.pin)
  return undefined
}

type LocalReplica = NonNullable<LocalCopies['replica']>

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

  // An ID such as `abc` becomes `abc.1` in the trash and `abc.2` when it is restored. Compare only the stem `abc`.
  const ownRequests = own.pinRequests.filter(({ by }) => by === self)
  const stems = new Set(ownRequests.map(({ id }) => turnsOf(id).stem))
  return pin.pinRequests.some(({ id }) => stems.has(turnsOf(id).stem))
}

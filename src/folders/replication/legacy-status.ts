// The replication status of a folder in a cluster with a member that predates groups (see legacy.ts). Copies are on the
// machines that have the folder open, and on the members that hold a pin of its state.
import type { PinInfo, Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { causeOf } from '../../content/pins/verdict.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Head } from '../registry/records.ts'
import type { KeptFolder, LegacyReplicationDeps } from './legacy.ts'

/** The replication status of a folder, derived from the heads and from the pin of its state. */
export async function legacyStatus(
  { state, others }: KeptFolder,
  deps: LegacyReplicationDeps,
  { signal }: Abortable,
): Promise<Replication> {
  const { membership, pins } = deps
  const { self } = membership
  const isOnline = (peer: PeerId): boolean => pins.awayMs(peer) === 0
  const { cid, roots } = state
  const membersWithSpace = membership.members().filter(({ state, capacity }) => state === 'joined' && capacity > 0)

  // Fewer copies than wanted are safe if the cluster has no room for more, but one copy is safe only if one is wanted.
  const possibleCopies = Math.max(2, membersWithSpace.length)
  const needed = Math.min(deps.copies(), possibleCopies)

  // Count the machines that have the folder open. One that has been offline for days may be lost, and does not count.
  const expectedHeads = others.filter(({ peer }) => pins.awayMs(peer) < times.folderAwayMs)
  const hasAll = ({ isWhole, root }: Head): boolean => isWhole && cid?.equals(root) === true
  const peersWithCopy = new Set(expectedHeads.filter(hasAll).map(({ peer }) => peer))
  if (roots.isWhole) peersWithCopy.add(self)

  // If those are too few, add the holders of the state's pin.
  const needsPin = peersWithCopy.size < needed
  // A failure is harmless: holders that cannot be confirmed do not count as copies.
  const pin = cid && needsPin ? await pins.status(cid, { signal }).catch(() => undefined) : undefined
  signal?.throwIfAborted()
  for (const peer of pin?.holders ?? []) peersWithCopy.add(peer)
  const sleepingHolders = sleepingHoldersOf(pin)

  const holders = [...peersWithCopy].filter(isOnline).sort()
  const copiesWithAway = peersWithCopy.union(sleepingHolders).size
  const counts = { wanted: deps.copies(), copies: holders.length, copiesWithAway, holders, groups: 0 }
  if (holders.length >= needed) return { ...counts, state: 'safe' }

  // If a member is available, `LegacyStatePinner` will pin the new state on it within half a minute.
  const willBePinned = !pin && needsPin && hasFreeMember(membersWithSpace, self, others)
  const isFetchedElsewhere = expectedHeads.some((head) => !hasAll(head) && isOnline(head.peer))
  const isCopying = !roots.isWhole || willBePinned || pin?.state === 'copying' || isFetchedElsewhere
  if (isCopying) return { ...counts, state: 'copying' }

  const isAnyAway = expectedHeads.some(({ peer }) => pins.awayMs(peer) > 0)
  return withReason({ ...counts, state: 'waiting' }, pin, { isAnyAway })
}

/** Adds the reason why the folder waits for copies. */
function withReason(
  waiting: Replication,
  pin: PinInfo | undefined,
  { isAnyAway }: { isAnyAway: boolean },
): Replication {
  const cause = isAnyAway ? 'away' : causeOfWaiting(pin)
  if (cause) waiting.cause = cause
  if (pin?.why !== undefined) waiting.why = pin.why
  return waiting
}

/** The offline members that a pin is waiting for. */
function sleepingHoldersOf(pin: PinInfo | undefined): Set<PeerId> {
  if (!pin || causeOf(pin).cause !== 'away') return new Set()

  const awayPlaces = pin.places.filter(({ state }) => state === 'away')
  return new Set(awayPlaces.map(({ peerId }) => peerId))
}

/** True if a member that does not have the folder open could keep a copy. `others` are the heads of those that do. */
function hasFreeMember(
  membersWithSpace: ReturnType<Membership['members']>,
  self: PeerId,
  others: readonly Head[],
): boolean {
  // If the folder is open only here, any other member counts, even one that is offline.
  if (others.length === 0 && membersWithSpace.length > 1) return true

  const hasOpen = (peer: PeerId): boolean => peer === self || others.some((head) => head.peer === peer)
  return membersWithSpace.some(({ peer, liveness }) => liveness === 'alive' && !hasOpen(peer))
}

function causeOfWaiting(pin: PinInfo | undefined): Replication['cause'] {
  if (!pin) return 'members'
  return pin.cause ?? causeOf(pin).cause
}

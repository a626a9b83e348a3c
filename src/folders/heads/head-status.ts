// Questions about a *head*, the record by which a machine announces its latest state of a folder (`root`). Others can
// fetch a private folder's state only once it is in replicated groups, so its head also names the last such state
// (`grouped`).
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'

/** The heads to merge, with `root` set to the state to merge: in a private folder, the last one added to the groups. */
export function mergeable(heads: Iterable<Head>): Head[] {
  const merged = [...heads].filter(({ grouped }) => grouped !== null)
  return merged.map((head) => ({ ...head, root: head.grouped ?? head.root }))
}

/** True if the newest state of a private folder's machine cannot be fetched yet. */
export const isUngrouped = ({ root, grouped }: Head): boolean => grouped?.equals(root) === false

/** True unless a head shows that its machine lacks files, or has another state than `ownState`. */
export function isInStep(
  { keeps, root, files: missingFiles, acceptsPushes }: Head,
  ownState: Pick<SharedState, 'root'>,
): boolean {
  if (keeps === 'nothing') return true
  if (missingFiles !== 0) return false

  // Since potluck 0.4.0, which added `acceptsPushes`, a machine may delay its head. Another root then means nothing.
  const mayDelayHead = acceptsPushes !== undefined
  return mayDelayHead || `${root}` === ownState.root
}

export function hasLeft(membership: Membership, peer: PeerId): boolean {
  return (membership.member(peer)?.state ?? 'left') === 'left'
}

export function isOnlyMember(membership: Membership): boolean {
  return membership.members().every(({ peer, state }) => peer === membership.self || state === 'left')
}

export function isAway(membership: Membership, peer: PeerId): boolean {
  return membership.member(peer)?.liveness !== 'alive'
}

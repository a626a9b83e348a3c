// Creates a rotation of the cluster secret with its list of recipients, and determines who gets a rotation, and in
// which form. rotation.ts adopts rotations and passes them on.

import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'
import type { Rights } from '../../../core/rights.ts'
import { newSecret } from './keys.ts'
import { decodeRotation, rotationOf, storageFormOf } from './rotation-message.ts'
import { formFor, type RotateRequest } from './rotation-rights.ts'
import type { Rotation, Secrets } from './secrets.ts'

/** What rotations need of the ledger. */
export interface RotationLedger extends Pick<Rights, 'hasRoles' | 'roleOf' | 'wasAdmin' | 'onChange'> {
  admitted(): PeerId[]
  syncWith(peer: PeerId, options: Abortable): Promise<void>
}

export function nextRotation(
  { membership, random, clock }: { membership: Membership; random: Random; clock: Clock },
  ledger: RotationLedger,
  { ownSecrets, request, generation }: { ownSecrets: Secrets; request: RotateRequest; generation: number },
): Rotation {
  const { exclude, keepsRoleInvites } = request
  const recipients = possibleRecipients(membership, ledger).filter((peer) => !exclude.includes(peer))
  const isStorage = (peer: PeerId): boolean => ledger.roleOf(peer) === 'storage'

  // Role invites are void if they were issued before the generation `ticketsSince`.
  const keptSince = keepsRoleInvites ? rotationOf(ownSecrets)?.roles?.ticketsSince : undefined
  const ticketsSince = keptSince ?? generation

  return {
    by: membership.self,
    generation,
    secret: newSecret(random),
    members: recipients.filter((peer) => !isStorage(peer)),
    ...(ledger.hasRoles && { roles: { storage: recipients.filter(isStorage), ticketsSince } }),
    excluded: exclude,
    startedMs: Math.round(clock.nowMs()),
  }
}

/** With roles, the peers that the ledger admits. Otherwise this peer, and the members that have not left. */
function possibleRecipients(membership: Membership, ledger: RotationLedger): PeerId[] {
  const present = membership.members().filter(({ state, peer }) => state !== 'left' || peer === membership.self)
  return ledger.hasRoles ? ledger.admitted() : present.map(({ peer }) => peer)
}

/**
 * The peers that should get a rotation. With roles, these are all admitted peers that are not excluded, even if the
 * rotation does not list them.
 */
export function recipientsOf(ledger: RotationLedger, { members, excluded, roles }: Rotation): readonly PeerId[] {
  if (!ledger.hasRoles) return [...members, ...(roles?.storage ?? [])]

  return ledger
    .admitted()
    .filter((peer) => !excluded.includes(peer))
    .slice(0, limits.membersMax)
}

/** True for the form of a rotation that storage machines get. It has the network key in place of the secret. */
export function isStorageForm(rotation: Rotation): boolean {
  return Boolean(rotation.secretHash)
}

/** A signed rotation in the form that `peer` may have. Undefined if there is none, or `signed` lacks the secret. */
export function signedFormFor(ledger: RotationLedger, signed: Uint8Array, peer: PeerId): Uint8Array | undefined {
  const rotation = decodeRotation(signed)
  if (!rotation) return undefined

  const form = formFor(ledger, rotation, peer)
  if (!form) return undefined
  if (form === 'storage') return storageFormOf(signed)

  return isStorageForm(rotation) ? undefined : signed
}

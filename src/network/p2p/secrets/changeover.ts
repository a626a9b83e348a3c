// The *changeover* is the rotation that turns roles on. It happens as a side effect of `invite` and `forget`, so it must
// lock out nobody: the replaced secret stays valid without a time limit for the members and hubs that are *awaited*,
// which are those not yet seen with a newer one. Noise proves their peer IDs, so it admits nobody else. Pure.
import type { PeerId } from '../../../core/peer.ts'
import { type PreviousSecret, stillAwaiting } from './previous-secret.ts'
import { rotationOf } from './rotation-message.ts'
import type { Rotation, Secrets } from './secrets.ts'

/** Whether `rotation` replaces a secret that must stay valid for the awaited peers. */
export function isChangeover(secrets: Secrets, rotation: Rotation): boolean {
  if (!rotation.roles) return false
  if (!rotationOf(secrets)?.roles) return true

  // Two admins have changed over while apart, and the machines that know only the losing secret are awaited too.
  return rotation.generation === secrets.generation && awaitedIn(secrets).length > 0
}

export function awaitedIn({ previous }: Secrets): PeerId[] {
  return [...new Set(previous.flatMap(({ awaited = [] }) => awaited))]
}

/**
 * The previous secrets that a new admin gets, so that an awaited member can return even if none of the machines that it
 * knew is left.
 */
export function handedToAdmin({ previous }: Secrets, isOtherMember: (peer: PeerId) => boolean): PreviousSecret[] {
  return stillAwaiting(previous, isOtherMember)
    .filter(({ awaited }) => awaited)
    .map((secret) => ({ ...secret, untilMs: 0, members: [], bootstrap: false }))
}

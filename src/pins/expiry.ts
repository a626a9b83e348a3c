// When a driver may end a wish whose time is over, and remove the record of an ended pin. Both wait for absent members, which
// may have written something that has not arrived yet.
import type { Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import type { ClusterTime } from './cluster-time.ts'
import { stagedWishId } from './groups/record.ts'
import type { Pin } from './pin.ts'
import type { Presence } from './presence.ts'

interface Deps {
  membership: Pick<Membership, 'members'>
  presence: Pick<Presence, 'isCaughtUp'>
  time: Pick<ClusterTime, 'nowMs'>
}

/** An add may have finished while its machine was cut off, and that machine may have deleted its own copy by then. */
export function hasExpiredWish({ presence }: Deps, { wishes }: Pin, nowMs: number): boolean {
  return wishes.some(
    ({ id, by, expiresMs }) =>
      expiresMs !== undefined && expiresMs <= nowMs && (id !== stagedWishId || presence.isCaughtUp(by)),
  )
}

/** The list of ended wishes is all that keeps a late value from bringing the pin back. */
export function mayBeRemoved({ membership, presence, time }: Deps, { ended }: Pin): boolean {
  const isOld = ended.every(({ atMs }) => time.nowMs() - atMs > times.removalsKeptMs)
  return isOld && membership.members().every(({ peer }) => presence.isCaughtUp(peer))
}

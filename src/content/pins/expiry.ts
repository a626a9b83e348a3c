// When a driver may end a wish whose time is over, and remove the record of an ended pin. Both wait for absent members, which
// may have written something that has not arrived yet.

import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Member } from '../../core/member.ts'
import { times } from '../../core/times.ts'
import type { Context } from './context.ts'
import { stagedWishId } from './groups/record.ts'
import type { Pin } from './pin.ts'
import { type Deadline, hasEnded } from './trash.ts'

type Deps = Pick<Context, 'membership' | 'presence'>

/** An add may have finished while its machine was cut off, and that machine may have deleted its own copy by then. */
export function hasExpiredWish({ presence }: Deps, { wishes }: Pin, deadline: Deadline): boolean {
  return wishes.some((wish) => hasEnded(wish, deadline) && (wish.id !== stagedWishId || presence.isCaughtUp(wish.by)))
}

/** The list of ended wishes is all that keeps a late value from bringing the pin back. */
export function mayBeRemoved({ membership, presence }: Deps, { ended }: Pin, nowMs: number): boolean {
  const isOld = ended.every(({ atMs }) => nowMs - atMs > times.removalsKeptMs)
  return isOld && membership.members().every(({ peer }) => presence.isCaughtUp(peer))
}

/** True if most members are seen, and another clock has been heard unless there is none. Asks up to `most` members. */
export async function mayEndWishes(
  deps: Deps & Pick<Context, 'peers' | 'time' | 'log'>,
  most: number,
  signal: AbortSignal,
): Promise<boolean> {
  const { membership, presence, peers, time, log } = deps
  const others = membership.members().filter(({ peer }) => peer !== membership.self && presence.seesPeer(peer))
  const ask = ({ peer }: Member) =>
    peers.ask(peer, { kind: 'used' }, 'noted', { signal }).catch((error: unknown) => {
      log.debug(`${peer} did not say what time it is: ${sentenceOf(error)}`)
    })
  if (!time.isHeard) await abortable(Promise.all(others.slice(0, most).map(ask)), signal)
  return presence.seesMost && (time.isHeard || others.length === 0)
}

// Decides when a coordinator may end an expired pin request, and when it may remove the record of an ended pin. Absent
// members may have made writes that have not arrived yet, so ending needs a majority of the voters, and removing waits
// for all members.

import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Member } from '../../core/member.ts'
import { pausesDeletion } from '../../core/release.ts'
import { times } from '../../core/times.ts'
import type { Context } from './context.ts'
import { stagedRequestId } from './groups/record.ts'
import type { Pin, PinRequest } from './pin.ts'
import { type Deadline, hasEnded } from './trash.ts'

type Deps = Pick<Context, 'membership' | 'presence'>

/**
 * True if a pin request has expired. The temporary request of an unfinished add (`stagedRequestId`) expires only once
 * its machine has had time to deliver its writes: the add may have finished while that machine was cut off, and the
 * machine may have deleted its own copy since.
 */
export function hasExpiredRequest({ presence }: Deps, { pinRequests }: Pin, deadline: Deadline): boolean {
  const isSettled = ({ id, by }: PinRequest): boolean => id !== stagedRequestId || presence.isCaughtUp(by)
  return pinRequests.some((pinRequest) => hasEnded(pinRequest, deadline) && isSettled(pinRequest))
}

/**
 * True if an ended pin's record may be deleted: it is old, and every member has had time to deliver its writes. Until
 * then, the record's list of ended requests keeps a late write from reviving the pin.
 */
export function mayBeRemoved({ membership, presence }: Deps, { ended }: Pin, nowMs: number): boolean {
  const isOld = ended.every(({ atMs }) => nowMs - atMs > times.removalsKeptMs)
  return isOld && membership.members().every(({ peer }) => presence.isCaughtUp(peer))
}

/**
 * True if a majority of voters is online, no member is outdated, and another member's clock has been read (or no other
 * member is online). Asks up to `askedMax` members for their time if necessary.
 */
export async function mayEndRequests(
  deps: Deps & Pick<Context, 'peers' | 'time' | 'log'>,
  askedMax: number,
  signal: AbortSignal,
): Promise<boolean> {
  const { membership, presence, peers, time, log } = deps
  const others = membership.members().filter(({ peer }) => peer !== membership.self && presence.seesPeer(peer))

  // The answer itself is not needed: `peers.ask` passes the clock reading in every answer to `time`, which sets
  // `time.hasReading`. So any request will do, and `used` merely asks for the member's used space.
  const readClockOf = ({ peer }: Member) =>
    peers.ask(peer, { kind: 'used' }, 'noted', { signal }).catch((error: unknown) => {
      log.debug(`${peer} did not say what time it is: ${sentenceOf(error)}`)
    })

  if (!time.hasReading) await abortable(Promise.all(others.slice(0, askedMax).map(readClockOf)), signal)

  if (pausesDeletion(membership)) return false
  return presence.seesMajority && (time.hasReading || others.length === 0)
}

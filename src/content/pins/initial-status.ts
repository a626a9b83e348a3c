// What people hear of copies that are not made, right after they have pinned something. Members that may have no room for a
// new pin are given a moment to say so; where there is plenty nobody waits.
import type { PinInfo } from '../../api/pins.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { chooseHolders } from './choose.ts'
import type { Context } from './context.ts'
import { walkOfPin } from './coordinator/situation.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import type { Parts } from './parts.ts'
import { copiesOf, offloadersOf, type Pin } from './pin.ts'

/** Who had room for so many of a size has room for one, whatever has come since. */
const plenty = 10

/** True if those that are asked first to hold a pin are there, and have room for all of it. */
export async function isPlenty(
  { membership, presence, peers, clock, log }: Parts,
  { pin, key }: Pick<TrackedPin, 'pin' | 'key'>,
  { signal }: Abortable,
): Promise<boolean> {
  const view = membership.view()
  const members = new Map(view.members.map((member) => [member.peer, member]))
  const offloaders = offloadersOf(pin)
  const walk = walkOfPin(view, key, pin, limits.pinCandidatesFirst).filter(({ peer }) => !offloaders.has(peer))
  const large = walk.filter(({ capacity }) => capacity >= pin.sizeBytes)
  const first = chooseHolders(large, copiesOf(pin))
  if (first.length < Math.min(copiesOf(pin), walk.length)) return false
  const hasRoom = async (peer: (typeof first)[number]) => {
    if (!presence.seesPeer(peer)) return false
    const leftBytes = () => members.get(peer)!.capacity - (peers.usedBytes(peer) ?? Number.POSITIVE_INFINITY)
    // What it said last may be old: near the end it is asked again.
    if (leftBytes() >= plenty * pin.sizeBytes) return true
    const ask = (signal: AbortSignal) => peers.ask(peer, { kind: 'used' }, 'noted', { signal })
    await withDeadline(clock, times.noRoomAnswerMs, 'asking for its room', ask, { signal }).catch((error: unknown) => {
      signal?.throwIfAborted()
      log.debug(`${peer} did not say how much room it has: ${sentenceOf(error)}`)
    })
    return leftBytes() >= pin.sizeBytes
  }
  return !(await Promise.all(first.map(hasRoom))).includes(false)
}

/** False where too few members are here for the copies of a pin: however long one waits, the others say nothing. */
export function isWaitingWorthIt(
  { membership, presence }: Pick<Context, 'membership' | 'presence'>,
  pin: Pin,
): boolean {
  const isHere = (peer: PeerId) => peer === membership.self || presence.seesPeer(peer)
  return membership.view().members.filter(({ peer, capacity }) => capacity > 0 && isHere(peer)).length >= copiesOf(pin)
}

/** Looks until it is known whether a pin gets its copies, and no longer than a moment. */
export async function lookAhead(
  { clock }: Pick<Context, 'clock'>,
  look: () => Promise<PinInfo | undefined>,
  { signal }: Abortable,
): Promise<PinInfo | undefined> {
  const untilMs = clock.monotonicMs() + times.noRoomAnswerMs
  for (;;) {
    const status = await look()
    // Who seems to have no room may find that much of it is there already.
    const isOver = !status || status.state === 'held' || status.why === undefined
    if (isOver || clock.monotonicMs() >= untilMs) return status
    await sleep(clock, times.noRoomAnswerMs / 10, signal)
  }
}

// Detects right after pinning whether the pin will lack copies, so that the user can be warned. Members that may be
// full get a moment to report that. If there is plenty of space, there is no wait.
import type { PinInfo } from '../../api/pins.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import { chooseHolders } from './choose.ts'
import type { Context } from './context.ts'
import { walkOfPin } from './coordinator/situation.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import { pinLimits, pinTimes } from './limits.ts'
import type { Parts } from './parts.ts'
import { copiesOf, offloadersOf, type Pin } from './pin.ts'

/** A member that last reported this multiple of a pin's size as free is assumed to still have room for the pin. */
const plentyFactor = 10

/** True if the first-choice holders of a pin are all online and have room for all of it. */
export async function targetsHaveRoom(
  { membership, presence, peers, clock, log }: Parts,
  { pin, key }: Pick<TrackedPin, 'pin' | 'key'>,
  { signal }: Abortable,
): Promise<boolean> {
  const view = membership.view()
  const members = new Map(view.members.map((member) => [member.peer, member]))

  // The members in the pin's placement order, without those that asked to keep no copy.
  const offloaders = offloadersOf(pin)
  const walk = walkOfPin(view, key, pin, pinLimits.candidatesFirst).filter(({ peer }) => !offloaders.has(peer))
  const largeEnough = walk.filter(({ capacity }) => capacity >= pin.sizeBytes)
  const firstChoices = chooseHolders(largeEnough, copiesOf(pin))
  if (firstChoices.length < Math.min(copiesOf(pin), walk.length)) return false

  const hasRoom = async (peer: PeerId): Promise<boolean> => {
    if (!presence.seesPeer(peer)) return false

    const leftBytes = () => members.get(peer)!.capacity - (peers.usedBytes(peer) ?? Number.POSITIVE_INFINITY)

    // Trust the member's last report only if it left plenty of space. Otherwise ask again, since it may be old.
    if (leftBytes() >= plentyFactor * pin.sizeBytes) return true

    const ask = (signal: AbortSignal) => peers.ask(peer, { kind: 'used' }, 'noted', { signal })
    const asking = withDeadline(clock, pinTimes.noRoomAnswerMs, 'asking for free space', ask, { signal })
    await asking.catch((error: unknown) => {
      signal?.throwIfAborted()
      log.debug(`${peer} did not say how much room it has: ${sentenceOf(error)}`)
    })
    return leftBytes() >= pin.sizeBytes
  }

  const answers = await Promise.all(firstChoices.map(hasRoom))
  return !answers.includes(false)
}

/** False if too few members are online for the pin's copies, in which case waiting for answers is pointless. */
export function isWaitingWorthIt(
  { membership, presence }: Pick<Context, 'membership' | 'presence'>,
  pin: Pin,
): boolean {
  const isHere = (peer: PeerId) => peer === membership.self || presence.seesPeer(peer)
  const online = membership.view().members.filter(({ peer, capacity }) => capacity > 0 && isHere(peer))
  return online.length >= copiesOf(pin)
}

/** Polls a pin's status until it shows no obstacle to the copies, or `noRoomAnswerMs` has passed. */
export async function pollInitialStatus(
  { clock }: Pick<Context, 'clock'>,
  readStatus: () => Promise<PinInfo | undefined>,
  { signal }: Abortable,
): Promise<PinInfo | undefined> {
  const untilMs = clock.monotonicMs() + pinTimes.noRoomAnswerMs
  for (;;) {
    const status = await readStatus()

    // Keep polling despite an obstacle: a member that reported no room may yet find that it stores most of the blocks.
    const isOver = !status || status.state === 'held' || status.why === undefined
    if (isOver || clock.monotonicMs() >= untilMs) return status

    await sleep(clock, pinTimes.noRoomAnswerMs / 10, signal)
  }
}

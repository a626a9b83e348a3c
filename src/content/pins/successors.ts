// Changes the copies that a pin's requests ask for. A request is never edited: it is ended and replaced by a
// *successor*, which all versions of potluck merge alike. Pure.
//
// The ID `abc.2` has the *stem* `abc` and 2 *turns*. A successor keeps the stem and has more turns: `abc` becomes
// `abc.1` in the trash, and `abc.2` when it is restored. So odd turns mean "in the trash", and even turns "active".
import * as contentAdvice from '../../advice/content.ts'
import { advise } from '../../base/suggestions.ts'
import { PinsError } from './errors.ts'
import { pinLimits } from './limits.ts'
import { isRemoved, type Pin, type PinRequest, turnsOf, withoutRequests } from './pin.ts'

/** Room that an ID keeps for later removals and restores. */
const spareTurns = 1_000

/** The requests that are not in the trash. */
const activeIn = ({ pinRequests }: Pin): PinRequest[] => pinRequests.filter((request) => !isRemoved(request))
const stemOf = ({ id }: { id: string }): string => turnsOf(id).stem

/** Replaces the active requests of each stem by one successor that asks for `copies`. */
export function withCopies(pin: Pin, copies: number, nowMs: number): Pin {
  const requestsByStem = Map.groupBy([...pin.pinRequests, ...pin.ended], stemOf)

  const successors: PinRequest[] = []
  for (const [stem, active] of Map.groupBy(activeIn(pin), stemOf)) {
    const turns = successorTurns(requestsByStem.get(stem)!, copies)
    const longestLaterId = `${stem}.${turns + spareTurns}`
    if (longestLaterId.length > pinLimits.requestIdCharactersMax)
      throw new PinsError(
        'COPIES_INVALID',
        advise`${pin.cid} has been changed too often; ${contentAdvice.removeAllPins}`,
      )

    const withoutExpiry = active.find(({ expiresMs }) => expiresMs === undefined)
    const predecessor = withoutExpiry ?? active[0]!
    successors.push({ ...predecessor, id: `${stem}.${turns}`, copies })
  }

  const rest = withoutRequests(pin, (request) => !isRemoved(request), nowMs)
  return { ...rest, pinRequests: [...rest.pinRequests, ...successors].sort((a, b) => (a.id < b.id ? -1 : 1)) }
}

/**
 * The turns of a successor: the last turns rounded up to an even number, plus 2 for each copy. For example, after
 * `abc.3` a change to 2 copies gives `abc.8`. Concurrent changes to different numbers thus get different IDs, so both
 * survive a merge, and the higher number applies.
 */
function successorTurns(predecessors: readonly { id: string }[], copies: number): number {
  const lastTurns = Math.max(...predecessors.map(({ id }) => turnsOf(id).turns))
  const evenTurns = lastTurns + (lastTurns % 2)
  return evenTurns + 2 * copies
}

/**
 * The active requests of `pin` that would undo a concurrent removal. Such a removal has ended the old requests, but not
 * their successors, which it did not know.
 */
export function revivedRequests(pin: Pin, concurrentPins: readonly Pin[]): PinRequest[] {
  return activeIn(pin).filter((request) => concurrentPins.some((other) => hasEndedStem(other, stemOf(request))))
}

/** True if the pin has ended a request with this stem, and has no active one left. */
function hasEndedStem(pin: Pin, stem: string): boolean {
  const hasStem = (request: { id: string }): boolean => stemOf(request) === stem

  return pin.ended.some(hasStem) && !activeIn(pin).some(hasStem)
}

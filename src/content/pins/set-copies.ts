// Changes the wanted copies of an existing pin. Coordinators then add holders, or release them once the others are
// proven.
//
// A pin's requests are not edited. Each is ended and replaced by a *successor*, which all versions of potluck merge
// alike. A successor keeps the *stem* of the ID and has a higher number, its *turns*: the request `abc` becomes `abc.1`
// in the trash, and `abc.2` when it is restored. So odd turns mean "in the trash", and even turns mean "active".
import type { CID } from 'multiformats/cid'
import * as contentAdvice from '../../advice/content.ts'
import type { Abortable } from '../../base/abort.ts'
import { requireRight } from '../../core/rights.ts'
import { PinsError } from './errors.ts'
import { pinLimits } from './limits.ts'
import type { Parts } from './parts.ts'
import {
  copiesOf,
  encodePin,
  hasUnreadable,
  isRemoved,
  isWanted,
  type Pin,
  type PinRequest,
  pinOf,
  turnsOf,
  withoutRequests,
} from './pin.ts'
import { alignGroups, recordOf } from './removing.ts'

export interface CopiesOptions extends Abortable {
  copies: number
  /** Without it, a pin that has more copies is left alone. */
  mayLower: boolean
}

/** Room that an ID keeps for later removals and restores. */
const spareTurns = 1_000

/** Returns the number of copies that applies afterwards; undefined if the content is not pinned. */
export async function setCopies(
  parts: Parts,
  cid: CID,
  { copies, mayLower, signal }: CopiesOptions,
): Promise<number | undefined> {
  const { records, time, rights, self } = parts
  const { record, pin } = await recordOf(parts, cid, { signal })

  // An outdated value could bring back a removed pin.
  if (record.stale) {
    const why = `too few machines answered to change the copies of ${cid}; try again when more are online`
    throw new PinsError('PINS_UNREACHED', why, { retryable: true })
  }
  if (hasUnreadable(record)) throw new PinsError('PIN_INVALID', `this potluck cannot read the pin of ${cid}; update it`)
  if (!pin || !isWanted(pin)) return undefined

  const isLower = copies < copiesOf(pin)
  if (copies === copiesOf(pin) || (isLower && !mayLower)) return copiesOf(pin)
  if (isLower) requireRight(rights, self, 'lowerCopies')

  const after = withCopies(pin, copies, time.nowMs())
  const { key, context } = record
  const { siblings = [] } = await records.put(key, encodePin(after), { context, signal })

  // A concurrent removal has ended the old requests, but not their successors, which would keep the pin alive.
  // Decode each concurrent value (sibling) on its own, because a merge would hide the removal.
  const concurrent = siblings.map((sibling) => pinOf({ key, siblings: [sibling] })).filter((pin) => pin !== undefined)
  const isRemovedMeanwhile = (request: PinRequest): boolean => concurrent.some((other) => hasRemoved(other, request))
  const revived = activeIn(after).filter(isRemovedMeanwhile)

  const final = revived.length > 0 ? await withdraw(parts, cid, revived, { signal }) : after
  if (final) await alignGroups(parts, final, signal)

  return final && isWanted(final) ? copiesOf(final) : undefined
}

const activeIn = ({ pinRequests }: Pin): PinRequest[] => pinRequests.filter((request) => !isRemoved(request))
const stemOf = ({ id }: { id: string }): string => turnsOf(id).stem

/** Replaces the active requests of each stem by one successor that asks for `copies`. */
function withCopies(pin: Pin, copies: number, nowMs: number): Pin {
  const requestsByStem = Map.groupBy([...pin.pinRequests, ...pin.ended], stemOf)

  const successors: PinRequest[] = []
  for (const [stem, active] of Map.groupBy(activeIn(pin), stemOf)) {
    const turns = successorTurns(requestsByStem.get(stem)!, copies)
    const longestLaterId = `${stem}.${turns + spareTurns}`
    if (longestLaterId.length > pinLimits.requestIdCharactersMax)
      throw new PinsError('COPIES_INVALID', `${pin.cid} has been changed too often; ${contentAdvice.removeAllPins}`)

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

/** True if a value of the record has ended a predecessor of the request, and left no active successor. */
function hasRemoved(other: Pin, request: PinRequest): boolean {
  const isRelated = (candidate: { id: string }): boolean => stemOf(candidate) === stemOf(request)

  return other.ended.some(isRelated) && !activeIn(other).some(isRelated)
}

/** Ends the new requests that would undo a concurrent removal. */
async function withdraw(
  parts: Parts,
  cid: CID,
  revived: readonly PinRequest[],
  { signal }: Abortable,
): Promise<Pin | undefined> {
  const { record, pin } = await recordOf(parts, cid, { signal })
  if (!pin) return undefined

  const isRevived = ({ id }: PinRequest): boolean => revived.some((request) => request.id === id)
  const after = withoutRequests(pin, isRevived, parts.time.nowMs())
  await parts.records.put(record.key, encodePin(after), { context: record.context, signal })

  return after
}

// Changes the wanted copies of an existing pin. Coordinators then add holders, or release them once the others are
// proven.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { requireRight } from '../../core/rights.ts'
import { PinsError } from './errors.ts'
import type { Parts } from './parts.ts'
import {
  copiesOf,
  encodePin,
  hasUnreadable,
  isWanted,
  type Pin,
  type PinRequest,
  pinOf,
  withoutRequests,
} from './pin.ts'
import { alignGroups, recordOf } from './removing.ts'
import { revivedRequests, withCopies } from './successors.ts'

export interface CopiesOptions extends Abortable {
  copies: number
  /** Without it, a pin that has more copies is left alone. */
  mayLower: boolean
}

/** Returns the number of copies that applies afterwards; undefined if the content is not pinned. */
export async function setCopies(
  parts: Parts,
  cid: CID,
  { copies, mayLower, signal }: CopiesOptions,
): Promise<number | undefined> {
  const { records, time, rights, self } = parts
  const { record, pin } = await recordToChange(parts, cid, 'copies', { signal })
  if (!pin || !isWanted(pin)) return undefined

  const isLower = copies < copiesOf(pin)
  if (copies === copiesOf(pin) || (isLower && !mayLower)) return copiesOf(pin)
  if (isLower) requireRight(rights, self, 'lowerCopies')

  const after = withCopies(pin, copies, time.nowMs())
  const { key, context } = record
  const { siblings = [] } = await records.put(key, encodePin(after), { context, signal })

  // Somebody may have removed the pin meanwhile, and that removal must win. Decode each concurrent value (sibling) on
  // its own, because a merge would hide it.
  const concurrent = siblings.map((sibling) => pinOf({ key, siblings: [sibling] })).filter((pin) => pin !== undefined)
  const revived = revivedRequests(after, concurrent)
  const final = revived.length > 0 ? await withdraw(parts, cid, revived, { signal }) : after
  if (!final) return undefined

  // A large pin is stored in groups, whose records need the new requests too.
  await alignGroups(parts, final, signal)
  return isWanted(final) ? copiesOf(final) : undefined
}

/** Reads a pin's record before a part of it is changed. Throws PINS_UNREACHED and PIN_INVALID. */
export async function recordToChange(
  parts: Parts,
  cid: CID,
  part: 'copies' | 'label',
  options: Abortable,
): ReturnType<typeof recordOf> {
  const { record, pin } = await recordOf(parts, cid, options)

  // An outdated value could bring back a removed pin.
  if (record.stale) {
    const why = `too few machines answered to change the ${part} of ${cid}; try again when more are online`
    throw new PinsError('PINS_UNREACHED', why, { retryable: true })
  }
  if (hasUnreadable(record)) throw new PinsError('PIN_INVALID', `this potluck cannot read the pin of ${cid}; update it`)

  return { record, pin }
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

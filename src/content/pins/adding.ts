// Pinning: adds a wish to a pin's record, and keeps the content here until the wish ends or the copy is given up.
// Content that is larger than a group is divided into groups first.

import type { CID } from 'multiformats/cid'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import { PinsError } from './errors.ts'
import { isUneven } from './groups/placement.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { Parts } from './parts.ts'
import {
  cutLabel,
  encodePin,
  hasRequest,
  type Pin,
  pinKey,
  pinOf,
  type Wish,
  withLabel,
  withoutWishes,
  withWish,
} from './pin.ts'
import type { PinOptions } from './types.ts'

const wishIdBytes = 12

/** See `Pins.pin`. Returns the record that was written. */
export async function addPin(parts: Parts, cid: CID, options: PinOptions): Promise<Pin> {
  const { holdings, membership, random, records, time, log } = parts
  const { copies = parts.coordinator.copies, sizeBytes, expiresMs, offload = false, series, streamed, signal } = options
  if (!Number.isInteger(copies) || copies < 1 || copies > limits.copiesMax)
    throw new PinsError('COPIES_INVALID', `a pin may have 1 to ${limits.copiesMax} copies, not ${copies}`)
  const key = pinKey(cid)
  const unique = bytesToString(random.bytes(wishIdBytes), 'base64url')
  const id = options.tag === undefined ? unique : `${options.tag}~${unique.slice(0, 8)}`
  const endsMs = expiresMs === undefined ? undefined : Math.max(0, Math.round(time.atMs(expiresMs)))
  const by = membership.self
  const wish = { id, by, copies, expiresMs: endsMs, offload }
  const label = { name: options.label && cutLabel(options.label), by, atMs: Math.max(0, Math.round(time.nowMs())) }
  const wished = (pin: Pin | undefined) => withLabel(withWish(pin, cid, sizeBytes, wish, series), label)
  const pending = streamed ? undefined : { key, id, before: holdings.ownPin(key), hadRoot: holdings.hasRoot(key, cid) }
  // First here: should the process end before it is known that the record was written, that is found out later.
  if (pending) await holdings.addOwn(cid, wished(pending.before), pending, options.writer)
  let built: SetBuilder | undefined
  try {
    let record = await parts.groups.read(key, { signal })
    built = await groupsFor(parts, cid, pinOf(record), { ...options, copies, offload })
    // Building them may have taken minutes.
    if (built) record = await parts.groups.read(key, { signal })
    const known = pinOf(record)
    // Somebody has unpinned it meanwhile, this wish included, and let go of the copy here.
    if (known?.ended.some((wish) => wish.id === id)) {
      await built?.abandon()
      return await addPin(parts, cid, options)
    }
    const set = built ? { ...built.set, stamp: (known?.set?.stamp ?? -1) + 1 } : known?.set
    // Only new pins, so that no copy moves; and only if every member would place them alike.
    const mayBalance = !known && !series && parts.upgrades.pending().length === 0
    const next = wished(known)
    // Groups merge the wishes of their pin, so they would keep a replaced one unless it is on record as ended.
    const isReplaced = ({ id }: Wish): boolean => !next.wishes.some((kept) => kept.id === id)
    const { ended } = known?.set ? withoutWishes(known, isReplaced, time.nowMs()) : next
    const pin = { ...next, ended, set, ...(mayBalance && isUneven(membership.view()) && { isBalanced: true }) }
    built?.requireUnexpired()
    await records.put(key, encodePin(pin), { context: record.context, signal })
    const noted = (error: unknown) => log.debug(sentenceOf(error))
    // If the record is on this disk, the next start finds the request there.
    const isDeferred = hasRequest(parts.coordinator.get(key)?.pin, id)
    if (pending) await holdings.requestWritten(pending, { isDeferred }).catch(noted)
    // If this fails, the pin's driver does it.
    if (pin.set) await parts.pinSets.align(pin, pin.set, { signal }).catch(noted)
    await holdings.notePlacement(key, pin).catch(noted)
    if (built === streamed) streamed?.requireUnexpired()
    return pin
  } catch (error) {
    if (built !== streamed) await built?.abandon()
    // Who is told that it failed does not expect it to come true later, after somebody has unpinned the same.
    if (pending)
      await holdings.withdraw(pending).catch((failure: unknown) => {
        log.warn(`that ${cid} is not pinned could not be noted: ${sentenceOf(failure)}`)
      })
    throw error
  }
}

/** New groups for a pin; undefined if it is held whole, or the groups that it has will do. */
async function groupsFor(
  { pinSets }: Parts,
  cid: CID,
  known: Pin | undefined,
  options: PinOptions & { copies: number; offload: boolean },
): Promise<SetBuilder | undefined> {
  const { sizeBytes, copies, offload, series, streamed, signal } = options
  if (known?.set && !options.regroups && (await pinSets.isUsable(known.set, { signal }))) {
    await streamed?.abandon()
    return undefined
  }
  if (streamed) return streamed
  if (!known?.set && (series || !(await pinSets.isGrouped(options, { signal })))) return undefined
  return await pinSets.build(cid, { sizeBytes, copies, offload, holders: known?.holders ?? [], signal })
}

// An expiry waits while a name points to the pin. The coordinator postpones it in the record, so that holders and members
// of every release keep the content, and looks again when the new time has come.
import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import { dayMs } from '../../base/quantities.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import { expiryTagOf } from './name-tags.ts'
import { cidOfKey, endOf, isRemoved, isWanted, type Pin, tagOf } from './pin.ts'
import type { NameLookup, PinsDeps } from './ports.ts'

/** A postponement equals the pin's age, within these bounds. A pin that waits for long thus costs one write a day. */
const postponement = { leastMs: 5_000, mostMs: dayMs }

/** True for a user's pin that ends by itself. Names cannot point at groups. */
export function hasExpiry(pin: Pin): boolean {
  return !pin.group && isWanted(pin) && endOf(pin) !== undefined
}

/** True if the last request of such a pin has expired. */
export function isExpired(pin: Pin, nowMs: number): boolean {
  return hasExpiry(pin) && endOf(pin)! <= nowMs
}

/** The first of the names that point to a pin for which its expiry waits. A name that came with the expiry is none. */
export function awaitedName(pin: Pin, names: readonly string[]): string | undefined {
  const endMs = endOf(pin)
  const lastRequests = pin.pinRequests.filter((request) => !isRemoved(request) && request.expiresMs === endMs)

  return names.find((name) => lastRequests.some((request) => tagOf(request) !== expiryTagOf(name)))
}

/** The pin with a later expiry for its last requests. They keep their IDs, since a merge prefers the later time. */
export function postponed(pin: Pin, nowMs: number): Pin {
  const endMs = endOf(pin)
  const ageMs = nowMs - (pin.label?.atMs ?? 0)
  const expiresMs = Math.round(nowMs + Math.min(postponement.mostMs, Math.max(postponement.leastMs, ageMs)))

  const pinRequests = pin.pinRequests.map((request) =>
    !isRemoved(request) && request.expiresMs === endMs ? { ...request, expiresMs } : request,
  )
  return { ...pin, pinRequests }
}

/** The names of each pin, by its key. Empty if too few members answer, and undefined where there are no names at all. */
export async function namesOfExpired(
  { lookUpNames, log }: Pick<PinsDeps, 'lookUpNames' | 'log'>,
  expired: readonly { key: string }[],
  { signal }: Abortable,
): Promise<Map<string, string[]> | undefined> {
  if (!lookUpNames) return undefined

  const cids = expired.map(({ key }) => cidOfKey(key))
  const namesAt = await lookUpNames()(cids, { signal }).catch(logged(log, 'look up the names of expired pins', signal))
  if (!namesAt || namesAt instanceof Inconclusive) return new Map()

  return new Map(expired.map(({ key }, at) => [key, namesAt(cids[at]!)]))
}

/** Looks up the names of some pins, and returns a function that gives each its field `waitsFor`. */
export async function waitsOf(
  lookUp: NameLookup | undefined,
  pins: readonly Pin[],
  options: Abortable,
): Promise<(pin: Pin) => Pick<PinInfo, 'waitsFor'>> {
  const cids = pins.filter(hasExpiry).map(({ cid }) => CID.parse(cid))
  if (!lookUp || cids.length === 0) return () => ({})

  const namesAt = acceptPartial(await lookUp(cids, options))
  return (pin) => {
    const waitsFor = hasExpiry(pin) ? awaitedName(pin, namesAt(CID.parse(pin.cid))) : undefined
    return waitsFor === undefined ? {} : { waitsFor }
  }
}

// The rules by which removing.ts removes requests from a pin. A pin consists of *requests* to keep its content, and a
// request is *active* until it is removed. Pure.
import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../core/peer.ts'
import { isRemoved, isWanted, mergeOwnCopy, type Pin, type PinRequest, publicationTag, tagOf, turnsOf } from './pin.ts'
import { removedTag, removedVersion } from './trash.ts'

/** Removes the requests with `tag`, or without one, those for this version of the CID. Returns `pin` if none match. */
export function withRemoval(
  pin: Pin,
  { cid, tag, nowMs, trashMs }: { cid: CID; tag: string | undefined; nowMs: number; trashMs: number },
): Pin {
  if (tag === undefined) return removedVersion(pin, cid.version, nowMs, trashMs)
  return removedTag(pin, tag, nowMs, trashMs)
}

/** True if the pin is wanted, and has no active requests but those with the `expected` IDs. */
export function hasOnlyRequests(pin: Pin | undefined, expected: readonly string[]): boolean {
  return pin !== undefined && isWanted(pin) && activeIds(pin).every((id) => expected.includes(id))
}

export function hasPublicationRequest({ pinRequests }: Pin): boolean {
  return pinRequests.some((request) => tagOf(request) === publicationTag && !isRemoved(request))
}

/** Includes local requests that have not reached the record yet, which would otherwise revive a removed pin. */
export function withOwnRequests(pin: Pin | undefined, own: Pin | undefined): Pin | undefined {
  if (!pin || !own) return pin ?? own
  return { ...mergeOwnCopy(pin, own), cid: pin.cid }
}

export function activeIds({ pinRequests }: Pin): string[] {
  return pinRequests.filter((request) => !isRemoved(request)).map(({ id }) => id)
}

/**
 * True if a concurrent write has kept the content pinned without a new request: by a change of a removed request's
 * copies (set-copies.ts), or by bringing back a request of this machine that a later one had replaced. `own` is its own
 * copy now, which has every request that it has made meanwhile.
 */
export function wasRevived(
  { before, after, merged }: { before: Pin; after: Pin; merged: Pin | undefined },
  { self, own }: { self: PeerId; own: Pin | undefined },
): boolean {
  const removed = before.pinRequests.filter((request) => !after.pinRequests.some(({ id }) => id === request.id))
  const active = merged?.pinRequests.filter((request) => !isRemoved(request)) ?? []

  const knownStems = new Set([...before.pinRequests, ...(own?.pinRequests ?? [])].map(({ id }) => turnsOf(id).stem))
  const wasReplaced = ({ id, by }: PinRequest): boolean => by === self && !knownStems.has(turnsOf(id).stem)

  return active.some(
    (request) => wasReplaced(request) || removed.some((original) => isChangeOfCopies(request, original)),
  )
}

/** A change of copies replaces a request by one whose ID has the same stem: `abc` becomes `abc.2`, for example. */
function isChangeOfCopies(request: PinRequest, original: PinRequest): boolean {
  const hasSameStem = turnsOf(original.id).stem === turnsOf(request.id).stem
  return hasSameStem && original.copies !== request.copies
}

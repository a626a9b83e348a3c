// Unpins content and restores it from the trash. Both need answers from the record's owners: a member that only stands
// in for an offline owner may not know the pin, and a request that the removal did not see would remain in force.
// Holders may keep removed content in *custody* for a while, unless an admin releases it.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import { requireRight } from '../../core/rights.ts'
import { PinsError } from './errors.ts'
import type { Parts } from './parts.ts'
import {
  cidsOf,
  cidVersionOf,
  copiesOf,
  encodePin,
  isRemoved,
  isTrash,
  isWanted,
  mergePins,
  type Pin,
  type PinRequest,
  pinKey,
  pinOf,
  publicationKey,
  publicationTag,
  tagOf,
  turnsOf,
} from './pin.ts'
import type { ReadRecord } from './ports.ts'
import { removedTag, removedVersion, restored, trashOf } from './trash.ts'
import type { UnpinOptions } from './types.ts'

/** See `Pins.unpin`. */
export async function unpin(deps: Parts, cid: CID, options: UnpinOptions): Promise<boolean> {
  const { signal, isFinal = false, isAutomatic = false, tag, expected, onStillPinned } = options
  const { records, time, reconciler, holdings, history } = deps
  if (isFinal && !isAutomatic) requireRight(deps.rights, deps.membership.self, 'skipTrash')

  const releasesCustody = history.mayRelease && !isAutomatic
  const trashMs = isFinal ? 0 : deps.trashMs
  const key = pinKey(cid)
  const { record, pin } = await recordOf(deps, cid, { signal })
  const own = holdings.ownPin(key)
  const currentPin = withOwnRequests(pin, own)

  if (expected && !hasOnlyRequests(currentPin, expected)) return false
  const hasEnded = !currentPin || (currentPin.pinRequests.length === 0 && !own)
  // An admin's final removal still has an effect on an ended pin: it releases what the holders have in custody.
  if (hasEnded) return releasesCustody && isFinal && (await history.releaseEndedPin(cid, currentPin, { signal }))
  if (trashMs > 0 && isTrash(currentPin)) return false

  const after = withRemoval(currentPin, { cid, tag, nowMs: time.nowMs(), trashMs })
  if (after === currentPin) return false
  if (hasPublicationRequest(currentPin) && !hasPublicationRequest(after))
    await requireUnpublished(deps, cid, { signal })

  // Release custody first, so that the command can be repeated if this fails.
  if (releasesCustody && !isWanted(after)) await history.releasePin(cid, currentPin, trashMs, { signal })

  if (currentPin.pinRequests.length > 0) {
    const { siblings = [] } = await records.put(key, encodePin(after), { context: record.context, signal })
    const mustRepeat = wasRevived(currentPin, after, pinOf({ key, siblings }))
    if (mustRepeat && (await unpin(deps, cid, options))) return true

    await alignGroups(deps, after, signal)
  }

  // If the content was pinned here again meanwhile, that request has not ended, and the copy stays.
  const isGone = trashMs === 0 && after.pinRequests.length === 0
  if (isGone && holdings.isOwn(key, own)) await holdings.removeOwn(key, { kind: 'ended' })
  reconciler.release([key])

  if (isWanted(after)) onStillPinned?.(cidsOf(after).cid)
  return true
}

/** Removes the requests with `tag`, or without one, those for this version of the CID. Returns `pin` if none match. */
function withRemoval(
  pin: Pin,
  { cid, tag, nowMs, trashMs }: { cid: CID; tag: string | undefined; nowMs: number; trashMs: number },
): Pin {
  if (tag === undefined) return removedVersion(pin, cid.version, nowMs, trashMs)
  return removedTag(pin, tag, nowMs, trashMs)
}

/** True if the pin is wanted, and has no active requests but those with the `expected` IDs. */
function hasOnlyRequests(pin: Pin | undefined, expected: readonly string[]): boolean {
  return pin !== undefined && isWanted(pin) && activeIds(pin).every((id) => expected.includes(id))
}

function hasPublicationRequest({ pinRequests }: Pin): boolean {
  return pinRequests.some((request) => tagOf(request) === publicationTag && !isRemoved(request))
}

/** Somebody who removes a pin would not expect its content to stay public. */
async function requireUnpublished({ records }: Parts, cid: CID, options: Abortable): Promise<void> {
  const { siblings } = requireConclusive(await records.get(publicationKey(cid), options))

  if (siblings.some(({ value }) => value))
    throw new PinsError('STILL_NAMED', `${cid} is kept: it is published, so an admin must unpublish it first`)
}

/** Includes local requests that have not reached the record yet, which would otherwise revive a removed pin. */
function withOwnRequests(pin: Pin | undefined, own: Pin | undefined): Pin | undefined {
  if (!pin || !own) return pin ?? own
  return { ...mergePins(pin, own), cid: pin.cid }
}

function activeIds({ pinRequests }: Pin): string[] {
  return pinRequests.filter((request) => !isRemoved(request)).map(({ id }) => id)
}

/** See `Pins.requestsOf`. */
export async function requestsOf(
  deps: Parts,
  cid: CID,
  options: Abortable,
): Promise<{ ids: string[]; copies: number }> {
  const { pin } = await recordOf(deps, cid, options)
  const currentPin = withOwnRequests(pin, deps.holdings.ownPin(pinKey(cid)))

  return currentPin && isWanted(currentPin)
    ? { ids: activeIds(currentPin), copies: copiesOf(currentPin) }
    : { ids: [], copies: 0 }
}

/** True if a concurrent change of its copies (set-copies.ts) has kept a removed request alive. */
function wasRevived(before: Pin, after: Pin, merged: Pin | undefined): boolean {
  const removed = before.pinRequests.filter((request) => !after.pinRequests.some(({ id }) => id === request.id))
  const active = merged?.pinRequests.filter((request) => !isRemoved(request)) ?? []

  // A change of copies replaces a request by one whose ID has the same stem.
  const isChangeOf = (request: PinRequest, original: PinRequest): boolean =>
    turnsOf(original.id).stem === turnsOf(request.id).stem && original.copies !== request.copies

  return active.some((request) => removed.some((original) => isChangeOf(request, original)))
}

/** See `Pins.restore`. */
export async function restore(deps: Parts, cid: CID, { signal }: Abortable): Promise<boolean> {
  const { record, pin } = await recordOf(deps, cid, { signal })
  if (!pin) return false

  const hasVersion = trashOf(pin).pinRequests.some((pinRequest) => cidVersionOf(pin, pinRequest) === cid.version)
  if (!hasVersion && !isTrash(pin)) return false

  if (deps.history.mayRelease) await deps.history.retainPin(cid, pin, { signal })

  const version = hasVersion ? cid.version : undefined
  const after = restored(pin, deps.time.nowMs(), version)
  await deps.records.put(record.key, encodePin(after), { context: record.context, signal })
  await alignGroups(deps, after, signal)
  return true
}

/** Copies the pin's requests to its groups. If this fails, the pin's coordinator does it later. */
export async function alignGroups({ pinSets, log }: Parts, pin: Pin, signal: AbortSignal | undefined): Promise<void> {
  if (!pin.set) return

  await pinSets
    .align(pin, pin.set, { signal })
    .catch(loggedUnlessAborted(log, 'update the groups of a removed pin', signal))
}

/** Throws PINS_UNREACHED. */
export async function recordOf(
  { records }: Parts,
  cid: CID,
  { signal }: Abortable,
): Promise<{ record: ReadRecord; pin: Pin | undefined }> {
  // Conclude that there is no pin only if enough owners answered. If too few answered but they have the pin, act on the
  // requests that they know.
  const record = acceptPartial(await records.get(pinKey(cid), { ownersOnly: true, signal }))
  const pin = pinOf(record)
  if (pin || !record.stale) return { record, pin }

  throw new PinsError(
    'PINS_UNREACHED',
    `too few machines answered to determine whether ${cid} is pinned; try again when more are online`,
    { retryable: true },
  )
}

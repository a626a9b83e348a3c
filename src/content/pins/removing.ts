// Unpins content and restores it from the trash. Both need answers from the record's owners: a member that only stands
// in for an offline owner may not know the pin, and a request that the removal did not see would remain in force.
// A pin consists of *requests* to keep the content. A removed request first moves to the trash, and later ends.
// Holders may keep removed content in *custody* for a while, unless an admin releases it.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import { pausesDeletion } from '../../core/release.ts'
import { requireRight } from '../../core/rights.ts'
import { removalOfAll } from './coordinator/holder-changes.ts'
import { PinsError } from './errors.ts'
import { isOfAnyName } from './name-tags.ts'
import type { Parts } from './parts.ts'
import {
  cidsOf,
  cidVersionOf,
  copiesOf,
  encodePin,
  hasRequest,
  isTrash,
  isWanted,
  type Pin,
  pinKey,
  pinOf,
  publicationKey,
} from './pin.ts'
import type { ReadRecord } from './ports.ts'
import {
  activeIds,
  hasOnlyRequests,
  hasPublicationRequest,
  wasRevived,
  withOwnRequests,
  withRemoval,
} from './removal-rules.ts'
import { isOnlyHere } from './sole-owner.ts'
import { restored, trashOf } from './trash.ts'
import type { PinRequests, UnpinOptions } from './types.ts'

/** Returns false if there was nothing to remove. See `Pins.unpin`. */
export async function unpin(deps: Parts, cid: CID, options: UnpinOptions): Promise<boolean> {
  const { signal, isFinal = false, isAutomatic = false, tag, expected, onStillPinned } = options
  const { records, time, reconciler, holdings, history } = deps
  if (isFinal && !isAutomatic) requireRight(deps.rights, deps.membership.self, 'skipTrash')

  const releasesCustody = history.mayRelease && !isAutomatic
  const trashMs = isFinal ? 0 : deps.trashMs
  const key = pinKey(cid)

  // Read the pin: its replicated record, and this machine's own version if the content was pinned here.
  const { record, pin: recordedPin } = await recordOf(deps, cid, { signal })
  const ownPin = holdings.ownPin(key)
  const before = withOwnRequests(recordedPin, ownPin)
  if (expected && !hasOnlyRequests(before, expected)) return false

  const hasEndedAlready = !before || (before.pinRequests.length === 0 && !ownPin)
  if (hasEndedAlready) {
    // Only an admin's final removal still has an effect: it releases what the holders have in custody.
    if (releasesCustody && isFinal) return await history.releaseEndedPin(cid, before, { signal })
    return false
  }

  // Work out the removal. Content that is in the trash already is not moved there again.
  if (trashMs > 0 && isTrash(before)) return false
  const after = withRemoval(before, { cid, tag, nowMs: time.nowMs(), trashMs })
  if (after === before) return false

  const endsPublication = hasPublicationRequest(before) && !hasPublicationRequest(after)
  if (endsPublication) await requireUnpublished(deps, cid, { signal })

  // Release custody before writing the record, so that the command can be repeated if this fails.
  if (releasesCustody && !isWanted(after)) await history.releasePin(cid, before, trashMs, { signal })

  const isLocal = !isWanted(after) && isOnlyHere(deps, key, recordedPin)
  if (before.pinRequests.length > 0) {
    const write = (pin: Pin) => records.put(key, encodePin(pin), { context: record.context, signal })
    const { siblings = [] } = await (isLocal ? writeAsOnlyHolder(deps, key, after, write) : write(after))

    // A concurrent write may have kept a removed request alive. If so, start over to remove that one too.
    // If the second attempt finds nothing to remove, the remaining steps are still done here.
    const merged = pinOf({ key, siblings })
    if (wasRevived({ before, after, merged }, { self: deps.self, own: holdings.ownPin(key) })) {
      const hasRetryFinished = await unpin(deps, cid, options)
      if (hasRetryFinished) return true
    }

    await alignGroups(deps, after, signal)
  }

  if (isLocal) {
    await reconciler.checkNow(key)
    return true
  }

  // Drop this machine's own copy, unless the content was pinned here again meanwhile.
  const hasEndedNow = trashMs === 0 && after.pinRequests.length === 0
  const dropsOwnCopy = hasEndedNow && holdings.isOwn(key, ownPin) && !pausesDeletion(deps.membership)
  if (dropsOwnCopy) await holdings.removeOwn(key, { kind: 'ended' })

  // Queue a check of whether this machine's remaining copies are still needed.
  reconciler.release([key])

  if (isWanted(after)) onStillPinned?.(cidsOf(after).cid)
  return true
}

/** Writes the record as the coordinator would leave it once the only holder, this machine, has been told. */
function writeAsOnlyHolder<T>(
  { coordinator, copyLog }: Parts,
  key: string,
  pin: Pin,
  write: (pin: Pin) => Promise<T>,
): Promise<T> {
  return coordinator.changeHere(key, 'released', () => {
    if (isTrash(pin)) return write(pin)

    return copyLog.around(removalOfAll({ key, pin }, 'ended'), () => write({ ...pin, holders: [] }))
  })
}

/** Somebody who removes a pin would not expect its content to stay public. */
async function requireUnpublished({ records }: Parts, cid: CID, options: Abortable): Promise<void> {
  const { siblings } = requireConclusive(await records.get(publicationKey(cid), options))

  if (siblings.some(({ value }) => value))
    throw new PinsError('STILL_NAMED', `${cid} is kept: it is published, so an admin must unpublish it first`)
}

/** See `Pins.requestsOf`. */
export async function requestsOf(deps: Parts, cid: CID, options: Abortable): Promise<PinRequests> {
  const { record, pin } = await recordOf(deps, cid, options)
  const currentPin = withOwnRequests(pin, deps.holdings.ownPin(pinKey(cid)))
  const isStale = record.stale === true
  const hasEndedRequests = Boolean(currentPin?.ended.length)
  if (!currentPin || !isWanted(currentPin)) return { ids: [], copies: 0, hasEndedRequests, isPartial: isStale }

  const ids = activeIds(currentPin)
  const isPartial = isStale || ids.some((id) => isOfAnyName(id) && !hasRequest(pin, id))
  return { ids, copies: copiesOf(currentPin), label: currentPin.label?.name, hasEndedRequests, isPartial }
}

/** See `Pins.restore`. */
export async function restore(deps: Parts, cid: CID, { signal }: Abortable): Promise<boolean> {
  const { record, pin } = await recordOf(deps, cid, { signal })
  if (!pin) return false

  // A pin has separate requests for the v0 and v1 forms of its CID. Restore those for the given form if they are in the
  // trash. Otherwise restore all requests, but only if the whole pin is in the trash.
  const isVersionInTrash = trashOf(pin).pinRequests.some((request) => cidVersionOf(pin, request) === cid.version)
  if (!isVersionInTrash && !isTrash(pin)) return false

  if (deps.history.mayRelease) await deps.history.retainPin(cid, pin, { signal })

  const version = isVersionInTrash ? cid.version : undefined
  const after = restored(pin, deps.time.nowMs(), version)
  await deps.records.put(record.key, encodePin(after), { context: record.context, signal })
  await alignGroups(deps, after, signal)
  return true
}

/**
 * A large pin is divided into *groups* with records of their own, and then has a `set`. This copies the pin's requests
 * to those records. If it fails, the pin's coordinator does it later.
 */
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

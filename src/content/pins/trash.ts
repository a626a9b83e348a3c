// The trash: unpinned content that can still be restored. Each pin request is replaced by one that expires after the
// trash period, with an ID that counts its removals and restores. Members whose potluck predates the trash therefore
// keep the content just as long, and merging needs no special rule.
//
// A request is *active*, or in the trash (`isRemoved`), or has *ended* for good (`withoutRequests`). `isTrash` is true
// for a pin whose requests are all in the trash. `removed`, `removedVersion`, `removedTag`, `afterExpiry` and
// `restored` return a changed copy of the pin. Their `trashMs` is the trash period; with 0, requests end at once.

import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import type { Context } from './context.ts'
import type { Replica } from './holder/copy-index.ts'
import { pinLimits } from './limits.ts'
import { isOfAnyName, isOnlyFollowed } from './name-tags.ts'
import {
  cidVersionOf,
  endOf,
  hasUnreadable,
  isRemoved,
  isTrash,
  isWanted,
  type Pin,
  type PinRequest,
  pinOf,
  tagOf,
  turnsOf,
  withoutRequests,
} from './pin.ts'

type RequestFilter = (pinRequest: PinRequest) => boolean

/** Moves the selected active requests to the trash, where they stay for `trashMs`. */
function toTrash(pin: Pin, isSelected: RequestFilter, nowMs: number, trashMs: number): Pin {
  const expiresMs = Math.max(0, Math.round(nowMs + trashMs))
  return withSuccessors(pin, (pinRequest) => !isRemoved(pinRequest) && isSelected(pinRequest), nowMs, expiresMs)
}

function trashOrEnd(pin: Pin, isSelected: RequestFilter, nowMs: number, trashMs: number): Pin {
  return trashMs > 0 ? toTrash(pin, isSelected, nowMs, trashMs) : withoutRequests(pin, isSelected, nowMs)
}

/** Moves all requests to the trash for `trashMs`, or ends them if that is 0. */
export function removed(pin: Pin, nowMs: number, trashMs: number): Pin {
  return trashOrEnd(pin, () => true, nowMs, trashMs)
}

/**
 * Like `removed`, but spares the requests for the other CID version if the content is pinned under both. Emptying the
 * trash of one version spares the other too.
 */
export function removedVersion(pin: Pin, version: number, nowMs: number, trashMs: number): Pin {
  const isOfVersion = (pinRequest: PinRequest): boolean => cidVersionOf(pin, pinRequest) === version
  const active = pin.pinRequests.filter((pinRequest) => !isRemoved(pinRequest))
  const isOtherVersionPinned = !active.every(isOfVersion)

  // Without a trash period, the requests that are in the trash end too.
  const removable = trashMs > 0 ? active : pin.pinRequests

  // If this version has nothing to remove, the user has named the same content by its other CID, and means all of it.
  const sparesOtherVersion = isOtherVersionPinned && removable.some(isOfVersion)
  return sparesOtherVersion ? trashOrEnd(pin, isOfVersion, nowMs, trashMs) : removed(pin, nowMs, trashMs)
}

/** The part of a pin that can be restored: the requests for each CID version that only the trash has. */
export function trashOf(pin: Pin): Pin {
  const byVersion = Map.groupBy(pin.pinRequests, (pinRequest) => cidVersionOf(pin, pinRequest))
  const trashed = [...byVersion.values()].filter((pinRequests) => isTrash({ pinRequests }))
  return { ...pin, pinRequests: trashed.flat() }
}

/**
 * Removes the active request with this tag, a name that it was given when it was made, such as `public`. It goes to the
 * trash only if no other request keeps the content. Otherwise it ends at once.
 */
export function removedTag(pin: Pin, tag: string, nowMs: number, trashMs: number): Pin {
  const isSelected = (pinRequest: PinRequest): boolean => tagOf(pinRequest) === tag && !isRemoved(pinRequest)
  if (!pin.pinRequests.some(isSelected)) return pin

  const hasOtherActive = pin.pinRequests.some((pinRequest) => !isSelected(pinRequest) && !isRemoved(pinRequest))
  if (trashMs === 0 || hasOtherActive) return withoutRequests(pin, isSelected, nowMs)

  // The trash keeps only the latest tagged request, so the earlier ones there end.
  const isTaggedTrash = (pinRequest: PinRequest): boolean => isRemoved(pinRequest) && tagOf(pinRequest) !== undefined
  const rest = withoutRequests(pin, isTaggedTrash, nowMs)
  return toTrash(rest, isSelected, nowMs, trashMs)
}

/**
 * `nowMs` is cluster time, by which active requests expire. Requests in the trash expire by `provenMs`, which a wrong
 * clock cannot advance.
 */
export interface Deadline {
  nowMs: number
  provenMs: number
}

export function hasEnded(pinRequest: PinRequest, { nowMs, provenMs }: Deadline): boolean {
  if (pinRequest.expiresMs === undefined) return false

  const deadlineMs = isRemoved(pinRequest) ? provenMs : nowMs
  return pinRequest.expiresMs <= deadlineMs
}

/** Applies expiry: expired requests go to the trash, and those that have expired in the trash end. */
export function afterExpiry(pin: Pin, nowMs: number, trashMs: number, provenMs = nowMs): Pin {
  const isOver = (pinRequest: PinRequest) => hasEnded(pinRequest, { nowMs, provenMs })
  const trashed = trashMs > 0 ? toTrash(pin, isOver, nowMs, trashMs) : pin

  // The requests that were just moved have a new expiry time, against which they are checked here.
  return withoutRequests(trashed, isOver, nowMs)
}

/** Takes the requests out of the trash, or those for one CID version. Their original expiry times are not restored. */
export function restored(pin: Pin, nowMs: number, version?: number): Pin {
  const isSelected = (pinRequest: PinRequest): boolean =>
    isRemoved(pinRequest) && (version === undefined || cidVersionOf(pin, pinRequest) === version)
  return withSuccessors(pin, isSelected, nowMs, undefined)
}

/**
 * Chooses replicas in the trash to evict in order to free `needBytes`, the earliest removed first. With
 * `isForStranger`, it chooses only versions of followed names.
 */
export async function oldestTrash(
  deps: Context,
  needBytes: number,
  { isForStranger, signal }: Abortable & { isForStranger?: boolean },
): Promise<Replica[]> {
  const { holdings } = deps

  const mayYield = (pin: Pin): boolean => !isForStranger || isOnlyFollowed(pin)
  loadDormantTrash(holdings, needBytes, mayYield)
  const trash = [...holdings.all()].filter(({ pin, wasHeld }) => wasHeld && isTrash(pin) && mayYield(pin))
  trash.sort((a, b) => (endOf(a.pin) ?? 0) - (endOf(b.pin) ?? 0))

  const chosen: Replica[] = []
  let leftBytes = needBytes
  for (const replica of trash) {
    if (leftBytes <= 0) break
    if (!(await isStillTrash(deps, replica, { signal }))) continue

    chosen.push(replica)
    leftBytes -= replica.sizeBytes
  }
  return chosen
}

/**
 * A *dormant* replica is only in the table, so `holdings.all` does not list it. This loads those in the trash into
 * memory, until they add up to `needBytes`.
 */
function loadDormantTrash(holdings: Context['holdings'], needBytes: number, mayYield: (pin: Pin) => boolean): void {
  let loadedBytes = 0
  for (const { key } of holdings.dormantTrash().take(pinLimits.workingMax)) {
    if (loadedBytes >= needBytes) break

    const loaded = holdings.get(key)
    if (loaded && mayYield(loaded.pin)) loadedBytes += loaded.sizeBytes
  }
}

/**
 * Checks with the record that a replica is still not wanted, since its pin may have been restored without this peer's
 * knowledge. False if the record cannot be read.
 */
async function isStillTrash(
  { records, holdings, log }: Context,
  held: Replica,
  { signal }: Abortable,
): Promise<boolean> {
  const record = await records
    .get(held.key, { ownersOnly: true, signal })
    .catch(logged(log, 'confirm a removal before a deletion', signal))
  signal?.throwIfAborted()
  if (!record || record instanceof Inconclusive) return false
  if (record.stale || hasUnreadable(record)) return false

  const pin = pinOf(record)
  if (!pin || !isWanted(pin)) return true

  await holdings.noteRecord(held, pin)
  return false
}

/** Moves requests into or out of the trash. Each ends and gets a successor: `abc` becomes `abc.1`, and then `abc.2`. */
function withSuccessors(pin: Pin, isSelected: RequestFilter, nowMs: number, expiresMs: number | undefined): Pin {
  const successors = pin.pinRequests.filter(isSelected).map((pinRequest): PinRequest => {
    const { stem, turns } = turnsOf(pinRequest.id)
    // What a user restores is that user's pin, which the name that made the request must not end again.
    const losesTag = isRemoved(pinRequest) && isOfAnyName(stem)
    const nextStem = losesTag ? stem.slice(stem.indexOf('~') + 1) : stem
    return { ...pinRequest, id: `${nextStem}.${turns + 1}`, expiresMs }
  })

  const rest = withoutRequests(pin, isSelected, nowMs)
  return { ...rest, pinRequests: [...rest.pinRequests, ...successors].sort((a, b) => (a.id < b.id ? -1 : 1)) }
}

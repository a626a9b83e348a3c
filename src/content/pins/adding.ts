// Pinning: adds a pin request to a pin's record, and keeps the content locally until the request ends or the local copy
// is released. Content that is larger than a group (a bounded list of blocks that is replicated as a unit) is divided
// into groups first; together they are the pin's *set*. A *series* is a line of pins that extend one another and so
// share their holders (series.ts).
//
// The steps are: store the request locally, build the groups, write the record, and note locally that it was written.
// A failure undoes the first two. With `streamed`, the caller has built the groups and remains responsible for them.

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
  isWanted,
  offloadersOf,
  type Pin,
  type PinRequest,
  pinKey,
  pinOf,
  withCidVersion,
  withLabel,
  withoutRequests,
  withRequest,
} from './pin.ts'
import type { PinRecord } from './ports.ts'
import { seriesFor } from './series.ts'
import type { PinOptions } from './types.ts'

const requestIdBytes = 12

/** See `Pins.pin`. Returns the record that was written. */
export async function addPin(parts: Parts, cid: CID, options: PinOptions): Promise<Pin> {
  const { holdings, records, log } = parts
  const { copies = parts.coordinator.copies, sizeBytes, offload = false, streamed, signal } = options
  if (!Number.isInteger(copies) || copies < 1 || copies > limits.copiesMax)
    throw new PinsError('COPIES_INVALID', `a pin may have 1 to ${limits.copiesMax} copies, not ${copies}`)

  const key = pinKey(cid)
  const followsEarlier = options.base || options.replaced
  const inheritedSeries = followsEarlier ? await seriesFor(parts, cid, { ...options, copies }) : undefined
  const seriesOf = (pin: Pin | undefined) => {
    // A pin that exists already keeps its series, so that its copies do not move.
    const exists = pin?.pinRequests.length || pin?.set
    return options.series ?? (exists ? pin.series : inheritedSeries)
  }

  const { pinRequest, label } = newRequest(parts, cid, { ...options, copies, offload })
  const { id } = pinRequest
  const withNewRequest = (pin: Pin | undefined) =>
    withLabel(withRequest(pin, cid, sizeBytes, pinRequest, seriesOf(pin)), label)

  const pendingRequest = streamed
    ? undefined
    : { key, id, before: holdings.ownPin(key), hadRoot: holdings.hasRoot(key, cid) }
  // Store the request locally first, so that after a crash the next process can check whether the record was written.
  if (pendingRequest) await holdings.addOwn(cid, withNewRequest(pendingRequest.before), pendingRequest, options.writer)

  let newGroups: SetBuilder | undefined
  try {
    let record = knownAbsent(parts, key, options) ?? (await parts.groups.read(key, { signal }))
    const existing = pinOf(record)
    newGroups = await groupsFor(parts, cid, existing, { ...options, copies, offload, series: seriesOf(existing) })
    // Read the record again, because building the groups may have taken minutes.
    if (newGroups) record = await parts.groups.read(key, { signal })

    const currentPin = pinOf(record)
    // A concurrent unpin has ended this request and released the local copy. Start over with a new request.
    if (currentPin?.ended.some((ended) => ended.id === id)) {
      await newGroups?.abandon()
      return await addPin(parts, cid, options)
    }

    const hasSeries = Boolean(seriesOf(currentPin))
    const pin = withGroupsAndPlacement(parts, withNewRequest(currentPin), { currentPin, newGroups, hasSeries })

    // The groups of an unfinished add expire. This throws if that has happened, since they may have lost their copies.
    newGroups?.requireUnexpired()
    await records.put(key, encodePin(pin), { context: record.context, signal })

    // If this machine stores the record, it can defer noting that the request was written: after a crash, it finds the
    // request in its own copy of the record.
    const logFailure = (error: unknown) => log.debug(sentenceOf(error))
    const isDeferred = hasRequest(parts.coordinator.get(key)?.pin, id)
    if (pendingRequest) await holdings.requestWritten(pendingRequest, { isDeferred }).catch(logFailure)

    // Copy the pin's requests to its groups. If this fails, the pin's coordinator does it later.
    if (pin.set) await parts.pinSets.align(pin, pin.set, { signal }).catch(logFailure)
    await holdings.notePlacement(key, pin).catch(logFailure)

    // The groups may have expired during the writes above.
    if (newGroups === streamed) streamed?.requireUnexpired()
    return pin
  } catch (error) {
    if (newGroups !== streamed) await newGroups?.abandon()

    // A request that was reported as failed must not take effect later, perhaps after the content has been unpinned.
    if (pendingRequest) {
      await holdings.withdraw(pendingRequest).catch((failure: unknown) => {
        log.warn(`pinning ${cid} failed, and its local pin request could not be withdrawn: ${sentenceOf(failure)}`)
      })
    }
    throw error
  }
}

function newRequest(
  { membership, random, time }: Parts,
  cid: CID,
  options: PinOptions & { copies: number; offload: boolean },
): { pinRequest: PinRequest; label: NonNullable<Pin['label']> } {
  const { copies, offload, tag, expiresMs } = options
  const by = membership.self

  const unique = bytesToString(random.bytes(requestIdBytes), 'base64url')
  const tagged = tag === undefined ? unique : `${tag}~${unique.slice(0, 8)}`
  const id = withCidVersion(tagged, cid)

  const endsMs = expiresMs === undefined ? undefined : Math.max(0, Math.round(time.atMs(expiresMs)))
  const atMs = Math.max(0, Math.round(time.nowMs()))

  return {
    pinRequest: { id, by, copies, expiresMs: endsMs, offload },
    label: { name: options.label && cutLabel(options.label), by, atMs },
  }
}

/** Completes `next`, which is `currentPin` with the new request, by the pin's groups and kind of placement. */
function withGroupsAndPlacement(
  { membership, upgrades, time }: Parts,
  next: Pin,
  facts: { currentPin: Pin | undefined; newGroups: SetBuilder | undefined; hasSeries: boolean },
): Pin {
  const { currentPin, newGroups, hasSeries } = facts
  const nextStamp = currentPin?.set ? currentPin.set.stamp + 1 : 0
  const set = newGroups ? { ...newGroups.set, stamp: nextStamp } : currentPin?.set

  // Balanced placement (see `walkOfPin`) applies only to new pins, so that no copy moves, and only if every member's
  // software version supports it.
  const mayBalance = !currentPin && !hasSeries && upgrades.pending().length === 0
  const isBalanced = mayBalance && isUneven(membership.view())

  // If the pin has groups, mark the requests that the new one replaces as ended. Requests are merged into the groups'
  // records, so a request that was only left out would remain there.
  const isReplaced = ({ id }: PinRequest): boolean => !next.pinRequests.some((kept) => kept.id === id)
  const { ended } = currentPin?.set ? withoutRequests(currentPin, isReplaced, time.nowMs()) : next

  return { ...next, ended, set, ...(isBalanced && { isBalanced }) }
}

/**
 * The empty record of a small pin, if this machine owns the key and has missed nothing. That saves asking the other
 * owners. If one of them is writing the record too, the two values become siblings and are merged.
 */
function knownAbsent({ records }: Parts, key: string, { sizeBytes }: PinOptions): PinRecord | undefined {
  const isKnown = sizeBytes <= limits.smallPinBytesMax && records.isOwner?.(key) && records.isInformed()
  const record = isKnown ? records.stored?.peek(key) : undefined

  return record?.siblings.length === 0 ? record : undefined
}

/** Builds new groups for a pin. Undefined if the pin stays ungrouped, or its existing groups are usable. */
async function groupsFor(
  { pinSets }: Parts,
  cid: CID,
  currentPin: Pin | undefined,
  options: PinOptions & { copies: number; offload: boolean },
): Promise<SetBuilder | undefined> {
  const { sizeBytes, copies, offload, series, streamed, signal } = options

  if (currentPin?.set && !options.regroups && (await pinSets.isUsable(currentPin.set, { signal }))) {
    await streamed?.abandon()
    return undefined
  }

  if (streamed) return streamed
  if (!currentPin?.set) {
    if (series) return undefined
    if (!(await pinSets.isGrouped(options, { signal }))) return undefined
  }

  const offloaders = currentPin && isWanted(currentPin) ? offloadersOf(currentPin) : undefined
  return await pinSets.build(cid, {
    sizeBytes,
    copies,
    offload,
    offloaders,
    holders: currentPin?.holders ?? [],
    signal,
  })
}

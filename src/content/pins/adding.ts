// Pinning: adds a pin request to a pin's record, and keeps the content locally until the request ends or the local copy
// is released. Content that is larger than a group (a bounded list of blocks that is replicated as a unit) is divided
// into groups first; together they are the pin's *set*. A *series* is a line of pins that extend one another and so
// share their holders (series.ts).
// The option `streamed` has groups that the caller built while it added the content. It remains responsible for them.

import type { CID } from 'multiformats/cid'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import { groupsFor, type ResolvedOptions, withGroupsAndPlacement } from './added-groups.ts'
import { additionOf } from './coordinator/holder-changes.ts'
import { PinsError } from './errors.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { PendingRequest } from './holder/holdings-startup.ts'
import type { Parts } from './parts.ts'
import {
  cutLabel,
  encodePin,
  hasRequest,
  type Pin,
  type PinRequest,
  pinKey,
  pinOf,
  withCidVersion,
  withLabel,
  withRequest,
} from './pin.ts'
import type { PinRecord } from './ports.ts'
import { seriesFor } from './series.ts'
import { isHeldHere, soleRecord, verifiedCopy, withSelfAsHolder } from './sole-owner.ts'
import type { PinOptions } from './types.ts'

const requestIdBytes = 12

/** See `Pins.pin`. Returns the record that was written. */
export async function addPin(parts: Parts, cid: CID, options: PinOptions): Promise<Pin> {
  const { copies = parts.coordinator.copies, offload = false } = options
  if (!Number.isInteger(copies) || copies < 1 || copies > limits.copiesMax)
    throw new PinsError('COPIES_INVALID', `a pin may have 1 to ${limits.copiesMax} copies, not ${copies}`)

  // A pin that extends (`base`) or replaces an earlier one may inherit its series, and so its holders.
  const followsEarlier = options.base || options.replaced
  const inheritedSeries = followsEarlier ? await seriesFor(parts, cid, { ...options, copies }) : undefined

  const attempt = new PinAttempt(parts, cid, { ...options, copies, offload }, inheritedSeries)
  return await attempt.run({ startOver: () => addPin(parts, cid, options) })
}

/** One attempt to add a new request to a pin's record. */
class PinAttempt {
  readonly #parts: Parts
  readonly #cid: CID
  readonly #key: string
  readonly #options: ResolvedOptions
  readonly #inheritedSeries: Pin['series']
  readonly #request: PinRequest
  readonly #label: NonNullable<Pin['label']>
  /** The request as it is stored locally. Undefined with `streamed`, where this machine keeps no copy. */
  #localRequest: PendingRequest | undefined
  /** The pin's new groups, once they are built. Stays undefined if the pin needs none. */
  #newGroups: SetBuilder | undefined

  constructor(parts: Parts, cid: CID, options: ResolvedOptions, inheritedSeries: Pin['series']) {
    const key = pinKey(cid)
    this.#parts = parts
    this.#cid = cid
    this.#key = key
    this.#options = options
    this.#inheritedSeries = inheritedSeries

    const { pinRequest, label } = newRequest(parts, cid, options)
    this.#request = pinRequest
    this.#label = label
  }

  /** `startOver` makes a new attempt, with a new request. */
  async run({ startOver }: { startOver: () => Promise<Pin> }): Promise<Pin> {
    const { holdings } = this.#parts
    const { writer, streamed } = this.#options
    const key = this.#key

    const committed = this.#mayShareCommit ? await this.#writeInOneCommit() : undefined
    if (committed) return committed

    // Store the request locally first, so that after a crash the next process can check whether the record was written.
    if (!streamed) {
      const before = holdings.ownPin(key)
      this.#localRequest = { key, id: this.#request.id, before, hadRoot: holdings.hasRoot(key, this.#cid) }
      await holdings.addOwn(this.#cid, this.#withNewRequest(before), this.#localRequest, writer)
    }

    try {
      const record = await this.#buildGroupsAndReadRecord()
      const currentPin = pinOf(record)

      // A concurrent unpin has ended this request and released the local copy. Start over with a new request.
      if (currentPin?.ended.some(({ id }) => id === this.#request.id)) {
        await this.#newGroups?.abandon()
        return await startOver()
      }

      const pin = await this.#writeRecord(record, currentPin)
      await this.#noteWritten(pin)

      // The groups may have expired during the writes above.
      if (this.#usesCallersGroups) this.#newGroups?.requireUnexpired()
      return pin
    } catch (error) {
      await this.#undo()
      throw error
    }
  }

  get #mayShareCommit(): boolean {
    const options = this.#options
    const isSmall = options.sizeBytes <= limits.smallPinBytesMax && !this.#parts.pinSets.isGrouped(options)
    return isSmall && !options.streamed && soleRecord(this.#parts, this.#key) !== undefined
  }

  /**
   * Commits the blocks, the root, the copies and the record together (sole-owner.ts). Returns undefined, without having
   * pinned anything, if that has become impossible.
   */
  async #writeInOneCommit(): Promise<Pin | undefined> {
    const parts = this.#parts
    const { holdings, coordinator, copyLog, self } = parts
    const key = this.#key

    // The holder knows which part of a pin that extends another one it has verified already.
    const needsCopy = !holdings.get(key) && !this.#options.offload && !this.#options.base
    await using copy = needsCopy ? await verifiedCopy(parts, this.#cid, this.#options) : undefined

    const record = soleRecord(parts, key)
    if (!record) return undefined

    const currentPin = pinOf(record)
    const requested = this.#nextRecord(currentPin)
    const isComplete = holdings.get(key) ? isHeldHere(parts, key, currentPin) : copy !== undefined
    const held = isComplete ? withSelfAsHolder(parts, key, requested) : undefined
    const pin = held ?? requested

    const write = (): Promise<void> =>
      holdings.addWithRecord(key, this.#cid, {
        own: { ...this.#withNewRequest(holdings.ownPin(key)), isBalanced: pin.isBalanced },
        held,
        writer: copy?.writer ?? this.#options.writer,
        writeRecord: (commitWith) =>
          parts.records.putWith!(key, encodePin(pin), { context: record.context, commitWith }),
      })

    try {
      if (!held) await write()
      else await copyLog.around(additionOf(self, requested), () => coordinator.changeHere(key, 'held', write))
    } catch (error) {
      if (codeOf(error) === 'RING_CHANGED') return undefined
      throw error
    }

    if (held) copy?.reservation.keep()
    return pin
  }

  /** True if `#newGroups` are the caller's (`streamed`), and also if neither exist. */
  get #usesCallersGroups(): boolean {
    return this.#newGroups === this.#options.streamed
  }

  async #buildGroupsAndReadRecord(): Promise<PinRecord> {
    const { groups } = this.#parts
    const { signal } = this.#options

    const record = knownAbsent(this.#parts, this.#key, this.#options) ?? (await groups.read(this.#key, { signal }))
    const existing = pinOf(record)
    const series = this.#seriesOf(existing)

    this.#newGroups = await groupsFor(this.#parts, this.#cid, existing, { ...this.#options, series })
    if (!this.#newGroups) return record

    // Read the record again, because building the groups may have taken minutes.
    return await groups.read(this.#key, { signal })
  }

  async #writeRecord({ context }: PinRecord, currentPin: Pin | undefined): Promise<Pin> {
    const pin = this.#nextRecord(currentPin)

    // The groups of an unfinished add expire. This throws if that has happened, since they may have lost their copies.
    this.#newGroups?.requireUnexpired()
    await this.#parts.records.put(this.#key, encodePin(pin), { context, signal: this.#options.signal })
    return pin
  }

  #nextRecord(currentPin: Pin | undefined): Pin {
    const hasSeries = Boolean(this.#seriesOf(currentPin))
    const requested = this.#withNewRequest(currentPin)
    return withGroupsAndPlacement(this.#parts, requested, { currentPin, newGroups: this.#newGroups, hasSeries })
  }

  /** The bookkeeping after the write. The pin exists by now, so failures are only logged. */
  async #noteWritten(pin: Pin): Promise<void> {
    const { coordinator, holdings, pinSets, log } = this.#parts
    const logFailure = (error: unknown) => log.debug(sentenceOf(error))

    // If this machine stores the record, it can defer noting that the request was written: after a crash, it finds the
    // request in its own copy of the record.
    const isDeferred = hasRequest(coordinator.get(this.#key)?.pin, this.#request.id)
    if (this.#localRequest) await holdings.requestWritten(this.#localRequest, { isDeferred }).catch(logFailure)

    // Copy the pin's requests to its groups. If this fails, the pin's coordinator does it later.
    if (pin.set) await pinSets.align(pin, pin.set, { signal: this.#options.signal }).catch(logFailure)
    await holdings.notePlacement(this.#key, pin).catch(logFailure)
  }

  /** After a failure, abandons the groups that were built here and withdraws the local request. */
  async #undo(): Promise<void> {
    const { holdings, log } = this.#parts
    if (!this.#usesCallersGroups) await this.#newGroups?.abandon()
    if (!this.#localRequest) return

    // A request that was reported as failed must not take effect later, perhaps after the content has been unpinned.
    await holdings.withdraw(this.#localRequest).catch((failure: unknown) => {
      log.warn(`pinning ${this.#cid} failed, and its local pin request could not be withdrawn: ${sentenceOf(failure)}`)
    })
  }

  #withNewRequest(pin: Pin | undefined): Pin {
    const requested = withRequest(pin, this.#cid, this.#options.sizeBytes, this.#request, this.#seriesOf(pin))
    const existingName = pin?.label?.name
    const keepsLabel =
      this.#options.label === undefined && existingName !== undefined && existingName !== this.#label.name
    return keepsLabel ? requested : withLabel(requested, this.#label)
  }

  #seriesOf(pin: Pin | undefined): Pin['series'] {
    if (this.#options.series) return this.#options.series

    // A pin that exists already keeps its series, so that its copies do not move.
    const exists = pin !== undefined && (pin.pinRequests.length > 0 || Boolean(pin.set))
    return exists ? pin.series : this.#inheritedSeries
  }
}

function newRequest(
  { membership, random, time }: Parts,
  cid: CID,
  options: ResolvedOptions,
): { pinRequest: PinRequest; label: NonNullable<Pin['label']> } {
  const { copies, offload, tag, expiresMs } = options
  const by = membership.self
  const name = options.label ?? options.defaultLabel

  // A tag lets the caller end this request alone. It is stored in the ID, as `TAG~RANDOM`.
  const unique = bytesToString(random.bytes(requestIdBytes), 'base64url')
  const tagged = tag === undefined ? unique : `${tag}~${unique.slice(0, 8)}`
  const id = withCidVersion(tagged, cid)

  const endsMs = expiresMs === undefined ? undefined : Math.max(0, Math.round(time.atMs(expiresMs)))
  const atMs = Math.max(0, Math.round(time.nowMs()))

  return {
    pinRequest: { id, by, copies, expiresMs: endsMs, offload },
    label: { name: name && cutLabel(name), by, atMs },
  }
}

/**
 * The empty record of a small pin, if this machine owns the key and has missed nothing. That saves asking the other
 * owners. If one of them is writing the record too, the two values become siblings and are merged.
 */
function knownAbsent({ records }: Parts, key: string, { sizeBytes }: PinOptions): PinRecord | undefined {
  const isSmall = sizeBytes <= limits.smallPinBytesMax
  if (!isSmall) return undefined

  const hasSeenAllWrites = records.isOwner?.(key) && records.isInformed()
  if (!hasSeenAllWrites) return undefined

  const record = records.stored?.peek(key)
  return record?.siblings.length === 0 ? record : undefined
}

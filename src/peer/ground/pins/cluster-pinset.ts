// The pins of a member, which src/content/pins replicates. A member can also have roots that the cluster has no record
// of, such as those that were pinned while no peer ran. They are shown and removed as local pins.
import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { DagEstimate } from '../../../content/files/read/dag-sizes.ts'
import { isOfAnyName } from '../../../content/pins/name-tags.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { BriefPin, PinOptions } from '../../../content/pins/types.ts'
import { FingerprintSet, seededHash } from '../../../content/store/mark-sets.ts'
import { parseCid } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import type { DamagedPin } from './damaged-pins.ts'
import { rootsIn } from './local-pins.ts'
import { LocalPinset } from './local-pinset.ts'
import { lostFilesOfPin } from './lost.ts'
import { notPinned, notRemoved, stillPinned, unpinnedInfo } from './pin-info.ts'
import { expiryOf, isWaiting, labelsOf, type PinRequestOptions } from './pin-request.ts'
import { withNotes } from './pin-results.ts'
import { holdersPossible, type PinningDeps } from './pinning-deps.ts'
import type { Pinset, Requests, StoredDag, UnpinRequest } from './pinset-types.ts'

export class ClusterPinset implements Pinset {
  readonly needsSize = true
  readonly #pinning: PinningDeps
  readonly #pins: Pins
  readonly #unrecorded: LocalPinset

  constructor(pinning: PinningDeps, pins: Pins) {
    this.#pinning = pinning
    this.#pins = pins
    this.#unrecorded = new LocalPinset(pinning)
  }

  async pin(
    cid: CID,
    request: PinRequestOptions,
    { estimate, ...dag }: StoredDag & { estimate: DagEstimate },
  ): Promise<PinInfo> {
    const pinned = await this.#pins.pin(cid, { ...pinOptionsOf(request, estimate), ...dag })

    // `initialStatus` predicts obstacles to copying. A caller that waits for copies learns of them from the wait.
    const hasAllCopies = pinned.held > 0 && pinned.held >= holdersPossible(this.#pinning, undefined)
    const predicts = !isWaiting(request) && !hasAllCopies
    const predicted = predicts ? await this.#pins.initialStatus(cid, { signal: dag.signal }) : undefined

    return withNotes(this.#pinning, request, { status: predicted ?? pinned, pinned })
  }

  async unpin(cid: CID, { now = false, isAutomatic = false, signal }: UnpinRequest): Promise<PinInfo> {
    let info = unpinnedInfo(cid.toString())
    const onStillPinned = (other: string): void => {
      info = { ...info, ...stillPinned(other) }
    }

    if (await this.#pins.unpin(cid, { isFinal: now, isAutomatic, onStillPinned, signal })) return info
    if (await this.#pins.isRemoved(cid, { signal })) throw notPinned(cid)

    return await this.#unrecorded.unpin(cid)
  }

  unpinExpected(cid: CID, expected: readonly string[], { now, isAutomatic, signal }: UnpinRequest): Promise<boolean> {
    return this.#pins.unpin(cid, { isFinal: now, isAutomatic, expected, signal })
  }

  async restore(cid: CID, options: Abortable): Promise<PinInfo> {
    if (!(await this.#pins.restore(cid, options))) throw notRemoved(cid)

    return await this.status(cid, options)
  }

  async status(cid: CID, options: Abortable): Promise<PinInfo> {
    const status = await this.#pins.status(cid, options)
    if (status) {
      const lost = status.held === 0 ? await lostFilesOfPin(this.#pinning.components!, status, options) : undefined
      return { ...status, ...(lost && { state: 'waiting', lost }) }
    }

    const isUnrecorded = rootsIn(this.#pinning).has(cid) && !(await this.#pins.isRemoved(cid, options))
    if (!isUnrecorded) throw notPinned(cid)

    return await this.#describeUnrecorded(cid, options)
  }

  async requestsOf(cid: CID, options: Abortable): Promise<Requests> {
    const { ids, copies, label } = await this.#pins.requestsOf(cid, options)
    return { ids: ids.filter((id) => !isOfAnyName(id)), isKeptByName: ids.some(isOfAnyName), copies, label }
  }

  list(options: Abortable & { removed?: boolean | undefined }): AsyncIterable<PinInfo> {
    const recorded = this.#pins.list(options)
    if (options.removed) return recorded

    const cidOf = ({ cid }: PinInfo): CID => CID.parse(cid)
    return this.#withUnrecorded(recorded, { cidOf, describe: (cid) => this.#describeUnrecorded(cid, options) }, options)
  }

  listBriefly(options: Abortable): AsyncIterable<BriefPin> {
    const describe = (cid: CID): BriefPin => this.#unrecorded.describeBriefly(cid)
    return this.#withUnrecorded(this.#pins.listBriefly(options), { cidOf: ({ cid }) => cid, describe }, options)
  }

  statuses(cids: readonly CID[], options: Abortable): Promise<PinInfo[]> {
    return this.#pins.statuses(cids, options)
  }

  async setLabel(cid: CID, label: string, options: Abortable): Promise<void> {
    if (!(await this.#pins.setLabel(cid, label, options))) throw notPinned(cid)
  }

  /** The cluster checks and repairs its copies itself. */
  async findDamaged(): Promise<DamagedPin[]> {
    return []
  }

  /** Yields the cluster's pins, and then the roots that have no record. */
  async *#withUnrecorded<Listed>(
    recorded: AsyncIterable<Listed>,
    { cidOf, describe }: { cidOf: (pin: Listed) => CID; describe: (root: CID) => Listed | Promise<Listed> },
    options: Abortable,
  ): AsyncGenerator<Listed> {
    const { store, clock } = this.#pinning

    // Remember only a 64-bit hash of each CID, to save memory in a long listing.
    const listedCids = new FingerprintSet(seededHash(0))
    const begunMs = clock.nowMs()
    for await (const pin of recorded) {
      listedCids.add(cidOf(pin).toV1().bytes)
      yield pin
    }

    for (const { cid, addedMs } of store.pins.list({ except: (cid) => listedCids.has(cid) })) {
      // The listing may have missed the record of a root that was added meanwhile.
      const isAddedMeanwhile = addedMs > begunMs && addedMs <= clock.nowMs()
      if (isAddedMeanwhile) continue

      const isRemoved = await this.#pins.isRemoved(cid, options)
      // The root may have been released since the listing began.
      if (!isRemoved && rootsIn(this.#pinning).has(cid)) yield await describe(cid)
    }
  }

  async #describeUnrecorded(cid: CID, options: Abortable): Promise<PinInfo> {
    const isOrphan = this.#pins.orphansHere().some((orphan) => orphan.cid === cid.toString())
    const why = isOrphan
      ? `the cluster has no record of it; '${commands.pinOrphans()}' restores or releases it`
      : 'kept on this peer alone: the other members do not know of this pin yet'

    return { why, ...(await this.#unrecorded.describe(cid, options)) }
  }
}

function pinOptionsOf(request: PinRequestOptions, { dagBytes: sizeBytes, base }: DagEstimate): PinOptions {
  const { copies, expiresMs, offload } = request
  const tag = expiryOf(request)?.tag

  // A large pin may take over the holders of the pin that it replaces, which may have many of its blocks already.
  const isLarge = sizeBytes > limits.smallPinBytesMax
  const replaced = isLarge ? parseCid(request.replaces?.trim()) : undefined

  return {
    copies,
    sizeBytes,
    expiresMs,
    offload,
    ...labelsOf(request),
    ...(tag !== undefined && { tag }),
    ...(base && { base }),
    ...(replaced && { replaced }),
  }
}

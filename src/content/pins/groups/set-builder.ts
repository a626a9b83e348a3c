// Divides the blocks of a large pin into groups as they come. Each group is published as soon as it is full, with a pin
// request of its own that expires, so that members can start to fetch before the root is known and the groups of an
// interrupted add are eventually deleted. A *group* is a bounded list of blocks that is replicated as a unit, and those
// of one pin are its *set*. Blocks with links go into `index` groups, and the others into `data` groups.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockStore, Losses } from '../../../core/ports.ts'
import type { Kind } from '../../../core/walk.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import {
  type GroupPin,
  keysOfSet,
  mergePins,
  type PinRequest,
  pinSetPrefix,
  prefixOfSet,
  withoutRequests,
} from '../pin.ts'
import type { Entry } from '../ports.ts'
import { type GroupState, isReplicated } from '../verdict.ts'
import type { Groups } from './group-access.ts'
import { groupLimits, groupTimes } from './limits.ts'
import type { LocalGroups } from './local-groups.ts'
import { buildManifest, bytesOf, entryOf, noContents } from './manifest.ts'
import { type GroupSet, type Placement, stagedRequestId } from './record.ts'

export type SetBuilderDeps = Omit<Context & { groups: Groups; local: LocalGroups }, 'store'> & {
  store: BlockStore & Losses
}

export interface SetOptions extends Abortable {
  copies: number
  offload: boolean
  /** Members that have offloaded the content earlier. They get none of the groups. */
  offloaders?: ReadonlySet<PeerId> | undefined
  /** Seeds the order in which members are asked to hold the groups. Default: the set's ID. */
  series?: string
  /** The size of all the content, as far as it is known by now. */
  setBytes: () => number
  /** Members that have the content already. They keep it, so that nothing has to move. */
  holders?: readonly PeerId[]
  /** The local disk space for groups that holders have not proven yet. Default: unlimited. */
  roomBytes?: number
}

export class SetBuilder {
  readonly #deps: SetBuilderDeps
  readonly #options: SetOptions
  readonly #id: string
  readonly #groupBytes: number
  readonly #addedBlocks: BlockIndex
  readonly #openGroups: Record<Kind, { entries: Entry[]; bytes: number }> = {
    data: { entries: [], bytes: 0 },
    index: { entries: [], bytes: 0 },
  }
  #groupCount = 0
  /**
   * The members to ask first, and those that have no room for all the content (`crowded`). They are chosen once, so
   * that all groups go to the same members.
   */
  #places: Pick<Placement, 'first' | 'crowded'> | undefined
  /** When the lifetime of the groups' temporary pin requests last began. */
  #renewedAtMs: number
  /** The total size of the distinct blocks added so far. */
  sizeBytes = 0

  constructor(deps: SetBuilderDeps, options: SetOptions) {
    this.#deps = deps
    this.#options = options
    this.#id = pinSetPrefix + Buffer.from(deps.random.bytes(12)).toString('base64url')

    const partBytes = (options.roomBytes ?? Number.POSITIVE_INFINITY) / groupLimits.partsOfFreeSpace
    this.#groupBytes = Math.min(deps.groups.bytesMax, Math.max(groupLimits.bytesMin, partBytes))
    this.#addedBlocks = new BlockIndex(deps.random)
    this.#renewedAtMs = deps.time.nowMs()
  }

  /** The groups that have been published. */
  get set(): GroupSet {
    return { id: this.#id, groups: this.#groupCount, stamp: 0 }
  }

  has(cid: CID): boolean {
    return this.#addedBlocks.has(cid)
  }

  /** False if the block does not fit into the open group of this kind, which `seal` must then publish first. */
  fits(kind: Kind, sizeBytes: number): boolean {
    const { entries, bytes } = this.#openGroups[kind]
    return entries.length === 0 || (entries.length < groupLimits.blocksMax && bytes + sizeBytes <= this.#groupBytes)
  }

  add(cid: CID, kind: Kind, sizeBytes: number): void {
    this.#addedBlocks.set(cid)
    this.#openGroups[kind].entries.push(entryOf(cid, sizeBytes))
    this.#openGroups[kind].bytes += sizeBytes
    this.sizeBytes += sizeBytes
  }

  /**
   * Publishes the open group of a kind, if it has blocks. The blocks must be durable and protected by a lease.
   * Afterwards the group protects them from garbage collection.
   */
  async seal(kind: Kind): Promise<void> {
    const { groups, local, store } = this.#deps
    const { signal } = this.#options
    const { entries } = this.#openGroups[kind]
    if (entries.length === 0) return

    // The lifetime of the temporary requests begins with the first group.
    if (this.#groupCount === 0) this.#renewedAtMs = this.#deps.time.nowMs()
    this.#openGroups[kind] = { entries: [], bytes: 0 }

    const { root, blocks } = buildManifest({ ...noContents, live: entries })
    using lease = store.lease('manifest')
    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block, { signal })
    await writer.flush({ signal })

    const placement = await this.#placement()
    const pin = this.#recordOfNewGroup(root, { kind, entries, placement })
    const key = prefixOfSet(this.#id) + this.#groupCount
    this.#groupCount++

    await local.set(key, pin, { isMine: true, isPending: true })
    await groups.publish(key, pin, { signal })
    await this.#renew()
  }

  /** The published groups that others have not proven yet. The local copies of the rest are released. */
  async unproven(): Promise<GroupState[]> {
    const { local } = this.#deps
    await this.#renew()
    const states = await local.releaseProven(local.keys(prefixOfSet(this.#id)), this.#options)
    return states.filter((state) => !isReplicated(state))
  }

  /** Throws NOT_KEPT if holders may have dropped some groups, because their pin requests were not renewed in time. */
  requireUnexpired(): void {
    if (this.#groupCount === 0) return

    // Give up a little before the requests expire.
    const sinceRenewalMs = this.#deps.time.nowMs() - this.#renewedAtMs
    if (sinceRenewalMs < groupTimes.stagedMs * 0.9) return

    const why =
      'adding the content made no progress for a day, and the parts that were sent may have been deleted; add it again'
    throw new PinsError('NOT_KEPT', why, { retryable: true })
  }

  /**
   * Ends the groups of a set that will not belong to a pin. Errors are ignored, because the groups' temporary pin
   * requests expire anyway.
   */
  async abandon(): Promise<void> {
    const { groups, local, time } = this.#deps
    const keys = keysOfSet(this.set)

    const isStaged = ({ id }: PinRequest): boolean => id.startsWith(stagedRequestId)
    await groups
      .updateAll(keys, (pin) => withoutRequests(pin, isStaged, time.nowMs()))
      .catch(logged(this.#deps.log, 'withdraw the groups of an unfinished pin'))

    for (const key of keys) {
      await local
        .drop(key, { kind: 'withdrawn' })
        .catch(logged(this.#deps.log, 'release the groups of an unfinished pin'))
    }
  }

  #recordOfNewGroup(
    manifest: CID,
    { kind, entries, placement }: { kind: Kind; entries: Entry[]; placement: Placement },
  ): GroupPin {
    const group = {
      kind,
      revision: 1,
      rewrites: 0,
      blocks: entries.length,
      missing: 0,
      retired: 0,
      subject: undefined,
      set: undefined,
      placement,
    }
    return {
      cid: manifest.toString(),
      sizeBytes: bytesOf(entries),
      pinRequests: this.#pinRequests(),
      ended: [],
      holders: [],
      group,
    }
  }

  async #placement(): Promise<Placement> {
    const { groups } = this.#deps
    const { series = this.#id, holders = [], copies } = this.#options
    const setBytes = Math.max(this.#options.setBytes(), this.sizeBytes)

    const offloading = this.#pinRequests().filter(({ offload }) => offload)
    const except = offloading.map(({ by }) => by)
    this.#places ??= await groups.places({ setBytes, copies, holding: new Set(holders), except }, this.#options)

    // `stamp` counts later changes of the placement. `copies: 0` means as many as the pin requests ask for.
    return { stamp: 0, series, setBytes, ...this.#places, preferred: [], excluded: [], copies: 0 }
  }

  /**
   * The temporary requests of a group. One is this machine's own. There is one more in the name of each other member
   * that has offloaded the content, because a request with `offload` keeps its member from being chosen as a holder.
   */
  #pinRequests(): PinRequest[] {
    const { self, time } = this.#deps
    const { copies, offload, offloaders = [] } = this.#options
    const expiresMs = Math.round(time.nowMs() + groupTimes.stagedMs)
    const own = { id: stagedRequestId, by: self, copies, offload, expiresMs }

    const others = [...offloaders].filter((peer) => peer !== self)
    return [own, ...others.map((by, at) => ({ ...own, id: `${stagedRequestId}-${at}`, by, offload: true }))]
  }

  /** Extends the temporary pin requests of all published groups, once a quarter of their lifetime has passed. */
  async #renew(): Promise<void> {
    const { groups, time } = this.#deps
    if (time.nowMs() - this.#renewedAtMs < groupTimes.stagedMs / 4) return

    const atMs = time.nowMs()
    await groups.updateAll(
      keysOfSet(this.set),
      (pin) => mergePins(pin, { ...pin, pinRequests: this.#pinRequests() }),
      this.#options,
    )

    // The renewal may have come too late, so check the previous time before replacing it.
    this.requireUnexpired()
    this.#renewedAtMs = atMs
  }
}

// Stores and releases one publication on a serving member. That member need not be one of those that store the pin, so
// it keeps the whole DAG under a named root of its own. If it does store the pin, the blocks are still stored only once.

import { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import { logged } from '../../../base/failures.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { HeldCount, Lease } from '../../../core/ports.ts'
import { prefixed } from '../../../core/prefixed.ts'
import { formatSize } from '../../../core/units.ts'
import type { Announcer } from '../../../network/routing/announcer.ts'
import { clearTable } from '../../home/change.ts'
import type { Config } from '../../home/config.ts'
import { publicRootPrefix } from '../../home/tables.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { type Contents, publicLinks, storedContents } from './contents.ts'
import { type CopyTable, copyIdOf, type Obstacle, rootOf } from './copy-table.ts'

export const copiesTable = 'public-copies'
/** The roots of copies that are no longer served, and wait for their release. */
const endedPrefix = 'unpublished/'

export function hasPublicCopies(store: OnlineDeps['store']): boolean {
  const hasRows = [...store.table(copiesTable).range({ limit: 1 })].length > 0
  return hasRows || [publicRootPrefix, endedPrefix].some((prefix) => store.pins.names(prefix).length > 0)
}

interface CopiesDeps extends Pick<OnlineDeps, 'home' | 'store' | 'clock' | 'log'> {
  online: Online
  config: () => Config
  table: CopyTable
  /** Undefined while there is no public host. */
  announcer: () => Announcer | undefined
}

export class ServedCopies {
  readonly #deps: CopiesDeps

  constructor(deps: CopiesDeps) {
    this.#deps = deps
  }

  /** Tells a collection that the served copies count against the capacity, together with the replicas. */
  count(): HeldCount {
    return { isHeld: (root) => this.isKept(copyIdOf(root)), done() {} }
  }

  /** Whether the copy was complete once, and has not been given up since. */
  isKept(id: string): boolean {
    return this.#deps.store.pins.kept(publicRootPrefix + id) !== undefined
  }

  /**
   * Makes the table agree with the roots, which are all that releases before 0.7.0 stored. Unless `isServing`, it ends
   * every copy.
   */
  adoptRoots({ isServing }: { isServing: boolean }): void {
    const { store, table } = this.#deps

    for (const id of table.ids()) {
      const row = table.get(id)
      const wasComplete = row !== undefined && !row.isQueued && !row.obstacle
      if (!isServing || (wasComplete && !this.isKept(id))) table.unpublish(id)
    }

    for (const prefix of [publicRootPrefix, endedPrefix]) {
      for (const name of store.pins.names(prefix)) {
        const id = name.slice(prefix.length)
        if (table.get(id)) continue

        table.publish(store.pins.kept(name) ?? CID.parse(id))
        if (!isServing || prefix === endedPrefix) table.unpublish(id)
      }
    }
  }

  /** Makes the index of served blocks agree with the table, which an earlier release or a crash may have left ahead. */
  async adoptIndex(signal: AbortSignal): Promise<void> {
    const { store, table, online } = this.#deps
    const { servedContent } = online.components
    const breaks = new Breaks(this.#deps.clock)

    for (const root of servedContent.index.roots()) {
      await this.hide(root)
      await breaks.due({ signal })
    }

    for (const id of table.ids()) {
      const row = table.get(id)
      const isLacking = row?.isPublished && !row.isQueued && !row.obstacle && !servedContent.index.isRoot(rootOf(row))
      if (isLacking) await this.#show(rootOf(row), { isChecked: true })
      await breaks.due({ signal })
    }

    const deleteEarlierIndex = async (): Promise<void> => {
      for (const prefix of ['block/', 'part/', 'bytes/']) await clearTable(prefixed(store.table(copiesTable), prefix))
    }
    await servedContent.save().then(deleteEarlierIndex).catch(logged(this.#deps.log, 'save the index of served blocks'))
  }

  /** Stops serving a copy, unless it is published. */
  hide(cid: CID): Promise<void> {
    return this.#deps.online.components.servedContent.leave(cid, { isWanted: () => this.#isPublished(cid) })
  }

  #show(cid: CID, { isChecked }: { isChecked: boolean }): Promise<void> {
    return this.#deps.online.components.servedContent.enter(cid, { isWanted: () => this.#isPublished(cid), isChecked })
  }

  #isPublished(cid: CID): boolean {
    return this.#deps.table.isPublished(copyIdOf(cid))
  }

  /** Stores what is missing, and then shows and announces the blocks. Throws NO_ROOM, and as a fetch does. */
  async complete(cid: CID, signal: AbortSignal): Promise<undefined> {
    const { store, online, announcer } = this.#deps
    const id = copyIdOf(cid)

    let contents = await storedContents(store, cid, { signal })
    if (!contents.isWhole || !this.isKept(id)) {
      await this.#fetch(cid, contents, signal)
      contents = await storedContents(store, cid, { signal })
    }
    if (!contents.isWhole) throw new PinsError('NOT_KEPT', 'some of its blocks cannot be read')

    await online.components.takedowns.requireAllLists({ signal })
    await this.#show(cid, { isChecked: false })
    await online.components.servedContent.save()
    await announcer()?.announce(cid, { signal })
  }

  /** Withdraws an unpublished copy from the DHT and releases it, unless the result says why it has to stay. */
  async release(cid: CID, signal: AbortSignal): Promise<Obstacle | undefined> {
    const { store, online, announcer } = this.#deps
    const id = copyIdOf(cid)

    // Rename the root, so that `isKept` and `adoptRoots` no longer take it for a published one.
    if (this.isKept(id)) await store.pins.keep(endedPrefix + id, cid, { drops: publicRootPrefix + id })
    await this.hide(cid)
    online.components.takedowns.withheld.release()
    await announcer()?.withdraw(cid, { signal })
    await online.components.servedContent.save()

    if (!store.pins.kept(endedPrefix + id)) return undefined
    if (await this.#isLastCopy(cid, signal)) return { kind: 'needed', why: 'no other member has a copy yet' }

    await store.pins.release([endedPrefix + id], { kind: 'cache' })
    online.collectSoon()
    return undefined
  }

  async #fetch(cid: CID, stored: Contents, signal: AbortSignal): Promise<void> {
    const { store, online } = this.#deps
    const id = copyIdOf(cid)

    const neededBytes = stored.isWhole ? 0 : await this.#missingBytes(cid, stored.storedBytes, signal)
    using lease = store.lease(`publish ${cid}`, { isHeld: true })
    using reservation = this.#reserveCapacity(id, neededBytes, lease)
    using _claim = await online.components.pins.claimDisk(neededBytes, { signal })

    await using session = online.components.exchange.session(cid, lease, { background: true, signal })
    await session.fetchDag(cid, { linksOf: publicLinks, copiesReferences: true, signal })
    await store.pins.keep(publicRootPrefix + id, cid, { drops: endedPrefix + id })
    reservation?.keep()
  }

  async #missingBytes(cid: CID, storedBytes: number, signal: AbortSignal): Promise<number> {
    const { pins, members } = this.#deps.online.components
    const pin = await pins.status(cid, { signal })

    // A walk finds no block below a missing one, though this member may hold many of them for the pin.
    const heldBytes = pin?.places?.find(({ peerId }) => peerId === members.self)?.bytes ?? 0
    return Math.max(0, (pin?.size ?? 0) - Math.max(storedBytes, heldBytes))
  }

  /** Throws NO_ROOM. */
  #reserveCapacity(id: string, neededBytes: number, lease: Lease): ReturnType<Pins['reserve']> {
    // A member without capacity holds no replicas, and only its disk limits what it serves. A repair adds nothing.
    const { capacity } = this.#deps.config()
    if (capacity === 0 || neededBytes === 0 || this.isKept(id)) return undefined

    const reservation = this.#deps.online.components.pins.reserve(neededBytes, lease)
    if (reservation) return reservation

    const needed = formatSize(neededBytes)
    throw new PinsError('NO_ROOM', `its capacity of ${formatSize(capacity)} has no room for another ${needed}`)
  }

  /** True while the content is pinned and no holder has it. Repair then needs this copy. */
  async #isLastCopy(cid: CID, signal: AbortSignal): Promise<boolean> {
    const { pins, ledger, members } = this.#deps.online.components
    if (ledger.roleOf(members.self) === 'storage') return false

    return (await pins.status(cid, { signal }))?.held === 0
  }
}

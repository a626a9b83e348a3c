// The index of the blocks below the public roots. It counts each block's parents, so adding or removing a root visits
// only the nodes that no other root has. The links are stored, because a removed root's blocks may be collected at once.
//
//   root/NODE       the CID of a root, which counts as one parent
//   parents/BLOCK   `[codec, count]` for each codec under which the block is linked
//   links/NODE      the CIDs of its children
//   unread/NODE     the CID of a node whose block could not be read
//   roots-complete  the owner has added all its roots
//   partial         the rows were saved in the middle of a change, and are worthless after a restart
//
// Each step keeps the counts equal to the stored links, so changes of different roots may run at the same time.

import { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged } from '../../../base/failures.ts'
import { codecs } from '../../../core/block.ts'
import { decodeCbor, encodeCbor } from '../../../core/cbor.ts'
import { type BufferedRows, rowOfBlock, rowOfNode } from './rows.ts'

/** A large change saves its rows in parts of this size, to bound its memory. */
const unsavedRowsMax = 50_000
const partialRow = 'partial'
export const completeRow = 'roots-complete'

interface CountsDeps {
  rows: BufferedRows
  /** Undefined if the block cannot be read. */
  childrenOf(node: CID): Promise<CID[] | undefined>
  /** Called when a block gets its first parent. */
  onListed(cid: CID): void
  /** Ends a running change, which leaves the rows unsaved. */
  closed: AbortSignal
  clock: Clock
  log: CountingLog
}

type Counts = [codec: number, count: number][]

export class ParentCounts {
  readonly #deps: CountsDeps
  /** The changes that have begun and not succeeded. */
  #unfinishedCount = 0
  /** After a failed save, more rows gather before the next. */
  #savesAt = unsavedRowsMax
  /** The roots that are being added, by `rowOfBlock`. */
  readonly #arriving = new Set<string>()

  constructor(deps: CountsDeps) {
    this.#deps = deps
  }

  get isPartial(): boolean {
    return this.#deps.rows.get(partialRow) !== undefined && this.#unfinishedCount === 0
  }

  /** Whether a root has the block, under any codec. A root itself counts only once all below it does. */
  has(cid: CID): boolean {
    if (!this.#arriving.has(rowOfBlock(cid))) return this.#deps.rows.get(`parents/${rowOfBlock(cid)}`) !== undefined

    return this.parentsOf(cid) > 1
  }

  /** Whether a root has this node, and so all below it. */
  covers(node: CID): boolean {
    return this.#countsOf(node).some(([codec]) => codec === node.code)
  }

  parentsOf(cid: CID): number {
    return this.#countsOf(cid).reduce((sum, [, count]) => sum + count, 0)
  }

  isRoot(cid: CID): boolean {
    return this.#deps.rows.get(`root/${rowOfNode(cid)}`) !== undefined
  }

  roots(): IteratorObject<CID> {
    return this.#deps.rows.below('root/').map(([, bytes]) => CID.decode(bytes))
  }

  /** Calls of `add` and `remove` for one root must not overlap. */
  async add(root: CID): Promise<void> {
    if (this.isRoot(root)) return

    this.#deps.rows.set(`root/${rowOfNode(root)}`, root.bytes)
    if (!this.#raise(root)) return

    this.#arriving.add(rowOfBlock(root))
    await this.#change([root], (node) => this.#expand(node))
    this.#arriving.delete(rowOfBlock(root))
  }

  /** `onUnlisted` gets each block that has lost its last parent. */
  async remove(root: CID, onUnlisted: (cid: CID) => void = () => {}): Promise<void> {
    if (!this.isRoot(root)) return

    this.#deps.rows.set(`root/${rowOfNode(root)}`, undefined)
    const lower = (cid: CID): boolean => {
      const isLast = this.#count(cid, -1) === 0
      if (isLast) onUnlisted(cid)
      return isLast && cid.code !== codecs.raw
    }

    if (lower(root)) await this.#change([root], (node) => this.#takeLinks(node).filter(lower))
  }

  /** Reads the nodes again that could not be read. Returns whether some still cannot. */
  async readAgain(): Promise<boolean> {
    const unread = (): IteratorObject<CID> => this.#deps.rows.below('unread/').map(([, bytes]) => CID.decode(bytes))

    await this.#change([...unread()], (node) => this.#expand(node))
    return unread().some(() => true)
  }

  async clear(): Promise<void> {
    const { rows } = this.#deps
    rows.set(completeRow, undefined)

    // Each step deletes one row, and stays pending while there are more.
    const stored = Iterator.from(['root/', 'parents/', 'links/', 'unread/']).flatMap((prefix) => rows.below(prefix))
    await this.#change([stored], () => {
      const { value } = stored.next()
      if (value) rows.set(value[0], undefined)
      return value ? [stored] : []
    })
  }

  /** Makes the rows durable, unless a change is running. */
  async saveIfWhole(): Promise<void> {
    if (this.#unfinishedCount === 0) await this.#save()
  }

  #save(): Promise<void> {
    const { rows } = this.#deps
    return rows.flush(() => rows.set(partialRow, this.#unfinishedCount > 0 ? new Uint8Array() : undefined))
  }

  /** `step` returns the nodes that it has left to do. A removal needs no reads, so a small one is done at once. */
  async #change<T>(pending: T[], step: (node: T) => T[] | Promise<T[]>): Promise<void> {
    const { rows, closed, clock, log } = this.#deps
    const breaks = new Breaks(clock)
    this.#unfinishedCount++

    for (let node = pending.pop(); node; node = pending.pop()) {
      const next = step(node)
      for (const child of Array.isArray(next) ? next : await next) pending.push(child)

      if (rows.changeCount >= this.#savesAt) {
        await this.#save().catch(logged(log, 'save the index of served blocks'))
        this.#savesAt = rows.changeCount + unsavedRowsMax
      }

      const pause = breaks.due()
      if (pause) await pause.then(() => closed.throwIfAborted())
    }

    this.#unfinishedCount--
  }

  async #expand(node: CID): Promise<CID[]> {
    const { rows, childrenOf } = this.#deps
    const id = rowOfNode(node)
    const linked = await childrenOf(node)
    if (!this.covers(node) || rows.get(`links/${id}`)) return []

    if (!linked) rows.set(`unread/${id}`, node.bytes)
    else if (rows.get(`unread/${id}`)) rows.set(`unread/${id}`, undefined)
    if (!linked?.length) return []

    const children = [...new Map(linked.map((child) => [rowOfNode(child), child])).values()]
    rows.set(`links/${id}`, encodeCbor(children))
    return children.filter((child) => this.#raise(child))
  }

  /** Returns no links for a node that another root has taken over meanwhile. */
  #takeLinks(node: CID): CID[] {
    const { rows } = this.#deps
    const id = rowOfNode(node)
    if (this.covers(node)) return []

    const links = rows.get(`links/${id}`)
    rows.set(links ? `links/${id}` : `unread/${id}`, undefined)
    return links ? (decodeCbor(links) as CID[]) : []
  }

  /** Returns whether the block is a node that has to be expanded. */
  #raise(cid: CID): boolean {
    const isFirst = this.#count(cid, 1) === 1
    if (isFirst) this.#deps.onListed(cid)

    return isFirst && cid.code !== codecs.raw
  }

  /** Returns the new count for the CID's codec. */
  #count(cid: CID, change: 1 | -1): number {
    const counts = new Map(this.#countsOf(cid))
    const count = (counts.get(cid.code) ?? 0) + change
    if (count > 0) counts.set(cid.code, count)
    else counts.delete(cid.code)

    this.#deps.rows.set(`parents/${rowOfBlock(cid)}`, counts.size > 0 ? encodeCbor([...counts]) : undefined)
    return count
  }

  #countsOf(cid: CID): Counts {
    const value = this.#deps.rows.get(`parents/${rowOfBlock(cid)}`)
    return value ? (decodeCbor(value) as Counts) : []
  }
}

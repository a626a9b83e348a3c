// Finds the *inner nodes* of the announced roots: the directories and the roots of files below them. Kubo looks up
// only the block that it lacks, so it cannot continue a download unless these are announced too.
//
// A node is announced while at least one known node links to it. The links are stored, because the blocks of a
// withdrawn root may be deleted at once. A new version of a DAG therefore costs only the nodes that have changed.
//
// The table has these rows, and nothing is kept in memory. An ID is a node's position and its codec.
// - `top/ID`: a root's CID, and the row with which its visit was queued.
// - `parents/ID`: how many nodes with a `links/` row link to it.
// - `links/ID`: the CIDs of its children, once it has been visited.
// - `visit/ORDER`, `drop/ORDER`: the queues of nodes that may have become needed or unneeded.
// - `unread/ID`: a node whose block could not be read. It is visited again after a restart.
//
// A queue's row is deleted last, and its work can be repeated, so a crash loses nothing.
import { decode, encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { type Clock, sleep } from '../../base/clock.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { codecs, inlineBytes } from '../../core/block.ts'
import { dhtKeys } from '../../core/dht-key.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { hexOf, positionOf } from './keyspace.ts'
import { provideLimits, provideTimes } from './provide-limits.ts'
import { hexTime } from './root-rows.ts'
import type { Roots } from './roots.ts'

/** The nodes directly below a node that are worth announcing. Undefined if its block cannot be read. */
export type ChildrenOf = (cid: CID, signal: AbortSignal) => Promise<CID[] | undefined>

interface InnerNodesDeps {
  table: Table
  /** The keys of the inner nodes, with their due times. */
  keys: Roots
  childrenOf: ChildrenOf
  isEnabled(): boolean
  /** Called when there may be more keys to send. */
  onProgress(): void
  clock: Clock
}

type Queue = 'visit' | 'drop'
type Top = [root: CID, visitRow: string]

/** A step ends after this many nodes and links, so that a large DAG does not hold up the peer's other work. */
const workPerStep = 1_000
const stepRestMs = 20
/** The rest once the queues are empty. It lets a stream of small adds share the cost of a step. */
const gatherMs = 250
const rowsPerBatch = 50
const rootsPerSlice = 500

export class InnerNodes extends WakeableWorker {
  readonly name = 'listing directories and files to announce'
  readonly #deps: InnerNodesDeps
  /** Orders the changes of `top/` rows. Only the steps change the rows of nodes. */
  readonly #turns = new Turns()
  #queuedCount = 0
  #hasRetriedUnread = false
  /** Whether the last step has left work for the next. */
  #hasMore = true

  constructor(deps: InnerNodesDeps) {
    super()
    this.#deps = deps
  }

  /** True while some announced nodes may no longer be needed. */
  get hasDrops(): boolean {
    return this.#first('drop') !== undefined
  }

  get #isFull(): boolean {
    return this.#deps.keys.total >= provideLimits.innerNodesMax
  }

  get #mayVisit(): boolean {
    return this.#deps.isEnabled() && !this.#isFull
  }

  status(): string {
    if (!this.#deps.isEnabled()) return 'only roots are announced'
    if (!this.#first('visit')) return 'all are listed'
    return this.#isFull ? `the limit of ${provideLimits.innerNodesMax} is reached` : 'reading directories'
  }

  restMs(): number {
    return this.#hasMore ? stepRestMs : gatherMs
  }

  /** Whether the node is below a root, and so is announced regularly. */
  has(cid: CID): boolean {
    return this.#parentsOf(idOf(cid)) > 0
  }

  addRoot(root: CID): Promise<void> {
    return this.#turns.run(async () => {
      const row = `top/${idOf(root)}`
      if (this.#deps.table.get(row)) return

      const visit = this.#enqueue('visit', root)
      const top: Top = [root, visit.put]
      await this.#write([{ put: row, value: encode(top) }, visit])
      this.wake()
    })
  }

  /** Removes the roots with this multihash, whatever their codec. */
  removeRoot(root: CID): Promise<void> {
    return this.#turns.run(async () => {
      for (const [row, value] of this.#rowsUnder(`top/${hexPositionOf(root)}`)) {
        const [cid, visitRow] = decode<Top>(value)
        await this.#write([{ delete: row }, { delete: visitRow }, this.#enqueue('drop', cid)])
        this.wake()
      }
    })
  }

  /** Yields every root, with pauses. Roots may be added and removed meanwhile. */
  async *roots(signal: AbortSignal): AsyncGenerator<CID> {
    const { table, clock } = this.#deps

    for (let from = 'top/'; ;) {
      const rows = [...table.range({ from, to: 'top0', limit: rootsPerSlice })]
      for (const [, value] of rows) yield decode<Top>(value)[0]
      if (rows.length < rootsPerSlice) return

      from = `${rows.at(-1)![0]} `
      await sleep(clock, stepRestMs, signal)
    }
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (!this.#hasRetriedUnread) return await this.#retryUnread()

    let work = 0
    while (work < workPerStep) {
      const done = await this.#processBatch(workPerStep - work, signal)
      if (done === 0) break
      work += done
    }

    this.#hasMore = work >= workPerStep
    if (work > 0) this.#deps.onProgress()
    return this.#hasMore ? { next: 'now' } : { next: 'later', delayMs: Number.POSITIVE_INFINITY }
  }

  /** Handles the first rows of one queue. Returns the number of their nodes and links. */
  async #processBatch(workMax: number, signal: AbortSignal): Promise<number> {
    // Visits come first, so that a new version takes over the nodes of the version that it replaces.
    const visits = this.#mayVisit ? this.#rowsUnder('visit', rowsPerBatch) : []
    const isVisiting = visits.length > 0
    const rows = isVisiting ? visits : this.#rowsUnder('drop', rowsPerBatch)

    const finished: TableOperation[] = []
    let work = 0
    for (const [row, bytes] of rows) {
      signal.throwIfAborted()
      const cid = CID.decode(bytes)
      work += 1 + (isVisiting ? await this.#visit(cid, signal) : await this.#drop(cid))
      finished.push({ delete: row })
      if (work >= workMax || (isVisiting && !this.#mayVisit)) break
    }

    if (finished.length > 0) await this.#write(finished)
    return work
  }

  async #visit(cid: CID, signal: AbortSignal): Promise<number> {
    const { keys, clock } = this.#deps
    if (!this.#isNeeded(cid)) return 0

    const children = this.#storedChildren(cid) ?? (await this.#readChildren(cid, signal))

    // The due time is rounded, so that nodes that are found in quick succession reach each server in one batch.
    const batchMs = provideTimes.innerBatchMs
    const dueMs = Math.ceil(clock.nowMs() / batchMs) * batchMs
    await Promise.all(children.flatMap(keysOf).map((key) => keys.add(key, positionOf(key), dueMs)))
    return children.length
  }

  /** Reads a node's block, stores its links, and queues the children that are new. */
  async #readChildren(cid: CID, signal: AbortSignal): Promise<CID[]> {
    const linked = await this.#deps.childrenOf(cid, signal)
    if (!linked) await this.#write([{ put: `unread/${idOf(cid)}`, value: cid.bytes }])
    if (!linked?.length) return []

    const childrenById = new Map(linked.map((child) => [idOf(child), child]))
    const children = [...childrenById.values()]
    const operations: TableOperation[] = [{ put: `links/${idOf(cid)}`, value: encode(children) }]
    for (const [id, child] of childrenById) {
      const parents = this.#parentsOf(id)
      operations.push({ put: `parents/${id}`, value: encode(parents + 1) })
      if (parents === 0 && mayHaveChildren(child)) operations.push(this.#enqueue('visit', child))
    }

    await this.#write(operations)
    return children
  }

  async #drop(cid: CID): Promise<number> {
    const children = this.#storedChildren(cid)
    if (!children || this.#isNeeded(cid)) return 0

    const operations: TableOperation[] = [{ delete: `links/${idOf(cid)}` }]
    const orphans = new Map<string, CID>()
    for (const child of children) {
      const id = idOf(child)
      const parents = this.#parentsOf(id) - 1
      if (parents > 0) {
        operations.push({ put: `parents/${id}`, value: encode(parents) })
        continue
      }

      orphans.set(`parents/${id}`, child)
      operations.push({ delete: `parents/${id}` })
      if (mayHaveChildren(child)) operations.push(this.#enqueue('drop', child))
    }

    // A key is a multihash, which a node with another codec may share.
    const isUnshared = (child: CID): boolean =>
      this.#rowsUnder(`parents/${hexPositionOf(child)}`).every(([row]) => orphans.has(row))
    const unneededKeys = [...orphans.values()].filter(isUnshared).flatMap(keysOf)
    await this.#deps.keys.remove(unneededKeys.map(positionOf), { isDeferred: true })

    await this.#write(operations)
    return children.length
  }

  async #retryUnread(): Promise<StepResult> {
    const rows = this.#rowsUnder('unread', workPerStep)
    const requeue = ([row, bytes]: [string, Uint8Array]) => [{ delete: row }, this.#enqueue('visit', CID.decode(bytes))]
    if (rows.length > 0) await this.#write(rows.flatMap(requeue))

    this.#hasRetriedUnread = rows.length < workPerStep
    return { next: 'now' }
  }

  #isNeeded(cid: CID): boolean {
    const id = idOf(cid)
    return this.#deps.table.get(`top/${id}`) !== undefined || this.#parentsOf(id) > 0
  }

  #parentsOf(id: string): number {
    const value = this.#deps.table.get(`parents/${id}`)
    return value ? decode<number>(value) : 0
  }

  #storedChildren(cid: CID): CID[] | undefined {
    const value = this.#deps.table.get(`links/${idOf(cid)}`)
    return value && decode<CID[]>(value)
  }

  /** The counter keeps the order within a millisecond. The ID keeps the rows of two runs apart. */
  #enqueue(queue: Queue, cid: CID): { put: string; value: Uint8Array } {
    const order = hexTime(this.#deps.clock.nowMs()) + hexTime(this.#queuedCount++)
    return { put: `${queue}/${order}/${idOf(cid)}`, value: cid.bytes }
  }

  #first(queue: Queue): [row: string, cid: Uint8Array] | undefined {
    return this.#rowsUnder(queue, 1)[0]
  }

  #rowsUnder(prefix: string, limit?: number): [string, Uint8Array][] {
    // '0' is the character after '/'.
    return [...this.#deps.table.range({ from: `${prefix}/`, to: `${prefix}0`, ...(limit && { limit }) })]
  }

  #write(operations: TableOperation[]): Promise<void> {
    return this.#deps.table.write(operations, { isDeferred: true })
  }
}

export function mayHaveChildren(cid: CID): boolean {
  return cid.code !== codecs.raw
}

/** The DHT keys of a CID. An identity CID has none: it contains its content, so no peer looks it up. */
export function keysOf(cid: CID): Uint8Array[] {
  return inlineBytes(cid) ? [] : dhtKeys(cid.multihash)
}

function hexPositionOf(cid: CID): string {
  return hexOf(positionOf(cid.multihash.bytes))
}

function idOf(cid: CID): string {
  return `${hexPositionOf(cid)}/${cid.code}`
}

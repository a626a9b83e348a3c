// Keeps the content of links from strangers in the open network, where a peer otherwise serves every block that it has.
// Each block of a link has a row, which outlasts the link, since the block stays until it is collected. A block that is
// also pinned is public: its row then names one such pin, its *witness*, and counts only while that pin exists.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { type CountingLog, logged } from '../../base/failures.ts'
import type { Store } from '../../content/store/open.ts'
import type { LinksOf, Table } from '../../core/ports.ts'
import { isLeaf, keyOfNode } from '../../core/walk.ts'
import type { Announcer } from '../../network/routing/announcer.ts'
import { NodeError } from '../home/errors.ts'

/** Begins the names of the garbage collection roots of links. */
export const linkRootPrefix = 'link/'

interface LinkBlocksDeps {
  store: Pick<Store, 'get' | 'has' | 'pins' | 'table'>
  linksOf: LinksOf
  clock: Clock
  log: CountingLog
}

const keyOf = ({ multihash }: CID): string => Buffer.from(multihash.bytes).toString('base64url')

/** A row is the block's CID, followed by that of its witness if it has one. */
const rowOf = (cid: CID, witness: CID | undefined): Uint8Array =>
  Buffer.concat([cid.bytes, witness?.bytes ?? Buffer.of()])

function parseRow(row: Uint8Array): { cid: CID; witness: CID | undefined } {
  const [cid, rest] = CID.decodeFirst(row)
  return { cid, witness: rest.length > 0 ? CID.decode(rest) : undefined }
}

export function onlyLinked(cid: CID): NodeError {
  return new NodeError('NOT_PROVIDED', `${cid} is not public: it is the content of a link, and is not pinned`)
}

export class LinkBlocks {
  readonly #deps: LinkBlocksDeps
  readonly #table: Table
  /** The keys of the pins that are witnesses. */
  readonly #witnesses = new Set<string>()
  /** A peer without links pays nothing for them. */
  #hasRows = false

  private constructor(deps: LinkBlocksDeps) {
    this.#deps = deps
    this.#table = deps.store.table('link-blocks')
  }

  /** Call it before anything is served. It adds the links that an earlier release or the private network has made. */
  static async open(deps: LinkBlocksDeps): Promise<LinkBlocks> {
    const { pins } = deps.store
    const blocks = new LinkBlocks(deps)
    await blocks.#load()

    const roots = pins.names(linkRootPrefix).map((name) => pins.kept(name)!)
    await blocks.withhold(roots.filter((root) => !blocks.#table.get(keyOf(root))))
    return blocks
  }

  readonly mayServe = (cid: CID): boolean => {
    const row = this.#hasRows ? this.#table.get(keyOf(cid)) : undefined
    if (!row) return true

    const { witness } = parseRow(row)
    return witness !== undefined && this.#deps.store.pins.get(witness) !== undefined
  }

  /** Withholds the stored blocks below these roots, except those that are pinned. Durable when it resolves. */
  async withhold(roots: readonly CID[], options: Abortable = {}): Promise<void> {
    const { pins } = this.#deps.store
    const rows = new Map<string, Uint8Array>()
    let needsWitnesses = false

    for (const root of roots) {
      const witness = pins.get(root)?.recursive ? root : undefined
      if (witness) this.#witnesses.add(keyOf(witness))

      for await (const cid of this.#blocksBelow(root, options)) {
        if (this.#table.get(keyOf(cid))) continue

        rows.set(keyOf(cid), rowOf(cid, witness))
        needsWitnesses ||= !witness
      }
    }
    if (rows.size === 0) return

    this.#hasRows = true
    await this.#table.write(Array.from(rows, ([put, value]) => ({ put, value })))
    if (needsWitnesses) await this.#findWitnesses(pins.list(), options)
  }

  /** Follows the pins through an announcer. Every pin passes it when it is added or removed, and at each start. */
  guard(announcer: Announcer): Announcer {
    const { pins } = this.#deps.store

    const announce: Announcer['announce'] = async (root, options = {}) => {
      const pin = this.#hasRows ? pins.get(root) : undefined
      if (pin) await this.#findWitnesses([pin], options)
      if (this.mayServe(root)) await announcer.announce(root, options)
    }

    const withdraw: Announcer['withdraw'] = async (root, ...rest) => {
      await announcer.withdraw(root, ...rest)
      if (this.#witnesses.delete(keyOf(root))) await this.#findWitnesses(pins.list(), {})
    }

    const provide: Announcer['provide'] = async (cid, options) => {
      if (!this.mayServe(cid)) throw onlyLinked(cid)

      await announcer.provide(cid, options)
    }

    return { ...announcer, announce, withdraw, provide }
  }

  /** Reads the rows, and deletes those of blocks that have been collected. */
  async #load(): Promise<void> {
    const { store, clock, log } = this.#deps
    const breaks = new Breaks(clock)
    const collected: { delete: string }[] = []

    for (const [key, row] of this.#table.range({})) {
      const { cid, witness } = parseRow(row)
      if (store.has(cid)) this.#hasRows = true
      else collected.push({ delete: key })

      if (witness) this.#witnesses.add(keyOf(witness))
      await breaks.due()
    }

    if (collected.length > 0) await this.#table.write(collected).catch(logged(log, 'forget the blocks of ended links'))
  }

  /** Makes each pin the witness of the withheld blocks that it has. */
  async #findWitnesses(pins: Iterable<{ cid: CID; recursive: boolean }>, options: Abortable): Promise<void> {
    const breaks = new Breaks(this.#deps.clock)

    for (const { cid: witness, recursive } of pins) {
      const rows: { put: string; value: Uint8Array }[] = []
      for await (const cid of recursive ? this.#blocksBelow(witness, options) : [witness]) {
        if (!this.mayServe(cid)) rows.push({ put: keyOf(cid), value: rowOf(cid, witness) })
      }

      if (rows.length > 0) {
        this.#witnesses.add(keyOf(witness))
        await this.#table.write(rows)
      }
      await breaks.due(options)
    }
  }

  async *#blocksBelow(root: CID, { signal }: Abortable): AsyncGenerator<CID> {
    const { store, linksOf, log } = this.#deps
    const visited = new Set<string>()
    const toVisit = [root]

    for (let cid = toVisit.pop(); cid; cid = toVisit.pop()) {
      signal?.throwIfAborted()
      yield cid
      if (isLeaf(store, cid) || visited.has(keyOfNode(cid))) continue

      visited.add(keyOfNode(cid))
      const block = await store.get(cid).catch(logged(log, 'read a block of a link or pin', signal))
      for (const link of block ? linksOf(block) : []) toVisit.push(link)
    }
  }
}

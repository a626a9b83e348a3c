// Remembers which links of an imported CAR lead to blocks that did not come with it. A member completes such a DAG from
// the cluster, so its author can make it contain private blocks that they have never had. `publish` therefore asks here.
//
//   row `NODE`, record `unsent/NODE`    a bit for each link of the node, set if its block was sent
//   row `due/NODE`                      empty: the record is behind the row

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import { eachOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { importCar } from '../../../content/files/read/car.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { Records } from '../../../content/records/records.ts'
import { type Block, codecs, impliedBytes } from '../../../core/block.ts'
import { acceptPartial, pagesBelow } from '../../../core/inconclusive.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'

const recordPrefix = 'unsent/'
const duePrefix = 'due/'
const recordsAtOnce = 16

const rowOf = (cid: CID): string => cid.toV1().toString()

/** The blocks of the CARs of one import. */
export class CarImports {
  readonly #sent = new Set<string>()
  /** By row, the keys of each node's links. Undefined for a root that has not come. */
  readonly #nodes = new Map<string, string[] | undefined>()

  readonly importCar: typeof importCar = async ({ writer, onBlock }, car, options) => {
    const noting: typeof writer = {
      lend: (sizeBytes) => writer.lend?.(sizeBytes),
      put: (block, putOptions) => {
        this.#noteSent(block)
        return writer.put(block, putOptions)
      },
    }
    const imported = await importCar({ writer: noting, onBlock }, car, options)

    // A header can name a node whose bytes are in its CID, or came under another codec and so without links.
    for (const root of imported.roots)
      if (root.code !== codecs.raw && !this.#sent.has(keyOfNode(root))) this.#nodes.set(rowOf(root), undefined)
    return imported
  };

  /** The value for each node's row; undefined if all its links were sent, which is then not reported again. */
  *rows(): Generator<[row: string, bits: Uint8Array | undefined]> {
    for (const [row, links] of this.#nodes) {
      const isSent = links?.map((key) => this.#sent.has(key)) ?? [false]
      if (isSent.every(Boolean)) {
        this.#nodes.delete(row)
        yield [row, undefined]
        continue
      }

      const bits = new Uint8Array(Math.ceil(isSent.length / 8))
      for (const [at, is] of isSent.entries()) if (is) bits[at >> 3]! |= 1 << (at & 7)
      yield [row, bits]
    }
  }

  #noteSent(block: Block): void {
    this.#sent.add(keyOfNode(block.cid))
    if (block.cid.code === codecs.raw) return

    const links = readableLinksOf(block)
    for (const link of links) if (link.code === codecs.raw && impliedBytes(link)) this.#sent.add(keyOfNode(link))
    this.#nodes.set(rowOf(block.cid), links.map(keyOfNode))
  }
}

function readableLinksOf(block: Block): CID[] {
  try {
    return linksOf(block)
  } catch {
    // A CAR may have such a block, but no DAG with it can be published.
    return []
  }
}

/** What the cluster knows of unsent links, at one time. */
export interface Unsent {
  has(node: CID): boolean
  linksOf(node: Block): CID[]
}

export class UnsentLinks {
  readonly #table: Table
  readonly #turns = new Turns()
  /** Of a DAG that is split over several calls. */
  #unfinished: CarImports | undefined

  constructor(store: { table(name: string): Table }) {
    this.#table = store.table('unsent-links')
  }

  /** Runs an import, and notes its links also if it fails. With `more`, the next call continues it. */
  async during<T>({ more }: { more?: boolean | undefined }, work: (imports: CarImports) => Promise<T>): Promise<T> {
    const imports = this.#unfinished ?? new CarImports()
    this.#unfinished = more ? imports : undefined

    try {
      return await work(imports)
    } finally {
      await this.#note(imports)
    }
  }

  get hasUnshared(): boolean {
    return [...this.#table.range({ from: duePrefix, limit: 1 })].length > 0
  }

  /** Writes the records that are behind, so that an admin on another machine is stopped too. */
  share(records: Pick<Records, 'put' | 'remove'>, options: Abortable): Promise<void> {
    const shareOne = async ([due]: [string, Uint8Array]): Promise<void> => {
      const row = due.slice(duePrefix.length)
      const bits = this.#table.get(row)

      await (bits ? records.put(recordPrefix + row, bits, options) : records.remove(recordPrefix + row, options))
      await this.#table.write([{ delete: due }], { isDeferred: true })
    }
    return this.#turns.run(() => eachOf([...this.#table.range({ from: duePrefix })], recordsAtOnce, shareOne))
  }

  /** Undefined if no node has such links. */
  async read(records: Pick<Records, 'list'>, options: Abortable): Promise<Unsent | undefined> {
    const bitsByRow = new Map<string, Uint8Array[]>()
    for await (const page of pagesBelow(records, recordPrefix, options))
      for (const { key, siblings } of acceptPartial(page).entries)
        bitsByRow.set(
          key.slice(recordPrefix.length),
          siblings.flatMap(({ value }) => value ?? []),
        )

    for (const [row, bits] of this.#table.range({ to: duePrefix })) bitsByRow.set(row, [bits])
    if (bitsByRow.size === 0) return undefined

    const isSent = (node: CID, at: number): boolean =>
      bitsByRow.get(rowOf(node))!.every((bits) => (bits[at >> 3] ?? 0) & (1 << (at & 7)))
    return {
      has: (node) => node.code !== codecs.raw && bitsByRow.has(rowOf(node)),
      linksOf: (node) => linksOf(node).filter((_, at) => !isSent(node.cid, at)),
    }
  }

  async #note(imports: CarImports): Promise<void> {
    const changes: TableOperation[] = []

    for (const [row, bits] of imports.rows()) {
      const known = this.#table.get(row)
      if (bits && known ? sameBytes(bits, known) : bits === known) continue

      changes.push(bits ? { put: row, value: bits } : { delete: row }, {
        put: duePrefix + row,
        value: new Uint8Array(),
      })
    }
    if (changes.length > 0) await this.#turns.run(() => this.#table.write(changes))
  }
}

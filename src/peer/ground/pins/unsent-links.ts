// Remembers the blocks to which an imported CAR links, and which did not come with it. A member completes such a DAG from
// the cluster, so its author can make it contain private blocks that they have never had. The sharing gate asks here.
//
//   row `NODE/N`, record `unsent/NODE/N`    the blocks that were not sent, among the node's Nth 500 links
//   the same with `root` for N              the node itself, which a header names as a root
//   row `NODE/N/opened`, and its record     the links of such a block, or of one below it, that a call has taken apart
//   row `due/NODE/N`                        empty: the record is behind the row
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { Abortable } from '../../../base/abort.ts'
import { sameBytes, textOf } from '../../../base/bytes.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { importCar } from '../../../content/files/read/car.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import type { Records } from '../../../content/records/records.ts'
import { Block, codecs, impliedBytes, inlineBytes, keyOfBlock } from '../../../core/block.ts'
import { acceptPartial, pagesBelow } from '../../../core/inconclusive.ts'
import type { BlockWriter, Table, TableOperation } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { cid, list, message } from '../../../core/shapes.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { NodeError } from '../../home/errors.ts'

const recordPrefix = 'unsent/'
const rootSuffix = '/root'
const openedSuffix = '/opened'
const duePrefix = 'due/'
const recordsAtOnce = 16

/** Their CIDs fit into a record, also with long hashes. */
const linksPerRow = 500

const blockList = message(list('list of blocks', cid('CID'), linksPerRow), {
  refuse: (what) => new NodeError('HOME_INVALID', `a note of an import has ${what}`),
})

interface ImportDeps extends Omit<Parameters<typeof importCar>[0], 'writer'> {
  writer: Pick<BlockWriter, 'put' | 'lend'>
  /** Reads a block that has been put. */
  readBack(cid: CID): Promise<Block>
}

/** The blocks of the CARs of one import. */
export class CarImports {
  /** The codec of each block, by the text of its hash. The same bytes have other links under another codec. */
  readonly #sent = new Map<string, number>()
  /** By the CID of each node. */
  readonly #links = new Map<string, { hash: string; code: number }[]>()
  readonly #roots = new Map<string, CID>()

  async importCar(
    { writer, onBlock, readBack }: ImportDeps,
    car: AsyncIterable<Uint8Array>,
    options: Abortable & Reporting,
  ): ReturnType<typeof importCar> {
    const noting: typeof writer = {
      lend: (sizeBytes) => writer.lend?.(sizeBytes),
      put: (block, putOptions) => {
        this.#noteSent(block)
        return writer.put(block, putOptions)
      },
    }
    const imported = await importCar({ writer: noting, onBlock }, car, options)

    // A header can name a node whose bytes are in its CID, or came under another codec and so without links.
    for (const root of imported.roots) {
      const sentCode = this.#sent.get(hashOf(root))
      if (inlineBytes(root) || (sentCode !== undefined && sentCode !== root.code)) this.#noteSent(await readBack(root))
      if (!impliedBytes(root)) this.#roots.set(root.toV1().toString(), root)
    }
    return imported
  }

  /** The value for each row; undefined if all its links were sent. A complete node is not reported again. */
  *rows(): Generator<[row: string, value: Uint8Array | undefined]> {
    for (const [node, links] of this.#links) {
      const parts = Array.from(chunksOf(links, linksPerRow), (part) => part.filter((link) => !this.#wasSent(link)))
      if (parts.every((unsent) => unsent.length === 0)) this.#links.delete(node)

      for (const [at, unsent] of parts.entries()) {
        const cids = unsent.map(({ hash, code }) => CID.createV1(code, Digest.decode(Buffer.from(hash, 'latin1'))))
        yield [`${node}/${at}`, cids.length > 0 ? blockList.encode(cids) : undefined]
      }
    }

    for (const [node, root] of this.#roots)
      yield [node + rootSuffix, this.#sent.has(hashOf(root)) ? undefined : blockList.encode([root])]
  }

  #wasSent({ hash, code }: { hash: string; code: number }): boolean {
    return code === codecs.raw ? this.#sent.has(hash) : this.#sent.get(hash) === code
  }

  #noteSent(block: Block): void {
    const { cid } = block
    this.#sent.set(hashOf(cid), cid.code)
    if (cid.code === codecs.raw) return

    const links = storedLinksOf(block).map((link) => ({ hash: hashOf(link), code: link.code }))
    if (links.length > 0) this.#links.set(cid.toV1().toString(), links)
  }
}

const nodeOf = (row: string): CID => CID.parse(row.slice(0, row.indexOf('/')))
const hashOf = (cid: CID): string => textOf(cid.multihash.bytes)

/** A block that is inside a link is part of its parent. */
function storedLinksOf(block: Block): CID[] {
  return readableLinksOf(block).flatMap((link) => {
    const inline = impliedBytes(link)
    return inline ? storedLinksOf(Block.known(link, inline)) : [link]
  })
}

function readableLinksOf(block: Block): CID[] {
  try {
    return linksOf(block)
  } catch {
    // A CAR may have such a block, but no DAG with it can be published.
    return []
  }
}

/** Undefined outside a cluster, where only this machine's notes count. */
type Listing = Pick<Records, 'list'> | undefined

export interface Unsent {
  /** The blocks that some import has only linked to. */
  targets: CID[]
  /** Those among them that it has named as its roots. */
  roots: CID[]
  /** By `keyOfNode`, the links of the nodes at or below a target that were taken apart, and so may be gone. */
  opened: Map<string, CID[]>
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
      await this.#note(imports.rows())
    }
  }

  get hasUnshared(): boolean {
    return [...this.#table.range({ from: duePrefix, limit: 1 })].length > 0
  }

  /** Writes the records that are behind, so that an admin on another machine is stopped too. */
  share(records: Pick<Records, 'put' | 'remove'>, options: Abortable): Promise<void> {
    const shareOne = async ([due]: [string, Uint8Array]): Promise<void> => {
      const row = due.slice(duePrefix.length)
      const value = this.#table.get(row)

      await (value ? records.put(recordPrefix + row, value, options) : records.remove(recordPrefix + row, options))
      await this.#table.write([{ delete: due }], { isDeferred: true })
    }
    return this.#turns.run(() => eachOf([...this.#table.range({ from: duePrefix })], recordsAtOnce, shareOne))
  }

  /**
   * Call it with the nodes that an edit or a path has led through, parents first. What is built from their entries
   * outlasts them, and with a node the evidence would go that these entries were not sent.
   */
  async noteOpened(records: Listing, nodes: readonly Block[], options: Abortable): Promise<void> {
    const { targets, opened } = await this.read(records, options)
    const unsent = new Set([targets, ...opened.values()].flat().map(keyOfBlock))
    const rows: [string, Uint8Array][] = []

    for (const node of nodes) {
      if (!unsent.has(keyOfBlock(node.cid))) continue

      const links = storedLinksOf(node)
      for (const link of links) unsent.add(keyOfBlock(link))
      for (const [at, part] of [...chunksOf(links, linksPerRow)].entries())
        rows.push([`${node.cid.toV1()}/${at}${openedSuffix}`, blockList.encode(part)])
    }
    await this.#note(rows)
  }

  async read(records: Listing, options: Abortable): Promise<Unsent> {
    const valuesByRow = new Map<string, Uint8Array[]>()
    for await (const page of records ? pagesBelow(records, recordPrefix, options) : [])
      for (const { key, siblings } of acceptPartial(page).entries)
        valuesByRow.set(
          key.slice(recordPrefix.length),
          siblings.flatMap(({ value }) => value ?? []),
        )

    for (const [row, value] of this.#table.range({ to: duePrefix })) valuesByRow.set(row, [value])

    const unsent: Unsent = { targets: [], roots: [], opened: new Map() }
    for (const [row, values] of valuesByRow) {
      const blocks = values.flatMap((value) => blockList.decode(value))
      const node = keyOfNode(nodeOf(row))

      if (row.endsWith(openedSuffix)) unsent.opened.set(node, blocks.concat(unsent.opened.get(node) ?? []))
      else unsent.targets.push(...blocks)
      if (row.endsWith(rootSuffix)) unsent.roots.push(...blocks)
    }
    return unsent
  }

  async #note(rows: Iterable<[row: string, value: Uint8Array | undefined]>): Promise<void> {
    const changes: TableOperation[] = []

    for (const [row, value] of rows) {
      const known = this.#table.get(row)
      if (value && known ? sameBytes(value, known) : value === known) continue

      changes.push(value ? { put: row, value } : { delete: row }, {
        put: duePrefix + row,
        value: new Uint8Array(),
      })
    }
    if (changes.length > 0) await this.#turns.run(() => this.#table.write(changes))
  }
}

// Keeps hidden files that are written later out of a ticket that follows a folder or name. The hidden paths that it began
// with are rows of a table, since a tree can have thousands. Directories with any other are rebuilt without them.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { contentOf, linksIn, listDirectory } from '../../../content/files/read/list.ts'
import { putDirectory } from '../../../content/files/unixfs/change-directory.ts'
import { type PackedLink, packed } from '../../../content/files/unixfs/dag-pb.ts'
import { unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import { attributeBytesOf, type Part, unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, PreparedRows, TransactionalTable } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { isHiddenName, isHiddenPath } from '../../ground/local-paths/hidden.ts'
import type { Passage } from '../gate/gate.ts'
import { keyOf } from './link-table.ts'

/** Each takes about 200 bytes. With them, a change of a large directory is checked along its own path only. */
const cleanDirectoriesMax = 50_000

type Blocks = Pick<Passage, 'writer' | 'signal'> & { content: BlockReader }

interface Walk extends Blocks {
  secret: string
  /** Decides on the row of an outermost hidden path. */
  mayLeave(row: string): boolean
  directoryCount: number
}

export class TicketFilter {
  readonly #table: TransactionalTable
  /** The directories in which nothing is left out, by a hash of their link, path and content. */
  readonly #clean = new Lru<string, true>(cleanDirectoriesMax)

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  /** Lets the hidden paths below `root` leave from now on. */
  async allow(secret: string, root: CID, blocks: Blocks): Promise<void> {
    const rows: string[] = []
    const mayLeave = (row: string): boolean => rows.push(row) > 0

    // A filter of its own, so that no directory is skipped, or counts as clean before its rows are stored.
    await new TicketFilter(this.#table).#filterRoot({ ...blocks, secret, mayLeave, directoryCount: 0 }, root)
    for (const batch of chunksOf(rows, limits.tableBatchMax))
      await this.#table.write(batch.map((put) => ({ put, value: new Uint8Array() })))
  }

  /** `root` without the hidden paths that were not allowed. Throws as `listDirectory` does. */
  async filtered(secret: string, root: CID, blocks: Blocks): Promise<CID> {
    const part = await this.#filterRoot({ ...blocks, secret, mayLeave: this.#has, directoryCount: 0 }, root)
    if (part) await blocks.writer.flush({ signal: blocks.signal })
    return part?.cid ?? root
  }

  /** Whether a path is, or is below, a hidden one that was not allowed. */
  withholds(secret: string, names: readonly string[]): boolean {
    const path = names.slice(0, names.findIndex(isHiddenName) + 1).join('/')
    return path !== '' && ![true, false].some((isDirectory) => this.#has(rowOf(secret, path, { isDirectory })))
  }

  /** Prepares the deletion of a link's rows, for a transaction of the caller. */
  removal(secret: string): PreparedRows {
    const rows = this.#table.range(rowsBelow(`${keyOf(secret)}/`))
    return this.#table.prepare(Array.from(rows, ([row]) => ({ delete: row })))
  }

  readonly #has = (row: string): boolean => this.#table.get(row) !== undefined

  async #filterRoot(walk: Walk, root: CID): Promise<Part | undefined> {
    const { type } = contentOf(unixfsOf(await walk.content.get(root, { signal: walk.signal })))
    return type === 'directory' ? await this.#filter(walk, root, []) : undefined
  }

  /** Undefined if nothing is left out of the directory. */
  async #filter(walk: Walk, directory: CID, names: readonly string[]): Promise<Part | undefined> {
    const { secret, content, signal } = walk
    const key = sha256Text(JSON.stringify([secret, directory.toString(), names]), 'hex')
    if (this.#clean.get(key)) return undefined

    // A small DAG can have any number of paths.
    walk.directoryCount++
    if (walk.directoryCount > limits.walkItemsMax || names.length > limits.pathDepthMax)
      throw new FilesError('DAG_TOO_LARGE', 'the content has too many directories for a ticket')

    const changes = new Map<string, Part | undefined>()
    for await (const { name, cid, type } of listDirectory(content, directory, { signal })) {
      const isDirectory = type === 'directory'

      if (isHiddenPath(name)) {
        if (!walk.mayLeave(rowOf(secret, [...names, name].join('/'), { isDirectory }))) changes.set(name, undefined)
      } else if (isDirectory) {
        const part = await this.#filter(walk, cid, [...names, name])
        if (part) changes.set(name, part)
      }
    }

    if (changes.size > 0) return await changed(walk, directory, changes)
    this.#clean.set(key, true)
    return undefined
  }
}

/** A file that becomes a directory does not open that directory. */
function rowOf(secret: string, path: string, { isDirectory }: { isDirectory: boolean }): string {
  return `${keyOf(secret)}/${sha256Text(JSON.stringify([secret, path.normalize('NFC'), isDirectory]), 'hex')}`
}

/** Undefined among the changes removes an entry. The directory may have been built with any profile. */
async function changed(
  { content, writer, signal }: Blocks,
  directory: CID,
  changes: ReadonlyMap<string, Part | undefined>,
): Promise<Part> {
  const options: Abortable = { signal }
  const block = await content.get(directory, options)

  const links: PackedLink[] = []
  for await (const link of linksIn(content, block, options)) {
    const target = changes.has(link.name) ? changes.get(link.name) : link
    if (target) links.push(packed({ name: link.name, cid: target.cid, tsize: target.tsize }))
  }
  return await putDirectory({ profile: unixfsV1, writer }, links, attributeBytesOf(block))
}

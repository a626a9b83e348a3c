// Compares two trees of files. Links with equal CIDs are skipped without being read, and so are the equal shards of
// large directories. The cost therefore follows the difference, and a reader that fetches gets nothing else. The
// comparison is by CID: the same bytes differ if they were added with another profile, mode or time.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { levelsMax, slotDigits } from '../unixfs/hamt.ts'
import { attributesOf, type UnixfsNode, unixfsOf } from '../unixfs/unixfs.ts'
import { type ContentType, contentOf, linksIn } from './list.ts'

/** Each tree has its own reader, since the two may be in different stores. */
export interface Tree {
  reader: BlockReader
  root: CID
}

export interface TreeEntry extends Link {
  type: ContentType
  /** Bytes of content, as the DAG claims; undefined for directories and nodes that are not UnixFS. */
  sizeBytes: number | undefined
}

/** A path that differs. It has no `before` if it was added, and no `after` if it was deleted. */
export interface TreeChange {
  /** The segments of the path; empty for the root. They are not validated as file names. */
  names: string[]
  before: TreeEntry | undefined
  after: TreeEntry | undefined
}

export interface DiffOptions extends Abortable {
  /** Also yield the directories that differ only in what they contain. */
  withParents?: boolean
}

/** Something of the old tree, and its counterpart in the new one. */
type Pair<T> = [before: T | undefined, after: T | undefined]

/** A link with its decoded target. A raw block is a file whose size is in its link, and is not read. */
interface Opened {
  entry: TreeEntry
  block?: Block
  node?: UnixfsNode
}

type Shard = Extract<UnixfsNode, { type: 'shard' }>

/** Paths that are compared before yielding to the event loop. A few local blocks can expand to any number of them. */
const pathsInTurn = 1_000

/**
 * Yields every path that differs, each directory before its contents. That includes everything inside an added or
 * deleted directory. A directory that is in both trees differs only if its mode or time does. Without `before`, all
 * paths are added. Throws DAG_INVALID, DAG_TOO_LARGE, and what the readers throw.
 */
export async function* diffTrees(
  before: Tree | undefined,
  after: Tree,
  options: DiffOptions = {},
): AsyncGenerator<TreeChange, void> {
  if (before && isSameContent(before.root, after.root)) return

  const comparison = new Comparison([(before ?? after).reader, after.reader], options)
  yield* comparison.changesAt([], await Promise.all([before && openRoot(before, options), openRoot(after, options)]))
}

/** Like `diffTrees`, for the entries of one directory, which it does not read. What is no directory has no entries. */
export async function* diffEntries(
  before: Tree | undefined,
  after: Tree | undefined,
  options: Abortable,
): AsyncGenerator<Pair<Link>, void> {
  const openDirectory = async (tree: Tree | undefined): Promise<Opened | undefined> => {
    if (!tree || tree.root.code === codecs.raw) return undefined

    const root = await openRoot(tree, options)
    return root.entry.type === 'directory' ? root : undefined
  }
  const either = before ?? after
  if (!either) return

  const comparison = new Comparison([either.reader, (after ?? either).reader], options)
  yield* comparison.differingLinks([await openDirectory(before), await openDirectory(after)])
}

/** True also for the two versions of one CID. */
export function isSameContent(a: CID, b: CID): boolean {
  return a.code === b.code && Buffer.compare(a.multihash.bytes, b.multihash.bytes) === 0
}

class Comparison {
  readonly #readers: [before: BlockReader, after: BlockReader]
  readonly #options: DiffOptions
  #pathCount = 0

  constructor(readers: [BlockReader, BlockReader], options: DiffOptions) {
    this.#readers = readers
    this.#options = options
  }

  async *changesAt(names: string[], [before, after]: Pair<Opened>): AsyncGenerator<TreeChange, void> {
    if (++this.#pathCount % pathsInTurn === 0) await new Promise(setImmediate)
    this.#options.signal?.throwIfAborted()
    if (names.length > limits.pathDepthMax)
      throw new FilesError('DAG_INVALID', `the directory has more than ${limits.pathDepthMax} levels`)

    const [oldDirectory, newDirectory] = [before, after].map((one) =>
      one?.entry.type === 'directory' ? one : undefined,
    )
    const isOnlyParent = oldDirectory && newDirectory && haveSameAttributes(oldDirectory.block!, newDirectory.block!)
    if (!isOnlyParent || this.#options.withParents) yield { names, before: before?.entry, after: after?.entry }
    if (!oldDirectory && !newDirectory) return

    for await (const pair of this.#opening(this.differingLinks([oldDirectory, newDirectory]))) {
      const { name } = (pair[0] ?? pair[1])!.entry
      yield* this.changesAt([...names, name], pair)
    }
  }

  /** The entries that differ between two directories, or between two shards at `depth` in their directories. */
  async *differingLinks([before, after]: Pair<Opened>, depth = 0): AsyncGenerator<Pair<Link>, void> {
    const oldNode = before?.node
    const newNode = after?.node
    if (oldNode?.type === 'shard' && newNode?.type === 'shard' && oldNode.slotBits === newNode.slotBits)
      return yield* this.#differingSlots(oldNode, newNode, depth)

    // The shapes differ or have no shards, so nothing can be skipped.
    yield* differingByName(before && this.#linksIn(0, before), after && this.#linksIn(1, after))
  }

  /** A name has the same slot in both shards, so each slot is compared by itself. */
  async *#differingSlots(before: Shard, after: Shard, depth: number): AsyncGenerator<Pair<Link>, void> {
    if (depth >= levelsMax(after.slotBits))
      throw new FilesError('DAG_INVALID', 'a sharded directory is nested too deeply')

    const oldSlots = linksBySlot(before)
    const newSlots = linksBySlot(after)
    const slots = new Set([...oldSlots.keys(), ...newSlots.keys()])
    const pairs = Array.from(slots, (slot): Pair<Link> => [oldSlots.get(slot), newSlots.get(slot)])

    // A link without a name leads to another shard. Only those are read here.
    const withShards: Pair<Link>[] = []
    for (const pair of pairs.filter(differs)) {
      if (pair.some((link) => link?.name === '')) withShards.push(pair)
      else yield* differingByName(pair[0] && [pair[0]], pair[1] && [pair[1]])
    }

    for await (const [oldSlot, newSlot] of this.#opening(withShards)) {
      const oldLinks = this.#linksInSlot(0, oldSlot)
      const newLinks = this.#linksInSlot(1, newSlot)
      const areShards = oldSlot?.entry.name === '' && newSlot?.entry.name === ''
      yield* areShards ? this.differingLinks([oldSlot, newSlot], depth + 1) : differingByName(oldLinks, newLinks)
    }
  }

  #linksInSlot(side: 0 | 1, slot: Opened | undefined): Links | undefined {
    if (!slot) return undefined
    if (slot.entry.name !== '') return [slot.entry]

    if (slot.node?.type !== 'shard')
      throw new FilesError('DAG_INVALID', `block ${slot.entry.cid} is not a valid shard of its directory`)
    return this.#linksIn(side, slot)
  }

  #linksIn(side: 0 | 1, { node, block }: Opened): Links {
    return node?.type === 'directory' ? node.links : linksIn(this.#readers[side], block!, this.#options)
  }

  /** Opens several pairs at a time, so that they share a round trip. */
  async *#opening(pairs: Iterable<Pair<Link>> | AsyncIterable<Pair<Link>>): AsyncGenerator<Pair<Opened>, void> {
    const openPair = ([before, after]: Pair<Link>): Promise<Pair<Opened>> =>
      Promise.all([before && this.#open(0, before), after && this.#open(1, after)])

    const batch: Pair<Link>[] = []
    for await (const pair of pairs) {
      batch.push(pair)
      if (batch.length === limits.readAheadBlocks) yield* await Promise.all(batch.splice(0).map(openPair))
    }
    yield* await Promise.all(batch.map(openPair))
  }

  async #open(side: 0 | 1, link: Link): Promise<Opened> {
    if (link.cid.code === codecs.raw) return { entry: { ...link, type: 'file', sizeBytes: link.tsize } }
    return opened(link, await this.#readers[side].get(link.cid, { signal: this.#options.signal }))
  }
}

async function openRoot({ reader, root }: Tree, { signal }: Abortable): Promise<Opened> {
  return opened({ name: '', cid: root, tsize: 0 }, await reader.get(root, { signal }))
}

function opened(link: Link, block: Block): Opened {
  const node = unixfsOf(block)
  return { entry: { ...link, ...contentOf(node) }, block, node }
}

type Links = Iterable<Link> | AsyncIterable<Link>

/** Pairs links by name, and leaves out the equal ones. The old ones are held in memory only if there are new ones. */
async function* differingByName(before: Links | undefined, after: Links | undefined): AsyncGenerator<Pair<Link>, void> {
  const unmatched = new Map<string, Link>()
  for await (const link of before ?? []) {
    if (after) unmatched.set(link.name, link)
    else yield [link, undefined]

    if (unmatched.size > limits.walkItemsMax)
      throw new FilesError('DAG_TOO_LARGE', `a directory has more than ${limits.walkItemsMax} entries to compare`)
  }

  for await (const link of after ?? []) {
    const pair: Pair<Link> = [unmatched.get(link.name), link]
    unmatched.delete(link.name)
    if (differs(pair)) yield pair
  }

  for (const link of unmatched.values()) yield [link, undefined]
}

function differs([before, after]: Pair<Link>): boolean {
  return !before || !after || before.name !== after.name || !isSameContent(before.cid, after.cid)
}

/** The links of a shard, with the digits of the slot removed from their names. */
function linksBySlot({ links, slotBits }: Shard): Map<string, Link> {
  const digits = slotDigits(slotBits)
  const bySlot = new Map(links.map((link) => [link.name.slice(0, digits), { ...link, name: link.name.slice(digits) }]))
  if (bySlot.size < links.length) throw new FilesError('DAG_INVALID', 'a sharded directory has two links in one slot')

  return bySlot
}

function haveSameAttributes(before: Block, after: Block): boolean {
  const oldAttributes = attributesOf(before)
  const newAttributes = attributesOf(after)
  return oldAttributes.mode === newAttributes.mode && oldAttributes.mtimeMs === newAttributes.mtimeMs
}

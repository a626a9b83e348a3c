// A group's manifest: the list of its blocks as a tree of three levels (root, shelves, pages). Every block is linked as
// a raw CID, so a manifest keeps exactly what it lists. Appending rewrites only the last page and shelf, and two
// revisions are compared without reading what they share. docs/internals/formats.md describes the format.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Random } from '../../../base/random.ts'
import { type Block, codecs, keyOfBlock } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Entry } from '../ports.ts'
import { groupLimits } from './limits.ts'
import { emptyRoot, isPlainRootOrPage, NodeWriter, pageIn, type Root, rootIn, shelfIn } from './manifest-nodes.ts'

/**
 * Holders must have the `live` blocks. They keep the others if they have them, but neither fetch nor prove them:
 * `retired` blocks are about to be released, and `missing` blocks are needed but were not found on any machine.
 */
export type Section = 'live' | 'retired' | 'missing'
export const sections: readonly Section[] = ['live', 'retired', 'missing']
export type Contents = Record<Section, readonly Entry[]>

/** True for a root or a page of a plain manifest. A shelf is only a list of links, but leads to pages. */
export function isManifestNode({ bytes }: Block): boolean {
  return isPlainRootOrPage(bytes)
}

export const noContents: Contents = { live: [], retired: [], missing: [] }

/** A manifest and those of its blocks that have to be stored. */
export interface Built {
  root: CID
  blocks: Block[]
}

export function entryOf(block: CID, sizeBytes: number): Entry {
  const isRaw = block.code === codecs.raw && block.version === 1
  const cid = isRaw ? block : CID.createV1(codecs.raw, block.multihash)
  return { cid, sizeBytes }
}

export function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

export function buildManifest(contents: Contents, basis: Uint8Array = emptyRoot.basis, isSealed = false): Built {
  const writer = new NodeWriter({ isSealed })
  const root = { ...emptyRoot, basis }
  for (const name of sections) root[name] = writer.addShelves(contents[name])

  return { root: writer.addRoot(root), blocks: writer.blocks }
}

/** Appends entries. The root is the same as `buildManifest` gives for the old and new entries together. */
export async function appendToManifest(
  reader: BlockReader,
  before: CID | undefined,
  { basis, isSealed = false, ...added }: Partial<Contents> & { basis: Uint8Array; isSealed?: boolean },
  options: Abortable = {},
): Promise<Built> {
  const root = { ...(await readRoot(reader, before, options)), basis }
  const writer = new NodeWriter({ isSealed })

  for (const name of sections) {
    const entries = added[name] ?? []
    if (entries.length === 0) continue

    // Rebuild the last page with the new entries, and the last shelf with its other pages.
    const lastShelf = root[name].at(-1)
    const shelf = lastShelf ? shelfIn(await reader.get(lastShelf, options)) : []
    const lastPage = shelf.at(-1)
    const page = lastPage ? pageIn(await reader.get(lastPage, options)) : []

    const rebuilt = writer.addShelves([...page, ...entries], shelf.slice(0, -1))
    root[name] = [...root[name].slice(0, -1), ...rebuilt]
  }

  return { root: writer.addRoot(root), blocks: writer.blocks }
}

export interface Difference {
  added: Contents
  removed: Contents
  basis: Uint8Array
}

/**
 * The entries added and removed between two revisions. Skips the nodes that they share. Throws PIN_INVALID, and what
 * the reader throws.
 */
export async function compareManifests(
  reader: BlockReader,
  before: CID | undefined,
  after: CID,
  options: Abortable = {},
): Promise<Difference> {
  const oldRoot = await readRoot(reader, before, options)
  const newRoot = await readRoot(reader, after, options)
  const difference = { added: { ...noContents }, removed: { ...noContents }, basis: newRoot.basis }

  const expand = async <T>(links: readonly CID[], decode: (node: Block) => readonly T[]): Promise<T[]> => {
    const items: T[] = []
    for (const batch of chunksOf(links, groupLimits.pagesAtOnce)) {
      const nodes = await Promise.all(batch.map((link) => reader.get(link, options)))
      for (const node of nodes) items.push(...decode(node))
    }
    return items
  }

  // Descend level by level, dropping what both revisions share. The entries that remain are the difference.
  for (const name of sections) {
    const [oldShelves, newShelves] = withoutShared(oldRoot[name], newRoot[name], (link) => link)
    const [oldPages, newPages] = withoutShared(
      await expand(oldShelves, shelfIn),
      await expand(newShelves, shelfIn),
      (link) => link,
    )
    const [removed, added] = withoutShared(
      await expand(oldPages, pageIn),
      await expand(newPages, pageIn),
      (entry) => entry.cid,
    )
    difference.removed[name] = removed
    difference.added[name] = added
  }
  return difference
}

function withoutShared<T>(a: readonly T[], b: readonly T[], cidOf: (item: T) => CID): [readonly T[], readonly T[]] {
  if (a.length === 0 || b.length === 0) return [a, b]

  const without = (items: readonly T[], others: readonly T[]): T[] => {
    const keys = new Set(others.map((item) => keyOfBlock(cidOf(item))))
    return items.filter((item) => !keys.has(keyOfBlock(cidOf(item))))
  }
  return [without(a, b), without(b, a)]
}

/** Throws as `compareManifests` does. */
export async function readManifest(
  reader: BlockReader,
  root: CID,
  options: Abortable = {},
): Promise<Contents & { basis: Uint8Array }> {
  const { added, basis } = await compareManifests(reader, undefined, root, options)
  return { ...added, basis }
}

export async function basisOf(reader: BlockReader, root: CID, options: Abortable = {}): Promise<Uint8Array> {
  return (await readRoot(reader, root, options)).basis
}

/** Returns a random live block, or the last one if `random` is undefined. Without live blocks, returns the root. */
export async function sampleManifest(
  read: (cid: CID) => Promise<Block>,
  root: CID,
  random: Random | undefined,
): Promise<Block> {
  const pick = <T>(items: readonly T[]): T | undefined => {
    const at = random ? Math.floor(random.unit() * items.length) : -1
    return items.at(at)
  }

  const top = await read(root)
  const shelf = pick(rootIn(top).live)
  const page = shelf && pick(shelfIn(await read(shelf)))
  const entry = page && pick(pageIn(await read(page)))
  return entry ? await read(entry.cid) : top
}

async function readRoot(reader: BlockReader, root: CID | undefined, options: Abortable): Promise<Root> {
  return root ? rootIn(await reader.get(root, options)) : emptyRoot
}

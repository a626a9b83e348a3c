// Changes some entries of a UnixFS directory, whether it is one block or sharded. The result is the same as if the
// directory were built from all its entries, with its mode and time.
import type { CID } from 'multiformats/cid'
import { type ChangeHamtDeps, changeHamt, type EntryChanges } from './change-hamt.ts'
import { type PackedLink, packed } from './dag-pb.ts'
import { directoryBlocks } from './directory.ts'
import { attributeBytesOf, type Part, unixfsOf } from './unixfs.ts'

/**
 * Returns the root after the changes. The directory must have been built with the same profile. Undefined if `root` is
 * not a directory, or is sharded and may now fit into one block. Throws what the reader and the writer throw.
 */
export async function changeDirectoryLinks(
  deps: ChangeHamtDeps,
  root: CID,
  changes: EntryChanges,
): Promise<Part | undefined> {
  const block = await deps.reader.get(root)
  const node = unixfsOf(block)
  if (node.type !== 'directory' && node.type !== 'shard') return undefined

  const attributes = attributeBytesOf(block)
  if (node.type === 'shard') return await changeHamt(deps, node, changes, attributes)

  const links = node.links.filter(({ name }) => !changes.has(name)).map(packed)
  for (const link of changes.values()) if (link) links.push(link)
  return await putDirectory(deps, links, attributes)
}

/** Writes a directory with these entries, whose names must be distinct. `attributes` is its encoded mode and time. */
export async function putDirectory(
  { profile, writer }: Omit<ChangeHamtDeps, 'reader'>,
  links: PackedLink[],
  attributes?: Uint8Array,
): Promise<Part> {
  // The generator yields the blocks and then returns the root, which `for … of` would discard.
  const blocks = directoryBlocks(profile, links, attributes)
  let next = blocks.next()
  while (!next.done) {
    await writer.put(next.value)
    next = blocks.next()
  }
  return next.value
}

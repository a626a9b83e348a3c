// Writes the root block of a file, symbolic link or directory again, with another mode, time or kind of CID. The blocks
// below it stay as they are.
import { type Block, codecs } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import { changedAttributeBytes, type KeptAttributes } from '../unixfs/attributes.ts'
import type { ChangeHamtDeps } from '../unixfs/change-hamt.ts'
import { levelBlock } from '../unixfs/hamt.ts'
import type { Profile } from '../unixfs/profiles.ts'
import { attributeBytesOf, directoryBlock, leafBlock, symlinkBlock, unixfsOf } from '../unixfs/unixfs.ts'
import { spliceFile } from './splice-file.ts'
import { entryOf, requireExactNames, type StoredEntry } from './tree-edit.ts'

/** The encoded mode and time of a root, after these changes. */
export function attributesAfter(root: Block, changes: KeptAttributes): Uint8Array {
  const before = root.cid.code === codecs.dagPb ? attributeBytesOf(root) : new Uint8Array(0)
  return changedAttributeBytes(before, changes)
}

/** The caller flushes the writer. Throws NOT_FILE, NAME_INVALID and DAG_INVALID. */
export async function rewriteRoot(deps: ChangeHamtDeps, root: Block, changes: KeptAttributes): Promise<StoredEntry> {
  const node = unixfsOf(root)
  const attributes = attributesAfter(root, changes)

  // A large leaf may have no room left for the attributes.
  const needsInnerNode = node.type === 'file' && (node.links.length > 0 || node.sizeBytes > deps.profile.chunkBytes)
  if (needsInnerNode) return await spliceFile(deps, root, { offset: 0, leaves: [], attributes })

  const block = blockWith(deps.profile, requireExactNames(root), attributes)
  await deps.writer.put(block)
  return entryOf(block)
}

function blockWith(profile: Profile, root: Block, attributes: Uint8Array): Block {
  const node = unixfsOf(root)
  if (node.type === 'file') return leafBlock({ ...profile, rawLeaves: false }, node.data, { more: attributes })
  if (node.type === 'symlink') return symlinkBlock(profile, node.target, attributes)
  if (node.type === 'directory') return directoryBlock(profile, node.links, attributes)
  if (node.type === 'shard' && node.slotBits === profile.shardBits) return levelBlock(profile, node.links, attributes)

  throw new FilesError('NOT_FILE', `${root.cid} is neither a file nor a directory of the usual fan-out`)
}

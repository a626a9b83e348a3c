// Finds the entries of the file tree. Programs recognize its errors by their text, so they have Kubo's words.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { contentOf } from '../../../content/files/read/list.ts'
import { linkNamed } from '../../../content/files/read/resolve.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'

/** The names from the root to an entry; empty for the root. */
export type TreePath = readonly string[]

/** One state of the tree. What a change writes cannot be read before the next change. */
export interface Tree {
  root: CID
  isWritten: boolean
  reader: BlockReader
  writer: { put(block: Block): Promise<void> }
}

/** Returns the new root. It runs again if another member has written first, so its only effect may be new blocks. */
export type Change = (tree: Tree) => Promise<CID>

export interface Lookup {
  /** Undefined if the path does not exist. */
  entry: Block | undefined
  /** The deepest directory on the way that exists; for the root, the root itself. */
  ancestor: Block
  /** The entry's directory exists, and is `ancestor`. */
  hasParent: boolean
}

interface Readable extends Abortable {
  root: CID
  reader: BlockReader
}

/** Throws NOT_DIRECTORY. */
export async function lookUp({ root, reader, signal }: Readable, path: TreePath): Promise<Lookup> {
  let entry = await reader.get(root, { signal })
  let ancestor = entry

  for (const [depth, name] of path.entries()) {
    if (typeOf(entry) !== 'directory')
      throw new FilesError('NOT_DIRECTORY', `cannot access ${path.slice(0, depth + 1).join('/')}: Not a directory`)

    ancestor = entry
    const link = await linkNamed(reader, ancestor, name, { signal })
    if (!link) return { entry: undefined, ancestor, hasParent: depth === path.length - 1 }

    entry = await reader.get(link.cid, { signal })
  }
  return { entry, ancestor, hasParent: true }
}

/** Throws NOT_FOUND_PATH and NOT_DIRECTORY. */
export async function needEntry(tree: Readable, path: TreePath): Promise<Block> {
  const { entry } = await lookUp(tree, path)
  if (!entry) throw doesNotExist()
  return entry
}

export function typeOf(block: Block): ReturnType<typeof contentOf>['type'] {
  // No name begins with a slash, so this prefix saves decoding the links of a directory.
  return contentOf(unixfsOf(block, '/')).type
}

export function textOfPath(path: TreePath): string {
  return `/${path.join('/')}`
}

export function doesNotExist(): FilesError {
  return new FilesError('NOT_FOUND_PATH', 'file does not exist')
}

export function requireFile(entry: Block, path: TreePath): void {
  if (typeOf(entry) !== 'file') throw new FilesError('NOT_FILE', `${textOfPath(path)} was not a file`)
}

// The changes that Kubo's `files/*` calls make to the tree, with Kubo's rules and errors. file-tree.ts commits them.
import type { CID } from 'multiformats/cid'
import { rewriteRoot } from '../../../content/files/edit/rewrite-root.ts'
import { entryOf, type StoredEntry, TreeEdit } from '../../../content/files/edit/tree-edit.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { KeptAttributes } from '../../../content/files/unixfs/attributes.ts'
import { type Profile, unixfsV0 } from '../../../content/files/unixfs/profiles.ts'
import { requirePath } from '../../../content/files/write/names.ts'
import { inlineBytes } from '../../../core/block.ts'
import {
  type Change,
  doesNotExist,
  type Lookup,
  lookUp,
  needEntry,
  type Tree,
  type TreePath,
  textOfPath,
  typeOf,
} from './lookup.ts'

/** The kind of CID that a caller asks for. Without one, a new entry gets that of its directory. */
export type CidFormat = Pick<Profile, 'cidVersion' | 'hashCode'>

export interface Placing {
  /** Missing directories on the way are created. */
  parents: boolean
  format?: CidFormat | undefined
}

/** Kubo's default profile, with the version and the hash function of this CID. */
export function profileOf(cid: CID, format?: CidFormat): Profile {
  // What is inside its CID may not fit there after a change.
  const inherited = { cidVersion: cid.version, ...(!inlineBytes(cid) && { hashCode: cid.multihash.code }) }
  const chosen = format ?? inherited
  return { ...unixfsV0, ...chosen, rawLeaves: chosen.cidVersion === 1 }
}

export function makeDirectory(path: TreePath, placing: Placing): Change {
  return async (tree) => {
    const found = await lookUp(tree, path)
    if (found.entry && placing.parents && typeOf(found.entry) === 'directory') return tree.root
    if (found.entry) throw new FilesError('TARGET_EXISTS', 'file already exists')
    requirePlace(found, path, placing)

    const edit = await editOf(tree, profileOf(found.ancestor.cid, placing.format))
    await edit.makeDirectory(path)
    return await edit.finish()
  }
}

/** `source` is a path in the tree, or content that is completely stored here. `force` replaces a file. */
export function copy(
  source: TreePath | Required<StoredEntry>,
  to: TreePath,
  { force, parents }: { force: boolean; parents: boolean },
): Change {
  return async (tree) => {
    const entry = 'cid' in source ? source : entryOf(await needEntry(tree, source))
    const found = await lookUp(tree, to)
    if (found.entry && (!force || typeOf(found.entry) === 'directory')) throw alreadyThere(to)
    requirePlace(found, to, { parents })

    const edit = await editOf(tree, profileOf(found.ancestor.cid))
    if (found.entry) await edit.delete(to)
    await edit.set(to, entry)
    return await edit.finish()
  }
}

/** A file replaces a file. If `to` is a directory, the entry goes into it. */
export function move(from: TreePath, to: TreePath): Change {
  return async (tree) => {
    if (from.length === 0) throw new FilesError('NAME_INVALID', 'cannot move root')
    const moved = await needEntry(tree, from)
    if (textOfPath(from) === textOfPath(to)) return tree.root

    const { entry } = await lookUp(tree, to)
    const goesInside = entry !== undefined && typeOf(entry) === 'directory'
    const target = goesInside ? [...to, from.at(-1)!] : to

    const found = await lookUp(tree, target)
    if (found.entry && (goesInside || typeOf(moved) === 'directory')) throw alreadyThere(target)
    requirePlace(found, target, { parents: false })

    const edit = await editOf(tree)
    if (found.entry) await edit.delete(target)
    await edit.move(from, target)
    return await edit.finish()
  }
}

/** `force` also removes a directory, and accepts a path that does not exist. */
export function remove(path: TreePath, { recursive, force }: { recursive: boolean; force: boolean }): Change {
  return async (tree) => {
    if (path.length === 0) throw new FilesError('NAME_INVALID', 'cannot delete root')

    // With `force` the entry itself is not read, so that a damaged one can be removed.
    const isRefused = !force && typeOf(await needEntry(tree, path)) === 'directory' && !recursive
    if (isRefused) throw new FilesError('IS_DIRECTORY', 'path is a directory, use -r to remove directories')

    const edit = await editOf(tree)
    if (!(await edit.has(path))) return tree.root

    await edit.delete(path)
    return await edit.finish()
  }
}

/** Changes the mode or time of an entry, or the kind of CID of a directory. */
export function rewrite(path: TreePath, { format, ...attributes }: KeptAttributes & Pick<Placing, 'format'>): Change {
  return async (tree) => {
    const entry = await needEntry(tree, path)
    if (format && typeOf(entry) !== 'directory') throw new FilesError('NOT_DIRECTORY', 'can only update directories')

    const rewritten = await rewriteRoot({ ...tree, profile: profileOf(entry.cid, format) }, entry, attributes)
    if (path.length === 0) return rewritten.cid

    const edit = await editOf(tree)
    await edit.replace(path, rewritten)
    return await edit.finish()
  }
}

/** `profile` is for new directories. The others keep their kind of CID. */
export async function editOf({ root, reader, writer }: Tree, profile = unixfsV0): Promise<TreeEdit> {
  return new TreeEdit({ profile, profileOf, reader, writer }, await reader.get(root))
}

/** Throws unless an entry can be created at this path. */
export function requirePlace({ entry, hasParent }: Lookup, path: TreePath, { parents }: Placing): void {
  if (entry) return
  if (!hasParent && !parents) throw doesNotExist()

  requirePath(path.join('/'), 'linux')
  // A URL's bytes that are not UTF-8 arrive as this character, so different names would become one.
  if (path.at(-1)!.includes('\ufffd')) throw new FilesError('NAME_INVALID', 'the name of a file is not valid UTF-8')
}

function alreadyThere(path: TreePath): FilesError {
  const why = `cannot put node in path ${textOfPath(path)}: directory already has entry by that name`
  return new FilesError('TARGET_EXISTS', why)
}

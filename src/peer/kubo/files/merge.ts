// Merges file trees that have no common history, as those of two machines after a `join`. The result has every entry of
// each, and depends only on the trees and their order, so all members compute the same one.
import type { CID } from 'multiformats/cid'
import type { TreeEdit } from '../../../content/files/edit/tree-edit.ts'
import { diffEntries } from '../../../content/files/read/diff.ts'
import type { Link } from '../../../content/files/unixfs/dag-pb.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { nameBeside } from '../../../folders/map/conflict-names.ts'
import { editOf } from './changes.ts'
import { type Tree, type TreePath, typeOf } from './lookup.ts'

/** Returns the root of `tree` with the entries of `other`. The caller flushes the writer. */
export async function mergeTrees(tree: Tree, other: CID): Promise<CID> {
  const edit = await editOf(tree)
  await mergeDirectories({ edit, reader: tree.reader }, [], { ours: tree.root, theirs: other })
  return await edit.finish()
}

async function mergeDirectories(
  { edit, reader }: { edit: TreeEdit; reader: BlockReader },
  path: TreePath,
  { ours, theirs }: { ours: CID; theirs: CID },
): Promise<void> {
  const isDirectory = async ({ cid }: Link): Promise<boolean> =>
    cid.code === codecs.dagPb && typeOf(await reader.get(cid)) === 'directory'
  const renamed: Link[] = []

  for await (const [our, their] of diffEntries({ reader, root: ours }, { reader, root: theirs }, {})) {
    if (!their) continue
    const place = [...path, their.name]

    if (!our) {
      await edit.replace(place, their)
    } else if (!(await isDirectory(their))) {
      renamed.push(their)
    } else if (await isDirectory(our)) {
      await mergeDirectories({ edit, reader }, place, { ours: our.cid, theirs: their.cid })
    } else {
      // A directory keeps its name, because more paths depend on it.
      await edit.replace(place, their)
      renamed.push(our)
    }
  }

  // These come last, so that they take no name that either tree uses.
  for (const link of renamed) await edit.replace(await freePathFor(edit, path, link), link)
}

async function freePathFor(edit: TreeEdit, directory: TreePath, { name }: Link): Promise<TreePath> {
  for (let count = 1; ; count++) {
    const path = [...directory, nameBeside(name, count === 1 ? 'conflict' : `conflict ${count}`)]
    if (!(await edit.has(path))) return path
  }
}

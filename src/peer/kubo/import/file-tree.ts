// Copies what can be copied of a file tree (MFS) that Kubo cannot give whole. `ipfs files cp` links to content without
// fetching it, so such trees are common, and one entry must not keep the user's own files out.
import type { CID } from 'multiformats/cid'
import type { LeftBehind } from '../../../api/kubo-import.ts'
import { TreeEdit } from '../../../content/files/edit/tree-edit.ts'
import { contentOf, linksIn } from '../../../content/files/read/list.ts'
import { unixfsV0, unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { type DagReader, faultOf } from './dag-reader.ts'

interface Omitted {
  path: string[]
  cid: CID
  why: string
}

/** Returns the root of the tree without the entries in `left`. Throws as `DagReader` does if that cannot be made. */
export async function copyFileTree(reader: DagReader, root: CID): Promise<{ root: CID; left: LeftBehind[] }> {
  const block = await reader.get(root)
  const { omitted } = await copyEntries(reader, block, [])

  const tree = new TreeEdit({ profile: root.version === 0 ? unixfsV0 : unixfsV1, reader, writer: reader }, block)
  for (const { path } of omitted) await tree.delete(path)

  const left = omitted.map(({ path, cid, why }) => ({
    kind: 'entry' as const,
    cid: `${cid}`,
    label: `/${path.join('/')}`,
    why,
  }))
  return { root: omitted.length === 0 ? root : await tree.finish(), left }
}

async function copyEntries(
  reader: DagReader,
  directory: Block,
  path: string[],
): Promise<{ omitted: Omitted[]; hasCopied: boolean }> {
  const omitted: Omitted[] = []
  let hasCopied = false

  for await (const { name, cid } of linksIn(reader, directory)) {
    const entryPath = [...path, name]
    const below = await copyEntry(reader, cid, entryPath)

    hasCopied ||= below[0]?.path !== entryPath
    for (const entry of below) omitted.push(entry)
  }

  return { omitted, hasCopied }
}

/** Returns what stays behind. A directory of which nothing can be copied stays behind as one entry. */
async function copyEntry(reader: DagReader, cid: CID, path: string[]): Promise<Omitted[]> {
  try {
    const block = cid.code === codecs.dagPb && path.length < limits.pathDepthMax ? await reader.get(cid) : undefined
    if (!block || contentOf(unixfsOf(block)).type !== 'directory') {
      await reader.readDag(cid)
      return []
    }

    const { omitted, hasCopied } = await copyEntries(reader, block, path)
    return hasCopied || !omitted[0] ? omitted : [{ path, cid, why: omitted[0].why }]
  } catch (error) {
    const fault = faultOf(error)
    if (!fault) throw error

    return [{ path, cid, why: fault.why }]
  }
}

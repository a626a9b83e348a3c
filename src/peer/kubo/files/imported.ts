// Makes the tree that an import has copied from Kubo this peer's file tree, unless programs have written to that.
import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import type { Rpc } from '../rpc.ts'
import type { Change } from './lookup.ts'

/** `root` must be pinned. Returns a note if the file tree does not have it afterwards. */
export async function adoptImportedTree(rpc: Rpc, root: string, signal: AbortSignal): Promise<string[]> {
  const cid = CID.parse(root)
  let obstacle: string | undefined

  const adopt: Change = async (tree) => {
    const wouldOverwrite = tree.isWritten && !tree.root.equals(cid)
    obstacle = wouldOverwrite ? 'programs have written to it' : undefined
    return wouldOverwrite ? tree.root : cid
  }

  try {
    await (await rpc.fileTree()).apply(adopt, { isByKey: false, isImport: true, signal })
  } catch (error) {
    signal.throwIfAborted()
    obstacle = sentenceOf(error)
  }

  if (obstacle === undefined) return []
  return [
    `the file tree here is unchanged: ${obstacle}; 'ipfs files cp /ipfs/${root} /from-kubo' copies Kubo's into it`,
  ]
}

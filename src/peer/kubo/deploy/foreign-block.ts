// The rule for what a deploy key may publish: a DAG of which it has uploaded every block that is not public already.
// Any other block is *foreign*. Those that it has not uploaded are judged one by one, as in
// publishing/unpublished.ts.
import { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../../core/block.ts'
import { visitBlocks } from '../../public/publishing/unpublished.ts'
import type { RpcDeps } from '../deps.ts'
import type { KeyUploads } from './uploads.ts'

interface RuleDeps extends Pick<RpcDeps, 'peer' | 'linksOf' | 'clock' | 'random' | 'publishing'> {
  uploads: Pick<KeyUploads, 'isHere' | 'notElsewhere'>
}

/** It reveals nothing, and a site that is built by edits begins with it. */
const emptyDirectory = keyOfBlock(CID.parse('QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'))

/** Undefined if the key may publish the DAG. */
export async function findForeignBlock(
  deps: RuleDeps,
  { keyId, root }: { keyId: string; root: CID },
  signal: AbortSignal,
): Promise<CID | undefined> {
  const { uploads, publishing } = deps
  if (await publishing.isPublished(root, signal)) return undefined

  const notUploadedHere: CID[] = []
  const note = (cid: CID): undefined => {
    if (!uploads.isHere(keyId, cid) && keyOfBlock(cid) !== emptyDirectory) notUploadedHere.push(cid)
  }
  await visitBlocks({ ...deps, reading: deps.peer.reading }, root, note, signal)
  if (notUploadedHere.length === 0) return undefined

  const notUploaded = await uploads.notElsewhere(keyId, notUploadedHere, signal)
  return await publishing.findUnpublished(notUploaded, signal)
}

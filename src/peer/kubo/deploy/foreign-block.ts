// The rule for what a deploy key may publish: a DAG of which it has uploaded every block that is not public already.
// Any other block is *foreign*. Each block is judged by itself, also below one that passes: bytes that were uploaded or
// published as a file can link to anything under another codec.
import { CID } from 'multiformats/cid'
import { PinsError } from '../../../content/pins/errors.ts'
import { inlineBytes, keyOfBlock } from '../../../core/block.ts'
import { type Visit, type WalkOptions, walkBlocks } from '../../../core/walk.ts'
import type { RpcDeps } from '../deps.ts'
import type { KeyUploads } from './uploads.ts'

type ReadingDeps = Pick<RpcDeps, 'peer' | 'linksOf' | 'clock' | 'random'>

interface RuleDeps extends ReadingDeps, Pick<RpcDeps, 'publishing' | 'needOnline'> {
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
  await visitBlocks(deps, root, note, signal)
  if (notUploadedHere.length === 0) return undefined

  const notUploaded = await uploads.notElsewhere(keyId, notUploadedHere, signal)
  const doubtful = new Map(notUploaded.map((cid) => [keyOfBlock(cid), cid]))

  // What is below a denied node is not public through that publication.
  const { rules } = deps.needOnline().components.takedowns
  const isDenied = (node: CID): boolean => rules.verdictOnBlock(node) === 'denied'
  const clear = (shown: CID): undefined => void doubtful.delete(keyOfBlock(shown))

  // A publication that has one of the blocks usually has the others too, such as the last version of a site.
  for (const [key, cid] of doubtful) {
    const publication = await publishing.publicationWith(cid, signal)
    if (publication) await visitBlocks(deps, publication, clear, signal, { skips: isDenied })

    if (doubtful.has(key)) return cid
  }

  return undefined
}

/**
 * Visits a DAG's blocks, parents first, without reading file data. A block that is inside a link to it is part of its
 * parent, and is left out.
 */
export function visitBlocks(
  { peer, linksOf, clock, random }: ReadingDeps,
  root: CID,
  visit: (cid: CID) => ReturnType<Visit>,
  signal: AbortSignal,
  options: Pick<WalkOptions, 'skips'> = {},
): Promise<void> {
  return peer.reading.run(`/ipfs/${root}`, 'ls', { isByKey: true, signal }, async (content, _resolved, signal) => {
    const readable = {
      has: () => true,
      get: content.get.bind(content),
      isKnownLeaf: (cid: CID) => content.isKnownLeaf?.(cid) === true,
    }
    const visitReadable: Visit = (cid, kind) => {
      if (kind === 'unreadable') throw new PinsError('COPIES_UNAVAILABLE', `the block ${cid} cannot be read`)
      return visit(cid)
    }

    if (inlineBytes(root)) await visit(root)
    await walkBlocks({ readable, linksOf, clock, random }, root, visitReadable, { ...options, signal })
  })
}

// Finds out whether blocks are public already, for content that may link only to those. Each block is judged by itself,
// also below one that passes: bytes that were published as a file can link to anything under another codec.
import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../../core/block.ts'
import type { Visit, WalkOptions } from '../../../core/walk.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { visitAll } from '../../ground/reading/visit-blocks.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'

export interface VisitingDeps extends Pick<OnlineDeps, 'linksOf' | 'clock' | 'random'> {
  reading: Pick<Reading, 'run'>
}

interface UnpublishedDeps extends VisitingDeps {
  needOnline: () => Online
  publicationWith(cid: CID, signal: AbortSignal): Promise<CID | undefined>
}

/** One of the blocks that no publication serves, if there is one. */
export async function findUnpublished(
  deps: UnpublishedDeps,
  blocks: readonly CID[],
  signal: AbortSignal,
): Promise<CID | undefined> {
  const doubtful = new Map(blocks.map((cid) => [keyOfBlock(cid), cid]))

  // What is below a denied node is not public through that publication.
  const { rules } = deps.needOnline().components.takedowns
  const isDenied = (node: CID): boolean => rules.verdictOnBlock(node) === 'denied'
  const clear = (shown: CID): undefined => void doubtful.delete(keyOfBlock(shown))

  // A publication that has one of the blocks usually has the others too, such as the last version of a site.
  for (const [key, cid] of doubtful) {
    const publication = await deps.publicationWith(cid, signal)
    if (publication) await visitBlocks(deps, publication, clear, signal, { skips: isDenied })

    if (doubtful.has(key)) return cid
  }

  return undefined
}

export function visitBlocks(
  { reading, linksOf, clock, random }: VisitingDeps,
  root: CID,
  visit: (cid: CID) => ReturnType<Visit>,
  signal: AbortSignal,
  options: Pick<WalkOptions, 'skips'> = {},
): Promise<void> {
  return reading.run(`/ipfs/${root}`, 'ls', { isByKey: true, signal }, (reader, _resolved, signal) =>
    visitAll({ reader, linksOf, clock, random }, root, visit, { ...options, signal }),
  )
}

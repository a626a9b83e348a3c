// Keeps a link or publication from giving out private blocks that an imported CAR only links to
// (ground/pins/unsent-links.ts). In the open network, clearances do that (node/served/clearances.ts).

import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import { eachOf } from '../../../base/parallel.ts'
import { advise } from '../../../base/suggestions.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { isLeaf, keyOfNode, walkBlocks } from '../../../core/walk.ts'
import type { Unsent, UnsentLinks } from '../../ground/pins/unsent-links.ts'
import { visitAll } from '../../ground/reading/visit-blocks.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'

const targetsAtOnce = 64

export interface ImportedLinksDeps extends Pick<OnlineDeps, 'linksOf' | 'clock' | 'random'> {
  store: BlockStore
  unsentLinks: () => Pick<UnsentLinks, 'read'>
  /** Undefined unless this peer is a running member. */
  cluster: () => Pick<Online['components'], 'records' | 'exchange'> | undefined
  /** One of the blocks that no publication serves, if there is one. */
  findUnpublished(blocks: readonly CID[], signal: AbortSignal): Promise<CID | undefined>
}

interface Outgoing {
  ref: string
  root: CID
  /** The root of the REF. */
  named: CID
  /** What the same people have got already. */
  earlier: CID | undefined
  reader: BlockReader
  /** Reads what is beside `root`, and so need not be fit to leave. */
  content: BlockReader
  signal: AbortSignal
}

/** An edit of an imported directory keeps its links, so such a block counts under whatever parent. Throws REQUEST_INVALID. */
export async function requireNoPrivateLinks(deps: ImportedLinksDeps, outgoing: Outgoing): Promise<void> {
  const { ref, root, named, earlier, signal } = outgoing
  const cluster = deps.cluster()
  if (!cluster || root.equals(earlier)) return

  const { targets, roots, opened } = await deps.unsentLinks().read(cluster.records, { signal })
  if (targets.length === 0) return

  // A request has chosen its root itself, unless it may have it from the header of a CAR.
  const isFromHeader = roots.some((cid) => keyOfBlock(cid) === keyOfBlock(named))
  const isChosen = (cid: CID): boolean => !isFromHeader && keyOfNode(cid) === keyOfNode(named)

  const suspects = await withEntries(
    { ...deps, exchange: cluster.exchange },
    { targets, opened },
    { ...outgoing, isChosen },
  )
  const unsent = (await blocksOf(deps, [root], outgoing))
    .values()
    .filter((cid) => suspects.has(keyOfBlock(cid)) && !isChosen(cid))

  const linked = await blocksOf(deps, unsent, outgoing)
  if (earlier && linked.size > 0)
    for (const key of (await blocksOf(deps, [earlier], outgoing)).keys()) linked.delete(key)

  const block = await deps.findUnpublished([...linked.values()], signal)
  if (block) throw new OnlyLinkedError(ref, block)
}

/** Its message names a private block, and so is not for a link's visitors. */
export class OnlyLinkedError extends NodeError {
  constructor(ref: string, block: CID) {
    super(
      'REQUEST_INVALID',
      advise`'${ref}' contains ${block}, which is not public, and which an imported CAR only links to, so it was not given out; ${option('linked')} gives that out too`,
    )
  }
}

/** By `keyOfBlock`, parents first. */
async function blocksOf(
  deps: ImportedLinksDeps,
  roots: Iterable<CID>,
  { reader, signal }: Outgoing,
): Promise<Map<string, CID>> {
  const blocks = new Map<string, CID>()
  const note = (cid: CID): undefined => void blocks.set(keyOfBlock(cid), cid)

  for (const root of roots) await visitAll({ ...deps, reader }, root, note, { signal })
  return blocks
}

/**
 * An edit inside a directory that was not sent replaces it, and keeps its entries. Most targets of a partial CAR exist
 * nowhere, so a node is fetched only if a member has it. Otherwise the note of that edit stands in for it.
 */
async function withEntries(
  deps: ImportedLinksDeps & Pick<Online['components'], 'exchange'>,
  { targets, opened }: Omit<Unsent, 'roots'>,
  { isChosen, content, signal }: Outgoing & { isChosen(node: CID): boolean },
): Promise<Set<string>> {
  const { store, exchange } = deps
  const suspects = new Set(targets.map(keyOfBlock))
  const walked = new Set<string>()
  const toWalk = [...targets]

  const note = (cid: CID): undefined => {
    if (!walked.has(keyOfNode(cid))) for (const link of opened.get(keyOfNode(cid)) ?? []) toWalk.push(link)
    suspects.add(keyOfBlock(cid))
    walked.add(keyOfNode(cid))
  }
  const skips = (node: CID): boolean => walked.has(keyOfNode(node)) || isChosen(node)
  const get: BlockReader['get'] = async (node, options) => {
    const isElsewhere = !store.has(node) && !(await exchange.askConnected(node, options).next()).done
    return await (isElsewhere ? content : store).get(node, options)
  }

  const walking = { ...deps, readable: { has: () => true, get, isKnownLeaf: (cid: CID) => isLeaf(store, cid) } }
  while (toWalk.length > 0)
    await eachOf(toWalk.splice(0), targetsAtOnce, (target) => walkBlocks(walking, target, note, { skips, signal }))
  return suspects
}

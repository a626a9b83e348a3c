// Keeps an automatic replacement from taking away a *named part*: content below the old root that the successor lacks,
// and to which a name of any kind points by the part's own CID. Every replacement must ask here before it ends a pin.
import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../../../base/abort.ts'
import { Breaks } from '../../../../base/breaks.ts'
import { chunksOf } from '../../../../base/parallel.ts'
import { linksOf } from '../../../../content/files/unixfs/links.ts'
import { type Block, isPrivateBlock } from '../../../../core/block.ts'
import { requireConclusive } from '../../../../core/inconclusive.ts'
import { isLeaf, keyOfNode } from '../../../../core/walk.ts'
import { lookupsMax, type NamedContent, namedContentIfFew, nameLookup } from '../../../node/named-content.ts'
import { operationTimes } from '../../limits.ts'
import { contentOf } from '../../reading/content.ts'
import { clusterPins } from '../pinning-deps.ts'
import { droppedBlocks } from './dropped-blocks.ts'
import type { Obstacle } from './retries.ts'
import { decide, type SuccessorDeps, statusIfPinned } from './successor.ts'

/** Among many names, this many blocks are looked up one by one, so that a small change lists no names. */
const singleLookupsMax = 16

export interface Replacing extends Abortable {
  old: CID
  /** It must be pinned. */
  successor: CID | undefined
  /** The old pin's publication ends with it, which a pin of the part does not make up for. */
  endsPublication?: boolean | undefined
  /** Pins a part, so that the old pin need not wait for its name. */
  keepPart?: ((part: CID) => Promise<void>) | undefined
}

/** Throws QUORUM_UNAVAILABLE, and what a fetch throws, if there may be a named part. */
export async function namedPartInTheWay(deps: SuccessorDeps, replacing: Replacing): Promise<Obstacle | undefined> {
  const { endsPublication, keepPart, signal } = replacing
  let obstacle: Obstacle | undefined

  for (const { name, cid } of await namedParts(deps, replacing)) {
    if (keepPart && !(await statusIfPinned(deps, cid, { signal }))) await keepPart(cid)

    const isKept = !endsPublication && (await hasOwnCopies(deps, cid, replacing))
    if (!isKept) obstacle ??= `the name '${name}' points to a part of it`
  }
  return obstacle
}

async function hasOwnCopies(deps: SuccessorDeps, part: CID, { old: root, signal }: Replacing): Promise<boolean> {
  const successor = await statusIfPinned(deps, part, { signal })
  const old = successor && (await statusIfPinned(deps, root, { signal }))
  if (!successor || !old) return successor !== undefined

  const caller = { isOffloaded: false, isByKey: false }
  return decide(deps, { ...caller, old, successor, isContained: false, skipsTrash: true }) !== 'wait'
}

async function namedParts(deps: SuccessorDeps, replacing: Replacing): Promise<NamedContent[]> {
  const { old, successor, signal } = replacing
  if (isLeaf(deps.readable, old)) return []

  const roots = [old, successor ?? old].map(keyOfNode)
  const isPart = (cid: CID): boolean => !roots.includes(keyOfNode(cid))

  const { components } = deps.needOnline()
  const few = (await namedContentIfFew(components, { signal }))?.filter(({ cid }) => isPart(cid))
  if (few?.length === 0) return []

  const dropped = (await readDropped(deps, replacing, few)).filter(isPart)
  if (few) {
    const keys = new Set(dropped.map(keyOfNode))
    return few.filter(({ cid }) => keys.has(keyOfNode(cid)))
  }

  const lookUp = nameLookup(components)
  const found: NamedContent[] = []
  for (const cids of dropped.length > singleLookupsMax ? [dropped] : chunksOf(dropped, lookupsMax)) {
    const namesAt = requireConclusive(await lookUp(cids, { signal }))
    for (const cid of cids) found.push(...namesAt(cid).map((name) => ({ name, cid })))
  }
  return found
}

/** A member fetches the nodes that it lacks, unless all of `named` has pins of its own. */
async function readDropped(
  deps: SuccessorDeps,
  { old, successor, signal }: Replacing,
  named: readonly NamedContent[] | undefined,
): Promise<CID[]> {
  const { readable, clock } = deps
  using lease = readable.lease('replace a pin')
  await using content = contentOf({ store: readable, online: deps.needOnline() }, { root: old, lease, signal })

  const isFetchNeeded = async (): Promise<boolean> => {
    const pins = clusterPins(deps.pinning())
    if (!pins || !named) return pins !== undefined

    const cids = [...new Map(named.map(({ cid }) => [keyOfNode(cid), cid])).values()]
    return (await pins.statuses(cids, { signal })).length < cids.length
  }
  let fetches: boolean | undefined

  const read = async (cid: CID): Promise<Block | undefined> => {
    if (readable.has(cid)) return await readable.get(cid, { signal })

    fetches ??= await isFetchNeeded()
    if (!fetches) return undefined

    const fetch = (signal: AbortSignal): Promise<Block> => content.get(cid, { signal })
    return await withDeadline(clock, operationTimes.replaceWaitMs, 'searching it for named parts', fetch, { signal })
  }

  const breaks = new Breaks(clock)
  const linksAt = async (cid: CID): Promise<CID[]> => {
    await breaks.due({ signal })
    const block = isLeaf(readable, cid) || isPrivateBlock(cid) ? undefined : await read(cid)
    return block ? linksIfValid(block) : []
  }
  return await droppedBlocks(linksAt, { old, successor })
}

function linksIfValid(block: Block): CID[] {
  try {
    return linksOf(block)
  } catch {
    // A pin keeps nothing below a block that cannot be decoded.
    return []
  }
}

// Fetching the part of another machine's map that is not here, a level at a time. What is here is not read: it came with all that is
// below it, and the few times that it did not, whoever joins the two fetches the rest.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import type { Block } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../core/ports.ts'
import { Seen } from '../../content/files/read/dag.ts'
import { invalid } from '../errors.ts'
import { below, type Nodes } from './nodes.ts'
import type { Directory, Node, State } from './types.ts'

/** A block of a map, with the digits that lead to it. */
interface Place {
  cid: CID
  at: string
}

interface FetchMapDeps {
  reader: Required<Pick<BlockReader, 'bringAll'>>
  store: Pick<BlockStore, 'has'>
  nodes: Pick<Nodes, 'learn'>
}

/** Throws FOLDER_INVALID, and what the reader throws. The reader puts into the store what it brings. */
export async function fetchMap(
  { reader, store, nodes }: FetchMapDeps,
  top: Directory | undefined,
  { signal }: Abortable = {},
): Promise<void> {
  // What comes is in the store only after a while, and others may have put one block at more places than anybody can read.
  const seen = new Seen()
  /** By the hash of each block that is awaited, the digits that lead to it. */
  const awaited = new Map<string, string>()
  let failure: unknown
  const toFetch = (places: Place[]) => {
    const missing = places.filter(({ cid }) => !store.has(cid) && seen.add(cid))
    if (awaited.size + missing.length > limits.walkItemsMax)
      throw invalid('more directories side by side than can be read')
    for (const { cid, at } of missing) awaited.set(textOf(cid.multihash.bytes), at)
    return missing.map(({ cid }) => cid)
  }
  const linksOf = (block: Block) => {
    const hash = textOf(block.cid.multihash.bytes)
    const at = awaited.get(hash)
    awaited.delete(hash)
    try {
      return failure || at === undefined ? [] : toFetch(placesIn(nodes.learn(block, at), at))
    } catch (error) {
      // Thrown from here it would end the fetching of files too.
      failure = error
      return []
    }
  }
  await reader.bringAll(toFetch(top ? [{ cid: top.names, at: '' }] : []), { signal, linksOf })
  if (failure) throw failure
}

export async function fetchTrees(deps: FetchMapDeps, { top, bucket }: State, options: Abortable): Promise<void> {
  await fetchMap(deps, top, options)
  if (bucket) await fetchMap(deps, bucket, options)
}

function placesIn({ rows = [], parts = [] }: Node, at: string): Place[] {
  const directories = rows.flatMap(([, row]) => (row.below ? [{ cid: row.below.names, at: '' }] : []))
  const rest = parts.flatMap((part, digit) => (part ? [{ cid: part.cid, at: below(at, digit) }] : []))
  return [...directories, ...rest]
}

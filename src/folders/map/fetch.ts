// Fetches the missing part of another machine's map (a folder's tree of names), one level at a time. A node that is
// already stored is not read, because it normally arrived with everything below it. In the rare case that it did not,
// the rest is fetched when the two states are merged.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { Seen } from '../../content/files/read/dag.ts'
import type { Block } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../core/ports.ts'
import { invalid } from '../errors.ts'
import { below, type Nodes } from './nodes.ts'
import type { Directory, Node, State } from './types.ts'

/** A node of a map, with the hash prefix of its position in the tree. */
interface Place {
  cid: CID
  at: string
}

interface FetchMapDeps {
  reader: Required<Pick<BlockReader, 'fetchAll'>>
  store: Pick<BlockStore, 'has'>
  nodes: Pick<Nodes, 'decodeAndCache'>
}

/**
 * Fetches the missing nodes below `top`. The reader must store the blocks that it fetches. Throws FOLDER_INVALID, and
 * the reader's errors.
 */
export async function fetchMap(
  { reader, store, nodes }: FetchMapDeps,
  top: Directory | undefined,
  { signal }: Abortable = {},
): Promise<void> {
  const requests = new NodeRequests({ store, nodes })
  const roots = top ? [{ cid: top.names, at: '' }] : []

  await reader.fetchAll(requests.addMissing(roots), { signal, linksOf: (block) => requests.receive(block) })
  if (requests.failure) throw requests.failure
}

/** The nodes that one fetch has requested. The reader passes each block to `receive`, and fetches what that returns. */
class NodeRequests {
  /** The first error. It is not thrown at once, since an exception in the reader would also abort fetching files. */
  failure: unknown
  readonly #deps: Pick<FetchMapDeps, 'store' | 'nodes'>
  /**
   * Each block is requested only once: fetched blocks reach the store with a delay, and a malicious map may link one
   * block from countless places.
   */
  readonly #seen = new Seen()
  /** The hash prefix of each node that has not arrived yet, by the hash of its block. */
  readonly #prefixByRequest = new Map<string, string>()

  constructor(deps: Pick<FetchMapDeps, 'store' | 'nodes'>) {
    this.#deps = deps
  }

  /** Returns the CIDs of the nodes that are neither stored nor requested yet, and records them as requested. */
  addMissing(places: Place[]): CID[] {
    // `add` is false for a block that was requested before.
    const missing = places.filter(({ cid }) => !this.#deps.store.has(cid) && this.#seen.add(cid))
    if (this.#prefixByRequest.size + missing.length > limits.walkItemsMax)
      throw invalid(
        `more than ${limits.walkItemsMax} blocks of the folder's file list would have to be fetched at once`,
      )

    for (const { cid, at } of missing) this.#prefixByRequest.set(textOf(cid.multihash.bytes), at)
    return missing.map(({ cid }) => cid)
  }

  /** Decodes a fetched node, and returns the missing nodes that it links to. */
  receive(block: Block): CID[] {
    const hash = textOf(block.cid.multihash.bytes)
    const at = this.#prefixByRequest.get(hash)
    this.#prefixByRequest.delete(hash)
    if (this.failure || at === undefined) return []

    try {
      const node = this.#deps.nodes.decodeAndCache(block, at)
      return this.addMissing(placesIn(node, at))
    } catch (error) {
      this.failure = error
      return []
    }
  }
}

export async function fetchTrees(deps: FetchMapDeps, { top, bucket }: State, options: Abortable): Promise<void> {
  await fetchMap(deps, top, options)
  if (bucket) await fetchMap(deps, bucket, options)
}

/** The nodes that a node links to: the roots of its subdirectories, and its own children. */
function placesIn({ rows = [], parts = [] }: Node, at: string): Place[] {
  const places: Place[] = []
  for (const [, row] of rows) {
    if (row.below) places.push({ cid: row.below.names, at: '' })
  }
  for (const [digit, part] of parts.entries()) {
    if (part) places.push({ cid: part.cid, at: below(at, digit) })
  }
  return places
}

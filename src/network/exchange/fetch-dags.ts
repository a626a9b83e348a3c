// Walks DAGs while their blocks arrive. Local blocks are read from the store, and the rest are requested as far ahead
// as the known links allow. The session decides which peer to ask.
import type { CID } from 'multiformats/cid'
import { type Block, codecs, isSealed, requireKnownHash } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, BlockWriter, DagOptions, LinksOf } from '../../core/ports.ts'
import type { Awaiting, Listener } from './arrivals.ts'
import { Frontier } from './frontier.ts'
import { exchangeLimits } from './limits.ts'
import { readLocalBlock } from './local.ts'
import type { FetchTally } from './tally.ts'

export interface DagsDeps {
  store: BlockStore
  writer: BlockWriter
  linksOf: LinksOf
  tally: FetchTally
  want(cid: CID, onArrival: Listener, how: Awaiting): void
  /** Waits for `promise`, but rejects if the fetch fails first. */
  until(promise: Promise<void>): Promise<void>
}

/** Fetches the missing blocks below `roots`. Errors of the store and of `until` propagate. */
export async function fetchDags(deps: DagsDeps, roots: readonly CID[], options: DagOptions): Promise<void> {
  const { store, writer, tally } = deps
  const { signal, rereads = false, isKept = true, linksOf = deps.linksOf, onLeaf, shortcuts } = options
  // A single block is not worth remembering.
  const rawRoots = new Set(shortcuts && roots.filter(({ code }) => code === codecs.raw))
  const frontier = new Frontier(roots, { linksOf })
  let open = 0
  let active = 0
  let moved = Promise.withResolvers<void>()
  const take = (cid: CID, block: Block) => {
    if (cid.code === codecs.raw) return onLeaf?.(cid, block)
    if (roots.length === 1 && cid === roots[0]) tally.begin(block)
    frontier.expand(block.lasting())
  }
  const want = (cid: CID) => {
    let state: 'active' | 'unavailable' | 'over' = 'active'
    const end = (block?: Block) => {
      if (state === 'over') return
      if (state === 'active') active--
      state = 'over'
      open--
      if (block) take(cid, block)
      if (open === 0 || cid.code !== codecs.raw || active === limits.fetchFrontierMax / 2) moved.resolve()
    }
    // Keep waiting for an unavailable block, but stop counting it as active, so that the rest of the DAG can be
    // fetched. At most `unavailableMax` blocks are treated this way.
    const setAside = () => {
      if (state !== 'active' || open - active >= exchangeLimits.unavailableMax) return
      state = 'unavailable'
      if (--active === limits.fetchFrontierMax / 2) moved.resolve()
    }
    open++
    active++
    deps.want(cid, end, { isKept, onLacking: options.skipsLacking ? end : setAside })
  }
  const isCopied = (cid: CID) => options.copiesReferences === true && store.isReference?.(cid) === true
  const readHere = async (cid: CID) => {
    const block = await readLocalBlock(deps, cid, signal, { isPassing: true, isKept, isCopied: isCopied(cid) })
    if (block) take(cid, block)
    block?.memory?.release()
    return block !== undefined
  }
  for (;;) {
    while (active < limits.fetchFrontierMax) {
      signal?.throwIfAborted()
      const cid = frontier.next()
      if (!cid) break
      requireKnownHash(cid)
      if (!rawRoots.has(cid) && shortcuts?.skips(cid)) continue
      const isListed = isKept && !isCopied(cid) && writer.touch(cid)
      const needsBytes = cid.code !== codecs.raw || rereads || onLeaf !== undefined
      const isDerived = isListed && rereads && !onLeaf && isSealed(cid) && (await store.canDerive?.(cid)) === true
      if ((isListed && !needsBytes) || isDerived || ((isListed || store.has(cid)) && (await readHere(cid))))
        tally.foundLocally(store.sizeOf(cid) ?? 0)
      else want(cid)
    }
    if (open === 0) break
    await deps.until(moved.promise)
    moved = Promise.withResolvers<void>()
  }
  if (isKept) await writer.flush({ signal })
  shortcuts?.done(roots)
}

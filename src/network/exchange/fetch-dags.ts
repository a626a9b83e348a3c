// Walks DAGs while their blocks arrive. Local blocks are read from the store, and the rest are requested as far ahead
// as the known links allow. The session decides which peer to ask.
import type { CID } from 'multiformats/cid'
import { type Block, codecs, isSealed, requireKnownHash } from '../../core/block.ts'
import type { BlockStore, BlockWriter, DagOptions, LinksOf } from '../../core/ports.ts'
import { isLeaf } from '../../core/walk.ts'
import type { Awaiting, Listener } from './arrivals.ts'
import { DagRequests } from './dag-requests.ts'
import { Frontier } from './frontier.ts'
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
  const { signal, isKept = true, shortcuts } = options
  const walk = new FetchWalk(deps, roots, options)

  for (;;) {
    while (walk.requests.hasRoom) {
      signal?.throwIfAborted()
      const cid = walk.frontier.next()
      if (!cid) break
      requireKnownHash(cid)
      if (walk.isKnownComplete(cid)) continue

      let isLocal: boolean
      switch (walk.stepFor(cid)) {
        case 'nothing':
          isLocal = true
          break
        case 'read':
          isLocal = await walk.readLocal(cid)
          break
        case 'derive or read':
          isLocal = (await store.canDerive?.(cid)) === true || (await walk.readLocal(cid))
          break
        case 'request':
          isLocal = false
      }

      if (isLocal) tally.foundLocally(store.sizeOf(cid) ?? 0)
      else walk.request(cid)
    }

    if (walk.requests.isIdle) break
    await deps.until(walk.requests.canContinue)
    walk.requests.resetWait()
  }

  if (isKept) await writer.flush({ signal })
  shortcuts?.done(roots)
}

/**
 * What a block needs. `nothing`: it is stored, and nobody needs its bytes. `read`: it is read from the store, and
 * requested if that fails. `derive or read`: the same, but an encrypted block that the store can derive again needs no
 * reread. `request`: it is not stored.
 */
type BlockStep = 'nothing' | 'read' | 'derive or read' | 'request'

/** The state of one `fetchDags`: the links that are known, and the blocks that are requested. */
class FetchWalk {
  readonly frontier: Frontier
  readonly requests = new DagRequests()
  readonly #deps: DagsDeps
  readonly #roots: readonly CID[]
  readonly #options: DagOptions
  readonly #isKept: boolean
  readonly #rawRoots: Set<CID>

  constructor(deps: DagsDeps, roots: readonly CID[], options: DagOptions) {
    this.#deps = deps
    this.#roots = roots
    this.#options = options
    this.#isKept = options.isKept ?? true
    const rawRoots = options.shortcuts ? roots.filter(({ code }) => code === codecs.raw) : []
    this.#rawRoots = new Set(rawRoots)
    this.frontier = new Frontier(roots, { linksOf: options.linksOf ?? deps.linksOf })
  }

  /** `shortcuts` remembers DAGs that are complete. A root that is a single raw block is not worth looking up there. */
  isKnownComplete(cid: CID): boolean {
    if (this.#rawRoots.has(cid)) return false
    return this.#options.shortcuts?.skips(cid, this.frontier.depth) ?? false
  }

  /** Decides what a block needs. If it is stored and is to be kept, also protects it from garbage collection. */
  stepFor(cid: CID): BlockStep {
    const { store, writer } = this.#deps
    const { rereads, isVerified, onLeaf, linksOf } = this.#options

    // `touch` returns whether the block is stored, and if so adds it to the writer's lease.
    const mayLease = this.#isKept && !this.isCopied(cid)
    const isLeased = mayLease && writer.touch(cid)
    if (!isLeased) return store.has(cid) ? 'read' : 'request'

    // A stored block is read only if the caller wants its bytes, wants it verified, or its links are needed.
    if (onLeaf) return 'read'
    if (rereads && !isVerified?.(cid)) return isSealed(cid) ? 'derive or read' : 'read'

    // A caller's own `linksOf` also inspects dag-cbor values, to decode or to refuse them.
    if (linksOf && cid.code === codecs.dagCbor) return 'read'
    return isLeaf(store, cid) ? 'nothing' : 'read'
  }

  /** True if the block is stored as a reference to a user's file, and this fetch must copy it into the store. */
  isCopied(cid: CID): boolean {
    return this.#options.copiesReferences === true && this.#deps.store.isReference?.(cid) === true
  }

  /** Reads a block from the store and visits it; false if it cannot be read. */
  async readLocal(cid: CID): Promise<boolean> {
    // With `isPassing` the store may lend its buffer, which is released below.
    const how = { isPassing: true, isKept: this.#isKept, isCopied: this.isCopied(cid) }
    const block = await readLocalBlock(this.#deps, cid, this.#options.signal, how)
    if (!block) return false

    this.#visit(cid, block)
    block.memory?.release()
    return true
  }

  request(cid: CID): void {
    const request = this.requests.open()

    const end = (block?: Block) => {
      if (request.state === 'ended') return
      this.requests.end(request)

      if (block) this.#visit(cid, block)
      this.requests.wakeIfUseful({ mayHaveNewLinks: cid.code !== codecs.raw })
    }

    // If no peer has the block, either give it up or keep waiting for it on the side.
    const onLacking = this.#options.skipsLacking ? end : () => this.requests.setAside(request)
    this.#deps.want(cid, end, { isKept: this.#isKept, onLacking, onWithheld: end })
  }

  #visit(cid: CID, block: Block): void {
    if (cid.code === codecs.raw) {
      this.#options.onLeaf?.(cid, block)
      return
    }

    // The root of a single DAG states its total size, which the progress report needs.
    const isOnlyRoot = this.#roots.length === 1 && cid === this.#roots[0]
    if (isOnlyRoot) {
      const { tally, writer } = this.#deps
      tally.begin(block)
      writer.expect?.(() => tally.leftBytes)
    }

    // `lasting` copies the bytes if they are in a borrowed buffer.
    this.frontier.expand(block.lasting())
  }
}

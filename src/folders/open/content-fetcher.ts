// Fetches a folder's content from the machines that may have it. Requests share one session, which opens with the first
// and closes after an idle period.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { type Block, codecs } from '../../core/block.ts'
import type { PeerInfo } from '../../core/peer.ts'
import type { BlockReader, BlockStore, DagOptions, Fetcher, FetchSession, Lease, Using } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'

export interface ContentFetcherDeps {
  store: BlockStore & { readonly readable?: BlockStore }
  fetcher: Fetcher
  sources: () => PeerInfo[]
  clock: Clock
}

interface SharedSession {
  session: FetchSession
  lease: Lease
  users: number
}

export class ContentFetcher implements BlockReader {
  readonly #deps: ContentFetcherDeps
  #shared: SharedSession | undefined
  #cancelClose: (() => void) | undefined

  constructor(deps: ContentFetcherDeps) {
    this.#deps = deps
  }

  /** One block, from the store or from other machines. Throws what fetching throws. */
  async get(cid: CID, options: Abortable = {}): Promise<Block> {
    const local = await this.#readLocal(cid, options)
    return local ?? (await this.#withSession(cid, (session) => session.get(cid, options)))
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#deps.store.isKnownLeaf?.(cid) === true
  }

  async use(cid: CID, work: (block: Block) => Promise<void>, options: Using = {}): Promise<void> {
    const local = await this.#readLocal(cid, options)
    if (local) return await work(local)

    await this.#withSession(cid, async (session) => {
      if (session.use) await session.use(cid, work, options)
      else await work(await session.get(cid, options))
    })
  }

  /** Reads a block locally. Undefined if it is missing, is corrupt, or refers to a file that has changed. */
  async #readLocal(cid: CID, { signal }: Abortable): Promise<Block | undefined> {
    const { readable = this.#deps.store } = this.#deps.store
    if (!readable.has(cid)) return undefined

    return await readable.get(cid, { signal }).catch(() => {
      signal?.throwIfAborted()
      return undefined
    })
  }

  /** Fetches all blocks of the content into the store. Throws what fetching throws. */
  async fetchDag(cid: CID, options: Abortable = {}): Promise<void> {
    await this.fetchAll([cid], options)
  }

  /** True if some blocks may need fetching. False only for a raw block that is stored as a copy, not as a reference. */
  mayLack(cid: CID): boolean {
    const { store } = this.#deps
    return cid.code !== codecs.raw || !store.has(cid) || store.isReference?.(cid) === true
  }

  /** Fetches several contents in one batch, which fails if any is unavailable. */
  async fetchAll(all: readonly CID[], options: DagOptions = {}): Promise<void> {
    const cids = all.filter((cid) => this.mayLack(cid))
    if (cids.length === 0) return

    const copiesReferences = options.isKept !== false
    await this.#withSession(cids[0]!, (session) => session.fetchAll(cids, { ...options, copiesReferences }))
  }

  async #withSession<T>(cid: CID, work: (session: FetchSession) => Promise<T>): Promise<T> {
    this.#cancelClose?.()
    const shared = this.#shared ?? this.#begin(cid)
    this.#shared = shared
    shared.users++

    try {
      return await work(shared.session)
    } catch (error) {
      // Stop sharing this session: once it has failed, it would fail all later requests too.
      if (this.#shared === shared) this.#shared = undefined
      throw error
    } finally {
      shared.users--
      // The last user closes the session: after the idle period if it is still shared, otherwise at once.
      if (shared.users === 0) {
        const isShared = this.#shared === shared
        if (isShared) this.#cancelClose = this.#deps.clock.timer(folderLimits.sessionMs, () => void this.close())
        else await end(shared)
      }
    }
  }

  async close(): Promise<void> {
    this.#cancelClose?.()
    const shared = this.#shared
    this.#shared = undefined
    if (shared?.users === 0) await end(shared)
  }

  #begin(cid: CID): SharedSession {
    const { store, fetcher, sources } = this.#deps
    const lease = store.lease('content of a folder')
    return { session: fetcher.session(cid, lease, { hints: sources() }), lease, users: 0 }
  }
}

async function end({ session, lease }: SharedSession): Promise<void> {
  await session[Symbol.asyncDispose]()
  lease[Symbol.dispose]()
}

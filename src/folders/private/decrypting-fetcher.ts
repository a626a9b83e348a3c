// Fetches the blocks of a private folder by their plaintext CIDs, without sending those CIDs. Each block is looked up
// in the folder's index, requested by its sealed name (the CID of its ciphertext), verified, decrypted and verified
// again. Blocks that are kept go into the folder's `HiddenStore`.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Pool } from '../../content/pins/pool.ts'
import { type Block, requireKnownHash } from '../../core/block.ts'
import type {
  BlockStore,
  BlockWriter,
  DagOptions,
  Fetcher,
  FetchOptions,
  FetchReport,
  FetchSession,
  Lease,
  LinksOf,
  Using,
} from '../../core/ports.ts'
import { sealedCid } from '../../core/sealed.ts'
import type { Awaiting, Listener } from '../../network/exchange/arrivals.ts'
import { discardingWriter, type Exchange } from '../../network/exchange/exchange.ts'
import { fetchDags } from '../../network/exchange/fetch-dags.ts'
import type { Session } from '../../network/exchange/fetch-session.ts'
import { readLocalBlock } from '../../network/exchange/local.ts'
import { FetchTally } from '../../network/exchange/tally.ts'
import type { FolderSealing } from './folder-sealing.ts'
import { SealedRequests, unavailable } from './sealed-requests.ts'

interface FetcherDeps {
  exchange: Pick<Exchange, 'sessionInto'>
  sealing: FolderSealing
  /** The store with the ciphertext that this machine keeps as a holder. */
  held: BlockStore
  groups: Pool['groups']
  linksOf: LinksOf
}

/** Shared by a fetcher and its sessions, so that `DecryptingFetcher.refuse` reaches them all. */
interface Refusals {
  /** While this is set, every request that needs a sealed block fails with it. */
  refusal: Error | undefined
  readonly sessions: Set<DecryptingSession>
}

export class DecryptingFetcher implements Fetcher {
  readonly #deps: FetcherDeps
  readonly #refusals: Refusals = { refusal: undefined, sessions: new Set() }

  constructor(deps: FetcherDeps) {
    this.#deps = deps
  }

  session(_root: CID, lease: Lease | undefined, options: FetchOptions = {}): FetchSession {
    return new DecryptingSession(this.#deps, this.#refusals, lease, options)
  }

  /**
   * Fails all running and later requests for blocks that are not stored here as plaintext. Undefined allows them again.
   */
  refuse(refusal: Error | undefined): void {
    this.#refusals.refusal = refusal
    if (!refusal) return

    for (const session of this.#refusals.sessions) session.refuse(refusal)
  }
}

class DecryptingSession implements FetchSession {
  readonly #deps: FetcherDeps
  readonly #refusals: Refusals
  readonly #store: BlockStore
  /** Stores the decrypted blocks. */
  readonly #plainWriter: BlockWriter
  /** Fetches the sealed blocks. Its `until` waits for a promise, but rejects if that session fails first. */
  readonly #sealedSession: Session
  readonly #requests: SealedRequests

  constructor(deps: FetcherDeps, refusals: Refusals, lease: Lease | undefined, options: FetchOptions) {
    const { exchange, sealing, groups } = deps
    this.#deps = deps
    this.#refusals = refusals
    this.#store = sealing.store.readable

    const storeWriter = lease ? this.#store.writer(lease) : discardingWriter(this.#store)
    this.#plainWriter = alsoFlushing(storeWriter, sealing)

    // The sealed session hands each fetched block to a writer. This one decrypts the block instead of storing it. The
    // session waits for `put`, so a slow disk slows the network down.
    const decryptingWriter: BlockWriter = {
      ...discardingWriter(this.#store),
      lend: (sizeBytes) => storeWriter.lend?.(sizeBytes),
      put: (block) => this.#requests.onSealedBlock(block),
      flush: () => this.#plainWriter.flush(),
    }

    const hints = options.hints?.length ? options.hints : groups.reachable()
    // A session needs a root. It gets a dummy, since the plaintext root must not be sent.
    this.#sealedSession = exchange.sessionInto(decryptingWriter, sealedCid(new Uint8Array(32)), { ...options, hints })
    this.#requests = new SealedRequests(deps, {
      plainWriter: this.#plainWriter,
      sealedSession: this.#sealedSession,
      refusals,
      signal: options.signal,
    })
    refusals.sessions.add(this)
  }

  /** Ends the transfer, if there is one. */
  refuse(refusal: Error): void {
    if (this.#requests.isEmpty) return

    this.#requests.close()
    this.#sealedSession.abort(refusal)
  }

  report(): FetchReport {
    return this.#sealedSession.report()
  }

  async get(cid: CID, options: Abortable = {}): Promise<Block> {
    let found: Block | undefined
    const keep = async (block: Block): Promise<void> => {
      found = block.lasting()
    }
    await this.use(cid, keep, options)
    return found!
  }

  async use(cid: CID, work: (block: Block) => Promise<void>, options: Using = {}): Promise<void> {
    const { signal, isKept, skipsLacking } = options
    requireKnownHash(cid)
    signal?.throwIfAborted()
    options.onExtraBytes?.(this.#sealedSession.extraBytes)

    const here = await readLocalBlock({ store: this.#store, writer: this.#plainWriter }, cid, signal, { isKept })
    if (here) return await work(here)

    // This settles when `work` has finished with the block, or when the request fails.
    const outcome = Promise.withResolvers<void>()
    const onLacking = skipsLacking ? (): void => outcome.reject(unavailable(cid)) : undefined

    // The block may still arrive after this call was aborted. `work` must not run then.
    let hasReturned = false
    const onArrival = (block: Block): void => {
      if (hasReturned) return

      outcome.resolve(this.#sealedSession.workOn(block, work))
    }

    this.#requests.want(cid, onArrival, { isKept, onLacking }, outcome.reject)
    await this.#sealedSession.until(outcome.promise, signal).finally(() => {
      hasReturned = true
    })
  }

  fetchDag(root: CID, options: DagOptions = {}): Promise<void> {
    return this.fetchAll([root], options)
  }

  async fetchAll(roots: readonly CID[], options: DagOptions = {}): Promise<void> {
    const failed = new AbortController()
    const signal = AbortSignal.any(options.signal ? [failed.signal, options.signal] : [failed.signal])
    // One failed request ends the whole fetch, unless the caller wants missing blocks to be skipped.
    const fail = (error: unknown): void => {
      if (!options.skipsLacking) failed.abort(error)
    }
    const want = (cid: CID, listener: Listener, how: Awaiting): void => this.#requests.want(cid, listener, how, fail)
    const until = (promise: Promise<void>): Promise<void> => this.#sealedSession.until(promise, signal)

    const parts = {
      store: this.#store,
      writer: this.#plainWriter,
      linksOf: this.#deps.linksOf,
      tally: new FetchTally(),
    }
    await fetchDags({ ...parts, want, until }, roots, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#requests.close()
    this.#refusals.sessions.delete(this)
    await this.#sealedSession[Symbol.asyncDispose]()
    await this.#plainWriter[Symbol.asyncDispose]()
  }
}

/** Makes a writer's `flush` also save which plaintext each sealed block stands for. */
function alsoFlushing(writer: BlockWriter, sealing: FolderSealing): BlockWriter {
  const flush: BlockWriter['flush'] = async (options) => {
    await Promise.all([writer.flush(options), sealing.flush()])
  }
  return { ...writer, flush }
}

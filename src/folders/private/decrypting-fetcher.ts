// Fetches the blocks of a private folder by their plaintext CIDs, without sending those CIDs. Each block is looked up
// in the folder's index, requested by its sealed name (the CID of its ciphertext), verified, decrypted and verified
// again. Blocks that are kept go into the folder's `HiddenStore`.
//
// A request passes through `#want`, `#lookUpAndRequest`, `#requestNextName`, `#onSealedBlock` and `#deliver`, or ends
// in `#giveUp`.
import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../base/abort.ts'
import { missingBlock } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Pool } from '../../content/pins/pool.ts'
import { type Block, CoreError, keyOfBlock, requireKnownHash } from '../../core/block.ts'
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
import { Arrivals, type Awaiting, type Listener } from '../../network/exchange/arrivals.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import { discardingWriter, type Exchange } from '../../network/exchange/exchange.ts'
import { fetchDags } from '../../network/exchange/fetch-dags.ts'
import type { Session } from '../../network/exchange/fetch-session.ts'
import { readLocalBlock } from '../../network/exchange/local.ts'
import { FetchTally } from '../../network/exchange/tally.ts'
import type { FolderSealing } from './folder-sealing.ts'
import { privateLimits } from './limits.ts'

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

/** A pending request for one plaintext block. */
interface Wanted {
  cid: CID
  /** The sealed names that have not been requested yet. The next is tried if one does not decrypt to this block. */
  untriedNames: CID[]
  /** One callback for each caller that waits for the block. */
  onFailure: ((error: unknown) => void)[]
}

class DecryptingSession implements FetchSession {
  readonly #deps: FetcherDeps
  readonly #refusals: Refusals
  readonly #store: BlockStore
  /** Stores the decrypted blocks. */
  readonly #plainWriter: BlockWriter
  /** Fetches the sealed blocks. Its `until` waits for a promise, but rejects if that session fails first. */
  readonly #sealedSession: Session
  readonly #signal: AbortSignal | undefined
  readonly #arrivals = new Arrivals()
  /** The pending requests, by the multihash of the plaintext. */
  readonly #byPlainHash = new Map<string, Wanted>()
  /** The same requests, by the multihash of the sealed block that was asked for. */
  readonly #bySealedHash = new Map<string, Wanted[]>()
  /** Requests whose sealed names have not been looked up yet. */
  #unnamed: Wanted[] = []
  /** Set while `#nameAll` runs. */
  #naming: Promise<void> | undefined
  #isClosed = false

  constructor(deps: FetcherDeps, refusals: Refusals, lease: Lease | undefined, options: FetchOptions) {
    const { exchange, sealing, groups } = deps
    this.#deps = deps
    this.#refusals = refusals
    this.#signal = options.signal
    this.#store = sealing.store.readable

    const storeWriter = lease ? this.#store.writer(lease) : discardingWriter(this.#store)
    this.#plainWriter = alsoFlushing(storeWriter, sealing)

    // The sealed session hands each fetched block to a writer. This one decrypts the block instead of storing it. The
    // session waits for `put`, so a slow disk slows the network down.
    const decryptingWriter: BlockWriter = {
      ...discardingWriter(this.#store),
      lend: (sizeBytes) => storeWriter.lend?.(sizeBytes),
      put: (block) => this.#onSealedBlock(block),
      flush: () => this.#plainWriter.flush(),
    }

    const hints = options.hints?.length ? options.hints : groups.reachable()
    // A session needs a root. It gets a dummy, since the plaintext root must not be sent.
    this.#sealedSession = exchange.sessionInto(decryptingWriter, sealedCid(new Uint8Array(32)), { ...options, hints })
    refusals.sessions.add(this)
  }

  /** Ends the transfer, if there is one. */
  refuse(refusal: Error): void {
    if (this.#byPlainHash.size === 0) return

    this.#isClosed = true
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

    const here = await readLocalBlock({ store: this.#store, writer: this.#plainWriter }, cid, signal, { isKept })
    if (here) return await work(here)

    // This settles when `work` has finished with the block, or when the request fails.
    const outcome = Promise.withResolvers<void>()
    const onLacking = skipsLacking ? (): void => outcome.reject(unavailable(cid)) : undefined

    // The block may still arrive after this call was aborted. `work` must not run then.
    let hasReturned = false
    const onArrival = (block: Block): void => {
      if (hasReturned) return

      block.memory?.hold()
      const working = work(block).finally(() => block.memory?.release())
      outcome.resolve(working)
    }

    this.#want(cid, onArrival, { isKept, onLacking }, outcome.reject)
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
    const fail = (error: unknown): void => {
      if (!options.skipsLacking) failed.abort(error)
    }
    const want = (cid: CID, listener: Listener, how: Awaiting): void => this.#want(cid, listener, how, fail)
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
    this.#isClosed = true
    this.#refusals.sessions.delete(this)
    await this.#sealedSession[Symbol.asyncDispose]()
    await this.#plainWriter[Symbol.asyncDispose]()
  }

  /** Requests a block, or joins the pending request for it. `listener` gets the plaintext, or else `fail` the error. */
  #want(cid: CID, listener: Listener, how: Awaiting, fail: (error: unknown) => void): void {
    this.#arrivals.add(cid, listener, how)
    const existing = this.#byPlainHash.get(keyOfBlock(cid))
    if (existing) {
      existing.onFailure.push(fail)
      return
    }

    const wanted = { cid, untriedNames: [], onFailure: [fail] }
    this.#byPlainHash.set(keyOfBlock(cid), wanted)

    const { refusal } = this.#refusals
    if (refusal) {
      this.#giveUp(wanted, refusal)
      return
    }

    this.#unnamed.push(wanted)
    this.#naming ??= this.#nameAll()
  }

  /** Looks up the sealed names of wanted blocks in batches, since requests come in bursts. */
  async #nameAll(): Promise<void> {
    // Let the rest of the current burst join the first batch.
    await Promise.resolve()

    while (this.#unnamed.length > 0 && !this.#isClosed) {
      const batch = this.#unnamed
      this.#unnamed = []
      await this.#lookUpAndRequest(batch).catch((error: unknown) => {
        for (const wanted of batch) this.#giveUp(wanted, error)
      })
    }
    this.#naming = undefined
  }

  async #lookUpAndRequest(batch: readonly Wanted[]): Promise<void> {
    const { sealing, groups, held } = this.#deps
    const options = { signal: this.#signal }
    const cids = batch.map(({ cid }) => cid)
    const names = await abortable(sealing.namesOf(cids, options), this.#signal)

    // If a block has several sealed names, first try the names whose blocks some member stores: a block sealed under an
    // earlier key may have been released.
    const ambiguous = names.filter(({ length }) => length > 1).flat()
    const probed = ambiguous.length > 0 ? await groups.probe(ambiguous, options) : undefined
    const absent = new Set(probed?.absent)
    if (this.#isClosed) return

    // If this machine holds the ciphertext itself, it need not ask the network.
    const heldHere: Wanted[] = []
    for (const [at, wanted] of batch.entries()) {
      wanted.untriedNames = withAbsentLast(names[at]!, absent)
      const [firstName] = wanted.untriedNames
      if (firstName && held.has(firstName)) heldHere.push(wanted)
      else this.#requestNextName(wanted, unavailable)
    }

    await eachOf(heldHere, privateLimits.blocksAtOnce, async (wanted) => {
      const sealed = await held.get(wanted.untriedNames[0]!, options).catch(missingBlock)
      if (this.#isClosed) return
      const isDelivered = sealed !== undefined && (await this.#deliver(wanted, sealed))
      if (!isDelivered) this.#requestNextName(wanted, unavailable)
    })
  }

  /** Asks the network for the next sealed name. If none is left, the request fails with `errorOf`. */
  #requestNextName(wanted: Wanted, errorOf: (cid: CID) => Error): void {
    const name = wanted.untriedNames.shift()
    if (!name) {
      this.#giveUp(wanted, errorOf(wanted.cid))
      return
    }

    const key = keyOfBlock(name)
    const waiting = this.#bySealedHash.get(key) ?? []
    this.#bySealedHash.set(key, [...waiting, wanted])

    // No listener is needed, because the block arrives through the session's writer, in `#onSealedBlock`.
    this.#sealedSession.want(name, () => {}, { onLacking: () => this.#arrivals.lacking(wanted.cid) })
  }

  async #onSealedBlock(sealed: Block): Promise<void> {
    const key = keyOfBlock(sealed.cid)
    const waiting = this.#bySealedHash.get(key) ?? []
    this.#bySealedHash.delete(key)

    for (const wanted of waiting) {
      const isDelivered = await this.#deliver(wanted, sealed)
      if (!isDelivered) this.#requestNextName(wanted, undecryptable)
    }
  }

  /** Decrypts a block, stores it if it is to be kept, and passes it to the callers. False if decryption fails. */
  async #deliver({ cid }: Wanted, sealed: Block): Promise<boolean> {
    const block = this.#deps.sealing.open(sealed, cid, this.#plainWriter)
    if (!block) return false

    using _releasesMemory = { [Symbol.dispose]: () => block.memory?.release() }
    if (this.#arrivals.isKept(cid)) await this.#plainWriter.put(block)
    this.#byPlainHash.delete(keyOfBlock(cid))
    this.#arrivals.deliver(block)
    return true
  }

  #giveUp(wanted: Wanted, error: unknown): void {
    if (this.#byPlainHash.get(keyOfBlock(wanted.cid)) !== wanted) return

    this.#byPlainHash.delete(keyOfBlock(wanted.cid))
    this.#arrivals.lacking(wanted.cid)
    for (const fail of wanted.onFailure) fail(error)
  }
}

/** Makes a writer's `flush` also save which plaintext each sealed block stands for. */
function alsoFlushing(writer: BlockWriter, sealing: FolderSealing): BlockWriter {
  const flush: BlockWriter['flush'] = async (options) => {
    await Promise.all([writer.flush(options), sealing.flush()])
  }
  return { ...writer, flush }
}

function withAbsentLast(names: readonly CID[], absent: ReadonlySet<CID>): CID[] {
  return [...names.filter((name) => !absent.has(name)), ...names.filter((name) => absent.has(name))]
}

function unavailable(cid: CID): Error {
  const why = `block ${cid} of this private folder cannot be fetched: no online machine lists an encrypted copy of it`
  return new ExchangeError('NO_PROVIDERS', why, { retryable: true })
}

function undecryptable(cid: CID): Error {
  return new CoreError('MISMATCH', `the encrypted copy of block ${cid} was altered or made wrongly, and is not used`)
}

// The pending requests of one session that fetches a private folder's blocks. A caller asks for a plaintext CID, and
// the network is asked for a *sealed name*, the CID of the block's ciphertext.
//
// A request passes through `want`, `#lookUpAndRequest`, `#requestNextName`, `onSealedBlock` and `#deliver`, or ends
// in `#giveUp`.
import type { CID } from 'multiformats/cid'
import { abortable } from '../../base/abort.ts'
import { missingBlock } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Pool } from '../../content/pins/pool.ts'
import { type Block, CoreError, keyOfBlock } from '../../core/block.ts'
import type { BlockStore, BlockWriter } from '../../core/ports.ts'
import { Arrivals, type Awaiting, type Listener } from '../../network/exchange/arrivals.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import type { Session } from '../../network/exchange/fetch-session.ts'
import type { FolderSealing } from './folder-sealing.ts'
import { privateLimits } from './limits.ts'

interface RequestsDeps {
  sealing: FolderSealing
  /** The store with the ciphertext that this machine keeps as a holder. */
  held: BlockStore
  groups: Pool['groups']
}

interface SessionParts {
  /** Stores the decrypted blocks. */
  plainWriter: BlockWriter
  /** Fetches the sealed blocks, and passes each to `onSealedBlock`. */
  sealedSession: Session
  /** While `refusal` is set, every new request fails with it. */
  refusals: { readonly refusal: Error | undefined }
  signal: AbortSignal | undefined
}

/** A pending request for one plaintext block. */
interface Wanted {
  cid: CID
  /** The sealed names that have not been requested yet. The next is tried if one does not decrypt to this block. */
  untriedNames: CID[]
  /** One callback for each caller that waits for the block. */
  onFailure: ((error: unknown) => void)[]
}

export class SealedRequests {
  readonly #deps: RequestsDeps
  readonly #session: SessionParts
  readonly #arrivals = new Arrivals()
  /** The pending requests, by the multihash of the plaintext. */
  readonly #byPlainHash = new Map<string, Wanted>()
  /** The same requests, by the multihash of the sealed block that was asked for. */
  readonly #bySealedHash = new Map<string, Wanted[]>()
  /** Requests whose sealed names have not been looked up yet. */
  #awaitingLookup: Wanted[] = []
  /** Set while `#lookUpAll` runs. */
  #lookingUp: Promise<void> | undefined
  #isClosed = false

  constructor(deps: RequestsDeps, session: SessionParts) {
    this.#deps = deps
    this.#session = session
  }

  get isEmpty(): boolean {
    return this.#byPlainHash.size === 0
  }

  /** Stops looking up sealed names. */
  close(): void {
    this.#isClosed = true
  }

  /** Requests a block, or joins the pending request for it. `listener` gets the plaintext, or else `fail` the error. */
  want(cid: CID, listener: Listener, how: Awaiting, fail: (error: unknown) => void): void {
    this.#arrivals.add(cid, listener, how)
    const existing = this.#byPlainHash.get(keyOfBlock(cid))
    if (existing) {
      existing.onFailure.push(fail)
      return
    }

    const wanted = { cid, untriedNames: [], onFailure: [fail] }
    this.#byPlainHash.set(keyOfBlock(cid), wanted)

    const { refusal } = this.#session.refusals
    if (refusal) {
      this.#giveUp(wanted, refusal)
      return
    }

    this.#awaitingLookup.push(wanted)
    this.#lookingUp ??= this.#lookUpAll()
  }

  /** Looks up the sealed names of wanted blocks in batches, since requests come in bursts. */
  async #lookUpAll(): Promise<void> {
    // Let the rest of the current burst join the first batch.
    await Promise.resolve()

    while (this.#awaitingLookup.length > 0 && !this.#isClosed) {
      const batch = this.#awaitingLookup
      this.#awaitingLookup = []
      await this.#lookUpAndRequest(batch).catch((error: unknown) => {
        for (const wanted of batch) this.#giveUp(wanted, error)
      })
    }
    this.#lookingUp = undefined
  }

  async #lookUpAndRequest(batch: readonly Wanted[]): Promise<void> {
    const { sealing, groups, held } = this.#deps
    const options = { signal: this.#session.signal }
    const cids = batch.map(({ cid }) => cid)
    const names = await abortable(sealing.namesOf(cids, options), this.#session.signal)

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

    // No listener is needed, because the block arrives through the session's writer, in `onSealedBlock`.
    this.#session.sealedSession.want(name, () => {}, { onLacking: () => this.#arrivals.lacking(wanted.cid) })
  }

  async onSealedBlock(sealed: Block): Promise<void> {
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
    const block = this.#deps.sealing.open(sealed, cid, this.#session.plainWriter)
    if (!block) return false

    try {
      if (this.#arrivals.isKept(cid)) await this.#session.plainWriter.put(block)
      this.#byPlainHash.delete(keyOfBlock(cid))
      this.#arrivals.deliver(block)
      return true
    } finally {
      block.memory?.release()
    }
  }

  #giveUp(wanted: Wanted, error: unknown): void {
    if (this.#byPlainHash.get(keyOfBlock(wanted.cid)) !== wanted) return

    this.#byPlainHash.delete(keyOfBlock(wanted.cid))
    this.#arrivals.lacking(wanted.cid)
    for (const fail of wanted.onFailure) fail(error)
  }
}

function withAbsentLast(names: readonly CID[], absent: ReadonlySet<CID>): CID[] {
  return [...names.filter((name) => !absent.has(name)), ...names.filter((name) => absent.has(name))]
}

export function unavailable(cid: CID): Error {
  const why = `block ${cid} of this private folder cannot be fetched: no online machine lists an encrypted copy of it`
  return new ExchangeError('NO_PROVIDERS', why, { retryable: true })
}

function undecryptable(cid: CID): Error {
  return new CoreError('MISMATCH', `the encrypted copy of block ${cid} was altered or made wrongly, and is not used`)
}

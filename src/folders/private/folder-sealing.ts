// Encrypts (*seals*) and decrypts (*opens*) the blocks of one private folder.
//
// Each block has three CIDs:
// - The *plaintext* CID, by which the folder refers to it.
// - The *sealed* CID of its encrypted form, which other machines replicate. That form begins with a *label*, the
//   encrypted hash of the plaintext, from which a reader can tell the plaintext CID.
// - The *hidden* CID, under which this machine stores the plaintext. Outsiders cannot derive it (hidden-store.ts).
//
// An *alias* maps a sealed CID to the hidden CID and a key, so that the store can recreate the sealed block on request.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { free } from '../../base/bytes.ts'
import { loggedUnlessAborted, missingBlock } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Pool } from '../../content/pins/pool.ts'
import type { Entry, Sealing } from '../../content/pins/ports.ts'
import type { Aliases } from '../../content/store/aliases.ts'
import { Block, codecs, sha256, sha256Code } from '../../core/block.ts'
import type { BlockWriter, Fetcher, Table } from '../../core/ports.ts'
import { plainCid, sealedCid, sealingBytes } from '../../core/sealed.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import { invalid } from '../errors.ts'
import type { HiddenStore } from './hidden-store.ts'
import { privateLimits } from './limits.ts'

export interface FolderSealingDeps {
  log: Log
  pool: Pool
  table: Table
  store: HiddenStore
  aliases: Aliases
  keys: Pick<FolderKeys, 'current' | 'keyFor' | 'open'>
  fetcher: Fetcher
}

export class FolderSealing implements Sealing, Disposable {
  readonly store: HiddenStore
  readonly index: ReturnType<Pool['sealedIndex']>
  readonly #deps: FolderSealingDeps
  readonly #id: string

  constructor(deps: FolderSealingDeps, id: string) {
    this.#deps = deps
    this.#id = id
    this.store = deps.store
    this.index = deps.pool.sealedIndex(id, {
      store: deps.store,
      table: deps.table,
      plainOf: (entry) => this.plainOf(entry),
    })
  }

  [Symbol.dispose](): void {
    this.index[Symbol.dispose]()
  }

  /** The group entries of the sealed blocks, in the given order. Blocks that cannot be read are left out. */
  async seal(entries: readonly Entry[], { signal }: Abortable): Promise<Entry[]> {
    const { keys, aliases, store } = this.#deps
    const sealed: (Entry | undefined)[] = []

    await eachOf(entries.entries(), privateLimits.blocksAtOnce, async ([at, { cid }]) => {
      // With `isPassing`, the bytes may be in a borrowed buffer, which is released below.
      const plain = await store.readable.get(cid, { signal, isPassing: true }).catch(missingBlock)
      try {
        signal?.throwIfAborted()
        if (!plain) return

        const key = await keys.current(this.#id)
        const sealedForm = key.nameOf(plain.bytes, cid.multihash.digest)
        aliases.add(sealedForm.cid, { hidden: store.hide(cid), keyId: key.id })

        const sizeBytes = plain.bytes.byteLength + sealingBytes
        sealed[at] = { cid: sealedForm.cid, sizeBytes, label: new Uint8Array(sealedForm.label) }
      } finally {
        plain?.memory?.release()
      }
    })

    await aliases.flush()
    return sealed.filter((entry) => entry !== undefined)
  }

  /**
   * Group entries for blocks that no machine has. Their real sealed CIDs cannot be computed without the content, so
   * each entry gets a stand-in CID, the hash of its label. The label still identifies the plaintext.
   */
  async placeholders(entries: readonly Entry[]): Promise<Entry[]> {
    const key = await this.#deps.keys.current(this.#id)
    return entries.map(({ cid: { multihash } }) => {
      const digest = multihash.code === sha256Code ? multihash.digest : sha256(multihash.bytes)
      const label = key.labelOf(digest)
      return { cid: sealedCid(sha256(label)), sizeBytes: 0, label }
    })
  }

  /** The plaintext CID for a label, always with the raw codec. Undefined if this machine lacks the key. */
  plainOf({ label }: Pick<Entry, 'label'>): CID | undefined {
    const digest = label && this.#deps.keys.keyFor(this.#id, label)?.digestIn(label)
    return digest && plainCid(digest)
  }

  /** The sealed CIDs of each of these plaintext blocks. */
  namesOf(blocks: readonly CID[], options: Abortable): Promise<CID[][]> {
    return this.index.namesOf(blocks, options)
  }

  /**
   * Decrypts a verified sealed block; the caller releases the result's memory. Undefined if decryption fails or the
   * plaintext does not match `cid`.
   */
  open(sealed: Block, cid: CID, lender?: Pick<BlockWriter, 'lend'>): Block | undefined {
    const { keys, aliases, store } = this.#deps
    const key = keys.keyFor(this.#id, sealed.bytes)
    const opened = key?.open(sealed.bytes)
    if (!key || !opened) return undefined

    const actualCid = plainCid(opened.digest, cid.code)
    if (!actualCid.equals(cid.toV1())) return undefined

    aliases.add(sealed.cid, { hidden: store.hide(plainCid(opened.digest)), keyId: key.id })
    return blockInLentMemory(cid, opened.plain, lender)
  }

  flush(): Promise<void> {
    return this.#deps.aliases.flush()
  }

  async sealBytes(plain: Uint8Array): Promise<Uint8Array> {
    const key = await this.#deps.keys.current(this.#id)
    return key.seal(plain)
  }

  openBytes(sealed: Uint8Array): Uint8Array | undefined {
    return this.#deps.keys.open(this.#id, sealed)
  }

  /**
   * The plaintext CID of the folder state whose sealed CID is `subject`. It also adds the manifests (the groups' lists
   * of blocks) in `earlier` to the index of sealed CIDs.
   */
  async stateOf(subject: CID, earlier: readonly CID[], options: Abortable): Promise<CID> {
    const { fetcher, pool } = this.#deps
    await using session = fetcher.session(subject, undefined, { ...options, hints: pool.groups.reachable() })
    const { absent } = await pool.groups.probe([subject, ...earlier], options)

    // The state's blocks may be listed only in these manifests, so index those that some member still has.
    for (const root of earlier) {
      if (absent.includes(root)) continue
      await this.index
        .addManifest(pool.groups.manifestReader(session, options), root, options)
        .catch(loggedUnlessAborted(this.#deps.log, 'read a manifest', options.signal))
    }

    // A sealed block begins with its label, so the whole block can be passed as one.
    const block = absent.includes(subject) ? undefined : await session.get(subject, options)
    const rawCid = block && this.plainOf({ label: block.bytes })
    if (!rawCid) throw invalid('a state that cannot be read')

    // A label does not record the codec. That of a state is DAG-CBOR.
    return plainCid(rawCid.multihash.digest, codecs.dagCbor)
  }
}

/** Moves a raw block into memory from the store's writer, if it lends any. That can be written to disk directly. */
function blockInLentMemory(cid: CID, plain: Uint8Array, lender: Pick<BlockWriter, 'lend'> | undefined): Block {
  const memory = cid.code === codecs.raw ? lender?.lend?.(plain.byteLength) : undefined
  if (!memory) return Block.known(cid, plain)

  memory.bytes.set(plain)
  free(plain)
  return Block.known(cid, memory.bytes, memory)
}

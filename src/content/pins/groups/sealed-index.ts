// Maps each plaintext block of a private folder to its *names*: the CIDs of its sealed (encrypted) forms, one for each
// key that it was sealed under. The mapping comes from the encrypted labels in the manifests, which list the blocks of
// the folder's groups. It is copied into a table as the manifests change: one row for each plaintext block, whose value
// is the concatenated digests of its names.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Random } from '../../../base/random.ts'
import { Turns } from '../../../base/turns.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore, Table, TableOperation } from '../../../core/ports.ts'
import type { NamedRoots } from '../../../core/roots.ts'
import { plainCid, sealedCid } from '../../../core/sealed.ts'
import { type GroupPin, prefixOfSet } from '../pin.ts'
import type { Entry } from '../ports.ts'
import type { Groups } from './groups.ts'
import { groupLimits } from './limits.ts'
import { compareManifests, readManifest } from './manifest.ts'
import { compareRevisions } from './record.ts'

export interface SealedIndexDeps {
  groups: Groups
  store: BlockStore & { readonly pins: NamedRoots; readonly hasLosses?: boolean }
  table: Table
  plainOf: (entry: Entry) => CID | undefined
  random: Random
  log: Log
}

/**
 * The store keeps each group's last indexed manifest as a named root, `sealed-index/GROUP_KEY`. `store.pins.kept`
 * returns the CID of such a root.
 */
const rootPrefix = 'sealed-index/'
const digestBytes = 32

export class SealedIndex implements Disposable {
  readonly #deps: SealedIndexDeps
  readonly #id: string
  readonly #records = new Map<string, GroupPin>()
  readonly #turns = new Turns()
  readonly #stop: () => void
  /** A pass that has not begun yet, which further callers can share. */
  #queuedRefresh: Promise<void> | undefined

  constructor(deps: SealedIndexDeps, id: string) {
    this.#deps = deps
    this.#id = id
    this.#stop = deps.groups.watch(id, (key, pin) => this.#note(key, pin))
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  /** The sealed names of a block that are in the index now, oldest first. */
  known(block: CID): CID[] {
    const value = this.#deps.table.get(rowKeyOf(block)) ?? new Uint8Array(0)
    return Array.from({ length: value.byteLength / digestBytes }, (_, at) =>
      sealedCid(value.slice(at * digestBytes, (at + 1) * digestBytes)),
    )
  }

  /** Like `known`, but first reads the changed manifests if any block is unknown. */
  async namesOf(blocks: readonly CID[], { signal }: Abortable): Promise<CID[][]> {
    const names = blocks.map((block) => this.known(block))
    if (names.every(({ length }) => length > 0)) return names

    await this.refresh()
    signal?.throwIfAborted()
    return blocks.map((block) => this.known(block))
  }

  /** Reads all records, and the manifests that have changed. An unavailable manifest is retried next time. */
  refresh(): Promise<void> {
    this.#queuedRefresh ??= this.#turns.run(async () => {
      this.#queuedRefresh = undefined
      const { groups, log } = this.#deps

      for (const [key, pin] of acceptPartial(await groups.list(this.#id))) this.#note(key, pin)
      for (const [key, pin] of [...this.#records])
        await this.#indexGroup(key, pin).catch((error: unknown) =>
          log.debug(`${key} was not indexed: ${sentenceOf(error)}`),
        )
    })
    return this.#queuedRefresh
  }

  /**
   * Replaces the manifests that have lost a block, which would hold up garbage collection. False if some manifest is
   * still damaged.
   */
  repair(): Promise<boolean> {
    return this.#turns.run(async () => {
      const { groups, store } = this.#deps
      const isKeptIntact = async (rootName: string): Promise<boolean> => {
        const manifest = store.pins.kept(rootName)
        return !manifest || (await this.#hasAllBlocks(manifest))
      }

      let isRepaired = true
      for (const rootName of store.pins.names(rootPrefix + prefixOfSet(this.#id))) {
        if (await isKeptIntact(rootName)) continue

        const key = rootName.slice(rootPrefix.length)
        const pin = acceptPartial(await groups.list(this.#id)).get(key)
        if (pin) await this.#indexGroup(key, pin, { isDamaged: true })
        isRepaired &&= await isKeptIntact(rootName)
      }
      return isRepaired
    })
  }

  /** Adds the labels of a manifest that is no group's current one. */
  addManifest(reader: BlockReader, root: CID, options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      const { live, retired } = await readManifest(reader, root, options)
      await this.#indexEntries([...live, ...retired])
    })
  }

  /** Deletes the names of blocks that no manifest lists any more, and that are not here. */
  sweep(options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      const { store, table, random } = this.#deps
      const listed = new BlockIndex(random)
      for (const rootName of store.pins.names(rootPrefix + prefixOfSet(this.#id))) {
        const contents = await readManifest(store, store.pins.kept(rootName)!, options)
        for (const { cid } of [...contents.live, ...contents.retired, ...contents.missing]) listed.set(cid)
      }

      let from = ''
      while (true) {
        const rowKeys = Array.from(table.range({ from, limit: limits.tableBatchMax }), ([rowKey]) => rowKey)
        if (rowKeys.length === 0) return
        options.signal?.throwIfAborted()

        const unusedKeys = rowKeys.filter((rowKey) => this.#isUnused(rowKey, listed))
        await table.write(unusedKeys.map((rowKey) => ({ delete: rowKey })))
        // Continue after the last row: '!' sorts before every character of base64url.
        from = `${rowKeys.at(-1)}!`
      }
    })
  }

  /** True if a row's plaintext block is not stored here, and none of its sealed names is `listed`. */
  #isUnused(rowKey: string, listed: BlockIndex): boolean {
    const block = plainCid(Buffer.from(rowKey, 'base64url'))
    return !this.#deps.store.has(block) && !this.known(block).some((name) => listed.has(name))
  }

  #note(key: string, pin: GroupPin): void {
    const known = this.#records.get(key)
    if (!known || compareRevisions(pin, known) >= 0) this.#records.set(key, pin)
  }

  async #indexGroup(key: string, pin: GroupPin, { isDamaged = false } = {}): Promise<void> {
    const { groups, store } = this.#deps
    const rootName = rootPrefix + key
    const lastIndexed = store.pins.kept(rootName)

    const hasGroupEnded = pin.pinRequests.length === 0
    if (hasGroupEnded) {
      if (lastIndexed) await store.pins.release([rootName], { kind: 'cache' })
      return
    }
    if (lastIndexed?.toString() === pin.cid && !isDamaged) return

    // Read only what was added since the last indexed manifest, or everything if that one is damaged.
    using lease = store.lease('manifest')
    const canCompare = lastIndexed !== undefined && (await this.#hasAllBlocks(lastIndexed))
    const from = canCompare ? lastIndexed : undefined
    const difference = await groups.withManifest(pin, (reader, root) => compareManifests(reader, from, root), { lease })

    if (!difference) {
      // The writer may have gone offline before any member fetched this revision, so index the holders' revisions.
      const { held } = await groups.heldContents(key, pin)
      for (const { live, retired } of held) await this.#indexEntries([...live, ...retired])
      return
    }

    // Mark the manifest as indexed only if all labels were decrypted. If a folder key has not arrived yet, the same
    // entries are then read again later.
    const isComplete = await this.#indexEntries([...difference.added.live, ...difference.added.retired])
    if (isComplete) await store.pins.keep(rootName, CID.parse(pin.cid), { metadataOnly: true, isDeferred: true })
  }

  async #hasAllBlocks(manifest: CID): Promise<boolean> {
    const { store } = this.#deps
    // Reading the whole manifest is necessary only if the store has lost blocks.
    if (!store.hasLosses) return store.has(manifest)
    return await readManifest(store, manifest).then(
      () => true,
      () => false,
    )
  }

  /** Indexes the entries. Returns false if some label could not be decrypted. */
  async #indexEntries(entries: readonly Entry[]): Promise<boolean> {
    const { table, plainOf } = this.#deps

    let isComplete = true
    for (const batch of chunksOf(entries, limits.tableBatchMax)) {
      const rows = new Map<string, Uint8Array>()
      for (const entry of batch) {
        const block = plainOf(entry)
        if (!block) {
          isComplete = false
          continue
        }

        const rowKey = rowKeyOf(block)
        const { digest } = entry.cid.multihash
        const storedNames = rows.get(rowKey) ?? table.get(rowKey) ?? new Uint8Array(0)
        if (isNewName(storedNames, digest)) rows.set(rowKey, Buffer.concat([storedNames, digest]))
      }

      const writes = Array.from(rows, ([put, value]): TableOperation => ({ put, value }))
      if (writes.length > 0) await table.write(writes, { isDeferred: true })
    }
    return isComplete
  }
}

/**
 * True if a name is unknown, well-formed and within `namesMax`. Earlier names are never evicted, or a writer could hide
 * a block behind false ones.
 */
function isNewName(storedNames: Uint8Array, digest: Uint8Array): boolean {
  for (let at = 0; at < storedNames.byteLength; at += digestBytes) {
    if (sameBytes(storedNames.subarray(at, at + digestBytes), digest)) return false
  }

  return digest.byteLength === digestBytes && storedNames.byteLength < groupLimits.namesMax * digestBytes
}

function rowKeyOf({ multihash }: CID): string {
  return Buffer.from(multihash.digest).toString('base64url')
}

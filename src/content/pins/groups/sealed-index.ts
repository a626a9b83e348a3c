// Maps each plaintext block of a private folder to its *names*: the CIDs of its sealed (encrypted) forms, one for each
// key that it was sealed under. sealed-names.ts stores that mapping, and this file keeps it up to date.
//
// The folder's blocks are replicated in groups. A group's record (a `GroupPin`) points to its *manifest*, which lists
// the sealed blocks: `live` ones, `retired` ones that will soon be released, and `missing` ones that no machine had.
// Each entry has an encrypted *label*, from which `plainOf` gets the plaintext CID.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { Turns } from '../../../base/turns.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore, Table } from '../../../core/ports.ts'
import type { NamedRoots } from '../../../core/roots.ts'
import { type GroupPin, prefixOfSet } from '../pin.ts'
import type { Entry } from '../ports.ts'
import type { Groups } from './group-access.ts'
import { compareManifests, readManifest } from './manifest.ts'
import { compareRevisions } from './record.ts'
import { SealedNames } from './sealed-names.ts'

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

export class SealedIndex implements Disposable {
  readonly #deps: SealedIndexDeps
  readonly #id: string
  readonly #names: SealedNames
  /** The newest known record of each group. */
  readonly #records = new Map<string, GroupPin>()
  readonly #turns = new Turns()
  readonly #stop: () => void
  /** A pass that has not begun yet, which further callers can share. */
  #queuedRefresh: Promise<void> | undefined

  constructor(deps: SealedIndexDeps, id: string) {
    this.#deps = deps
    this.#id = id
    this.#names = new SealedNames(deps)
    this.#stop = deps.groups.watch(id, (groupKey, pin) => this.#note(groupKey, pin))
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  /** The sealed names of a block that are in the index now, oldest first. */
  known(block: CID): CID[] {
    return this.#names.of(block)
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

      for (const [groupKey, pin] of acceptPartial(await groups.list(this.#id))) this.#note(groupKey, pin)
      for (const [groupKey, pin] of [...this.#records])
        await this.#indexGroup(groupKey, pin).catch((error: unknown) =>
          log.debug(`${groupKey} was not indexed: ${sentenceOf(error)}`),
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

        const groupKey = rootName.slice(rootPrefix.length)
        const pin = acceptPartial(await groups.list(this.#id)).get(groupKey)
        if (pin) await this.#indexGroup(groupKey, pin, { isDamaged: true })
        isRepaired &&= await isKeptIntact(rootName)
      }
      return isRepaired
    })
  }

  /** Adds the labels of a manifest that is no group's current one. */
  addManifest(reader: BlockReader, root: CID, options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      const { live, retired } = await readManifest(reader, root, options)
      await this.#names.add([...live, ...retired])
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

        const unusedKeys = rowKeys.filter((rowKey) => this.#names.isUnused(rowKey, listed))
        await table.write(unusedKeys.map((rowKey) => ({ delete: rowKey })))
        // Continue after the last row: '!' sorts before every character of base64url.
        from = `${rowKeys.at(-1)}!`
      }
    })
  }

  #note(groupKey: string, pin: GroupPin): void {
    const known = this.#records.get(groupKey)
    if (!known || compareRevisions(pin, known) >= 0) this.#records.set(groupKey, pin)
  }

  async #indexGroup(groupKey: string, pin: GroupPin, { isDamaged = false } = {}): Promise<void> {
    const { groups, store } = this.#deps
    const rootName = rootPrefix + groupKey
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
    const difference = await groups
      .withManifest(pin, (reader, root) => compareManifests(reader, from, root), { lease })
      .catch((error: unknown) => {
        if (codeOf(error) !== 'NOT_KEPT') throw error
      })

    if (!difference) {
      // The members that answer lack some of this manifest: its writer may have gone offline before anybody fetched it.
      // Index the revisions that the holders have instead.
      const { held } = await groups.heldContents(groupKey, pin)
      for (const { live, retired } of held) await this.#names.add([...live, ...retired])
      return
    }

    // Mark the manifest as indexed only if all labels were decrypted. If a folder key has not arrived yet, the same
    // entries are then read again later. `metadataOnly` keeps the manifest without the data that it lists.
    const isComplete = await this.#names.add([...difference.added.live, ...difference.added.retired])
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
}

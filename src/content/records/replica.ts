// The records that this peer stores, as an owner or as a stand-in for unreachable owners. Changes to one key are
// serialized, and each is durable before it is acknowledged. Writes from other peers have their signatures checked here
// before they are stored. A record's value is a *set* of concurrent writes (*siblings*), each identified by a *dot*.
// A *hint* notes that an owner has missed a write, which this peer must deliver.
import { decode } from '@ipld/dag-cbor'
import { sameBytes } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { compareByCodePoint } from '../../base/code-points.ts'
import { TurnsByKey } from '../../base/turns.ts'
import { partitionOf } from '../../core/keyspace.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Shareable, Table, TableOperation } from '../../core/ports.ts'
import type { Tally } from '../../core/summary/tally.ts'
import { hashOfRecord, PartitionDigests } from './digests.ts'
import type { Dots } from './dots.ts'
import { decodeSet, encodeSet } from './encoding.ts'
import { RecordsError, shownKey } from './errors.ts'
import { Hints } from './hints.ts'
import { pastWrites } from './history.ts'
import { recordLimits } from './limits.ts'
import { deletionsOfOwned, type Rows, storeOperations, storesAsOwner, type Update } from './replica-writes.ts'
import type { Rings } from './rings.ts'
import { hintRow, indexEnd, indexRow, keyOfIndexRow, kinds, partsOfRow, rowOf, rowsOf } from './rows.ts'
import type { Rules } from './rules.ts'
import type { Verifier } from './verifier.ts'
import { emptySet, isRemoved, knows, type SiblingSet, type Write } from './version.ts'

export interface ReplicaDeps {
  table: Table
  /** The summary of `table`. */
  tally: Tally
  /** No history is kept of the records below this prefix. */
  withoutHistory: string | undefined
  dots: Dots
  rings: Rings
  rules: Rules
  verifier: Verifier
  clock: Clock
}

/** A durably stored record, both decoded and encoded. */
export interface Stored {
  readonly set: SiblingSet
  readonly bytes: Uint8Array
}

export interface IssueOptions extends Shareable {
  /** Receives the new set once its commit has begun. */
  onDecided?: (bytes: Uint8Array) => void
}

interface ChangeOptions extends IssueOptions {
  /** Called if the commit fails. */
  onLost?: () => void
  /** A vote in a strict operation, which is stored in the same transaction. */
  vote?: TableOperation
}

export class Replica {
  readonly digests: PartitionDigests
  readonly hints: Hints
  readonly #deps: ReplicaDeps
  readonly #turns = new TurnsByKey<string>()
  readonly #stoodInKeys = new Set<string>()
  /**
   * Called when a write or merge has changed a record, once the change is durable. `before` is the previous set, or
   * undefined if this peer had no copy as an owner.
   */
  onChange: (key: string, set: SiblingSet, before: SiblingSet | undefined) => void = () => {}
  /** Called when the last local copy of a key is deleted because its owners have it. */
  onGone: (key: string) => void = () => {}

  constructor(deps: ReplicaDeps) {
    this.#deps = deps
    this.hints = new Hints(deps.table)
    this.digests = new PartitionDigests(deps.tally)
    for (const [row] of rowsOf(deps.table, kinds.stoodIn)) this.#stoodInKeys.add(partsOfRow(row).key)
  }

  /** The number of keys that this peer stores as a stand-in. */
  get stoodIn(): number {
    return this.#stoodInKeys.size
  }

  /** The local record of a key, whether it is stored as an owner or as a stand-in. */
  read(key: string): Stored | undefined {
    const bytes = this.bytesOf(key)
    return bytes && { set: decodeSet(key, bytes), bytes }
  }

  /** Like `read`, but returns only the encoded set. */
  bytesOf(key: string): Uint8Array | undefined {
    const { owned, stoodIn } = this.#rows(partitionOf(key), key)
    if (!owned || !stoodIn) return owned ?? stoodIn
    return encodeSet(this.#deps.rules.merge(decodeSet(key, owned), decodeSet(key, stoodIn)))
  }

  /** The encoded record that this peer stores as an owner. Ignores a stand-in's copy. */
  ownedBytesOf(key: string): Uint8Array | undefined {
    return this.#deps.table.get(rowOf(kinds.owned, partitionOf(key), key))
  }

  /** Keys with a change that is running or queued. */
  changing(): IteratorObject<string> {
    return this.#turns.keys()
  }

  stoodInKeys(): string[] {
    return [...this.#stoodInKeys]
  }

  isStandInFor(key: string): boolean {
    return this.#stoodInKeys.has(key)
  }

  /**
   * Gives a write its dot and stores it; a known write keeps its dot. Throws TOO_MANY_SIBLINGS. `onDecided` receives
   * the new set before it is durable and may send it to other peers at once. dots.ts explains why a crash is then safe.
   */
  async issue(write: Write, missing: readonly PeerId[] = [], options: IssueOptions = {}): Promise<Stored> {
    const { dots, rules, verifier } = this.#deps
    const change = async (set: SiblingSet, partition: number) => {
      if (knows(set, write.id)) return set

      verifier.check(write)
      const next = rules.issue(set, write, await dots.next(partition, set))
      const refusal = tooManySiblings(write.key, next)
      if (refusal) throw refusal
      return next
    }
    return await this.#change(write.key, missing, change, { ...options, onLost: () => dots.lost() })
  }

  /** Merges a set into the local record, and stores hints for the `missing` owners. Throws RECORD_INVALID. */
  merge(key: string, bytes: Uint8Array, missing: readonly PeerId[] = []): Promise<Stored> {
    return this.#change(key, missing, (set) => {
      const other = decodeSet(key, bytes)
      const unknownSiblings = other.siblings.filter(({ write }) => !knows(set, write.id))
      // Ignore a set with a forbidden write. Throwing would keep anti-entropy from comparing the remaining keys.
      if (!unknownSiblings.every(({ write }) => this.#deps.verifier.permits(write))) return set

      for (const { write } of unknownSiblings) this.#deps.verifier.check(write)
      return this.#deps.rules.merge(set, other)
    })
  }

  /**
   * Merges `chosen` into the local record, and stores the vote that chose it in the same transaction. The set must be
   * verified already, and not empty.
   */
  mergeChosen(key: string, chosen: SiblingSet, vote: TableOperation): Promise<Stored> {
    const missingOwners: PeerId[] = []
    return this.#change(key, missingOwners, (set) => this.#deps.rules.merge(set, chosen), { vote })
  }

  /**
   * Deletes the hint for `owner`, and the stand-in's copy if it is no longer needed. Call it when `owner` has stored
   * `sentSet`, or when the hint was redirected. Nothing is deleted if the local record has changed in the meantime.
   * If the owner has answered with a different set, pass that as `ownersSet`, which is merged here first.
   */
  async delivered(key: string, owner: PeerId, sentSet: Uint8Array, ownersSet: Uint8Array | undefined): Promise<void> {
    const merged = ownersSet ? (await this.merge(key, ownersSet)).bytes : sentSet
    await this.exclusively(key, async () => {
      const current = this.bytesOf(key)
      if (current && !sameBytes(current, merged)) return

      const others = [...(this.hints.ownersOf(key) ?? [])].filter((other) => other !== owner)
      const isDropped = others.length === 0 && this.#mayDropStandIn(key)
      const operations: TableOperation[] = [{ delete: hintRow(owner, key) }]
      if (isDropped) operations.push(...this.#standInDeletions(key))
      await this.#deps.table.write(operations)

      this.hints.forget(key, owner)
      if (!isDropped) return

      this.#stoodInKeys.delete(key)
      if (!this.ownedBytesOf(key)) this.onGone(key)
    })
  }

  /** Deletes a partition whose owners have confirmed the state `hash`. Returns false if it has changed since. */
  async giveUp(partition: number, hash: Uint8Array): Promise<boolean> {
    if (!sameBytes(this.digests.of(partition), hash)) return false

    const records = [...rowsOf(this.#deps.table, kinds.owned, partition)]
    const promiseRows = [...rowsOf(this.#deps.table, kinds.promise, partition)]
    const deletions = promiseRows.map(([row]) => ({ delete: row }))

    // The generation is part of this store's ID in the partition's dots. Advance it before deleting the records, so
    // that even after a crash no new dot has the ID of the deleted ones.
    const generation = this.#deps.dots.nextGeneration(partition)
    await this.#deps.table.write([generation.row, ...deletions])
    generation.apply()

    const released = await Promise.all(
      records.map(([row, bytes]) => this.#release(partition, partsOfRow(row).key, bytes)),
    )
    return released.every(Boolean)
  }

  #release(partition: number, key: string, expected: Uint8Array): Promise<boolean> {
    return this.exclusively(key, async () => {
      const bytes = this.ownedBytesOf(key)
      if (!bytes) return true
      if (!sameBytes(bytes, expected) || this.#deps.rings.isOwner(partition)) return false

      // A stand-in's copy stays, and still needs its index row and its hints.
      const isKept = this.#stoodInKeys.has(key)
      const owners = isKept ? [] : [...(this.hints.ownersOf(key) ?? [])]
      const operations = deletionsOfOwned(partition, key)
      if (!isKept) operations.push({ delete: indexRow(key) })
      for (const owner of owners) operations.push({ delete: hintRow(owner, key) })
      await this.#deps.table.write(operations)

      for (const owner of owners) this.hints.forget(key, owner)
      if (!isKept) this.onGone(key)
      return true
    })
  }

  /** Deletes a tombstone that every owner has in this exact version. Returns false if the record has changed. */
  async drop(key: string, isConfirmed: (bytes: Uint8Array) => boolean): Promise<boolean> {
    return await this.exclusively(key, async () => {
      const partition = partitionOf(key)
      const bytes = this.ownedBytesOf(key)
      if (!bytes) return true
      if (!isConfirmed(bytes) || !isRemoved(decodeSet(key, bytes)) || this.#stoodInKeys.has(key)) return false

      await this.#deps.table.write([...deletionsOfOwned(partition, key), { delete: indexRow(key) }])
      return true
    })
  }

  /** The owned records that have been tombstones since the wall time `beforeMs` or earlier. */
  *removedBefore(beforeMs: number): Iterable<{ partition: number; key: string; bytes: Uint8Array }> {
    for (const [row, since] of rowsOf(this.#deps.table, kinds.removed)) {
      const { partition, key } = partsOfRow(row)
      const bytes = this.ownedBytesOf(key)
      if (!bytes || Number(decode(since)) > beforeMs) continue
      yield { partition, key, bytes }
    }
  }

  past(key: string): Write[] {
    const row = this.#deps.table.get(rowOf(kinds.past, partitionOf(key), key))
    return row ? pastWrites(row) : []
  }

  /** The local keys that begin with `prefix` and sort after `after`, in order. */
  *keys(prefix: string, after: string | undefined): Iterable<string> {
    const startsAtPrefix = after === undefined || compareByCodePoint(after, prefix) < 0
    // Appending NUL gives the first key that sorts after `after`.
    const first = startsAtPrefix ? prefix : `${after}\0`

    for (const [row] of this.#deps.table.range({ from: indexRow(first), to: indexEnd })) {
      const key = keyOfIndexRow(row)
      if (!key.startsWith(prefix)) return
      yield key
    }
  }

  /** Keys of a partition that this peer has as an owner, after a key, with the hashes of their records. */
  *hashesIn(partition: number, after: string): Iterable<[key: string, hash: Uint8Array]> {
    const partitionStart = rowOf(kinds.owned, partition, '')
    const from = after === '' ? partitionStart : `${rowOf(kinds.owned, partition, after)}\0`
    // '0' is the character after the '/' that ends the partition's prefix.
    const to = `${partitionStart.slice(0, -1)}0`

    for (const [row, bytes] of this.#deps.table.range({ from, to })) {
      const { key } = partsOfRow(row)
      yield [key, hashOfRecord(key, bytes)]
    }
  }

  /** Runs `work` after all earlier work on this key has finished. */
  exclusively<T>(key: string, work: () => Promise<T>): Promise<T> {
    return this.#turns.run(key, work)
  }

  /**
   * Replaces a record by the result of `decide`, and stores hints for the `missing` owners, in one transaction.
   */
  #change(
    key: string,
    missing: readonly PeerId[],
    decide: (set: SiblingSet, partition: number) => SiblingSet | Promise<SiblingSet>,
    options: ChangeOptions = {},
  ): Promise<Stored> {
    const partition = partitionOf(key)
    const wasOwner = this.#deps.rings.isOwner(partition)
    return this.exclusively(key, async () => {
      const rows = this.#rows(partition, key)
      const asOwner = storesAsOwner(rows, { wasOwner, hasHints: missing.length > 0 })

      const before = this.#setOf(key, rows)
      const set = await decide(before, partition)
      const bytes = encodeSet(set)

      // The key has no record here, and the change has not added one, so there is nothing to store.
      if (set === emptySet) return { set, bytes }
      if (!asOwner && !rows.stoodIn) this.#requireStandInRoom()

      const update = { key, partition, before, set, bytes, asOwner }
      return await this.#commit(update, rows, missing, options)
    })
  }

  /** Writes an update together with its hints and vote. Once that is durable, it updates the state in memory. */
  async #commit(
    update: Update,
    rows: Rows,
    missing: readonly PeerId[],
    { onDecided, onLost, vote, commitWith }: ChangeOptions,
  ): Promise<Stored> {
    const { key, partition, before, set, bytes, asOwner } = update
    const old = asOwner ? rows.owned : rows.stoodIn
    const isChanged = !old || !sameBytes(old, bytes)

    const operations = this.hints.operations(key, missing)
    if (vote) operations.push(vote)
    if (isChanged) operations.push(...storeOperations(this.#deps, update, rows))
    if (asOwner && rows.stoodIn) operations.push({ delete: rowOf(kinds.stoodIn, partition, key) })
    if (operations.length === 0) return { set, bytes }

    const writing = this.#deps.table.write(operations, { commitWith })
    onDecided?.(bytes)
    // Report a failed commit before the next change of this key takes a dot.
    await writing.catch((error) => {
      onLost?.()
      throw error
    })

    this.hints.note(key, missing)
    if (asOwner) this.#stoodInKeys.delete(key)
    else this.#stoodInKeys.add(key)
    if (isChanged) this.onChange(key, set, rows.owned ? before : undefined)
    return { set, bytes }
  }

  #rows(partition: number, key: string): Rows {
    const { table } = this.#deps
    return {
      owned: table.get(rowOf(kinds.owned, partition, key)),
      stoodIn: this.#stoodInKeys.has(key) ? table.get(rowOf(kinds.stoodIn, partition, key)) : undefined,
    }
  }

  #setOf(key: string, { owned, stoodIn }: Rows): SiblingSet {
    const first = owned ?? stoodIn
    if (!first) return emptySet
    const set = decodeSet(key, first)
    return owned && stoodIn ? this.#deps.rules.merge(set, decodeSet(key, stoodIn)) : set
  }

  #requireStandInRoom(): void {
    if (this.#stoodInKeys.size < recordLimits.hintsMax && !this.hints.isFull) return
    throw new RecordsError(
      'QUORUM_UNAVAILABLE',
      `this peer keeps ${this.#stoodInKeys.size} records for offline members, and accepts no more until one is back`,
      { retryable: true },
    )
  }

  /**
   * True if the stand-in's copy can be deleted. It must stay while one of its siblings was issued here. Otherwise this
   * peer's next write of the key would lack that sibling but have a higher dot, and merges would drop it as replaced.
   */
  #mayDropStandIn(key: string): boolean {
    if (!this.#stoodInKeys.has(key)) return false
    const set = this.read(key)?.set ?? emptySet
    return !set.siblings.some(({ dots }) => dots.some((dot) => this.#deps.dots.isOwn(dot)))
  }

  #standInDeletions(key: string): TableOperation[] {
    const partition = partitionOf(key)
    const operations: TableOperation[] = [{ delete: rowOf(kinds.stoodIn, partition, key) }]
    if (!this.ownedBytesOf(key)) operations.push({ delete: indexRow(key) })
    return operations
  }
}

export function tooManySiblings(key: string, { siblings }: SiblingSet): RecordsError | undefined {
  if (siblings.length < 2) return undefined

  const sizeBytes = siblings.reduce((sum, { write }) => sum + write.bytes.byteLength, 0)
  if (siblings.length <= limits.recordSiblingsMax && sizeBytes <= recordLimits.siblingsBytesMax) return undefined

  return new RecordsError(
    'TOO_MANY_SIBLINGS',
    `'${shownKey(key)}' has ${siblings.length - 1} concurrent values already and cannot take another; read them, and write one merged value with the version that the read returned`,
  )
}

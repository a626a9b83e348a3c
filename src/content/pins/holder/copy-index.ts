// Looks up and counts the copies on this machine. It writes nothing; its subclass in holdings.ts does that.
// A copy is a *replica*, which is stored for the cluster, or an *own* copy of what was pinned here. A replica is:
// - *held* if it is complete;
// - *open* if it is incomplete;
// - *broken* if it is open but was complete before.
//
// Each copy has a row in a table. Beyond a limit, complete copies of ungrouped pins are *dormant*: only their rows
// exist. Asking for one by its key loads it, and both copies of a key are loaded and unloaded together. Copies become
// dormant only once the table's index is complete (`rows.isStored`).

import { CID } from 'multiformats/cid'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { NamedRoots } from '../../../core/roots.ts'
import type { SummarizedTable } from '../../../core/summary/summarized-table.ts'
import { digestBytes } from '../../../core/summary/tally.ts'
import { decodePin, isGroupKey, ownPrefix, type Pin, pinKey, replicaPrefix } from '../pin.ts'
import type { PinsDeps } from '../ports.ts'
import { atStartMs } from '../summary.ts'
import {
  copyKinds,
  decodeReplicaRow,
  keyOfRow,
  keysWithCopies,
  mayOwnBeDormant,
  mayReplicaBeDormant,
  type ReplicaRow,
} from './copy-rows.ts'
import { ReplicaTotals } from './replica-totals.ts'
import { Residency } from './residency.ts'

/** A pin or group that this machine holds or is fetching. */
export interface Replica {
  readonly key: string
  /** The record as it was last seen. */
  readonly pin: Pin
  /** For a group, the newest known manifest. */
  readonly cid: CID
  /** For a group, the last manifest whose blocks were all verified here. */
  readonly verified: CID | undefined
  /** This machine keeps the content anyway, so it does not count against its capacity. */
  readonly isPreferred: boolean
  /** Every block below `cid` is durable here. */
  readonly isHeld: boolean
  /** The replica was complete once, so what is left of it may exist nowhere else. */
  readonly wasHeld: boolean
  /** The content's size. Once the replica is complete, only a new manifest changes it, whatever a record says. */
  readonly sizeBytes: number
}

export type CopyIndexDeps = Pick<PinsDeps, 'roots'> & {
  rowsInMemory?: number | undefined
  named: NamedRoots
  self: PeerId
}

export abstract class CopyIndex {
  /** Every write of a copy's row goes through it. The caller must run it as a worker. */
  readonly rows: SummarizedTable
  /** Chooses which keys stay in memory. */
  readonly residency: Residency
  readonly #deps: CopyIndexDeps
  protected readonly replicas = new Map<string, Replica>()
  readonly #groups = new Set<Replica>()
  protected readonly own = new Map<string, Pin>()
  readonly #totals = new ReplicaTotals<Replica>()
  /**
   * The complete replicas that are not in memory. At first these are all, until the subclass loads some with `read`.
   */
  readonly #dormant: { count: number; sizeBytes: number }
  #hasDormant: boolean
  /** The dormant replicas that lack a block, although their rows say that they are complete. */
  readonly #brokenDormantKeys = new Set<string>()

  protected constructor(deps: CopyIndexDeps, rows: SummarizedTable) {
    const most = deps.rowsInMemory ?? limits.rowsInMemoryMax
    this.#deps = deps
    this.rows = rows
    this.residency = new Residency(most)

    const held = rows.tally.totalOf(copyKinds.held)
    const removed = rows.tally.totalOf(copyKinds.removed)
    const own = rows.tally.totalOf(copyKinds.own)
    this.#dormant = { count: held.count + removed.count, sizeBytes: held.sizeBytes + removed.sizeBytes }

    // If all copies fit in memory, the subclass loads them all, and none is dormant.
    const fitsInMemory = Math.max(this.#dormant.count, own.count) <= most
    this.#hasDormant = rows.isStored && !fitsInMemory
  }

  /** False as long as every copy has been in memory. */
  get hasDormant(): boolean {
    return this.#hasDormant
  }

  /** Bytes of the complete replicas, as if no block were in two of them. */
  get heldBytes(): number {
    return this.#totals.bytes.held + this.#dormant.sizeBytes
  }

  /** The part of `heldBytes` that is in dormant replicas. */
  get dormantBytes(): number {
    return this.#dormant.sizeBytes
  }

  /** Like `heldBytes`, for the incomplete replicas. */
  get openBytes(): number {
    return this.#totals.bytes.open
  }

  /** The part of `openBytes` that was complete before. */
  get brokenBytes(): number {
    return this.#totals.bytes.broken
  }

  get size(): number {
    return this.replicas.size + this.#dormant.count
  }

  get openCount(): number {
    return this.#totals.incomplete.size
  }

  /** The replicas in memory. */
  all(): Iterable<Replica> {
    return this.replicas.values()
  }

  groups(): Iterable<Replica> {
    return this.#groups
  }

  /** The incomplete replicas. */
  open(): Iterable<Replica> {
    return this.#totals.incomplete
  }

  /** Brings the copies of a dormant key into memory. */
  load(key: string): void {
    if (this.isDormant(key)) this.read(key)
  }

  get(key: string): Replica | undefined {
    this.load(key)
    return this.replicas.get(key)
  }

  /** The copies under a key, without loading them. Those of a dormant key are only for reading. */
  peek(key: string): { replica: Replica | undefined; own: Pin | undefined } {
    if (!this.isDormant(key)) return { replica: this.replicas.get(key), own: this.own.get(key) }

    const { replica, own } = this.#rowsOf(key)
    return { replica: replica && this.#replicaFromRow(key, replica), own }
  }

  hasCopy(key: string): boolean {
    return this.replicas.has(key) || this.own.has(key) || this.isDormant(key)
  }

  isDormant(key: string): boolean {
    if (!this.#hasDormant || isGroupKey(key) || this.#isInMemory(key)) return false

    return this.rows.get(replicaPrefix + key) !== undefined || this.rows.get(ownPrefix + key) !== undefined
  }

  isDormantReplica(root: CID): boolean {
    if (!this.#hasDormant) return false

    const key = pinKey(root)
    return !this.#isInMemory(key) && this.rows.get(replicaPrefix + key) !== undefined
  }

  /**
   * In slices, the keys of all ungrouped pins with a copy, if any may be dormant. A pass over all copies handles those
   * in memory first, and then these.
   */
  *storedKeys(): Generator<string[]> {
    if (this.#hasDormant) yield* keysWithCopies(this.rows)
  }

  /** The dormant replicas whose pins were removed, by the time at which they leave the trash. */
  *dormantTrash(): Generator<{ key: string; endMs: number }> {
    if (!this.#hasDormant) return

    // The index lists the rows that cannot be dormant under `atStartMs`. Any later time is the end of a trash period.
    const firstTrashEndMs = atStartMs + 1
    for (const { row, dueMs } of this.rows.due(firstTrashEndMs)) {
      const key = keyOfRow(row)
      if (this.isDormant(key)) yield { key, endMs: dueMs }
    }
  }

  /**
   * For each partition, the digest of the complete replicas of wanted pins, and with `hasOwn` of the own copies too.
   */
  digests(partitions: readonly number[], { hasOwn }: { hasOwn: boolean }): Buffer {
    const kinds = hasOwn ? [copyKinds.held, copyKinds.own] : [copyKinds.held]
    const digests = this.rows.tally.digestsOf(kinds, partitions)

    // The row of a broken replica may still say that it is complete, as on a disk that refuses writes. So overwrite
    // the digest of its partition with a value that matches nothing.
    const broken = this.#totals.incomplete.values().filter(({ pin, wasHeld }) => wasHeld && !pin.group)
    const brokenKeys = [...broken.map(({ key }) => key), ...this.#brokenDormantKeys]
    const brokenPartitions = new Set(brokenKeys.map((key) => partitionOf(key)))
    for (const [index, partition] of partitions.entries()) {
      if (brokenPartitions.has(partition)) digests.fill(0xff, index * digestBytes, (index + 1) * digestBytes)
    }

    return digests
  }

  /** Makes a dormant replica incomplete without loading it. It does nothing to one in memory. */
  noteBroken(key: string): void {
    if (this.isDormant(key)) this.#brokenDormantKeys.add(key)
  }

  isNotedBroken(key: string): boolean {
    return this.#brokenDormantKeys.has(key)
  }

  get hasNotedBroken(): boolean {
    return this.#brokenDormantKeys.size > 0
  }

  /** Lets the copies beyond the limit become dormant. */
  trim(): void {
    this.residency.trim((key) => this.#unload(key) !== 'notYet')
  }

  /** False once the replica has been released, even if its key has a new replica. */
  has(replica: Replica): boolean {
    return this.replicas.get(replica.key) === replica
  }

  /** The record as it was when the content was pinned here. */
  ownPin(key: string): Pin | undefined {
    this.load(key)
    return this.own.get(key)
  }

  /** False if the own copy has been released or pinned again since `pin` was read. */
  isOwn(key: string, pin: Pin | undefined): boolean {
    return hasSameRequests(this.peek(key).own, pin)
  }

  /** The keys of the own copies in memory. */
  ownKeys(): string[] {
    return [...this.own.keys()]
  }

  /** True while the rows of a key may be behind its copies in memory. */
  abstract isBeingWritten(key: string): boolean

  /** True if memory says which copies a key has. Its rows are then ignored: they may be about to be deleted. */
  #isInMemory(key: string): boolean {
    return this.replicas.has(key) || this.own.has(key) || this.residency.has(key)
  }

  protected touch(key: string): void {
    if (!isGroupKey(key)) this.residency.touch(key)
  }

  #rowsOf(key: string): { replica: ReplicaRow | undefined; own: Pin | undefined } {
    const replica = this.rows.get(replicaPrefix + key)
    const own = this.rows.get(ownPrefix + key)
    return { replica: replica && decodeReplicaRow(replica), own: own && decodePin(own) }
  }

  /** Loads both copies of a key from their rows into memory. */
  protected read(key: string): void {
    const { replica, own } = this.#rowsOf(key)
    this.touch(key)
    if (own) this.own.set(key, own)
    if (!replica) return

    this.add(this.#replicaFromRow(key, replica, own))
    this.#brokenDormantKeys.delete(key)
    if (replica.isHeld && !replica.pin.group) this.#countDormant(replica.pin.sizeBytes, -1)
  }

  /**
   * Makes the copies of a key dormant if it can. `ineligible`: they must stay in memory until they change. `notYet`:
   * their rows are being written, or a write of them has failed.
   */
  #unload(key: string): 'unloaded' | 'ineligible' | 'notYet' {
    const replica = this.replicas.get(key)
    const own = this.own.get(key)
    if (replica && !mayReplicaBeDormant(replica)) return 'ineligible'
    if (own && !mayOwnBeDormant(own)) return 'ineligible'

    const hasCopy = replica !== undefined || own !== undefined
    if (this.isBeingWritten(key) || (hasCopy && !this.rows.isStored)) return 'notYet'

    const stored = this.#rowsOf(key)
    // The rows must say the same as the memory, since they are all that remains.
    const isReplicaStored = hasSameRequests(stored.replica?.pin, replica?.pin) && stored.replica?.isHeld !== false
    const isOwnStored = hasSameRequests(stored.own, own)
    if (!isReplicaStored || !isOwnStored) return 'notYet'

    if (hasCopy) this.#hasDormant = true
    this.own.delete(key)
    if (replica && stored.replica) {
      this.#totals.remove(replica)
      this.replicas.delete(key)
      this.#countDormant(stored.replica.pin.sizeBytes, 1)
    }
    return 'unloaded'
  }

  #countDormant(sizeBytes: number, sign: 1 | -1): void {
    this.#dormant.count += sign
    this.#dormant.sizeBytes += sign * sizeBytes
  }

  #replicaFromRow(key: string, { pin, isHeld: rowSaysHeld, wasHeld }: ReplicaRow, own?: Pin): Replica {
    const { roots, named } = this.#deps
    const replica = this.replicaOf(key, pin)
    const { cid } = replica

    // Trust a complete row only if the store still keeps the root, and no block is known to be lost.
    const hasRoot = pin.group ? named.kept(key)?.equals(cid) === true : roots.has(cid)
    const isHeld = rowSaysHeld && hasRoot && !this.#brokenDormantKeys.has(key)

    // The oldest rows lack `wasHeld`. There, a root that no own copy explains shows that the replica was complete.
    const wasEverHeld = wasHeld ?? (roots.has(cid) && !own)

    return { ...replica, isHeld, wasHeld: isHeld || wasEverHeld, verified: pin.group && isHeld ? cid : undefined }
  }

  /** A new replica, of which nothing has been fetched yet. */
  protected replicaOf(key: string, pin: Pin): Replica {
    const cid = CID.parse(pin.cid)
    const { sizeBytes } = pin
    const isPreferred = this.isPreferred(pin)
    return { key, pin, cid, sizeBytes, isPreferred, isHeld: false, wasHeld: false, verified: undefined }
  }

  protected isPreferred({ group }: Pin): boolean {
    return group?.placement.preferred.includes(this.#deps.self) === true
  }

  protected add(replica: Replica): void {
    this.touch(replica.key)
    this.replicas.set(replica.key, replica)
    if (replica.pin.group) this.#groups.add(replica)
    this.#totals.add(replica)
  }

  protected remove(replica: Replica): void {
    // Callers may still have the object, and must see that it is no longer held.
    this.change(replica, { isHeld: false })
    this.#totals.remove(replica)
    this.replicas.delete(replica.key)
    this.#groups.delete(replica)
  }

  protected change(replica: Replica, change: Partial<Replica>): void {
    // A released replica is no longer part of the totals.
    if (!this.has(replica)) {
      Object.assign(replica, change)
      return
    }

    this.#totals.remove(replica)
    Object.assign(replica, change)
    this.#totals.add(replica)
    this.touch(replica.key)
  }
}

/** True if both pins were made by the same pin requests, or both are absent. */
function hasSameRequests(a: Pin | undefined, b: Pin | undefined): boolean {
  return requestIds(a) === requestIds(b)
}

function requestIds(pin: Pin | undefined): string | undefined {
  return pin?.pinRequests.map(({ id }) => id).join()
}

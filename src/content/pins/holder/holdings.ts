// Changes the copies on this machine: *replicas*, which it holds for the cluster, and *own copies* of what was pinned
// here. A *group* is a replicated part of a folder or of a large pin, and its *manifest* lists its blocks.
//
// - copy-index.ts, the base class, has the copies in memory. Its `add`, `change` and `remove` write nothing to disk.
// - copy-writer.ts writes a copy's table row and its garbage collection roots.
// - holdings-startup.ts reads what an earlier process has left.
//
// *Locks* and *custody* can keep the content of a copy after its release, so both are told of changes to its record.

import { encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { logged } from '../../../base/failures.ts'
import type { Deferrable, PreparedRows, Shareable } from '../../../core/ports.ts'
import { type Reason, type RootEdit, type RootsChange, superseded } from '../../../core/roots.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { SummarizedTable } from '../../../core/summary/summarized-table.ts'
import type { Custody } from '../custody/custody.ts'
import type { Locks } from '../locks/locks.ts'
import type { HeldRevision } from '../messages.ts'
import {
  cidOfKey,
  encodePin,
  groupPrefix,
  isGroupKey,
  mergePins,
  ownPrefix,
  type Pin,
  type PinRequest,
  pinKey,
  pinPrefix,
  relabeledPrefix,
  repinnedPrefix,
  replicaPrefix,
  unpinnedPrefix,
} from '../pin.ts'
import type { PinsDeps } from '../ports.ts'
import type { GuardedCopy } from '../protection.ts'
import { isSmall } from '../small-pins.ts'
import { CopyIndex, type CopyIndexDeps, type Replica } from './copy-index.ts'
import { copyRules, decodeReplicaRow, keyOfRow, ownRowOf } from './copy-rows.ts'
import { CopyWriter, partialSuffix, rowOf } from './copy-writer.ts'
import {
  allKeys,
  keysNeededAtStart,
  type PendingRequest,
  pendingPrefix,
  pendingRowOf,
  readPendingRequests,
  readRepinned,
} from './holdings-startup.ts'

type HoldingsDeps = CopyIndexDeps &
  Pick<PinsDeps, 'table' | 'log' | 'clock'> & {
    custody?: Custody
    locks?: Locks
  }

interface WithRecord extends Pick<RootsChange, 'writer'> {
  own: Pin
  held: Pin | undefined
  writeRecord: (commitWith: NonNullable<Shareable['commitWith']>) => Promise<void>
}

/** This row exists while all replicas are being checked for lost blocks. */
const recheckRow = 'doubted'

export class Holdings extends CopyIndex {
  readonly #deps: HoldingsDeps
  /** By key, the CIDs that were pinned again while no peer ran. Their root stays until they have reached the record. */
  readonly #repinned: Map<string, CID[]>
  /** By ID, the requests that the last process was writing when it ended. */
  readonly #interrupted: Map<string, PendingRequest>
  readonly #writer: CopyWriter

  private constructor(deps: HoldingsDeps, rows: SummarizedTable) {
    super(deps, rows)
    this.#deps = deps

    this.#interrupted = readPendingRequests(rows)
    this.#repinned = readRepinned(rows)
    this.#writer = new CopyWriter(deps, { rows, replicas: this.replicas, own: this.own, repinned: this.#repinned })

    const keys = this.hasDormant ? keysNeededAtStart(rows, this.#interrupted.values()) : allKeys(rows)
    for (const key of keys) this.read(key)
  }

  /** Loads the copies, and repairs mismatches of rows and roots, as after a crash before 0.4.0 or an offline unpin. */
  static async open(deps: HoldingsDeps): Promise<Holdings> {
    const rows = await SummarizedTable.open(deps, { ...copyRules, storedFrom: deps.rowsInMemory })
    const holdings = new Holdings(deps, rows)

    await holdings.#repairRows()
    await holdings.#releaseLeftoverRoots()
    await holdings.#forgetObsoleteRequests()
    return holdings
  }

  /** Deletes the own copies whose root is gone, and stores the current state of replicas that were unpinned offline. */
  async #repairRows(): Promise<void> {
    const { table, roots } = this.#deps

    const keysWithoutRoot = this.ownKeys().filter((key) => !roots.has(cidOfKey(key)))
    for (const key of keysWithoutRoot) this.own.delete(key)

    const unpinnedRows = Array.from(table.range(rowsBelow(unpinnedPrefix)), ([row]) => row)
    const unpinnedReplicas = unpinnedRows.flatMap((row) => this.get(keyOfRow(row)) ?? [])
    await this.rows.write([
      ...keysWithoutRoot.map((key) => ownRowOf(key, undefined)),
      ...unpinnedReplicas.map(rowOf),
      ...unpinnedRows.map((row) => ({ delete: row })),
    ])
  }

  /** Releases the named roots that belong to no replica. */
  async #releaseLeftoverRoots(): Promise<void> {
    const { named } = this.#deps
    const names = [...named.names(groupPrefix), ...named.names(pinPrefix)]
    const namesWithoutRow = names.filter((name) => !this.get(name.replace(partialSuffix, '')))
    await named.release(namesWithoutRow, { kind: 'leftover' })
  }

  /** Forgets the interrupted requests and the offline pins whose content is no longer kept here. */
  async #forgetObsoleteRequests(): Promise<void> {
    for (const pending of [...this.#interrupted.values()]) {
      if (!this.ownPin(pending.key)) await this.requestWritten(pending)
    }
    for (const key of this.#repinned.keys()) {
      if (!this.#deps.roots.has(cidOfKey(key))) await this.forgetRepinned(key)
    }
  }

  rootsOf({ key, cid, pin, wasHeld }: Replica): CID[] {
    if (!pin.group && wasHeld) return [cid]
    return [key, key + partialSuffix].flatMap((name) => this.#deps.named.kept(name) ?? [])
  }

  /**
   * The last revision of a group that was complete here. The record may name a later one that was lost with its writer.
   */
  lastComplete(key: string): HeldRevision | undefined {
    if (!isGroupKey(key) || !this.replicas.has(key)) return undefined

    const row = this.#deps.table.get(replicaPrefix + key)
    const manifest = row && this.#deps.named.kept(key)
    if (!manifest) return undefined

    const { subject } = decodeReplicaRow(row).pin.group ?? {}
    return { manifest, subject: subject === undefined ? undefined : CID.parse(subject) }
  }

  /** True if a partial root exists. Blocks of the last complete revision may then have been collected. */
  hasPartial({ key }: Pick<Replica, 'key'>): boolean {
    return this.#deps.named.kept(key + partialSuffix) !== undefined
  }

  /** True if the root exists and is not being released. */
  hasRoot(key: string, cid: CID): boolean {
    return this.#deps.roots.has(cid) && !this.#writer.leavingCopy(key)
  }

  /** True for a root that was pinned without a running peer: it has no replica or own copy, or was repinned. */
  isUnregistered(key: string): boolean {
    return this.#repinned.has(key) || !(this.hasCopy(key) || this.#writer.leavingCopy(key))
  }

  repinned(key: string): readonly CID[] | undefined {
    return this.#repinned.get(key)
  }

  async forgetRepinned(key: string): Promise<void> {
    const cids = this.#repinned.get(key) ?? []
    const rows = [relabeledPrefix + key, ...cids.map((cid) => repinnedPrefix + cid.toString())]

    await this.#deps.table.write(rows.map((row) => ({ delete: row })))
    this.#repinned.delete(key)
  }

  /** True if the user gave this cluster pin a label while no peer was running. */
  isRelabeled(key: string): boolean {
    return this.#deps.table.get(relabeledPrefix + key) !== undefined
  }

  copyUnder(name: string | CID): GuardedCopy | undefined {
    const key = typeof name === 'string' ? name : pinKey(name)
    const { replica } = this.peek(key)
    return this.#writer.leavingCopy(key) ?? (replica && guarded(replica))
  }

  /** True if all replicas were being checked for lost blocks when the last process ended. */
  get isRechecking(): boolean {
    return this.#deps.table.get(recheckRow) !== undefined
  }

  async noteRecheck(isRechecking: boolean): Promise<void> {
    const write = isRechecking ? { put: recheckRow, value: encode(true) } : { delete: recheckRow }
    await this.#deps.table.write([write])
  }

  /**
   * Returns the replica for a key, adding it if necessary. It is durable when this resolves, except for a small pin,
   * which gets its row when it is complete: its coordinator requests it again after a restart.
   */
  async take(key: string, pin: Pin): Promise<Replica> {
    const existing = this.get(key)
    if (existing) {
      if (!existing.isHeld && !pin.group)
        this.change(existing, { sizeBytes: Math.max(existing.sizeBytes, pin.sizeBytes) })
      return existing
    }

    const replica = this.replicaOf(key, pin)
    this.add(replica)
    if (isSmall(pin)) return replica

    try {
      await this.#writer.writeReplica(replica)
    } catch (error) {
      if (this.has(replica)) this.remove(replica)
      throw error
    }
    return replica
  }

  /** Updates a replica with a newer value of its record. This value is published again if the record is ever lost. */
  async noteRecord(replica: Replica, seen: Pin, options: Deferrable = {}): Promise<void> {
    const { custody } = this.#deps
    const { key, pin: before } = replica

    // `seen` may be forged, so custody must know the earlier value first. It may lack that value if the copy was not in
    // memory when the cluster began to use roles.
    if (!before.group && custody?.tracks(key) && !custody.observed(key)) await custody.observe(key, before)

    const pin = seen.group ? { ...mergePins(before, seen), holders: seen.holders } : seen
    const hasChanged = needsWrite(before, pin)
    this.change(replica, { pin, isPreferred: this.isPreferred(pin) })

    const hasNewManifest = pin.group && pin.cid !== before.cid
    if (hasNewManifest) this.change(replica, { cid: CID.parse(pin.cid), sizeBytes: pin.sizeBytes, isHeld: false })

    if (pin.group?.locks) await this.#writer.turns.run(key, () => this.#applyLocks(replica, pin))
    if (custody?.tracks(key)) await custody.observe(key, pin)

    // Skip the write while a group's new revision is incomplete: the row must still describe the last complete one.
    if (hasChanged) await this.#writer.writeReplica(replica, { ...options, isDue: () => !isBetweenRevisions(replica) })
  }

  /**
   * Keeps what has arrived of a copy that cannot be completed now, since some of it may exist nowhere else. With
   * `alone`, the last complete revision keeps only its manifest, not its blocks. Returns false if `root` was already
   * kept or the replica has been released.
   */
  keepPartial(replica: Replica, root: CID, { alone: dropsLastRevision = false } = {}): Promise<boolean> {
    const { named } = this.#deps
    const { key } = replica
    return this.#writer.turns.run(key, async () => {
      if (!this.has(replica)) return false

      const isNew = !named.kept(key + partialSuffix)?.equals(root)
      const edits: RootEdit[] = []
      if (isNew) edits.push({ name: key + partialSuffix, root })

      const lastManifest = dropsLastRevision ? named.kept(key) : undefined
      if (lastManifest) edits.push({ name: key, root: lastManifest, metadataOnly: true })

      // A root without a row would be released at the next start.
      const smallPinRows = isSmall(replica.pin) ? [rowOf(replica)] : []
      const reason = { kind: 'superseded', by: root } as const
      if (edits.length > 0) await this.#writer.writeWith(smallPinRows, (rows) => named.change({ edits, rows, reason }))
      return isNew
    })
  }

  /**
   * Records that the content of `pin` is complete here. Every block below its root must be durable and leased. If the
   * group has a newer manifest by now, the older one is kept as verified and the replica stays incomplete.
   */
  complete(replica: Replica, pin = replica.pin): Promise<void> {
    const { custody } = this.#deps
    const { key } = replica
    const root = pin.group ? CID.parse(pin.cid) : replica.cid
    // A newer manifest can arrive during any of the awaits below, so this is asked anew each time.
    const isNewest = (): boolean => root.equals(replica.cid)

    return this.#writer.turns.run(key, async () => {
      if (!this.has(replica)) return

      const completed = isNewest() ? replica : { ...replica, pin, sizeBytes: pin.sizeBytes }
      const row = rowOf({ ...completed, isHeld: true, wasHeld: true })

      // Usually the root and the row are one transaction. But locks and custody must have seen the root before the row
      // marks the copy complete, so if either applies, the row is written last.
      const writesRowLast = completed.pin.group?.locks !== undefined || custody?.tracks(key) === true
      await this.#writer.writeWith(writesRowLast ? [] : [row], (rows) =>
        this.#writer.keepComplete(key, pin, root, rows),
      )

      if (writesRowLast) {
        // The replica's record may have newer locks, but they apply only if it still names this manifest.
        const pinWithLocks = isNewest() ? replica.pin : pin
        await this.#applyLocks(replica, pinWithLocks)
        await custody?.observe(key, pin, { isComplete: true })
        await this.rows.write([row])
      }

      if (!this.has(replica)) return

      const verified = pin.group ? root : undefined
      this.change(replica, { isHeld: isNewest(), wasHeld: true, verified })
    })
  }

  /** Marks a replica as not held, until `complete` is called again. Call it when a block is missing. */
  async incomplete(replica: Replica): Promise<void> {
    if (!replica.isHeld || !this.has(replica)) return
    this.change(replica, { isHeld: false })
    await this.#writer.writeReplica(replica)
  }

  /** Forgets which manifest of a group was verified, so that the next fetch reads every block again. */
  unverify(replica: Replica): void {
    this.change(replica, { verified: undefined })
  }

  /** Releases a replica. The root of an ungrouped pin stays if there is an own copy too. */
  async release(replica: Replica, reason: Reason, options: Deferrable = {}): Promise<void> {
    if (!this.has(replica)) return
    this.remove(replica)
    await this.#writer.release(guarded(replica), { ...options, reason }, () => this.add(replica))
  }

  /**
   * Stores an own copy with its root and its request. The blocks must be leased. If it throws, the request is
   * withdrawn.
   */
  async addOwn(cid: CID, pin: Pin, pending: PendingRequest, writer?: RootsChange['writer']): Promise<void> {
    const { table, custody } = this.#deps
    const { key, id, before } = pending
    const operations = [ownRowOf(key, pin), pendingRowOf(pending)]
    const keep = (rows: PreparedRows) => this.#writer.keepPin(cid, { edits: [], rows, reason: superseded, writer })

    this.load(key)
    this.touch(key)
    this.own.set(key, pin)

    try {
      await this.#writer.turns.run(key, () => this.#writer.writeWith(operations, keep))
      if (custody?.tracks(key)) await custody.observe(key, pin)
    } catch (error) {
      if (table.get(pendingPrefix + id)) {
        await this.withdraw(pending).catch(logged(this.#deps.log, 'withdraw a failed pin request'))
      } else {
        this.#restoreOwn(key, { failed: pin, before })
      }
      throw error
    }
  }

  /**
   * Like `addOwn`, in one transaction with the pin's record, so that no request is pending. With `held`, the record's
   * new value, it also stores a complete replica, whose blocks must be verified unless it is complete already.
   */
  async addWithRecord(key: string, cid: CID, { own, held, writer, writeRecord }: WithRecord): Promise<void> {
    const before = this.ownPin(key)
    const replica = held && { ...this.replicaOf(key, held), isHeld: true, wasHeld: true }
    const operations = [ownRowOf(key, own), ...(replica ? [rowOf(replica)] : [])]

    const keep = (copyRows: PreparedRows): Promise<void> =>
      writeRecord((recordRows) => {
        const rows = (): void => {
          copyRows()
          recordRows()
        }
        return this.#writer.keepPin(cid, { edits: [], rows, reason: superseded, writer })
      })

    this.touch(key)
    this.own.set(key, own)

    await this.#writer.turns.run(key, async () => {
      try {
        await this.#writer.writeWith(operations, keep)
      } catch (error) {
        // A write can fail after its commit, and its root must then not be left without a copy.
        const stored = this.rows.get(ownPrefix + key)
        const isCommitted = stored !== undefined && equals(stored, encodePin(own))
        if (!isCommitted) this.#restoreOwn(key, { failed: own, before })
        else if (replica) this.#noteHeld(replica)
        throw error
      }

      if (replica) this.#noteHeld(replica)
    })
  }

  /** Adds a replica whose row was just written, or updates the one that the key has. */
  #noteHeld(replica: Replica): void {
    const existing = this.replicas.get(replica.key)
    if (existing) this.change(existing, { pin: replica.pin })
    else this.add(replica)
  }

  /** Undoes in memory a change of an own copy that was not written, unless the copy has changed again. */
  #restoreOwn(key: string, { failed, before }: { failed: Pin; before: Pin | undefined }): void {
    if (this.own.get(key) !== failed) return

    if (before) this.own.set(key, before)
    else this.own.delete(key)
  }

  /** Copies the placement fields of a pin's record to its own copy. */
  async notePlacement(key: string, { set, isBalanced }: Pin): Promise<void> {
    const own = this.ownPin(key)
    const { custody } = this.#deps
    if (!own) return

    const isSameSet = own.set?.id === set?.id
    if (isSameSet && own.isBalanced === isBalanced) return

    const pin = { ...own, set, isBalanced }
    this.own.set(key, pin)

    // Only a change of `set` must be written to disk.
    if (isSameSet) return
    await this.#writer.writeOwn(key, [])
    if (custody?.tracks(key)) await custody.observe(key, pin)
  }

  /** True while a request of the own copy is on its way to the record. */
  isPinning(key: string): boolean {
    const isPending = ({ id }: PinRequest): boolean => this.#deps.table.get(pendingPrefix + id) !== undefined
    return this.#writer.turns.has(key) || (this.ownPin(key)?.pinRequests.some(isPending) ?? false)
  }

  interrupted(key: string): readonly PendingRequest[] {
    return [...this.#interrupted.values()].filter((pending) => pending.key === key)
  }

  /**
   * Stops tracking the interrupted requests that are known to have reached their records. The write is deferred, so
   * this works on a full disk.
   */
  async settleInterrupted(isWritten: (pending: PendingRequest) => boolean): Promise<void> {
    const written = [...this.#interrupted.values()].filter(isWritten)
    await Promise.allSettled(written.map((pending) => this.requestWritten(pending, { isDeferred: true })))
  }

  async requestWritten({ id }: PendingRequest, options?: Deferrable): Promise<void> {
    this.#interrupted.delete(id)
    await this.#deps.table.write([{ delete: pendingPrefix + id }], options)
  }

  /**
   * Takes back a request that could not be written to the records. An own copy or root that existed before it stays.
   */
  async withdraw({ key, id, before, hadRoot }: PendingRequest): Promise<void> {
    this.#interrupted.delete(id)
    const own = this.ownPin(key)
    if (!own) return

    this.touch(key)

    // What remains are the requests from before and those that were made since, each once.
    const allRequests = [...(before?.pinRequests ?? []), ...own.pinRequests]
    const requests = new Map(allRequests.map((request) => [request.id, request]))
    requests.delete(id)

    // Update memory first, because a full disk may refuse the writes below. If that leaves an own copy without
    // requests, the reconciler releases it later.
    this.own.set(key, { ...own, pinRequests: [...requests.values()] })
    if (requests.size === 0) {
      // The own copy ends. Its root goes too, unless it was there before the request.
      if (hadRoot) this.own.delete(key)
      else await this.removeOwn(key, { kind: 'withdrawn', isVoluntary: true })
    }

    await this.#writer.writeOwn(key, [{ delete: pendingPrefix + id }])
  }

  /** Releases an own copy. The root stays if there is a replica too. */
  async removeOwn(key: string, reason: Reason, options: Deferrable = {}): Promise<void> {
    const pin = this.ownPin(key)
    if (!pin) return
    this.touch(key)
    this.own.delete(key)
    await this.#writer.release({ kind: 'own', key, pin, isHeld: false }, { ...options, reason }, () =>
      this.own.set(key, pin),
    )
  }

  /** Applies a record's locks to the last complete manifest. */
  async #applyLocks({ key, isPreferred }: Replica, pin: Pin): Promise<void> {
    const root = pin.group?.locks && this.#deps.named.kept(key)
    if (!root) return

    // For locks, `isHeld` means that the copy counts against the capacity.
    const countsAgainstCapacity = !isPreferred
    await this.#deps.locks?.keep({ key, pin, root, isHeld: countsAgainstCapacity })
  }

  override isBeingWritten(key: string): boolean {
    return this.#writer.turns.has(key) || this.interrupted(key).length > 0
  }
}

/** True if `after` differs from `before` in a field that a replica's row must reflect. */
function needsWrite(before: Pin, after: Pin): boolean {
  if (after === before) return false

  // A change of a small pin's holders needs no write, because each hold request lists the sources.
  const ignored = { proven: undefined, ...(isSmall(after) && { holders: [] }) }
  return !equals(encodePin({ ...after, ...ignored }), encodePin({ ...before, ...ignored }))
}

/** True for a group that has a complete revision here, but not yet its newest one. */
function isBetweenRevisions({ isHeld, verified }: Replica): boolean {
  return !isHeld && verified !== undefined
}

/** A replica as locks and custody see it. Their `isHeld` does not mean "complete", as it does in `Replica`. */
function guarded({ key, pin, isPreferred }: Replica): GuardedCopy {
  const countsAgainstCapacity = !isPreferred
  return { kind: 'replica', key, pin, isHeld: countsAgainstCapacity }
}

// Writes the copies of holdings.ts to disk. A copy has a table row, and roots that keep its blocks from garbage
// collection. Both change in one transaction, and the writes of one key run in order.
//
// An ungrouped pin has one root in `deps.roots`, its CID, which its replica and its own copy share. The other roots are
// in `deps.named`: a group's key names its last complete manifest, and `KEY/partial` names what has arrived of a copy
// that could not be completed.
//
// A root without a copy would be taken for an *offline pin*, made while no peer ran, and be pinned in the cluster.
import type { CID } from 'multiformats/cid'
import { TurnsByKey } from '../../../base/turns.ts'
import type { Deferrable, PreparedRows, TableOperation } from '../../../core/ports.ts'
import { type RootsChange, releasesOf, superseded } from '../../../core/roots.ts'
import type { SummarizedTable } from '../../../core/summary/summarized-table.ts'
import { cidOfKey, isGroupKey, ownPrefix, type Pin, pinnedCidOf, replicaPrefix } from '../pin.ts'
import type { PinsDeps } from '../ports.ts'
import type { GuardedCopy } from '../protection.ts'
import type { CopyIndexDeps, Replica } from './copy-index.ts'
import { ownRowOf, replicaRowOf } from './copy-rows.ts'

type CopyWriterDeps = Pick<CopyIndexDeps, 'roots' | 'named'> & Pick<PinsDeps, 'table'>

/** The state of `Holdings`, by key. A write reads it when its turn has come. */
interface Copies {
  rows: SummarizedTable
  replicas: ReadonlyMap<string, Replica>
  own: ReadonlyMap<string, Pin>
  repinned: ReadonlyMap<string, unknown>
}

type Release = Pick<RootsChange, 'reason' | 'isDeferred'>

export const partialSuffix = '/partial'

export class CopyWriter {
  /** Orders the writes of each key. `writeWith` does not take a turn itself. */
  readonly turns = new TurnsByKey<string>()
  readonly #deps: CopyWriterDeps
  readonly #copies: Copies
  /** Copies that are gone from memory and whose release is not durable yet. */
  readonly #leaving = new Set<GuardedCopy>()

  constructor(deps: CopyWriterDeps, copies: Copies) {
    this.#deps = deps
    this.#copies = copies
  }

  /** Writes `operations` in one transaction with a change of roots. `commit` must pass its argument to that change. */
  writeWith(operations: TableOperation[], commit: (rows: PreparedRows) => Promise<unknown>): Promise<void> {
    return this.#copies.rows.writeWith(operations, (all) => commit(this.#deps.table.prepare(all)))
  }

  /** Writes a replica's row, unless by its turn it has been released or `isDue` returns false. */
  writeReplica(
    replica: Replica,
    { isDue = () => true, isDeferred }: Deferrable & { isDue?: () => boolean } = {},
  ): Promise<void> {
    return this.turns.run(replica.key, async () => {
      const isReleased = this.#copies.replicas.get(replica.key) !== replica
      if (!isReleased && isDue()) await this.#copies.rows.write([rowOf(replica)], { isDeferred })
    })
  }

  /** Writes an own copy's row, unless the copy is being released: that deletes the row together with the root. */
  writeOwn(key: string, more: TableOperation[]): Promise<void> {
    return this.turns.run(key, () => {
      const isLeaving = this.#leaving.values().some((copy) => copy.key === key && copy.kind === 'own')
      const operations = isLeaving ? more : [ownRowOf(key, this.#copies.own.get(key)), ...more]
      return this.#copies.rows.write(operations)
    })
  }

  /** Keeps the root of a complete copy and releases its partial root, in one transaction with `rows`. */
  keepComplete(key: string, pin: Pin, root: CID, rows: PreparedRows): Promise<unknown> {
    const partialRelease = releasesOf([key + partialSuffix])
    if (!pin.group) return this.keepPin(root, { edits: partialRelease, rows, reason: superseded })

    const edits = [{ name: key, root }, ...partialRelease]
    return this.#deps.named.change({ edits, rows, reason: { kind: 'superseded', by: root } })
  }

  /**
   * Deletes a copy's row and the roots that only it needs. If the write fails, `restore` puts the copy back into
   * memory, because a root without a copy would be taken for an offline pin.
   */
  release(copy: GuardedCopy, release: Release, restore: () => void): Promise<void> {
    const { key } = copy
    const copies = copy.kind === 'own' ? this.#copies.own : this.#copies.replicas
    this.#leaving.add(copy)

    return this.turns.run(key, async () => {
      try {
        // The key has got a new copy while this release waited for its turn. That copy needs the row and the roots.
        if (copies.has(key)) return

        await this.#deleteRowAndRoots(copy, release)
      } catch (error) {
        if (!copies.has(key)) restore()
        throw error
      } finally {
        this.#leaving.delete(copy)
      }
    })
  }

  #deleteRowAndRoots({ kind, key, pin }: GuardedCopy, release: Release): Promise<void> {
    const { roots, named } = this.#deps
    const { rows: storedRows, replicas, own, repinned } = this.#copies
    const remainingReplica = replicas.get(key)

    // The named roots belong to the replica, so they stay if there still is one.
    const releasedNames: string[] = []
    if (!remainingReplica) {
      releasedNames.push(key + partialSuffix)
      if (isGroupKey(key)) releasedNames.push(key)
    }
    const change = { ...release, edits: releasesOf(releasedNames), subject: pinnedCidOf(pin) }

    const prefix = kind === 'own' ? ownPrefix : replicaPrefix
    const operations: TableOperation[] = [{ delete: prefix + key }]
    // A small replica may have no row yet. Write it now, or the root that stays would be taken for an offline pin.
    const hasReplicaRow = storedRows.get(replicaPrefix + key) !== undefined
    if (remainingReplica && !hasReplicaRow) operations.push(rowOf(remainingReplica))

    // The root under the pin's CID goes with its last user. A group has no such root.
    const isShared = replicas.has(key) || own.has(key) || repinned.has(key)
    return this.writeWith(operations, (rows) => {
      if (isGroupKey(key) || isShared) return named.change({ ...change, rows })

      return roots.remove(cidOfKey(key), { ...change, rows })
    })
  }

  /** Applies `change` and adds an ungrouped pin's root. An existing root is not announced again. */
  keepPin(cid: CID, change: RootsChange): Promise<void> {
    const { roots, named } = this.#deps

    // Adding a root again ends the expiry and the requests that it had outside the cluster.
    const isAsWanted = roots.has(cid) && !roots.expiryOf?.(cid) && !roots.requestsOf?.(cid).ids.length
    return isAsWanted ? named.change(change) : roots.add(cid, change)
  }

  leavingCopy(key: string): GuardedCopy | undefined {
    return this.#leaving.values().find((copy) => copy.key === key)
  }
}

export function rowOf({ key, pin, sizeBytes, isHeld, wasHeld }: Replica): TableOperation {
  return replicaRowOf(key, { pin: { ...pin, sizeBytes }, isHeld, wasHeld })
}

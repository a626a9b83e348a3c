// Keeps the pins of an open peer within the capacity that its user has set. What counts is the distinct blocks that
// roots keep in the store, without those in users' files. Nothing is ever removed.
//
// `admit` decides exactly, when a root is about to be set. An `Allowance` stops a write for a pin as soon as it cannot
// fit. Both cost nothing while the whole store is within the capacity. Above it, the roots are walked once, and after
// that only each new pin, until the roots change in another way.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import { type Abortable, abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, Lease } from '../../core/ports.ts'
import { formatSize, givenSize } from '../../core/units.ts'
import { ownBytesOf } from './entry.ts'
import { OverCapacityError } from './errors.ts'
import type { GcRoots } from './gc-roots.ts'
import { MarkPhase, type MarkPhaseDeps } from './mark-phase.ts'
import { seededHash } from './mark-sets.ts'

interface PinQuotaDeps extends MarkPhaseDeps {
  pins: Pick<GcRoots, 'all' | 'changes'>
  /** Aborted when the store closes. */
  closing: AbortSignal
}

/** The blocks that the roots kept when `pins.changes` had this value, and their size. */
interface Tally {
  changes: number
  marking: MarkPhase
  bytes: number
}

/** What the writers of one lease may store. */
export interface Allowance {
  /** Returns a promise only if the writer must wait. That rejects with STORE_FULL if the block does not fit. */
  beforeWrite(block: Block): Promise<void> | undefined
  writtenBytes: number
}

interface Admission extends Abortable {
  /** A writer whose blocks would be committed together with the root. */
  writer?: Pick<BlockWriter, 'flush' | 'newBytes'> | undefined
}

/** Names the second argument of `MarkPhase.mark`. */
const notHeld = false

export class PinQuota {
  /** The capacity, if the user has set one. 0 is no limit: it only means that nothing is stored for a cluster. */
  capacity: number | undefined
  isInForce = (): boolean => false
  readonly #deps: PinQuotaDeps
  readonly #turns = new Turns()
  readonly #allowances = new WeakMap<Lease, Allowance>()
  #tally: Tally | undefined

  constructor(deps: PinQuotaDeps) {
    this.#deps = deps
  }

  /** Infinite if there is none. */
  get limitBytes(): number {
    return this.capacity && this.isInForce() ? this.capacity : Number.POSITIVE_INFINITY
  }

  /** The size that counts against the limit. */
  async pinnedBytes({ signal }: Abortable = {}): Promise<number> {
    const measuring = this.#turns.run(() => this.#currentTally())
    return (await abortable(measuring, signal)).bytes
  }

  /** Runs `keep`, which sets a root for a stored DAG. Throws STORE_FULL instead if that adds bytes beyond the limit. */
  async admit<T>(root: CID, { writer, signal }: Admission, keep: () => Promise<T>): Promise<T> {
    if (this.#storedBytes + (writer?.newBytes ?? 0) <= this.limitBytes) return await keep()

    await writer?.flush({ signal })
    return await this.#turns.run(async () => {
      signal?.throwIfAborted()
      const tally = await this.#currentTally()
      const bytesBefore = tally.bytes

      // From here on the tally includes the new root, so it is valid only if that is set.
      this.#tally = undefined
      await tally.marking.mark({ cid: root, recursive: true, isNamed: true }, notHeld)
      if (tally.bytes > bytesBefore && tally.bytes > this.limitBytes) throw overCapacity(bytesBefore, this.limitBytes)

      const kept = await keep()
      tally.changes++
      this.#tally = tally
      return kept
    })
  }

  /** For a lease whose blocks are going to be pinned. Undefined if there is no limit. */
  allowanceOf(lease: Lease): Allowance | undefined {
    if (!Number.isFinite(this.limitBytes)) return undefined

    const allowance = this.#allowances.get(lease) ?? this.#newAllowance(lease)
    this.#allowances.set(lease, allowance)
    return allowance
  }

  #newAllowance(lease: Lease): Allowance {
    // At least what was pinned besides the lease's own blocks. It only falls, since the lease may pin some of those.
    let otherBytes = this.#storedBytes
    const fits = ({ bytes }: Block): boolean =>
      otherBytes + allowance.writtenBytes + bytes.byteLength <= this.limitBytes

    const measure = async (block: Block): Promise<void> => {
      const { bytes, marking } = await this.#currentTally()
      // Without this, each attempt at an interrupted fetch could store as much again.
      const resumedBytes = await this.#bytesBeside(marking, lease.pinRoots?.splice(0) ?? [])
      allowance.writtenBytes = Math.max(allowance.writtenBytes, resumedBytes)
      otherBytes = Math.min(otherBytes, bytes)

      const isRepair = marking.isMarked(block.cid.multihash.bytes)
      if (!isRepair && !fits(block)) throw overCapacity(bytes, this.limitBytes)
    }

    const allowance: Allowance = {
      writtenBytes: 0,
      beforeWrite: (block) => (fits(block) ? undefined : this.#turns.run(() => measure(block))),
    }
    return allowance
  }

  /** The size of the stored blocks below these roots that `pinned` lacks. */
  async #bytesBeside(pinned: MarkPhase, roots: readonly CID[]): Promise<number> {
    if (roots.length === 0) return 0

    let totalBytes = 0
    const marking = this.#newMarking((key, bytes) => {
      if (!pinned.isMarked(key)) totalBytes += bytes
    })
    for (const cid of roots) await marking.mark({ cid, recursive: true, isNamed: true }, notHeld)
    return totalBytes
  }

  /** Calls `onStored` once for each stored block that is marked. */
  #newMarking(onStored: (key: Uint8Array, bytes: number) => void): MarkPhase {
    const { catalog, closing } = this.#deps
    const onMarked = (key: Uint8Array): void => {
      const entry = catalog.listed(key)
      if (entry) onStored(key, ownBytesOf(entry))
    }
    return new MarkPhase({ ...this.#deps, onMarked }, seededHash(catalog.generation), { signal: closing })
  }

  get #storedBytes(): number {
    const { inlineBytes, fileBytes } = this.#deps.catalog.counts
    return inlineBytes + fileBytes
  }

  /** Must run in a turn. */
  async #currentTally(): Promise<Tally> {
    const { pins } = this.#deps
    if (this.#tally?.changes === pins.changes) return this.#tally

    const marking = this.#newMarking((_key, bytes) => {
      tally.bytes += bytes
    })
    const tally: Tally = { changes: pins.changes, marking, bytes: 0 }
    for (const root of pins.all()) {
      // An unfinished pin has not been admitted. If it counted, its blocks would pass as the repair of a pin.
      if (!root.isUnfinished) await marking.mark(root, notHeld)
    }

    this.#tally = tally
    return tally
  }
}

function overCapacity(pinnedBytes: number, limitBytes: number): OverCapacityError {
  const state = `the content does not fit in this peer's capacity of ${givenSize(limitBytes)}, of which pins take ${formatSize(pinnedBytes)}`
  return new OverCapacityError(
    'STORE_FULL',
    advise`${state}; remove a pin, or raise it with '${commands.configCapacity('SIZE')}'`,
  )
}

// Custody: roots that this machine keeps although the cluster's pin records no longer ask for them. Any member can
// forge a record, so in a cluster where not everybody is an admin, a record alone never makes a holder delete content.
// This file takes roots into custody, and stores an *entry* for each; sweeper.ts ends their custody. It also *observes*
// records: it keeps a local history of each, which no other machine can rewrite. For folders, the *journal* adds which
// state was current when.
//
// Folders and large pins are replicated in *groups*. The root of a group is a *manifest*, a list of blocks, and a
// *rank* orders its successive manifests. `deps.named` has the roots that garbage collection spares, each under a name.

import { equals } from 'multiformats/bytes'
import { CID } from 'multiformats/cid'
import { Lru } from '../../../base/lru.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { TableOperation } from '../../../core/ports.ts'
import type { Rights } from '../../../core/rights.ts'
import type { NamedRoots, Reason } from '../../../core/roots.ts'
import { compareManifests } from '../groups/manifest.ts'
import { isOfPin, type Pin } from '../pin.ts'
import type { PinsDeps } from '../ports.ts'
import {
  entryPrefix,
  entryWrite,
  historyDeletion,
  historyWrite,
  keysWithHistory,
  nameOf,
  readEntries,
  readHistory,
} from './custody-rows.ts'
import { type CustodyEntry, type Observed, observations, type Rank, wholeMs } from './formats.ts'
import { SnapshotJournal } from './journal.ts'
import { custodyLimits, custodyTimes } from './limits.ts'
import { compareRanks, isSafeMove, rankOf, observe as updatedHistory } from './rules.ts'

type CustodyDeps = Pick<PinsDeps, 'table' | 'store' | 'clock'> & { rights: Rights; named: NamedRoots }

/** A copy on this machine. `isHeld`: it counts against the capacity. */
export interface Copy {
  key: string
  pin: Pin
  root: CID
  isHeld: boolean
}

export class Custody {
  readonly journal: SnapshotJournal
  readonly #deps: CustodyDeps
  readonly #turns = new TurnsByKey<string>()
  /**
   * By record key, the removed blocks that an entry already protects. Time is divided into intervals of `bucketMs`, and
   * the blocks count only during the interval with the stored number.
   */
  readonly #recent = new Lru<string, { interval: number; blocks: ReadonlySet<string> }>(
    custodyLimits.recentBlocks,
    ({ blocks }) => blocks.size + 1,
  )
  /** Called when a record is seen for the first time, or gets an entry. */
  onChange: (key: string) => void = () => {}

  private constructor(deps: CustodyDeps) {
    this.#deps = deps
    this.journal = new SnapshotJournal(deps.table)
  }

  /**
   * Opens custody, restoring the root of any entry that lacks one and releasing roots without an entry. Before 0.4.0
   * the two were written separately, so a crash could leave only one.
   */
  static async open(deps: CustodyDeps): Promise<Custody> {
    const { table, named } = deps
    const custody = new Custody(deps)

    for (const entry of custody.entries()) {
      const name = nameOf(entry)
      if (!named.kept(name)) await named.keep(name, CID.parse(entry.root))
    }

    const namesWithoutEntry = named.names(entryPrefix).filter((name) => !table.get(name))
    await named.release(namesWithoutEntry, { kind: 'leftover' })
    return custody
  }

  /** True in a cluster where not every member is an admin. Only then are roots taken into custody. */
  get isActive(): boolean {
    return this.#deps.rights.isRestricted
  }

  /** True if changes of this record are observed. */
  tracks(key: string): boolean {
    if (!this.#deps.rights.hasRoles) return false
    if (this.isActive) return true

    // Every member is an admin now. Keep observing a record that has a history: otherwise its journal would miss the
    // later states, and report an old one as current.
    return this.observed(key) !== undefined
  }

  /** The local history of a record; undefined if it has none. */
  observed(key: string): Observed | undefined {
    return readHistory(this.#deps.table, key)
  }

  observedKeys(keyPrefix: string, { after, limit }: { after?: string | undefined; limit?: number } = {}): string[] {
    return keysWithHistory(this.#deps.table, keyPrefix, { after, limit })
  }

  /** Lists the entries. `of` limits them to one record or one set. */
  entries(of?: { key: string } | { set: string }): CustodyEntry[] {
    return readEntries(this.#deps.table, of)
  }

  heldRoots(): CID[] {
    const held = this.entries().filter(({ isHeld }) => isHeld)
    return held.map(({ root }) => CID.parse(root))
  }

  /**
   * Adds a record's value to its local history and, for a folder's group, to the journal. Does nothing unless the
   * record is tracked. `isComplete` means that all blocks of its root are stored here.
   */
  async observe(key: string, pin: Pin, { isComplete = false } = {}): Promise<void> {
    if (!this.tracks(key)) return

    await this.#turns.run(key, async () => {
      const before = this.observed(key)
      const nowMs = this.#nowMs()
      let after = updatedHistory(before, key, pin, nowMs)
      if (isComplete && compareRanks(rankOf(pin), after.rank) > 0) after = { ...after, rank: rankOf(pin) }

      const writes = this.#journalWrites(key, pin, { isComplete, completeRank: after.rank, nowMs })

      const hasChanged = !before || !equals(observations.encode(before), observations.encode(after))
      if (hasChanged) writes.push(historyWrite(key, after))

      if (writes.length > 0) await this.#deps.table.write(writes)
      if (!before) this.onChange(key)
    })
  }

  /**
   * Takes a group's manifest into custody if `next`, which replaces it, lacks any of its live blocks. Does nothing if
   * custody is inactive, or an entry from the current `bucketMs` interval already protects those blocks.
   */
  async beforeReplace(copy: Copy, next: CID): Promise<void> {
    if (!this.isActive || copy.root.equals(next)) return

    await this.#turns.run(copy.key, async () => {
      // If the manifests cannot be compared, any block may have been removed, so the copy is taken into custody.
      const difference = await compareManifests(this.#deps.store, copy.root, next).catch(() => undefined)
      const removed = difference?.removed.live.map(({ cid }) => keyOfBlock(cid)) ?? []

      const interval = Math.floor(this.#nowMs() / custodyTimes.bucketMs)
      const recent = this.#recent.get(copy.key)
      const protectedBlocks = recent?.interval === interval ? recent.blocks : new Set<string>()

      const losesNothing = difference !== undefined && removed.every((block) => protectedBlocks.has(block))
      if (losesNothing) return

      await this.#keep(copy)
      this.#recent.set(copy.key, { interval, blocks: protectedBlocks.union(new Set(removed)) })
    })
  }

  /** Takes a copy that is being released into custody, unless enough other machines have just proven theirs. */
  async beforeDrop(copy: Copy, provers: readonly PeerId[]): Promise<void> {
    const { key } = copy
    if (!this.tracks(key)) return

    await this.#turns.run(key, async () => {
      const { copies, rank } = updatedHistory(this.observed(key), key, copy.pin, this.#nowMs())
      if (this.isActive && !isSafeMove(this.#deps.rights, copies, provers)) await this.#keep(copy)

      // Record in the journal that this machine no longer follows the group, and so knows no current state.
      const writes = this.journal.changes(key, { subject: undefined, rank, isDropped: true }, this.#nowMs())
      if (writes.length > 0) await this.#deps.table.write(writes)
    })
  }

  async keep(copy: Copy): Promise<void> {
    if (this.isActive) await this.#turns.run(copy.key, () => this.#keep(copy))
  }

  /** Ends the custody of those entries of a record for which `isOver` is true. Returns true if there were any. */
  end(key: string, reason: Reason, isOver: (entry: CustodyEntry, observed: Observed) => boolean): Promise<boolean> {
    return this.#turns.run(key, async () => {
      const { table, named } = this.#deps
      const observed = this.observed(key)
      const overEntries = this.entries({ key }).filter((entry) => observed && isOver(entry, observed))
      const endedNames = overEntries.map(nameOf)
      if (endedNames.length === 0) return false

      this.#recent.delete(key)
      const rows = table.prepare(endedNames.map((name) => ({ delete: name })))
      await named.release(endedNames, reason, rows)
      return true
    })
  }

  /** Forgets a record of which nothing is left on this machine. */
  forgetIfUnused(key: string, isHere: () => boolean): Promise<void> {
    return this.#turns.run(key, async () => {
      if (isHere() || this.journal.has(key) || this.entries({ key }).length > 0) return
      await this.#deps.table.write([historyDeletion(key)])
    })
  }

  /**
   * Records in the journal which state of a folder its group's record names (the `subject`). If all blocks of that
   * state are stored here, it becomes the current one. Otherwise the journal only marks the previous state as outdated.
   */
  #journalWrites(
    key: string,
    pin: Pin,
    { isComplete, completeRank, nowMs }: { isComplete: boolean; completeRank: Rank; nowMs: number },
  ): TableOperation[] {
    // Only folders have a journal. `isOfPin` is true for the groups of a large pin.
    if (pin.group === undefined || isOfPin(key)) return []

    const subject = parseCid(pin.group.subject)?.toString()
    if (isComplete) return this.journal.changes(key, { subject, rank: completeRank }, nowMs)
    return this.journal.outdatedWrites(key, { subject, rank: rankOf(pin) }, nowMs)
  }

  async #keep({ key, pin, root, isHeld }: Copy): Promise<void> {
    const { table, named } = this.#deps
    const atMs = this.#nowMs()
    const history = updatedHistory(this.observed(key), key, pin, atMs)

    const rank = rankOfEntry(root, pin, history)
    const entry = { key, root: root.toString(), rank, atMs, isHeld }

    const rows = table.prepare([entryWrite(entry), historyWrite(key, history)])
    await named.keep(nameOf(entry), root, { rows })
    this.onChange(key)
  }

  #nowMs(): number {
    return wholeMs(this.#deps.clock.nowMs())
  }
}

/**
 * The highest rank that was complete here. The record's own rank counts too, unless the record already names the
 * manifest that replaces `root`.
 */
function rankOfEntry(root: CID, pin: Pin, history: Observed): Rank {
  if (pin.cid !== root.toString()) return history.rank

  const recordRank = rankOf(pin)
  return compareRanks(recordRank, history.rank) > 0 ? recordRank : history.rank
}

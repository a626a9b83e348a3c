// The manifests that this machine keeps because of locks. Each is a garbage collection root of its own from the moment
// its notice arrives, so nothing that later happens to records, copies or membership releases its blocks. Only
// expiry.ts does; merging replaces a manifest with one that lists the same blocks and more.
// A *manifest* lists the blocks of a group. A *notice* in the group's record asks holders to keep it for a period.
// A *set* is all the groups of one folder or pin.

import { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import type { BlockStore, TableOperation, TransactionalTable } from '../../../core/ports.ts'
import { type NamedRoots, type Reason, releasesOf, superseded } from '../../../core/roots.ts'
import { rowsBelow } from '../../../core/rows.ts'
import type { Copy } from '../custody/custody.ts'
import { wholeMs } from '../custody/formats.ts'
import { groupPrefix, prefixOfSet, setOfKey } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { type LockedState, lockRootPrefix, type Now } from '../retention.ts'
import { type Kept, type LockedGroup, lockedGroups, type Seen } from './formats.ts'
import { addKept, mergeClosestPair, readLiveEntries } from './kept-manifests.ts'
import { lockLimits } from './limits.ts'
import { forgetStates, statesBelow, stateWritesFor } from './locked-states.ts'
import { idOfNotice, inForce, type Notice, outlasts } from './notices.ts'
import { isCapped, remainingMs } from './rules.ts'

interface LocksDeps {
  log: Log
  /** Stores the locks. The table must outlive this machine's membership. */
  table: TransactionalTable
  named: NamedRoots
  store: BlockStore
  clock: Clock
  /**
   * The time that has provably passed here, so that a wrong clock cannot end a lock early. `elapsedAtMostMs` adds stops
   * and sleeps that are not confirmed yet. `expiredBeforeMs(0)` is the wall time that has certainly been reached.
   */
  passed: () => { elapsedMs: number; elapsedAtMostMs: number; expiredBeforeMs(periodMs: number): number }
}

export interface LockedSet {
  set: string
  name: string | undefined
  /** The sum, over the groups, of the content size of each one's largest kept manifest. */
  sizeBytes: number
  /** The time until the last lock with a date ends; undefined if there are only legal holds. */
  remainingMs: number | undefined
  hasHold: boolean
  /** `lock.max` ends some lock early. */
  isCapped: boolean
}

const nameOf = (key: string, root: string): string => `${lockRootPrefix}${key} ${root}`
const rootsOf = (group: LockedGroup | undefined): Set<string> => new Set(group?.kept.map(({ root }) => root))

export class Locks {
  readonly groups: ReadonlyMap<string, LockedGroup>
  readonly #groups = new Map<string, LockedGroup>()
  readonly #deps: LocksDeps
  readonly #turns = new TurnsByKey<string>()
  /** The setting `lock.max`: the longest period for which this machine keeps a lock. 0 turns locks off. */
  #maxMs: number
  /** Called when a lock may end sooner than all that were known. */
  onChange: () => void = () => {}

  private constructor(deps: LocksDeps, maxMs: number) {
    this.#deps = deps
    this.#maxMs = maxMs
    this.groups = this.#groups
    for (const [key, value] of deps.table.range(rowsBelow(groupPrefix)))
      this.#groups.set(key, lockedGroups.decode(value))
  }

  /** Loads the locks, and releases roots that have no table row, which a crash could leave before 0.4.0. */
  static async open(deps: LocksDeps, maxMs: number): Promise<Locks> {
    const locks = new Locks(deps, maxMs)

    const names = new Set<string>()
    for (const [key, { kept }] of locks.#groups) {
      for (const { root } of kept) names.add(nameOf(key, root))
    }

    const namesWithoutRow = deps.named.names(lockRootPrefix).filter((name) => !names.has(name))
    await deps.named.release(namesWithoutRow, { kind: 'leftover' })
    return locks
  }

  get maxMs(): number {
    return this.#maxMs
  }

  set maxMs(maxMs: number) {
    const isLower = maxMs < this.#maxMs
    this.#maxMs = maxMs
    if (isLower) this.onChange()
  }

  get now(): Now {
    const passed = this.#deps.passed()
    return { elapsedMs: passed.elapsedMs, wallMs: passed.expiredBeforeMs(0), maxMs: this.#maxMs }
  }

  heldRoots(): CID[] {
    const all = [...this.#groups.values()].flatMap(({ kept }) => kept)
    return all.filter(({ isHeld }) => isHeld).map(({ root }) => CID.parse(root))
  }

  /** Summarizes the locks of each set, without reading from disk. */
  sets(): LockedSet[] {
    const locked = [...this.#groups].filter(([, { kept }]) => kept.length > 0)
    const bySet = Map.groupBy(locked, ([key]) => setOfKey(key))

    return Array.from(bySet, ([set, rows]) => {
      const groups = rows.map(([, group]) => group)
      return summarize(set, groups, this.now)
    })
  }

  /** The locked folder states of a set, oldest first. */
  states(set: string): LockedState[] {
    return statesBelow(this.#deps, prefixOfSet(set)).sort((a, b) => a.seenMs - b.seenMs)
  }

  manifests(set: string): CID[] {
    const ofSet = [...this.#groups].filter(([key]) => setOfKey(key) === set)
    const roots = ofSet.flatMap(([, group]) => [...rootsOf(group)])
    return roots.map((root) => CID.parse(root))
  }

  /** The blocks of a set's kept manifests, one manifest at a time. A damaged one is left out. */
  async *entries(set: string): AsyncGenerator<readonly Entry[]> {
    for (const root of this.manifests(set)) yield (await readLiveEntries(this.#deps, `${root}`)) ?? []
  }

  /**
   * Applies a record's new notices to a manifest, whose blocks another root must keep during the call. If the manifest
   * is older than the record's, the notices are not marked as seen, so they will apply to the newer manifest too.
   */
  keep({ key, pin, root, isHeld }: Copy): Promise<void> {
    return this.#turns.run(key, async () => {
      const before = this.#groups.get(key) ?? { name: pin.label?.name, seen: [], kept: [] }
      const seenById = new Map(before.seen.map((seen) => [idOfNotice(seen.notice), seen]))
      const notices = inForce(pin.group?.locks)
      const unseenNotices = notices.filter((notice) => !seenById.has(idOfNotice(notice)))
      if (unseenNotices.length === 0 || this.#maxMs === 0) return

      const manifest = root.toString()
      const isCurrent = pin.cid === manifest
      const sinceMs = wholeMs(this.#deps.passed().elapsedAtMostMs)

      // Keep the manifest for each new notice.
      let { kept } = before
      for (const notice of unseenNotices) {
        const isAlreadyKept = (old: Kept): boolean => old.root === manifest && outlasts(old.notice, notice)
        if (!isCurrent && kept.some(isAlreadyKept)) continue

        const next = { notice, sinceMs, root: manifest, sizeBytes: pin.sizeBytes, isHeld, extraMs: 0 }
        kept = await addKept(this.#deps, kept, next)
      }
      if (kept === before.kept) return

      // While too many manifests are kept, merge one pair for each new notice.
      using lease = this.#deps.store.lease('a locked manifest')
      for (let count = 0; count < unseenNotices.length && kept.length > lockLimits.keptMax; count++)
        kept = await mergeClosestPair(this.#deps, kept, lease)

      // Store the result. A notice that was seen before keeps its original time.
      const seenOf = (notice: Notice): Seen => seenById.get(idOfNotice(notice)) ?? { notice, sinceMs }
      const seen = isCurrent ? notices.map(seenOf) : before.seen
      const stateWrites = isCurrent ? stateWritesFor(this.#deps, key, pin) : []
      await this.#store(key, { ...before, seen, kept }, superseded, stateWrites)

      if (kept.length > before.kept.length) this.onChange()
    })
  }

  /** Replaces the row of a group; undefined deletes it. Returns true if that freed a manifest. */
  revise(key: string, reason: Reason, change: (group: LockedGroup) => LockedGroup | undefined): Promise<boolean> {
    return this.#turns.run(key, async () => {
      const before = this.#groups.get(key)
      const after = before && change(before)
      if (after === before) return false

      const isFreed = rootsOf(after).size < rootsOf(before).size
      if (isFreed) await forgetStates(this.#deps, key, rootsOf(after))
      await this.#store(key, after, reason, [])
      return isFreed
    })
  }

  async #store(key: string, group: LockedGroup | undefined, reason: Reason, more: TableOperation[]): Promise<void> {
    const { table, named } = this.#deps
    const before = rootsOf(this.#groups.get(key))
    const after = rootsOf(group)

    const added = Array.from(after.difference(before), (root) => ({ name: nameOf(key, root), root: CID.parse(root) }))
    const released = releasesOf(Array.from(before.difference(after), (root) => nameOf(key, root)))

    const groupRow = group ? { put: key, value: lockedGroups.encode(group) } : { delete: key }
    const rows = table.prepare([groupRow, ...more])
    await named.change({ edits: [...added, ...released], reason, rows })

    if (group) this.#groups.set(key, group)
    else this.#groups.delete(key)
  }
}

function summarize(set: string, groups: readonly LockedGroup[], now: Now): LockedSet {
  const all = groups.flatMap(({ kept }) => kept)
  const dated = all.filter(({ notice }) => notice.mode !== 'hold')
  const longestMs = dated.reduce((longest, kept) => Math.max(longest, remainingMs(kept, now)), 0)
  const largestBytesOf = ({ kept }: LockedGroup): number => Math.max(...kept.map(({ sizeBytes }) => sizeBytes))

  return {
    set,
    name: groups.find(({ name }) => name !== undefined)?.name,
    sizeBytes: groups.reduce((sum, group) => sum + largestBytesOf(group), 0),
    remainingMs: dated.length > 0 ? longestMs : undefined,
    hasHold: dated.length < all.length,
    isCapped: all.some((kept) => isCapped(kept, now.maxMs)),
  }
}

// The manifests that this machine keeps because of locks. Each is a garbage collection root of its own from the moment
// its notice arrives, so nothing that later happens to records, copies or membership releases its blocks. Only
// expiry.ts does; merging replaces a manifest with one that lists the same blocks and more.
// A *manifest* lists the blocks of a group. A *notice* in the group's record asks holders to keep it for a period.

import { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { isSealed, keyOfBlock } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, TableOperation, TransactionalTable } from '../../../core/ports.ts'
import { type NamedRoots, type Reason, releasesOf, superseded } from '../../../core/roots.ts'
import { rowsBelow } from '../../../core/rows.ts'
import type { Copy } from '../custody/custody.ts'
import { wholeMs } from '../custody/formats.ts'
import { groupLimits } from '../groups/limits.ts'
import { buildManifest, bytesOf, compareManifests, noContents, readManifest } from '../groups/manifest.ts'
import { groupPrefix, prefixOfSet, setOfKey } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { type LockedState, lockRootPrefix, type Now } from '../retention.ts'
import { type Kept, type LockedGroup, lockedGroups, lockedStates, type Seen } from './formats.ts'
import { lockLimits } from './limits.ts'
import { idOfNotice, inForce, type Notice, outlasts } from './notices.ts'
import { closestPair, isCapped, joinKept, remainingMs } from './rules.ts'

interface LocksDeps {
  log: Log
  /** Stores the locks. The table must outlive this machine's membership. */
  table: TransactionalTable
  named: NamedRoots
  store: BlockStore
  clock: Clock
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

const statePrefix = 'state/'
const nameOf = (key: string, root: string): string => `${lockRootPrefix}${key} ${root}`
const rootsOf = (group: LockedGroup | undefined): Set<string> => new Set(group?.kept.map(({ root }) => root))

export class Locks {
  readonly groups: ReadonlyMap<string, LockedGroup>
  readonly #groups = new Map<string, LockedGroup>()
  readonly #deps: LocksDeps
  readonly #turns = new TurnsByKey<string>()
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
    return this.#statesBelow(prefixOfSet(set)).sort((a, b) => a.seenMs - b.seenMs)
  }

  manifests(set: string): CID[] {
    const ofSet = [...this.#groups].filter(([key]) => setOfKey(key) === set)
    const roots = ofSet.flatMap(([, group]) => [...rootsOf(group)])
    return roots.map((root) => CID.parse(root))
  }

  /** The blocks of a set's kept manifests, one manifest at a time. A damaged one is left out. */
  async *entries(set: string): AsyncGenerator<readonly Entry[]> {
    for (const root of this.manifests(set)) yield (await this.#readLiveEntries(`${root}`)) ?? []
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

      let { kept } = before
      for (const notice of unseenNotices) {
        const isCovered = !isCurrent && kept.some((old) => old.root === manifest && outlasts(old.notice, notice))
        if (isCovered) continue

        const next = { notice, sinceMs, root: manifest, sizeBytes: pin.sizeBytes, isHeld, extraMs: 0 }
        kept = await this.#addKept(kept, next)
      }
      if (kept === before.kept) return

      // While too many manifests are kept, merge one pair for each new notice.
      using lease = this.#deps.store.lease('a locked manifest')
      for (let count = 0; count < unseenNotices.length && kept.length > lockLimits.keptMax; count++)
        kept = await this.#mergeClosestPair(kept, lease)

      const seenOf = (notice: Notice): Seen => seenById.get(idOfNotice(notice)) ?? { notice, sinceMs }
      const seen = isCurrent ? notices.map(seenOf) : before.seen
      const stateWrites = isCurrent ? this.#stateWrites(key, pin) : []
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
      if (isFreed) await this.#forgetStates(key, rootsOf(after))
      await this.#store(key, after, reason, [])
      return isFreed
    })
  }

  /**
   * Adds `next` to the kept manifests. An earlier entry is dropped if the notice of `next` outlasts it and the manifest
   * of `next` is known to list all its blocks.
   */
  async #addKept(kept: readonly Kept[], next: Kept): Promise<Kept[]> {
    const outlasted = kept.filter(({ notice }) => outlasts(next.notice, notice))
    const last = outlasted.at(-1)?.root

    const comparing = last ? compareManifests(this.#deps.store, CID.parse(last), CID.parse(next.root)) : undefined
    // If the manifests cannot be compared, both are kept.
    const difference = await comparing?.catch(() => undefined)
    const hasGrown = difference?.removed.live.length === 0

    const replaced = outlasted.filter(({ root }) => root === next.root || (hasGrown && root === last))
    return [...kept.filter((old) => !replaced.includes(old)), next]
  }

  /**
   * Merges the two kept manifests that `closestPair` chooses. Tries another pair if a manifest is unreadable, only one
   * of them is sealed, or together they list too many blocks. Returns `kept` if no pair can be merged.
   */
  async #mergeClosestPair(kept: readonly Kept[], lease: ReturnType<BlockStore['lease']>): Promise<readonly Kept[]> {
    let candidates = kept
    for (let pair = closestPair(kept); pair; pair = closestPair(candidates)) {
      const [a, b] = pair
      candidates = candidates.filter((candidate) => candidate !== a)

      const liveOfA = await this.#readLiveEntries(a.root)
      const liveOfB = await this.#readLiveEntries(b.root)
      if (!liveOfA || !liveOfB) continue

      const live = withoutDuplicates([...liveOfA, ...liveOfB])
      if (live.length > groupLimits.blocksMax) continue

      const isEncrypted = isSealed(CID.parse(a.root))
      if (isEncrypted !== isSealed(CID.parse(b.root))) continue

      const { root, blocks } = buildManifest({ ...noContents, live }, undefined, isEncrypted)
      await using writer = this.#deps.store.writer(lease)
      for (const block of blocks) await writer.put(block)
      await writer.flush()

      const mergedEntry = { ...joinKept(a, b), root: `${root}`, sizeBytes: bytesOf(live) }
      return kept.filter((old) => old !== a).map((old) => (old === b ? mergedEntry : old))
    }
    return kept
  }

  async #readLiveEntries(root: string): Promise<readonly Entry[] | undefined> {
    const { store, log } = this.#deps
    const contents = await readManifest(store, CID.parse(root)).catch(logged(log, 'read a manifest'))
    return contents?.live
  }

  /**
   * The write that records a group's folder state as locked, if that state is new and stored here. Earlier states stay,
   * because a holder cannot tell whether a later one is forged.
   */
  #stateWrites(key: string, { group, label }: Copy['pin']): TableOperation[] {
    const { table, clock, store } = this.#deps
    const subject = parseCid(group?.subject)

    const put = `${statePrefix}${key} ${subject}`
    if (!subject || !store.has(subject) || table.get(put)) return []

    return [{ put, value: lockedStates.encode({ name: label?.name, seenMs: wholeMs(clock.nowMs()) }) }]
  }

  #statesBelow(start: string): LockedState[] {
    return Array.from(this.#deps.table.range(rowsBelow(statePrefix + start)), ([row, value]) => {
      const at = row.lastIndexOf(' ')
      return {
        key: row.slice(statePrefix.length, at),
        subject: CID.parse(row.slice(at + 1)),
        ...lockedStates.decode(value),
      }
    })
  }

  /**
   * Deletes a group's locked states that none of these manifests lists. Deletes nothing if a manifest is unreadable.
   */
  async #forgetStates(key: string, roots: ReadonlySet<string>): Promise<void> {
    let unlistedStates = this.#statesBelow(`${key} `).filter((state) => state.key === key)
    for (const root of roots) {
      if (unlistedStates.length === 0) return

      const live = await this.#readLiveEntries(root)
      if (!live) return

      const listed = new Set(live.map(({ cid }) => keyOfBlock(cid)))
      unlistedStates = unlistedStates.filter(({ subject }) => !listed.has(keyOfBlock(subject)))
    }

    for (const batch of chunksOf(unlistedStates, limits.tableBatchMax))
      await this.#deps.table.write(batch.map(({ subject }) => ({ delete: `${statePrefix}${key} ${subject}` })))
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

/** Deduplicates by CID and label together, so that an entry with a forged label cannot displace the true one. */
function withoutDuplicates(entries: readonly Entry[]): Entry[] {
  const byId = new Map<string, Entry>()
  for (const entry of entries) {
    const { cid, label = new Uint8Array() } = entry
    byId.set(keyOfBlock(cid) + Buffer.from(label).toString('latin1'), entry)
  }

  return [...byId.values()]
}

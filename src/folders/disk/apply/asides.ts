// Manages set-aside files. When a change from another machine replaces or deletes a file, the placer (placer.ts) moves
// the old file to a hidden place. One of three things then happens to it:
//
// - If the change was part of a rename, `reuse` moves the file to its new path.
// - If a program still had it open and wrote to it (a "late write"), `tidy` shares it as a conflict copy.
// - Otherwise `tidy` deletes it, once its content is safe elsewhere (see `#discard`).
//
// The index has an entry with the last known state of each path, and an `Aside` for each set-aside file. In both, `tag`
// identifies the file's version. `Aside.file` is the file's random name, and a `place` is a path on the disk.
// A file is "deselected" if the user no longer wants its path on this machine.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Random } from '../../../base/random.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { folderLimits } from '../../limits.ts'
import { conflictName, timeInName } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import type { Deselecting, DiskOptions, Wanted } from '../../types.ts'
import { hasSameBytes, isUntouched, itemOf } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type Aside, type IndexChange, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { contentOf } from '../scan/read-items.ts'
import { storedAside, storedNothing } from '../storage.ts'
import type { FoundAside } from './aside-places.ts'

/** The coarsest step of a disk's modification times, that of FAT. */
const coarsestTimeStepMs = 2_000

/** How far setting a file aside had got before a crash, and what the index and the disk have at its old path. */
interface Interruption {
  wasMoved: boolean
  wasEntryUpdated: boolean
  entry: IndexEntry | undefined
  diskStat: FileStat | undefined
}

export class Asides {
  readonly #deps: DiskParts
  readonly #mode: DiskOptions['mode']
  readonly #passedTime: DiskOptions['passed']
  /** All set-aside files, by their random names. `reuseKeys` are the keys under which `#reusable` lists the file. */
  readonly #byName = new Map<string, { sizeBytes: number; dueAtMs: number; reuseKeys: string[] }>()
  /** The names of files that a rename can reuse, by `reuseKeysOf`. */
  readonly #reusable = new Map<string, Set<string>>()
  /** The names of the files that `reuse` is moving. */
  readonly #beingReused = new Set<string>()
  /** Files that a power cut may have damaged. */
  #possiblyDamaged = new Set<string>()
  /** The sizes of deselected files, by name. They are deleted as soon as that is safe. */
  readonly #deselected = new Map<string, number>()
  #bytes = 0
  /** When the next `tidy` is due, on the monotonic clock. */
  #tidyAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: DiskParts, { mode, passed }: Pick<DiskOptions, 'mode' | 'passed'>) {
    this.#deps = deps
    this.#mode = mode
    this.#passedTime = passed

    for (const aside of deps.index.asides()) this.#add(aside)
    deps.index.onWrite((change) => {
      if ('aside' in change) this.#add(change.aside)
      else if ('dropped' in change) this.#drop(change.dropped)
    })
  }

  /** The total size of the set-aside files. */
  get bytes(): number {
    return this.#bytes
  }

  /** Deselected files that have left the folder and still take space. */
  get deselecting(): Deselecting | undefined {
    if (this.#deselected.size === 0) return undefined
    const bytes = this.#deselected.values().reduce((sum, sizeBytes) => sum + sizeBytes, 0)
    return { files: this.#deselected.size, bytes, waitingFor: 'removal' }
  }

  /** The delay until the next `tidy`; infinite unless deselected files are waiting. */
  get tidyInMs(): number {
    if (this.#deselected.size === 0) return Number.POSITIVE_INFINITY
    return Math.max(0, Math.ceil(this.#tidyAtMs - this.#deps.clock.monotonicMs()))
  }

  /**
   * Makes the index agree with the disk after a crash. Setting a file aside has three steps: the index records an
   * `Aside`, the file is moved, and the index updates the entry of its path. A crash can come between any two, and a
   * power cut can undo the move. Call this before the first scan, which would report a set-aside file as deleted.
   */
  async recover(): Promise<void> {
    const { files, index, root, places, storage } = this.#deps
    this.#possiblyDamaged = new Set(this.#byName.keys())

    for (const aside of index.asides()) {
      // An incoming version that never reached its path is deleted. The old file has not been set aside then.
      const found = await places.find(aside)
      const isIncoming = found !== undefined && (await this.#isIncomingVersion(aside, found))
      if (isIncoming) await places.remove(found.place)

      const wasMoved = found !== undefined && !isIncoming
      if (wasMoved) storage.check(storedAside(aside, found.place))

      const entry = index.get(aside.path)
      const wasEntryUpdated = entry?.tag !== aside.tag
      if (wasMoved && wasEntryUpdated) continue

      // A path that cannot be examined counts as empty.
      const diskStat = await files.stat(root.at(aside.path)).catch(() => undefined)
      const changes = this.#repairsFor(aside, { wasMoved, wasEntryUpdated, entry, diskStat })
      if (changes.length > 0) await index.write(changes)
    }
  }

  /** The index changes for a file that was not set aside completely. `entry` and `diskStat` describe its old path. */
  #repairsFor(aside: Aside, { wasMoved, wasEntryUpdated, entry, diskStat }: Interruption): IndexChange[] {
    // Only the entry is outdated. If its path is empty, forget it, so that a scan sees no deletion.
    if (wasMoved) return diskStat ? [] : [{ forget: aside.path }]

    // No file is in the hidden place, so the `Aside` describes nothing.
    const dropAside = { dropped: aside.file }
    if (!wasEntryUpdated) return [dropAside]

    return [dropAside, ...this.#redoLostReplacement(aside, entry, diskStat)]
  }

  /**
   * If a power cut has undone a replacement, the old file is back at its path, and a scan would take it for a user's
   * edit. In that case, returns the changes that index the old file again and queue the replacement once more.
   */
  #redoLostReplacement(aside: Aside, entry: IndexEntry | undefined, diskStat: FileStat | undefined): IndexChange[] {
    const { path, tag, cid, stat, mtimeMs = 0 } = aside
    if (!cid || diskStat?.kind !== 'file' || !isUntouched(stat, diskStat)) return []

    const { sizeBytes, mode } = diskStat
    // An `Aside` does not record `dagBytes`, the size of the file's blocks.
    const item = { type: 'file', cid, sizeBytes, dagBytes: 0, mode, mtimeMs } as const
    const wanted = this.#deps.index.wanted(path) ?? { path, item: entry?.item, tag: entry?.tag }
    return [{ entry: { path, tag, item, stat: diskStat, isMount: false } }, { wanted }]
  }

  /**
   * True if the file in the hidden place is really the incoming version, whole or damaged. That happens if a crash came
   * before it was swapped with the old file.
   */
  async #isIncomingVersion({ path, stat }: Aside, { place, diskStat }: FoundAside): Promise<boolean> {
    const { index } = this.#deps
    const { item: incoming } = index.wanted(path) ?? index.get(path) ?? {}
    const isOldFile = hasSameBytes(stat, diskStat)
    if (isOldFile || incoming?.type !== diskStat.kind) return false
    if (incoming.type !== 'file') return incoming.type === 'link'

    const hasSameTime = Math.abs(diskStat.mtimeMs - incoming.mtimeMs) < coarsestTimeStepMs
    const mayBeRemnant = hasSameTime && diskStat.sizeBytes <= incoming.sizeBytes
    return mayBeRemnant && (await this.#isRemnant(place, incoming.cid))
  }

  /** True if a file is what a power cut can leave of `content`: each sector is intact or zeros. False if unreadable. */
  #isRemnant(place: string, content: CID): Promise<boolean> {
    const allowsIntactSectors = true
    return this.#deps.damage.isRemnant(place, content, allowsIntactSectors).catch(() => false)
  }

  /** The name of a set-aside file with the wanted content and modification time. */
  sourceOf({ path, item }: Wanted): string | undefined {
    if (item?.type !== 'file' || this.#reusable.size === 0) return undefined
    return reuseKeysOf({ path, ...item })
      .map((key) => this.#reusable.get(key)?.values().next().value)
      .find(Boolean)
  }

  /** Calls `move` to move a matching file to the wanted path. False if none was moved. Each file is tried once. */
  async reuse(wanted: Wanted, move: (from: string, file: string) => Promise<boolean>): Promise<boolean> {
    const { index, places } = this.#deps
    const file = this.sourceOf(wanted)
    const aside = file && !this.#beingReused.has(file) ? index.aside(file) : undefined
    if (!aside) return false

    this.#preventReuse(aside.file)
    this.#beingReused.add(aside.file)

    try {
      const found = await places.find(aside)
      if (!found || !hasSameBytes(aside.stat, found.diskStat)) return false
      if (await this.#isUnrecorded(aside)) return false

      const isDamaged = this.#possiblyDamaged.has(aside.file) && !(await this.#isIntact(aside, found.place, {}))
      if (isDamaged) return false

      return await move(found.place, aside.file)
    } finally {
      this.#beingReused.delete(aside.file)
    }
  }

  /**
   * Deletes the files that are due and no longer needed; true if it dropped any. With `needsSpace`, all files are due,
   * and a copy in the store is enough to delete one.
   */
  async tidy({ signal, needsSpace = false }: Abortable & { needsSpace?: boolean } = {}): Promise<boolean> {
    const { index, clock } = this.#deps
    if (!needsSpace && clock.monotonicMs() < this.#tidyAtMs) return false

    const beganMs = clock.monotonicMs()
    const countBefore = this.#byName.size
    // The next run is scheduled when this one ends. A file that is deselected meanwhile can make it due at once.
    this.#tidyAtMs = Number.POSITIVE_INFINITY

    try {
      const due = this.#byName
        .entries()
        .filter(([, { dueAtMs }]) => needsSpace || clock.nowMs() >= dueAtMs)
        .map(([file]) => index.aside(file))
        .filter((aside) => aside !== undefined)

      for (const group of chunksOf(due, folderLimits.editsAtOnce)) await this.#tidyGroup(group, { signal, needsSpace })
      return this.#byName.size < countBefore
    } finally {
      this.#scheduleTidy(beganMs)
    }
  }

  /** Deletes the files that may go, and drops them from the index together with those that are gone already. */
  async #tidyGroup(group: readonly Aside[], options: Abortable & { needsSpace: boolean }): Promise<void> {
    const { index, places, files, turns, storage } = this.#deps

    // Take the lock: the placer records a file before it moves it, and in between the file would seem to be gone.
    const locations = await turns.run(() => Promise.all(group.map((aside) => places.find(aside))))
    const inUse = await files.inUse(locations.flatMap((found) => found?.place ?? []))

    const changes: IndexChange[] = []
    const removed: string[] = []
    for (const [at, aside] of group.entries()) {
      options.signal?.throwIfAborted()
      if (this.#beingReused.has(aside.file)) continue

      const found = locations[at]
      if (found) {
        if (inUse.has(found.place)) continue
        const isDeleted = await this.#discard(aside, found, options)
        if (!isDeleted) continue
        removed.push(found.place)
      }
      changes.push({ dropped: aside.file })
    }

    await storage.record(removed.map(storedNothing))
    if (changes.length > 0) await index.write(changes)
  }

  /**
   * Schedules the next `tidy`. The pause is a multiple of the time that this one took, because after a large deletion
   * many files may have to be checked for a week. It is shorter while a user waits for the space of deselected files.
   */
  #scheduleTidy(beganMs: number): void {
    const tookMs = this.#deps.clock.monotonicMs() - beganMs
    const isUserWaiting = this.#deselected.size > 0
    const shortestPauseMs = isUserWaiting ? diskLimits.scanMs : diskLimits.scanWatchedMs
    const longestPauseMs = folderLimits.leftEveryMs
    const pauseFactor = isUserWaiting ? diskLimits.deselectedPauseFactor : diskLimits.rehashPauseFactor

    const pauseMs = Math.max(shortestPauseMs, pauseFactor * tookMs)
    const atMs = beganMs + Math.min(longestPauseMs, pauseMs)
    this.#tidyAtMs = Math.min(this.#tidyAtMs, atMs)
  }

  /**
   * Deletes a set-aside file, after sharing any late write to it. Returns false if the file must be kept. It may go if:
   * - other machines have proven copies of the folder's state from when the file was set aside (`aside.root`), or
   * - this machine's store has a copy, and the file has expired or its space is needed.
   */
  async #discard(
    aside: Aside,
    { place, diskStat }: FoundAside,
    { signal, needsSpace }: Abortable & { needsSpace: boolean },
  ): Promise<boolean> {
    const { places, index, state, store, storage, turns } = this.#deps

    const isExpired = aside.atMs <= this.#passedTime.expiredBeforeMs(diskLimits.replacedMs)
    const mayRelyOnStore = isExpired || (needsSpace && aside.cid !== undefined && store.has(aside.cid))
    // In lean mode the store only refers to the user's files, and so may lack a copy.
    const isStoreCopyEnough = mayRelyOnStore && !storage.mayLackCopies
    const mayDelete = isStoreCopyEnough || (await state.isSafe(aside.root))

    // A file that must stay is examined only if its stat suggests a late write.
    if (!mayDelete && hasSameBytes(aside.stat, diskStat)) return false
    if (await this.#isUnrecorded(aside)) return false

    this.#preventReuse(aside.file)
    try {
      if (await this.#hasLateWrite(aside, place, diskStat, { signal })) {
        this.#deselected.delete(aside.file)
        // A folder that syncs in only one direction does not share the write, so this file stays its only copy.
        if (this.#mode !== 'both') return false
        await this.#shareLateWrite(aside, place, diskStat, { signal })
      } else if (!mayDelete) {
        // The content is unchanged and only the stat differs, as after the home directory was moved or restored from a
        // backup. Record the new stat and keep the file.
        await index.write([{ aside: { ...aside, stat: { ...diskStat, journal: aside.stat.journal } } }])
        return false
      }

      await turns.run(() => places.remove(place))
      return true
    } catch (error) {
      // A program is writing to the file, or a rename has reused it.
      if (codeOf(error) === 'FILE_CHANGED' || codeOf(error) === 'NOT_FOUND_PATH') return false
      throw error
    }
  }

  /**
   * True if the index still lists the file at its old path although nothing is there, as happens when the home
   * directory's disk is full. The set-aside file is then the only evidence that the user did not delete it.
   */
  async #isUnrecorded({ path, tag }: Aside): Promise<boolean> {
    const { index, files, root } = this.#deps
    const entry = index.get(path)
    if (entry === undefined || entry.tag !== tag) return false

    // If the path cannot be examined, the set-aside file is kept.
    const diskStat = await files.stat(root.at(path)).catch(() => undefined)
    return !diskStat
  }

  /** True if the file was written after it was set aside. Compares hashes, since a write need not show in `stat`. */
  async #hasLateWrite(aside: Aside, place: string, diskStat: FileStat, options: Abortable): Promise<boolean> {
    const { cid, stat } = aside

    // Ignore a file with hard links, since anything written to it survives under its other names.
    if (diskStat.kind !== 'file' || diskStat.unsent?.includes('hard links')) return false

    // Hashing does not help if no CID was recorded, or for a database, whose shared content includes its write-ahead
    // log. Reading a cloud placeholder would download it. For these files, the stat decides.
    const cannotHash = !cid || stat.journal !== undefined || diskStat.isPlaceholder
    if (cannotHash) return !hasSameBytes(stat, diskStat)
    if (await this.#isIntact(aside, place, options)) return false

    // A file that was only damaged by a power cut contains no new data, so it does not count as a late write.
    const mayBeRemnant = this.#possiblyDamaged.has(aside.file) && diskStat.sizeBytes <= stat.sizeBytes
    if (!mayBeRemnant) return true

    return !(await this.#isRemnant(place, cid))
  }

  async #isIntact({ cid }: Aside, place: string, { signal }: Abortable): Promise<boolean> {
    const part = await this.#deps.files.add(new AddRun(discardingWriter, { profile: defaultProfile, signal }), place)
    return part.cid.equals(cid)
  }

  /** Shares a late write as a conflict copy. It never gets its old name: the files around it have changed since. */
  async #shareLateWrite(aside: Aside, place: string, diskStat: FileStat, { signal }: Abortable): Promise<void> {
    const { store, state, files, volumes } = this.#deps
    using lease = store.lease('a late change in a folder')
    await using writer = store.writer(lease)

    const part = await files.add(new AddRun(writer, { profile: defaultProfile, signal }), place)
    await writer.flush({ signal })

    const folder = parentOf(aside.path)
    const name = conflictName(nameOf(aside.path), machineOf(this.#deps), aside.atMs)
    const item = itemOf(undefined, diskStat, contentOf(part), volumes.containing(folder)!)
    await state.edit([{ path: pathIn(folder, name), before: undefined, now: item, copyOfMs: aside.atMs }], { signal })
  }

  #add(aside: Aside): void {
    const { file, stat } = aside
    const isNew = !this.#byName.has(file)
    this.#drop(file)

    // A database that had a write-ahead log cannot be reused: without the log, it differs from the shared content.
    const isReusable = aside.mtimeMs !== undefined && stat.journal === undefined
    const reuseKeys = isReusable ? reuseKeysOf(aside) : []
    for (const key of reuseKeys) {
      const sameContent = this.#reusable.get(key) ?? new Set<string>()
      this.#reusable.set(key, sameContent.add(file))
    }

    // A deselected file is due at once: the user wants its space, and its copies were proven before it was set aside.
    const isDeselected = !this.#deps.exclusions.selected.has(aside.path)
    if (isDeselected) {
      this.#deselected.set(file, stat.sizeBytes)
      if (isNew) this.#tidyAtMs = Number.NEGATIVE_INFINITY
    }

    const dueAtMs = isDeselected ? 0 : aside.atMs + diskLimits.lateWriteMs
    this.#byName.set(file, { sizeBytes: stat.sizeBytes, dueAtMs, reuseKeys })
    this.#bytes += stat.sizeBytes
  }

  /** Keeps `reuse` from choosing a file. */
  #preventReuse(file: string): void {
    const known = this.#byName.get(file)
    if (!known) return

    for (const key of known.reuseKeys) {
      const sameContent = this.#reusable.get(key)
      sameContent?.delete(file)
      if (sameContent?.size === 0) this.#reusable.delete(key)
    }
    known.reuseKeys = []
  }

  #drop(file: string): void {
    this.#preventReuse(file)
    this.#bytes -= this.#byName.get(file)?.sizeBytes ?? 0
    this.#byName.delete(file)
    this.#deselected.delete(file)
  }
}

/** The lookup keys for reusing a file, best first: among equal files, the one with the same name was probably moved. */
function reuseKeysOf({ path, cid, mtimeMs }: Pick<Aside, 'path' | 'cid' | 'mtimeMs'>): string[] {
  const key = `${Buffer.from(cid!.bytes).toString('latin1')} ${mtimeMs}`
  return [`${key} ${nameOf(path)}`, key]
}

/** A name for the directory in which one `revert` saves the local files. */
export function revertedName({ clock, random }: { clock: Pick<Clock, 'nowMs'>; random: Random }): string {
  return `reverted ${timeInName(clock.nowMs())} ${Buffer.from(random.bytes(4)).toString('hex')}`
}

// Manages set-aside files: those that a remote change replaced or deleted. If a program still writes to one, it returns
// as a conflict copy. A remotely renamed file is moved from here to its new path. The rest are kept until enough
// machines have proven a copy, or, if the store has their content, until `replacedMs` has passed or their space is
// needed.
//
// The index records the last known state of each path on disk, and each set-aside file under a random name (`file`).
// A "late write" is a write to a file after it was set aside.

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

export class Asides {
  readonly #deps: DiskParts
  readonly #mode: DiskOptions['mode']
  readonly #passed: DiskOptions['passed']
  /** All set-aside files, by their random names. */
  readonly #byName = new Map<string, { sizeBytes: number; dueAtMs: number; keys: string[] }>()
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
    this.#passed = passed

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

  /** Call before the first scan, so that a file set aside just before a crash is not reported as deleted. */
  async recover(): Promise<void> {
    const { files, index, root, places, storage } = this.#deps
    this.#possiblyDamaged = new Set(this.#byName.keys())

    for (const aside of index.asides()) {
      const found = await places.find(aside)
      const isStaged = found !== undefined && (await this.#isStaged(aside, found))
      if (isStaged) await places.remove(found.place)

      const isSetAside = found !== undefined && !isStaged
      if (isSetAside) storage.check(storedAside(aside, found.place))

      const entry = index.get(aside.path)
      const hasIndexMovedOn = entry?.tag !== aside.tag
      if (isSetAside && hasIndexMovedOn) continue

      // A path that cannot be examined is dropped from the index, so it cannot count as deleted.
      const diskStat = await files.stat(root.at(aside.path)).catch(() => undefined)
      const changes: IndexChange[] = []
      if (!isSetAside) changes.push({ dropped: aside.file })
      else if (!diskStat) changes.push({ forget: aside.path })
      if (hasIndexMovedOn) changes.push(...this.#redoLostReplacement(aside, entry, diskStat))

      if (changes.length > 0) await index.write(changes)
    }
  }

  /**
   * The index may have recorded a replacement that the disk lost in a crash, so that the old file is back at its path.
   * If so, returns the changes that index it and queue the replacement again, or a scan would take it for a user's
   * edit.
   */
  #redoLostReplacement(aside: Aside, entry: IndexEntry | undefined, diskStat: FileStat | undefined): IndexChange[] {
    const { path, tag, cid, stat, mtimeMs = 0 } = aside
    if (!cid || diskStat?.kind !== 'file' || !isUntouched(stat, diskStat)) return []

    const { sizeBytes, mode } = diskStat
    const item = { type: 'file', cid, sizeBytes, dagBytes: 0, mode, mtimeMs } as const
    const wanted = this.#deps.index.wanted(path) ?? { path, item: entry?.item, tag: entry?.tag }
    return [{ entry: { path, tag, item, stat: diskStat, isMount: false } }, { wanted }]
  }

  /**
   * True if the file in the set-aside location is really the incoming version, whole or damaged. That happens if a
   * crash came before it was swapped with the old file.
   */
  async #isStaged({ path, stat }: Aside, { place, diskStat }: FoundAside): Promise<boolean> {
    const { index, damage } = this.#deps
    const { item } = index.wanted(path) ?? index.get(path) ?? {}
    if (hasSameBytes(stat, diskStat) || item?.type !== diskStat.kind) return false
    if (item.type !== 'file') return item.type === 'link'

    const isAlike =
      Math.abs(diskStat.mtimeMs - item.mtimeMs) < coarsestTimeStepMs && diskStat.sizeBytes <= item.sizeBytes
    return isAlike && (await damage.isRemnant(place, item.cid, true).catch(() => false))
  }

  /** The name of a set-aside file with the wanted content and modification time. */
  sourceOf({ path, item }: Wanted): string | undefined {
    if (item?.type !== 'file' || this.#reusable.size === 0) return undefined
    return reuseKeysOf({ path, ...item })
      .map((key) => this.#reusable.get(key)?.values().next().value)
      .find(Boolean)
  }

  /** Calls `place` to move a matching file to the wanted path. False if none was moved. Each file is tried once. */
  async reuse(wanted: Wanted, place: (from: string, file: string) => Promise<boolean>): Promise<boolean> {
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

      return await place(found.place, aside.file)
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
    using _ = { [Symbol.dispose]: () => this.#scheduleTidy(beganMs) }

    const due = this.#byName
      .entries()
      .filter(([, { dueAtMs }]) => needsSpace || clock.nowMs() >= dueAtMs)
      .map(([file]) => index.aside(file))
      .filter((aside) => aside !== undefined)

    for (const group of chunksOf(due, folderLimits.editsAtOnce)) await this.#tidyGroup(group, { signal, needsSpace })
    return this.#byName.size < countBefore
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
   * Schedules the next `tidy`. The pause grows with its cost: after a large deletion, many files may stay for a week.
   */
  #scheduleTidy(beganMs: number): void {
    const tookMs = this.#deps.clock.monotonicMs() - beganMs
    const pauseMs =
      this.#deselected.size > 0
        ? Math.max(diskLimits.scanMs, diskLimits.deselectedPauseFactor * tookMs)
        : Math.max(diskLimits.scanWatchedMs, diskLimits.rehashPauseFactor * tookMs)
    const atMs = beganMs + Math.min(folderLimits.leftEveryMs, pauseMs)
    this.#tidyAtMs = Math.min(this.#tidyAtMs, atMs)
  }

  /** Deletes a set-aside file. False if it must be kept. */
  async #discard(
    aside: Aside,
    { place, diskStat }: FoundAside,
    { signal, needsSpace }: Abortable & { needsSpace: boolean },
  ): Promise<boolean> {
    const { places, index, state, store, storage, turns } = this.#deps

    // A file may go once enough machines have proven a copy (`isSafe`). It may go without that proof if it has expired,
    // or if space is needed and the store has its content, unless the store may lack copies of the folder's files.
    const isExpired = aside.atMs <= this.#passed.expiredBeforeMs(diskLimits.replacedMs)
    const isUnneeded = isExpired || (needsSpace && aside.cid !== undefined && store.has(aside.cid))
    const mayDelete = (isUnneeded && !storage.mayLackCopies) || (await state.isSafe(aside.root))

    // A file that must stay is examined only if its stat suggests a late write.
    if (!mayDelete && hasSameBytes(aside.stat, diskStat)) return false
    if (await this.#isUnrecorded(aside)) return false

    this.#preventReuse(aside.file)
    try {
      if (await this.#hasLateWrite(aside, place, diskStat, { signal })) {
        this.#deselected.delete(aside.file)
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
    if (!cid || stat.journal !== undefined || diskStat.isPlaceholder) return !hasSameBytes(stat, diskStat)
    if (await this.#isIntact(aside, place, options)) return false

    // A file that was only damaged by a power cut contains no new data, so it does not count as a late write.
    const mayBeRemnant = this.#possiblyDamaged.has(aside.file) && diskStat.sizeBytes <= stat.sizeBytes
    if (!mayBeRemnant) return true

    const isRemnant = await this.#deps.damage.isRemnant(place, cid, true).catch(() => false)
    return !isRemnant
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
    const keys = isReusable ? reuseKeysOf(aside) : []
    for (const key of keys) {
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
    this.#byName.set(file, { sizeBytes: stat.sizeBytes, dueAtMs, keys })
    this.#bytes += stat.sizeBytes
  }

  /** Keeps `reuse` from choosing a file. */
  #preventReuse(file: string): void {
    const keys = this.#byName.get(file)?.keys.splice(0) ?? []
    for (const key of keys) {
      const sameContent = this.#reusable.get(key)
      sameContent?.delete(file)
      if (sameContent?.size === 0) this.#reusable.delete(key)
    }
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

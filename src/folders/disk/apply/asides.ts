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

import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { Random } from '../../../base/random.ts'
import { folderLimits } from '../../limits.ts'
import { timeInName } from '../../map/conflict-names.ts'
import type { Deselecting, DiskOptions, Wanted } from '../../types.ts'
import { hasSameBytes } from '../decide.ts'
import type { Aside, IndexChange } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'
import { storedNothing } from '../storage.ts'
import { AsideContents } from './aside-contents.ts'
import type { FoundAside } from './aside-places.ts'
import { recoverAsides } from './aside-recovery.ts'
import { ReusableAsides } from './reusable-asides.ts'

/** Special values of `#tidyAtMs`. */
const atOnce = Number.NEGATIVE_INFINITY
const unscheduled = Number.POSITIVE_INFINITY

export class Asides {
  readonly #deps: DiskParts
  readonly #mode: DiskOptions['mode']
  readonly #passedTime: DiskOptions['passed']
  readonly #contents: AsideContents
  /** All set-aside files, by their random names. */
  readonly #byName = new Map<string, { sizeBytes: number; dueAtMs: number }>()
  readonly #reusable = new ReusableAsides()
  /** The names of the files that `reuse` is moving. */
  readonly #beingReused = new Set<string>()
  /** The sizes of deselected files, by name. They are deleted as soon as that is safe. */
  readonly #deselected = new Map<string, number>()
  #bytes = 0
  /** When the next `tidy` is due, on the monotonic clock. */
  #tidyAtMs = atOnce

  constructor(deps: DiskParts, { mode, passed }: Pick<DiskOptions, 'mode' | 'passed'>) {
    this.#deps = deps
    this.#mode = mode
    this.#passedTime = passed
    this.#contents = new AsideContents(deps)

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

  /** Repairs the index after a crash. Call this before the first scan, which would report a set-aside file as deleted. */
  recover(): Promise<void> {
    this.#contents.possiblyDamaged = new Set(this.#byName.keys())
    return recoverAsides(this.#deps)
  }

  /** The name of a set-aside file with the wanted content and modification time. */
  sourceOf(wanted: Wanted): string | undefined {
    return this.#reusable.find(wanted)
  }

  /** Calls `move` to move a matching file to the wanted path. False if none was moved. Each file is tried once. */
  async reuse(wanted: Wanted, move: (from: string, file: string) => Promise<boolean>): Promise<boolean> {
    const { index, places } = this.#deps
    const file = this.sourceOf(wanted)
    const aside = file && !this.#beingReused.has(file) ? index.aside(file) : undefined
    if (!aside) return false

    this.#reusable.delete(aside.file)
    this.#beingReused.add(aside.file)

    try {
      const found = await places.find(aside)
      if (!found || !hasSameBytes(aside.stat, found.diskStat)) return false
      if (await this.#isUnrecorded(aside)) return false

      const mayBeDamaged = this.#contents.possiblyDamaged.has(aside.file)
      const isDamaged = mayBeDamaged && !(await this.#contents.isIntact(aside, found.place, {}))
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
    this.#tidyAtMs = unscheduled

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
    const { places, index, state, turns } = this.#deps
    const mayDelete = this.#isStoreCopyEnough(aside, { needsSpace }) || (await state.isSafe(aside.root))

    // A file that must stay is examined only if its stat suggests a late write.
    if (!mayDelete && hasSameBytes(aside.stat, diskStat)) return false
    if (await this.#isUnrecorded(aside)) return false

    this.#reusable.delete(aside.file)
    try {
      if (await this.#contents.hasLateWrite(aside, place, diskStat, { signal })) {
        this.#deselected.delete(aside.file)
        // A folder that syncs in only one direction does not share the write, so this file stays its only copy.
        if (this.#mode !== 'both') return false
        await this.#contents.shareLateWrite(aside, place, diskStat, { signal })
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

  #isStoreCopyEnough({ atMs, cid }: Aside, { needsSpace }: { needsSpace: boolean }): boolean {
    const { store, storage } = this.#deps
    const isExpired = atMs <= this.#passedTime.expiredBeforeMs(diskLimits.replacedMs)
    const mayRelyOnStore = isExpired || (needsSpace && cid !== undefined && store.has(cid))

    // In lean mode the store only refers to the user's files, and so may lack a copy.
    return mayRelyOnStore && !storage.mayLackCopies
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

  #add(aside: Aside): void {
    const { file, stat } = aside
    const isNew = !this.#byName.has(file)
    this.#drop(file)
    this.#reusable.add(aside)

    // A deselected file is due at once: the user wants its space, and its copies were proven before it was set aside.
    const isDeselected = !this.#deps.exclusions.selected.has(aside.path)
    if (isDeselected) {
      this.#deselected.set(file, stat.sizeBytes)
      if (isNew) this.#tidyAtMs = atOnce
    }

    const dueAtMs = isDeselected ? 0 : aside.atMs + diskLimits.lateWriteMs
    this.#byName.set(file, { sizeBytes: stat.sizeBytes, dueAtMs })
    this.#bytes += stat.sizeBytes
  }

  #drop(file: string): void {
    this.#reusable.delete(file)
    this.#bytes -= this.#byName.get(file)?.sizeBytes ?? 0
    this.#byName.delete(file)
    this.#deselected.delete(file)
  }
}

/** A name for the directory in which one `revert` saves the local files. */
export function revertedName({ clock, random }: { clock: Pick<Clock, 'nowMs'>; random: Random }): string {
  return `reverted ${timeInName(clock.nowMs())} ${Buffer.from(random.bytes(4)).toString('hex')}`
}

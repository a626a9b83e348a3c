// Files that were moved out of the way because others replaced or deleted them. A program that had one of them open may write to it still:
// that comes back as a conflict copy. One that was renamed elsewhere is taken from here to its new path. The others stay until enough
// machines have proven a copy, or their space is needed.

import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { conflictName, timeInName } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import type { Deselecting, DiskOptions, Wanted } from '../../types.ts'
import { hasSameBytes, isUntouched, itemOf } from '../decide.ts'
import { type Aside, type Change, folderOf, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { contentOf } from '../scan/read-items.ts'
import { storedAside, storedNothing } from '../storage.ts'
import type { Seen } from '../fs/user-files.ts'
import { groupsOf } from '../scan/walk.ts'

export class Asides {
  readonly #deps: Shared
  readonly #mode: DiskOptions['mode']
  readonly #passed: DiskOptions['passed']
  /** By name. */
  readonly #kept = new Map<string, { sizeBytes: number; dueAtMs: number; keys: string[] }>()
  /** The names of those that a rename may take, by `keysOf`. */
  readonly #movable = new Map<string, Set<string>>()
  /** Those that are being moved or removed. */
  readonly #claimed = new Set<string>()
  /** Those that may have been through a power cut. */
  #doubted = new Set<string>()
  /** The sizes of those that were deselected, by name. They go as soon as they may. */
  readonly #deselected = new Map<string, number>()
  #bytes = 0
  #tidyAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: Shared, { mode, passed }: Pick<DiskOptions, 'mode' | 'passed'>) {
    this.#deps = deps
    this.#mode = mode
    this.#passed = passed
    for (const aside of deps.memory.asides()) this.#add(aside)
    deps.memory.onWrite((change) => {
      if ('aside' in change) this.#add(change.aside)
      else if ('dropped' in change) this.#drop(change.dropped)
    })
  }

  /** What they take on the disk. */
  get bytes(): number {
    return this.#bytes
  }

  /** Deselected files that have left the folder and still take space. */
  get deselecting(): Deselecting | undefined {
    if (this.#deselected.size === 0) return undefined
    const bytes = this.#deselected.values().reduce((sum, sizeBytes) => sum + sizeBytes, 0)
    return { files: this.#deselected.size, bytes, waitingFor: 'removal' }
  }

  /** When to call `tidy` again, if somebody is waiting for it. */
  get tidyInMs(): number {
    if (this.#deselected.size === 0) return Number.POSITIVE_INFINITY
    return Math.max(0, Math.ceil(this.#tidyAtMs - this.#deps.clock.monotonicMs()))
  }

  /** After a crash: what was moved away and not noted yet has not been deleted by anybody. Before the first scan. */
  async recover(): Promise<void> {
    const { files, memory, root, places, storage } = this.#deps
    this.#doubted = new Set(this.#kept.keys())
    for (const aside of memory.asides()) {
      const { path, tag, cid, seen, mtimeMs = 0 } = aside
      const found = await places.find(aside)
      const isStaged = found !== undefined && (await this.#isStaged(aside, found))
      if (isStaged) await places.remove(found.place)
      const isThere = found !== undefined && !isStaged
      if (isThere) storage.check(storedAside(aside, found.place))
      const known = memory.get(path)
      if (isThere && known?.tag !== tag) continue
      const now = await files.look(root.at(path)).catch(() => undefined)
      const changes: Change[] = !isThere ? [{ dropped: aside.file }] : now ? [] : [{ forget: path }]
      // The other way round: it was noted, and the disk has lost the move. Nobody has brought the old file back.
      if (cid && known?.tag !== tag && now?.kind === 'file' && isUntouched(seen, now)) {
        const item = { type: 'file', cid, sizeBytes: now.sizeBytes, dagBytes: 0, mode: now.mode, mtimeMs } as const
        const wanted = memory.wanted(path) ?? { path, item: known?.item, tag: known?.tag }
        changes.push({ known: { path, tag, item, seen: now, isMount: false } }, { wanted })
      }
      if (changes.length > 0) await memory.write(changes)
    }
  }

  /** True if it is the new version, which was about to be exchanged with the old one, or what a power cut has left of that. */
  async #isStaged({ path, seen }: Aside, { place, now }: { place: string; now: Seen }): Promise<boolean> {
    const { memory, damage } = this.#deps
    const { item } = memory.wanted(path) ?? memory.get(path) ?? {}
    if (hasSameBytes(seen, now) || item?.type !== now.kind) return false
    if (item.type !== 'file') return item.type === 'link'
    const isAlike = Math.abs(now.mtimeMs - item.mtimeMs) < 2_000 && now.sizeBytes <= item.sizeBytes
    return isAlike && (await damage.isRemnant(place, item.cid, true).catch(() => false))
  }

  /** The name of a file here that has the content and the time of a wanted one. */
  sourceOf({ path, item }: Wanted): string | undefined {
    if (item?.type !== 'file' || this.#movable.size === 0) return undefined
    return keysOf({ path, ...item })
      .map((key) => this.#movable.get(key)?.values().next().value)
      .find(Boolean)
  }

  /** Has `place` move such a file to its new path. False if there is none, or it has not been moved. Each is tried once. */
  async reuse(wanted: Wanted, place: (from: string, file: string) => Promise<boolean>): Promise<boolean> {
    const { memory, places } = this.#deps
    const file = this.sourceOf(wanted)
    const aside = file && !this.#claimed.has(file) ? memory.aside(file) : undefined
    if (!aside) return false
    this.#unlist(aside.file)
    this.#claimed.add(aside.file)
    try {
      const found = await places.find(aside)
      if (!found || !hasSameBytes(aside.seen, found.now) || (await this.#isUnrecorded(aside))) return false
      if (this.#doubted.has(aside.file) && !(await this.#isIntact(aside, found.place, {}))) return false
      return await place(found.place, aside.file)
    } finally {
      this.#claimed.delete(aside.file)
    }
  }

  /** `needsSpace`: none waits for its time, since its content is in the store as a version. Returns whether any has gone. */
  async tidy({ signal, needsSpace = false }: Abortable & { needsSpace?: boolean } = {}): Promise<boolean> {
    const { memory, places, files, clock, turns, storage } = this.#deps
    if (!needsSpace && clock.monotonicMs() < this.#tidyAtMs) return false
    const beganMs = clock.monotonicMs()
    const count = this.#kept.size
    this.#tidyAtMs = Number.POSITIVE_INFINITY
    using _ = { [Symbol.dispose]: () => this.#scheduleTidy(beganMs) }
    const due = this.#kept
      .entries()
      .filter(([, { dueAtMs }]) => needsSpace || clock.nowMs() >= dueAtMs)
      .map(([file]) => memory.aside(file))
      .filter((aside) => aside !== undefined)
    for (const group of groupsOf(due, limits.folderEditsAtOnce)) {
      // A file is recorded before it is moved, in the same turn.
      const found = await turns.run(() => Promise.all(group.map((aside) => places.find(aside))))
      const open = await files.inUse(found.flatMap((each) => each?.place ?? []))
      const [changes, removed]: [Change[], string[]] = [[], []]
      for (const [at, aside] of group.entries()) {
        signal?.throwIfAborted()
        const there = found[at]
        if (this.#claimed.has(aside.file) || (there && open.has(there.place))) continue
        if (there && !(await this.#letGo(aside, there, { signal, needsSpace }))) continue
        changes.push({ dropped: aside.file })
        if (there) removed.push(there.place)
      }
      await storage.record(removed.map(storedNothing))
      if (changes.length > 0) await memory.write(changes)
    }
    return this.#kept.size < count
  }

  /** After a large deletion very many may stay for a week. */
  #scheduleTidy(beganMs: number): void {
    const tookMs = this.#deps.clock.monotonicMs() - beganMs
    const pauseMs =
      this.#deselected.size > 0
        ? Math.max(times.folderScanMs, diskLimits.deselectedPauseFactor * tookMs)
        : Math.max(times.folderScanWatchedMs, diskLimits.rehashPauseFactor * tookMs)
    const atMs = beganMs + Math.min(times.folderLeftEveryMs, pauseMs)
    this.#tidyAtMs = Math.min(this.#tidyAtMs, atMs)
  }

  /** False if it has to stay. */
  async #letGo(
    aside: Aside,
    { place, now }: { place: string; now: Seen },
    { signal, needsSpace }: Abortable & { needsSpace: boolean },
  ): Promise<boolean> {
    const { places, memory, state, store, storage, turns } = this.#deps
    const isOld = aside.atMs <= this.#passed.expiredBeforeMs(times.folderReplacedMs)
    const isUnneeded = isOld || (needsSpace && aside.cid !== undefined && store.has(aside.cid))
    const mayGo = (isUnneeded && !storage.mayLackCopies) || (await state.isSafe(aside.root))
    if ((!mayGo && hasSameBytes(aside.seen, now)) || (await this.#isUnrecorded(aside))) return false
    this.#unlist(aside.file)
    try {
      if (await this.#hasLateWrite(aside, place, now, { signal })) {
        this.#deselected.delete(aside.file)
        if (this.#mode !== 'both') return false
        await this.#tell(aside, place, now, { signal })
      } else if (!mayGo) {
        // A home that was moved, or restored from a backup, has the same in other files.
        await memory.write([{ aside: { ...aside, seen: { ...now, journal: aside.seen.journal } } }])
        return false
      }
      await turns.run(() => places.remove(place))
      return true
    } catch (error) {
      // Somebody is writing to it at this moment, or a rename has taken it.
      if (codeOf(error) === 'FILE_CHANGED' || codeOf(error) === 'NOT_FOUND_PATH') return false
      throw error
    }
  }

  /** True while the index still has it at its vacant path, as with a full home. Only its presence here shows that no user deleted it. */
  async #isUnrecorded({ path, tag }: Aside): Promise<boolean> {
    const { memory, files, root } = this.#deps
    const known = memory.get(path)
    return known !== undefined && known.tag === tag && !(await files.look(root.at(path)).catch(() => undefined))
  }

  /** By its hash: a write need not show in `stat`, and this is the last chance to notice it. */
  async #hasLateWrite(aside: Aside, place: string, now: Seen, options: Abortable): Promise<boolean> {
    const { cid, seen } = aside
    // What is written to a hard link lives on under its other name.
    if (now.kind !== 'file' || now.unsent?.includes('hard links')) return false
    if (!cid || seen.journal !== undefined) return !hasSameBytes(seen, now)
    if (await this.#isIntact(aside, place, options)) return false
    // What a power cut has left of it holds nothing new.
    const mayBeRemnant = this.#doubted.has(aside.file) && now.sizeBytes <= seen.sizeBytes
    return !(mayBeRemnant && (await this.#deps.damage.isRemnant(place, cid, true).catch(() => false)))
  }

  async #isIntact({ cid }: Aside, place: string, { signal }: Abortable): Promise<boolean> {
    const part = await this.#deps.files.add(new AddRun(discardingWriter, { profile: defaultProfile, signal }), place)
    return part.cid.equals(cid)
  }

  /** Never under its own name: the files around it have moved on. */
  async #tell(aside: Aside, place: string, now: Seen, { signal }: Abortable): Promise<void> {
    const { store, state, files, volumes } = this.#deps
    using lease = store.lease('a late change in a folder')
    await using writer = store.writer(lease)
    const part = await files.add(new AddRun(writer, { profile: defaultProfile, signal }), place)
    await writer.flush({ signal })
    const folder = folderOf(aside.path)
    const name = conflictName(nameOf(aside.path), machineOf(this.#deps), aside.atMs)
    const item = itemOf(undefined, now, contentOf(part), volumes.containing(folder)!)
    await state.edit([{ path: pathIn(folder, name), before: undefined, now: item, copyOfMs: aside.atMs }], { signal })
  }

  #add(aside: Aside): void {
    const { file, seen } = aside
    const isNew = !this.#kept.has(file)
    this.#drop(file)
    // Without its log, a database is not what the folder has.
    const keys = aside.mtimeMs === undefined || seen.journal !== undefined ? [] : keysOf(aside)
    for (const key of keys) this.#movable.set(key, (this.#movable.get(key) ?? new Set<string>()).add(file))
    // A path is deselected to free its space, and only once it is safe.
    const isDeselected = !this.#deps.leftOut.selected.has(aside.path)
    if (isDeselected) {
      this.#deselected.set(file, seen.sizeBytes)
      if (isNew) this.#tidyAtMs = Number.NEGATIVE_INFINITY
    }
    const dueAtMs = isDeselected ? 0 : aside.atMs + times.folderLateWriteMs
    this.#kept.set(file, { sizeBytes: seen.sizeBytes, dueAtMs, keys })
    this.#bytes += seen.sizeBytes
  }

  #unlist(file: string): void {
    for (const key of this.#kept.get(file)?.keys.splice(0) ?? []) {
      this.#movable.get(key)?.delete(file)
      if (this.#movable.get(key)?.size === 0) this.#movable.delete(key)
    }
  }

  #drop(file: string): void {
    this.#unlist(file)
    this.#bytes -= this.#kept.get(file)?.sizeBytes ?? 0
    this.#kept.delete(file)
    this.#deselected.delete(file)
  }
}

/** Among equal files, the one of the same name is the one that was moved. */
function keysOf({ path, cid, mtimeMs }: Pick<Aside, 'path' | 'cid' | 'mtimeMs'>): string[] {
  const key = `${Buffer.from(cid!.bytes).toString('latin1')} ${mtimeMs}`
  return [`${key} ${nameOf(path)}`, key]
}

/** The directory that takes the local files of one `revert`. */
export function revertedName({ clock, random }: { clock: Pick<Clock, 'nowMs'>; random: Random }): string {
  return `reverted ${timeInName(clock.nowMs())} ${Buffer.from(random.bytes(4)).toString('hex')}`
}

// Finding what somebody has done on this disk, and telling the folder. Whatever may have changed is looked at again just before it is
// read, alone: nothing is written out meanwhile. A file that is being written waits. Missing means deleted only where the folder above
// can be read and nothing else hides it.

import type { Abortable } from '../../../base/abort.ts'
import { sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { type Edit, unappliedKinds } from '../../types.ts'
import { isRacy, isSameContent, isSameItem, isSameLook, isUntouched } from '../decide.ts'
import { isOwnConflictCopy } from '../holds/existing-files.ts'
import { Growing } from './growing-files.ts'
import { isStillHeld } from '../holds/held-files.ts'
import { type Change, folderOf, type Known } from '../index/file-index.ts'
import { isHidden, type Looked } from '../fs/inspector.ts'
import type { Origins } from './origins.ts'
import type { Shared } from '../parts.ts'
import { mayCommitSoon, type Read, readChanged } from './read-items.ts'
import { inRenameOrder } from './rename-order.ts'
import type { Origin } from './renames.ts'
import type { ScanCost } from './intervals.ts'
import { databaseOf, inTransactionText } from '../sqlite/journals.ts'
import type { Stored } from '../storage.ts'
import { StoredJournals } from '../sqlite/stored-journals.ts'
import { asBefore, marked, mayChangeUnseen, suspectEdit, suspectHold, suspectsAmong } from '../holds/bit-rot.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'
import { groupsOf, hasOtherInode, Walk, type WalkOptions } from './walk.ts'

export interface FindingDeps extends Shared {
  origins: Origins
  /** Is told when a damaged file has to be written again. */
  onDamaged: (path: string) => void
}

export class Finding {
  readonly #deps: FindingDeps
  readonly #growing = new Growing()
  readonly #journals: StoredJournals
  /** Paths to look at again soon. `busy`: somebody is writing there. `racy`: it has been taken in, and may change unseen. */
  readonly again = new Map<string, 'busy' | 'racy'>()
  /** One of the paths that wait for a member's upgrade. */
  #awaitingUpgrade: string | undefined
  /** Edits given to the state so far. */
  reported = 0
  /** Changed paths that are being read now. */
  #reading = 0
  /** All the time that went into waiting and reading. */
  #readMs = 0

  constructor(deps: FindingDeps) {
    this.#deps = deps
    this.#journals = new StoredJournals(deps)
  }

  /** Changes that have been noticed and are not in the folder yet. */
  get pending(): number {
    return this.again.values().reduce((sum, why) => sum + Number(why === 'busy'), this.#reading)
  }

  /** Looks at everything. */
  async scan({ makeWay, checksStorage, ...options }: Abortable & WalkOptions): Promise<ScanCost> {
    const { files, clock, reports, localChanges } = this.#deps
    const beganMs = clock.monotonicMs() - this.#readMs
    const walk = new Walk(this.#deps, await files.mountPoints(), { makeWay, checksStorage })
    for (const findings of [reports.problems, localChanges.found]) findings.beginScan()
    this.#awaitingUpgrade = undefined
    await this.#deps.rolledBack.beginScan()
    await this.#takeAll(walk.all(), { ...options, makeWay })
    await this.lookAtHeld(this.#deps.held.paths, options)
    await this.#deps.rolledBack.endScan()
    for (const findings of [reports.problems, localChanges.found]) findings.endScan()
    return { files: walk.files, tookMs: clock.monotonicMs() - this.#readMs - beganMs }
  }

  /** The same for single paths at which something may have happened. */
  async lookAt(paths: ReadonlySet<string>, options: Abortable = {}): Promise<void> {
    const stale = new Set(paths.values().filter((path) => this.again.has(path)))
    const walk = new Walk(this.#deps, await this.#deps.files.mountPoints())
    await this.#takeAll(walk.at(paths), options, stale)
    for (const path of stale) this.again.delete(path)
  }

  /** A walk passes over a path that is as the index has it, or that is neither known nor there. A hold on it may have ended. */
  async lookAtHeld(paths: readonly string[], options: Abortable): Promise<void> {
    if (paths.length > 0) await this.#takeAll(paths.toSorted().reverse(), options)
  }

  /** Removes from `unseen` each path that it takes. */
  async #takeAll(
    paths: AsyncIterable<string> | string[],
    { makeWay, ...options }: Abortable & WalkOptions,
    unseen?: Set<string>,
  ): Promise<void> {
    const { memory, origins, turns, clock } = this.#deps
    origins.expire()
    const some = new Set<string>()
    let most: number = limits.folderEditsAtOnce
    const take = async () => {
      const batch = [...some]
      some.clear()
      if (batch.length === 0) return
      // A rule may have been added since these paths were listed.
      await this.#deps.leftOut.read(options)
      const askedMs = clock.monotonicMs()
      const bytes = await turns.run(() => {
        this.#readMs += clock.monotonicMs() - askedMs
        return this.#take(batch, options)
      })
      // Each batch writes anew the blocks of the map in which its names are. Of small files there are more in one.
      const isSmall = bytes <= limits.folderEditsBytes
      most = isSmall ? Math.min(2 * most, limits.folderSmallEditsAtOnce) : limits.folderEditsAtOnce
    }
    const ordered = memory.in('').next().done ? paths : inRenameOrder(this.#deps, paths)
    for await (const next of ordered) {
      options.signal?.throwIfAborted()
      if (typeof next !== 'string') await take()
      for (const path of typeof next === 'string' ? [next] : next) {
        unseen?.delete(path)
        some.add(path)
      }
      if (some.size >= most) await take().then(makeWay)
    }
    await take()
  }

  /** Gives how much has been read. */
  async #take(paths: string[], { signal }: Abortable): Promise<number> {
    const { root, clock, origins } = this.#deps
    await root.require()
    let lookedAtMs = clock.nowMs()
    let changed = await this.#admitted(await this.#changedAt(paths), { signal })
    for (const path of paths) this.again.delete(path)
    if (changed.length === 0) return 0
    const beganMs = clock.monotonicMs()
    this.#reading = changed.filter(
      ({ known, now }) => !now || known?.seen.mark !== now.mark || known.seen.journal !== now.journal,
    ).length
    try {
      for (const each of changed) origins.note(each)
      const before = new Map(changed.map((each) => [each.path, each]))
      // What is missing may be on a disk that is being taken away.
      if (
        changed.some(({ now, volume }) => !now || now.changedMs + volume.timeStepMs > lookedAtMs - times.folderQuietMs)
      ) {
        await sleep(clock, times.folderQuietMs, signal)
        lookedAtMs = clock.nowMs()
        changed = await this.#changedAt([...before.keys()], before)
      }
      const { busy = [], resting = [] } = Object.groupBy(changed, (each) =>
        !isQuiet(before.get(each.path)?.now, each) || this.#growing.waits(each, clock.nowMs()) ? 'busy' : 'resting',
      )
      before.clear()
      for (const { path } of busy) this.again.set(path, 'busy')
      for (const path of await this.#deps.selectionMoves.followDisk(resting)) this.again.set(path, 'busy')
      if (resting.length > 0) await this.#tell(resting, lookedAtMs, { signal })
      return resting.reduce((sum, { now }) => sum + (now?.sizeBytes ?? 0), 0)
    } finally {
      this.#reading = 0
      this.#readMs += clock.monotonicMs() - beganMs
    }
  }

  /** Reports what the folder cannot store, and leaves it out. */
  async #admitted(changed: Looked[], options: Abortable): Promise<Looked[]> {
    const { state, mode, reports } = this.#deps
    if (mode === 'receive') return changed
    const refused = await state.admitPaths?.(
      changed.map(({ path }) => path),
      options,
    )
    return changed.filter(({ path, now }) => {
      const refusal = now && refused?.get(path)
      if (refusal) reports.problems.set(path, refusal.message)
      if (codeOf(refusal) === 'UPGRADE_NEEDED') this.#awaitingUpgrade = path
      return !refusal
    })
  }

  /** True if a scan would share paths that had to wait for a member's upgrade. */
  async isUnblocked(options: Abortable): Promise<boolean> {
    const path = this.#awaitingUpgrade
    return path !== undefined && (await this.#deps.state.admitPaths?.([path], options))?.size === 0
  }

  /** Those of the paths that have to be read or told. */
  async #changedAt(paths: readonly string[], earlier?: ReadonlyMap<string, Looked>): Promise<Looked[]> {
    const { looking, reports, localChanges, leftOut, mode, files, root, memory, held } = this.#deps
    const changed: Looked[] = []
    const released: Change[] = []
    for (const each of await looking.at(paths, earlier)) {
      const { path } = each
      if (isHidden(each)) reports.problems.set(path, each.why)
      else if (leftOut.has(path, each.now?.kind === 'folder')) {
        if (held.has(path) && leftOut.ignores(path, each.now?.kind === 'folder')) released.push({ released: path })
      } else if (held.has(path)) {
        if (!isSameLook(held.get(path)!.seen, each.now) && !each.journals.isHot) changed.push(each)
      } else if (each.isJournal) {
        if (each.now && !(await files.look(root.at(databaseOf(path)!))))
          reports.problems.set(path, 'it is the journal of a SQLite database that is not there')
      } else if (!differs(each) && !this.#owesDate(each)) localChanges.found.delete(path)
      // It was made for the files in it, and gets its mode in its own turn.
      else if (
        each.now?.kind === 'folder' &&
        each.known?.tag === undefined &&
        memory.wanted(path)?.item?.type === 'folder'
      )
        continue
      else if (each.journals.isHot && mayCommitSoon(each, this.#deps.clock)) changed.push(each)
      else if (each.journals.isHot) reports.problems.set(path, inTransactionText)
      else if (mode === 'receive' && each.known?.tag === undefined) localChanges.record(each)
      else if (!localChanges.confirms(each)) changed.push(each)
    }
    if (released.length > 0) await memory.write(released)
    return changed
  }

  /** Its date before 1970 could not be shared when it was read, and now can. */
  #owesDate({ path, known }: Looked): boolean {
    const { state, mode, memory } = this.#deps
    if (mode === 'receive' || !known?.losses?.includes('early date')) return false
    return state.mayUpgrade?.() === true && !memory.wanted(path)
  }

  async #tell(changed: Looked[], lookedAtMs: number, { signal }: Abortable): Promise<void> {
    const { store, state, memory, root, files, mode, damage, localChanges, leftOut, storage, onDamaged } = this.#deps
    using lease = store.lease('changes in a folder')
    await using writer = store.writer(lease)
    const open = await mayChangeUnseen(this.#deps.looking, changed, lookedAtMs)
    const { read, busy } = await readChanged(this.#deps, changed, {
      writer: mode === 'receive' ? discardingWriter : writer,
      signal,
    })
    for (const path of busy) this.again.set(path, 'busy')
    if (read.some(hasNodes)) await writer.flush({ signal })
    const [differing, changes, damaged]: [Read[], Change[], string[]] = [[], [], []]
    const { hasWanted } = memory
    const renamed = await this.#deps.origins.renames.claim(read)
    const suspects = await suspectsAmong(this.#deps.looking, read, renamed)
    const rotten: Read[] = []
    for (const one of this.#withoutHeld(read, changes)) {
      const { looked, item } = one
      const { path, known } = looked
      if (item && known?.tag !== undefined && isSameItem(known.item, item)) {
        changes.push({ known: this.#knownOf(one, known, lookedAtMs) })
        continue
      }
      // It was written just before a crash, and not recorded.
      const wanted = hasWanted ? memory.wanted(path) : undefined
      if (item && wanted?.item && isSameContent(wanted.item, item) && !(known && isSameContent(known.item, item))) {
        changes.push({
          known: this.#knownOf({ ...one, item: wanted.item }, { ...wanted, receivedAtMs: lookedAtMs }, lookedAtMs),
        })
        continue
      }
      const repair = await damage.repairOf(looked, item, wanted)
      if (repair) {
        changes.push(...repair)
        damaged.push(path)
      } else if (mode === 'receive') localChanges.record(looked)
      else if (!item && this.#isSharedParent(looked)) {
        changes.push({ forget: path })
        if (mode === 'both' && !wanted && known?.tag !== undefined && leftOut.selected.has(path))
          changes.push({ wanted: { path, item: known.item, tag: known.tag } })
      } else if (suspects.has(path)) {
        rotten.push(one)
        if (renamed.has(path)) differing.push(asBefore(one, suspects.get(path)!))
      } else differing.push(one)
    }
    const edited = await this.#deps.rolledBack.screen(read, differing, changes)
    const edits = [...this.#editsOf(edited, renamed), ...(await this.#editsBeside(edited, renamed))]
    // What seemed to be gone may have been on a disk that was just taken away.
    await root.require()
    this.reported += edits.length
    // Before others learn of new content, and ask for it.
    const found = [...edited.filter(({ looked }) => !suspects.has(looked.path)), ...rotten]
    await storage.record([
      ...found.map(({ looked, item }) => storage.at(looked.path, item, looked.now)),
      ...this.#storedOf(changes),
    ])
    const all = [...edits, ...rotten.map(suspectEdit)]
    const tags = all.length > 0 ? await state.edit(all, { signal, unflushed: writer }) : []
    await writer.flush()
    for (const [at, { path, now }] of edits.entries())
      changes.push(
        now && edited[at] ? { known: this.#knownOf(edited[at], { tag: tags[at] }, lookedAtMs) } : { forget: path },
      )
    // A deselected file that has changed is not removed until that change is safe too.
    for (const { path } of hasWanted ? edits : []) if (!leftOut.selected.has(path)) changes.push({ done: path })
    // A file that came back empty after a loss of power would seem to have been emptied by somebody.
    await this.#sync(changes, files)
    await this.#record([...changes.map((change) => marked(change, open)), ...rotten.map(suspectHold)])
    for (const path of damaged) onDamaged(path)
  }

  /** Only a large rename takes several commits. After a crash between them, the rest repeats edits that the state has. */
  async #record(changes: readonly Change[]): Promise<void> {
    const areIndependent = changes.every(
      (change) => 'known' in change || 'forget' in change || 'directoryTimes' in change,
    )
    for (const some of areIndependent ? groupsOf(changes, limits.folderSmallEditsAtOnce) : [changes])
      await this.#deps.memory.write(some)
  }

  /** One for each path, in order, and then those that end the old names of shared parents. */
  #editsOf(edited: readonly Read[], renamed: ReadonlyMap<string, Origin>): Edit[] {
    const parents: Edit[] = []
    const edits = edited.map(({ looked, item }): Edit => {
      const old = renamed.get(looked.path)?.known
      // What this disk lacks of a renamed directory then moves with it.
      if (old && this.#isSharedParent({ path: old.path, known: old }) && renamed.get(looked.path)!.isVacated)
        parents.push({ path: old.path, before: old.tag, now: undefined })
      const before = item?.type !== 'folder' && this.#isSharedParent(looked) ? undefined : looked.known?.tag
      const isCopy = !old && isOwnConflictCopy(looked, this.#deps.writer)
      const copyOfMs = isCopy ? Math.max(0, Math.round(this.#deps.clock.nowMs())) : undefined
      return { path: looked.path, before, now: item, copyOfMs, from: old && { path: old.path, tag: old.tag! } }
    })
    return [...edits, ...parents]
  }

  /** Of entries that no disk has. The marker of a renamed directory follows it, like any entry that this disk lacks. */
  async #editsBeside(edited: readonly Read[], renamed: ReadonlyMap<string, Origin>): Promise<Edit[]> {
    const moved = new Set(this.#deps.mode === 'both' ? renamed.values().map(({ known }) => known.path) : [])
    const gone = edited
      .filter(({ looked, item }) => looked.known?.item.type === 'folder' && item?.type !== 'folder')
      .flatMap(({ looked }) => (this.#isSharedParent(looked) || moved.has(looked.path) ? [] : [looked.path]))
    const markers = gone.length > 0 ? await this.#deps.shared?.markerDeletions(gone) : undefined
    return [...(await this.#journals.editsFor(edited)), ...(markers ?? [])]
  }

  /** Adds to `changes` what becomes of the holds on these paths. */
  #withoutHeld(read: readonly Read[], changes: Change[]): Read[] {
    return read.filter(({ looked: { path, now }, item }) => {
      const hold = this.#deps.held.get(path)
      const stays = hold !== undefined && isStillHeld(hold, now, item)
      if (hold) changes.push(stays ? { hold: { ...hold, seen: now } } : { released: path })
      return !stays
    })
  }

  #storedOf(changes: readonly Change[]): Stored[] {
    const known = changes.flatMap((change) => ('known' in change ? [change.known] : []))
    return known.map(({ path, item, seen }) => this.#deps.storage.at(path, item, seen))
  }

  /** A directory that may contain unselected paths is not this disk's to delete. */
  #isSharedParent({ path, known }: Pick<Looked, 'path' | 'known'>): boolean {
    return known?.item.type === 'folder' && this.#deps.leftOut.tracked.relation(path) === 'ancestor'
  }

  #knownOf(
    { looked, item, unsent }: Read,
    { tag, receivedAtMs, losses = [] }: Pick<Known, 'tag' | 'receivedAtMs' | 'losses'>,
    lookedAtMs: number,
  ): Known {
    const { path, now, isMount, volume } = looked
    const isUnsure = isRacy(now!, volume, lookedAtMs)
    if (isUnsure) this.again.set(path, 'racy')
    const all = [...unappliedKinds.filter((kind) => losses.includes(kind)), ...unsent]
    const seen = isUnsure ? { ...now!, changedMs: 0 } : now!
    return { path, tag, item: item!, seen, isMount, receivedAtMs, losses: all.length > 0 ? all : undefined }
  }

  async #sync(changes: readonly Change[], files: UserFiles): Promise<void> {
    const { root, clock } = this.#deps
    const sinceMs = clock.nowMs() - times.folderWrittenBackMs
    const isFresh = ({ seen, receivedAtMs }: Known) =>
      seen.kind === 'file' && !receivedAtMs && (seen.changedMs || seen.mtimeMs) > sinceMs
    const fresh = changes.flatMap((change) => ('known' in change && isFresh(change.known) ? [change.known.path] : []))
    await files.syncAll(fresh.map((path) => root.at(path))).catch(() => {})
    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const path of new Set(fresh.map(folderOf))) await lanes.start(() => files.sync(root.at(path)).catch(() => {}))
    await lanes.idle()
  }
}

/** Nodes are read from the store before the edit. Leaves can wait for its transaction. */
function hasNodes({ item }: Read): boolean {
  return item !== undefined && item.type !== 'folder' && item.cid.code !== codecs.raw
}

function differs({ known, now, isMount }: Looked): boolean {
  if (!now || now.kind === 'other') return known !== undefined
  if (known && hasOtherInode(known.seen, now)) return true
  return !(known?.tag !== undefined && isUntouched(known.seen, now) && known.isMount === isMount)
}

/** The log of a database need not rest: it is only appended to. */
function isQuiet(before: Seen | undefined, { now }: Looked): boolean {
  return isSameLook(before && { ...before, journal: now?.journal }, now)
}

// Detects local changes and reports them to the shared state. Each candidate is inspected again just before it is read,
// under the `turns` lock, so that no remote change is applied meanwhile. A file that is being written waits. A missing
// path counts as deleted only if its parent is readable and nothing else hides it.
//
// A walk (walk.ts) yields candidate paths, and `#processAll` groups them into batches. For each batch, `#processBatch`
// keeps the paths that differ from the index (their last known state) and have stopped changing. `#report` then reads
// them, shares the user's edits, and updates the index. A "held" path is not shared until the user decides, and a
// "shared parent" is a directory of which this machine keeps only a part.

import type { Abortable } from '../../../base/abort.ts'
import { sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { Lanes } from '../../../content/files/lanes.ts'
import { codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { folderLimits } from '../../limits.ts'
import { type Edit, type EditOptions, unappliedKinds, type Wanted } from '../../types.ts'
import { isRacy, isSameContent, isSameItem, isSameStat, isUntouched } from '../decide.ts'
import { type Inspected, isInaccessible, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { asBefore, marked, mayChangeUnseen, suspectEdit, suspectHold, suspectsAmong } from '../holds/bit-rot.ts'
import { isOwnConflictCopy } from '../holds/existing-files.ts'
import { isStillHeld } from '../holds/held-files.ts'
import { type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { enclosingDirectories, replacedAmong } from '../moves/local/detect-replaced.ts'
import { type LateMove, LateMoves } from '../moves/local/late-moves.ts'
import { hasReplacement, movedMidScan } from '../moves/local/mid-scan-moves.ts'
import { inRenameOrder } from '../moves/local/rename-order.ts'
import type { Origin } from '../moves/local/renames.ts'
import type { DiskParts } from '../parts.ts'
import { databaseOf, inTransactionText } from '../sqlite/journals.ts'
import { StoredJournals } from '../sqlite/stored-journals.ts'
import type { Stored } from '../storage.ts'
import { GrowingFiles } from './growing-files.ts'
import type { ScanCost } from './intervals.ts'
import type { Origins } from './origins.ts'
import { mayCommitSoon, type Read, readChanged } from './read-items.ts'
import { hasOtherInode, Walk, type WalkOptions } from './walk.ts'
import { debounce, needsDebounce } from './watch-queue.ts'

export interface ScannerDeps extends DiskParts {
  origins: Origins
  /** The paths that the watcher has reported since the current pass emptied its queue. */
  queued: () => ReadonlySet<string>
  /** Called when a damaged file must be written again. */
  onDamaged: (path: string) => void
}

/** The paths that `#processAll` has collected for its next batch. */
interface NextBatch {
  paths: Set<string>
  /** The number of paths at which the batch is full. */
  fullAt: number
}

/** A batch of paths that have been read, and how they relate to the index. */
interface Batch {
  read: Read[]
  /** When the paths were inspected. */
  statAtMs: number
  /** The files that a program may go on writing to without a trace in their times. */
  inUse: ReadonlySet<string>
  /** True if any remote change was queued. */
  hasWanted: boolean
  /** The origins of renamed paths, by new path. */
  renamed: ReadonlyMap<string, Origin>
  /** The previous index entries of files whose new content may be bit rot, by path. */
  suspects: ReadonlyMap<string, IndexEntry>
  /** Directories that another directory has replaced. */
  replaced: ReadonlySet<string>
}

/** The paths of a batch, sorted by what must be done about them. */
interface Classified {
  /** The user's changes. */
  differing: Read[]
  /** Files whose new content may be bit rot. They are held. */
  suspectFiles: Read[]
  /** Files that a crash has damaged. They must be written again. */
  damaged: string[]
  /** What to write to the index. The steps that follow add to this list. */
  changes: IndexChange[]
}

/** The edits of a batch after the state has accepted them. */
interface SharedEdits {
  edited: readonly Read[]
  /** Begins with one edit for each of `edited`. */
  edits: readonly Edit[]
  /** Moves whose new path was shared in an earlier batch. */
  lateMoves: readonly LateMove[]
  /** Begins with the new version tag of each of `edits`, and then of each of `lateMoves`. */
  tags: readonly (string | undefined)[]
}

export class Scanner {
  readonly #deps: ScannerDeps
  readonly #growing = new GrowingFiles()
  readonly #journals: StoredJournals
  readonly #lateMoves: LateMoves
  /** True during a scan that began with nothing indexed except ignore files. Such a scan need not look for moves. */
  #isImporting = false
  /**
   * Paths to check again soon. `busy`: the file is being written. `racy`: it was indexed, but may change without a new
   * timestamp.
   */
  readonly again = new Map<string, 'busy' | 'racy'>()
  /** One of the paths that wait for a member's upgrade. */
  #awaitingUpgrade: string | undefined
  /** The number of edits given to the state so far. */
  reported = 0
  /** The number of changed paths that are being read now. */
  #readingCount = 0
  /** The total time spent waiting and reading. It is left out of the cost that `scan` returns. */
  #readMs = 0

  constructor(deps: ScannerDeps) {
    this.#deps = deps
    this.#journals = new StoredJournals(deps)
    this.#lateMoves = new LateMoves(deps)
  }

  /** The number of changes that have been noticed and are not in the folder yet. */
  get pending(): number {
    const busy = this.again.values().reduce((sum, why) => sum + Number(why === 'busy'), 0)
    return busy + Math.max(this.#readingCount, this.#deps.deletions.delayed.size)
  }

  /** Scans the whole folder. */
  async scan({ makeWay, checksStorage, ...options }: Abortable & WalkOptions): Promise<ScanCost> {
    const { files, clock, reports, localChanges, stubs } = this.#deps
    const beganMs = clock.monotonicMs() - this.#readMs
    const walk = new Walk(this.#deps, await files.mountPoints(), { makeWay, checksStorage })
    const allFindings = [reports.problems, localChanges.found, stubs.unindexed]

    for (const findings of allFindings) findings.beginScan()
    this.#awaitingUpgrade = undefined
    await this.#deps.rollbackDetector.beginScan()

    const firstEntries = this.#deps.index.in('').take(ruleFileNames.length + 1)
    this.#isImporting = firstEntries.every(({ path }) => ruleFileNames.includes(path))
    await this.#processAll(this.#withOldPaths(walk.all()), { ...options, makeWay })
    this.#isImporting = false

    await this.checkHeld(this.#deps.held.paths, options)

    await this.#deps.rollbackDetector.endScan()
    for (const findings of allFindings) findings.endScan()

    return { files: walk.files, tookMs: clock.monotonicMs() - this.#readMs - beganMs }
  }

  /** Scans only these paths. */
  async checkPaths(paths: ReadonlySet<string>, options: Abortable = {}): Promise<void> {
    const unvisitedRetries = new Set(paths.values().filter((path) => this.again.has(path)))
    const walk = new Walk(this.#deps, await this.#deps.files.mountPoints())

    await this.#processAll(this.#withOldPaths(walk.at(paths)), options, unvisitedRetries)
    for (const path of unvisitedRetries) this.again.delete(path)
  }

  /**
   * Checks paths that were held or delayed. A walk would skip paths that match the index, or are neither indexed nor
   * present.
   */
  async checkHeld(paths: readonly string[], options: Abortable): Promise<void> {
    if (paths.length > 0) await this.#processAll(paths.toSorted().reverse(), options)
  }

  /** Yields the walked paths, then the watcher's queue if it may have the old path of a move made during the walk. */
  async *#withOldPaths(walked: AsyncIterable<string>): AsyncGenerator<string> {
    const { files, index, queued } = this.#deps

    let hasNew = false
    for await (const path of walked) {
      hasNew ||= !index.get(path)
      yield path
    }

    if (hasNew && (await this.#isQueuedMissing()))
      yield* new Walk(this.#deps, await files.mountPoints()).at([...queued()])
  }

  /** True if one of the first paths in the watcher's queue is indexed but missing. Skips those in `alreadyRead`. */
  async #isQueuedMissing(alreadyRead: readonly Read[] = []): Promise<boolean> {
    const { files, index, root, queued } = this.#deps
    const knownPaths = new Set(alreadyRead.map(({ inspected }) => inspected.path))
    const others = queued().difference(knownPaths)
    const indexed = others
      .values()
      .take(statsAtOnce)
      .filter((path) => index.get(path))

    const places = Array.from(indexed, (path) => root.at(path))
    return places.length > 0 && (await files.statAll(places)).includes(undefined)
  }

  /** Processes paths in batches, and removes each from `unvisited`. */
  async #processAll(
    paths: AsyncIterable<string> | string[],
    { makeWay, ...options }: Abortable & WalkOptions,
    unvisited?: Set<string>,
  ): Promise<void> {
    const { index, origins, exclusions } = this.#deps
    origins.expire()
    this.#lateMoves.expire()

    const batch: NextBatch = { paths: new Set(), fullAt: folderLimits.editsAtOnce }

    // An ignore file that only lost rules is shared last, since other machines need those rules until they have the
    // rest.
    const shortenedIgnoreFiles: string[] = []
    const collect = (path: string): void => {
      unvisited?.delete(path)
      if (exclusions.shortenedFiles.has(path)) shortenedIgnoreFiles.push(path)
      else batch.paths.add(path)
    }

    const isIndexEmpty = index.in('').next().done
    const ordered = isIndexEmpty ? paths : inRenameOrder(this.#deps, paths)
    for await (const next of ordered) {
      options.signal?.throwIfAborted()

      if (typeof next === 'string') {
        collect(next)
      } else {
        // The paths of a rename begin a batch of their own.
        await this.#flush(batch, options)
        if ('parts' in next) {
          await this.#processParts(next.parts, options, unvisited)
          continue
        }
        for (const path of next) collect(path)
      }

      if (batch.paths.size >= batch.fullAt) await this.#flush(batch, options).then(makeWay)
    }

    for (const path of shortenedIgnoreFiles) batch.paths.add(path)
    await this.#flush(batch, options)
    if (shortenedIgnoreFiles.length > 0) await exclusions.read(options)
  }

  /** Processes the collected paths under the lock, empties `batch`, and chooses its next size. */
  async #flush(batch: NextBatch, options: Abortable): Promise<void> {
    const { turns, clock, exclusions } = this.#deps
    const paths = [...batch.paths]
    batch.paths.clear()
    if (paths.length === 0) return

    // A rule may have been added since these paths were listed.
    await exclusions.read(options)

    const askedMs = clock.monotonicMs()
    const bytes = await turns.run(() => {
      this.#readMs += clock.monotonicMs() - askedMs
      return this.#processBatch(paths, options)
    })

    // Each batch rewrites the map blocks that contain its names, so small files get larger batches.
    const isSmall = bytes <= diskLimits.editsBytes
    batch.fullAt = isSmall ? Math.min(2 * batch.fullAt, folderLimits.smallEditsAtOnce) : folderLimits.editsAtOnce
  }

  /**
   * Processes the parts of a large rename without releasing the lock. Otherwise the puller would index the new
   * directories between two parts, and they would not count as renamed.
   */
  async #processParts(parts: Iterable<string[]>, options: Abortable, unvisited?: Set<string>): Promise<void> {
    await this.#deps.exclusions.read(options)
    await this.#deps.turns.run(async () => {
      for (const part of parts) {
        for (const path of part) unvisited?.delete(path)
        await this.#processBatch(part, options)
      }
    })
  }

  /** Reads and reports a batch of paths. Returns the total size of the changed files that were ready to be read. */
  async #processBatch(paths: string[], { signal }: Abortable): Promise<number> {
    const { root, index, clock, origins, queued, leftovers, selectionMoves } = this.#deps
    await root.require()

    let statAtMs = clock.nowMs()
    const candidates = await this.#changedAt(paths)
    const screened = await leftovers.screen(candidates)
    let changed = await this.#admitted(screened, { signal })
    for (const path of paths) this.again.delete(path)
    if (changed.length === 0) return 0

    const beganMs = clock.monotonicMs()
    this.#readingCount = changed.filter(countsAsPending).length
    try {
      for (const inspected of changed) origins.note(inspected)
      const firstInspections = new Map(changed.map((inspected) => [inspected.path, inspected]))

      // After a replacement, the wait lets the watcher report where the new directory came from.
      const mustWait = hasReplacement(index, changed) || changed.some((inspected) => needsDebounce(inspected, statAtMs))
      if (mustWait) {
        await sleep(clock, debounce.unchangedMs, signal)
        statAtMs = clock.nowMs()
        changed = await this.#changedAt([...firstInspections.keys()], firstInspections)
      }

      // Leave the paths that are still changing, or whose directory has just been moved, to a later pass.
      const moved = await movedMidScan(this.#deps, changed, queued())
      const isBusy = (inspected: Inspected): boolean =>
        moved.has(inspected.path) ||
        !isQuiet(firstInspections.get(inspected.path)?.diskStat, inspected) ||
        this.#growing.waits(inspected, clock.nowMs())
      const { busy = [], resting = [] } = Object.groupBy(changed, (each) => (isBusy(each) ? 'busy' : 'resting'))
      firstInspections.clear()

      for (const { path } of busy) this.again.set(path, 'busy')
      // A file that was moved out of the selection extends it. The newly selected paths are scanned next.
      for (const path of await selectionMoves.followDisk(resting)) this.again.set(path, 'busy')

      if (resting.length > 0) await this.#report(resting, statAtMs, { signal })
      return resting.reduce((sum, { diskStat }) => sum + (diskStat?.sizeBytes ?? 0), 0)
    } finally {
      this.#readingCount = 0
      this.#readMs += clock.monotonicMs() - beganMs
    }
  }

  /** Filters out the paths that the folder cannot store, and reports them as problems, except in receive-only mode. */
  async #admitted(changed: Inspected[], options: Abortable): Promise<Inspected[]> {
    const { state, mode, reports } = this.#deps
    if (mode === 'receive') return changed

    const paths = changed.map(({ path }) => path)
    const refused = await state.admitPaths?.(paths, options)

    return changed.filter(({ path, diskStat }) => {
      const refusal = diskStat && refused?.get(path)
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

  /** The paths that must be read or reported. */
  async #changedAt(paths: readonly string[], earlier?: ReadonlyMap<string, Inspected>): Promise<Inspected[]> {
    const { inspector, reports, exclusions, files, root, index, held } = this.#deps
    const changed: Inspected[] = []
    const released: IndexChange[] = []

    for (const inspected of await inspector.at(paths, earlier)) {
      const { path } = inspected
      if (isInaccessible(inspected)) {
        if (!inspected.isEvicted) reports.problems.set(path, inspected.why)
        continue
      }

      const { diskStat, journals } = inspected
      const isFolder = diskStat?.kind === 'folder'
      if (exclusions.has(path, isFolder)) {
        if (held.has(path) && exclusions.ignores(path, isFolder)) released.push({ released: path })
      } else if (held.has(path)) {
        const hasChanged = !isSameStat(held.get(path)!.stat, diskStat)
        if (hasChanged && !journals.isHot) changed.push(inspected)
      } else if (inspected.isJournal) {
        const isOrphan = diskStat && !(await files.stat(root.at(databaseOf(path)!)))
        if (isOrphan) reports.problems.set(path, 'it is the journal of a SQLite database that is not there')
      } else if (this.#triage(inspected) === 'read') {
        changed.push(inspected)
      }
    }

    if (released.length > 0) await index.write(released)
    return this.#deps.stubs.withoutMoved(changed)
  }

  /** Decides whether a path that is not excluded, held or a journal must be read. If not, updates its status. */
  #triage(inspected: Inspected): 'read' | 'skip' {
    const { reports, localChanges, mode, index, clock } = this.#deps
    const { path, entry, diskStat, journals } = inspected

    if (!differs(inspected) && !this.#mayShareEarlyDate(inspected)) {
      localChanges.found.delete(path)
      return 'skip'
    }

    // Skip a directory that the puller created as a parent. It gets its mode when its own queue entry is applied.
    const isUnshared = entry?.tag === undefined
    const isPullersParent = diskStat?.kind === 'folder' && isUnshared && index.wanted(path)?.item?.type === 'folder'
    if (isPullersParent) return 'skip'

    if (journals.isHot) {
      if (mayCommitSoon(inspected, clock)) return 'read'
      reports.problems.set(path, inTransactionText)
      return 'skip'
    }

    if (mode === 'receive' && isUnshared) {
      localChanges.record(inspected)
      return 'skip'
    }

    return localChanges.confirms(inspected) ? 'skip' : 'read'
  }

  /** True if a file's date before 1970 could not be shared when the file was read, and now can. */
  #mayShareEarlyDate({ path, entry }: Inspected): boolean {
    const { state, mode, index } = this.#deps
    if (mode === 'receive' || !entry?.losses?.includes('early date')) return false
    return state.mayUpgrade?.() === true && !index.wanted(path)
  }

  /** Reads changed paths, shares those that are edits, and brings the index up to date. */
  async #report(changed: Inspected[], statAtMs: number, { signal }: Abortable): Promise<void> {
    const { store, index, mode, inspector, onDamaged } = this.#deps
    using lease = store.lease('changes in a folder')
    await using writer = store.writer(lease)

    const inUse = await mayChangeUnseen(inspector, changed, statAtMs)
    const blockWriter = mode === 'receive' ? discardingWriter : writer
    const { read, busy } = await readChanged(this.#deps, changed, { writer: blockWriter, signal })
    for (const path of busy) this.again.set(path, 'busy')
    if (read.some(hasNodes)) await writer.flush({ signal })

    const { hasWanted } = index
    const renamed = await this.#deps.origins.renames.claim(read)
    const suspects = await suspectsAmong(inspector, read, renamed)
    const replaced = this.#replacedAmong(read, renamed)
    const batch: Batch = { read, statAtMs, inUse, hasWanted, renamed, suspects, replaced }

    const classified = await this.#classify(batch)
    const shared = await this.#shareEdits(batch, classified, { writer, signal })
    await this.#updateIndex(batch, classified, shared)
    for (const path of classified.damaged) onDamaged(path)
  }

  /** Separates the user's edits from what only changes the index, from crash damage and from bit rot. */
  async #classify(batch: Batch): Promise<Classified> {
    const { index, damage } = this.#deps
    const { read, renamed, replaced, hasWanted, statAtMs } = batch
    const changes: IndexChange[] = []
    const classified: Classified = { differing: [], suspectFiles: [], damaged: [], changes }

    const unignored = await this.#withoutMovedIgnores(read, renamed)
    for (const result of this.#withoutHeld(unignored, changes)) {
      const { inspected, item } = result
      const { path, entry } = inspected

      // The item is unchanged, so only its stat is recorded.
      if (item && entry?.tag !== undefined && isSameItem(entry.item, item) && !replaced.has(path)) {
        changes.push({ entry: this.#entryOf(result, entry, statAtMs) })
        continue
      }

      // The puller has written this file, but a crash kept it from being indexed.
      const wanted = hasWanted ? index.wanted(path) : undefined
      if (wanted && isUnindexedWrite(result, wanted)) {
        const received = { ...wanted, receivedAtMs: statAtMs }
        changes.push({ entry: this.#entryOf({ ...result, item: wanted.item }, received, statAtMs) })
        continue
      }

      // A crash has damaged a file that the puller wrote.
      const repair = await damage.repairOf(inspected, item, wanted)
      if (repair) {
        changes.push(...repair)
        classified.damaged.push(path)
        continue
      }

      this.#classifyLocalChange(result, batch, classified)
    }
    return classified
  }

  /** Adds a path to `classified` that neither the puller nor a crash has changed. */
  #classifyLocalChange(result: Read, { renamed, suspects }: Batch, classified: Classified): void {
    const { mode, localChanges } = this.#deps
    const { inspected, item } = result
    const { path } = inspected

    if (mode === 'receive') {
      localChanges.record(inspected)
    } else if (!item && this.#isSharedParent(inspected)) {
      classified.changes.push(...this.#withoutSharedParent(inspected))
    } else if (suspects.has(path)) {
      classified.suspectFiles.push(result)
      // The rename of a suspect file is still shared, but with the file's previous content.
      if (renamed.has(path)) classified.differing.push(asBefore(result, suspects.get(path)!))
    } else {
      classified.differing.push(result)
    }
  }

  /** Gives the state the user's changes that may be shared now, and the content of the suspect files. */
  async #shareEdits(
    batch: Batch,
    { differing, suspectFiles, changes }: Classified,
    { writer, signal }: Abortable & { writer: BlockWriter },
  ): Promise<SharedEdits> {
    const { root, storage } = this.#deps
    const { renamed, suspects } = batch

    const edited = await this.#sharableNow(differing, batch, changes)
    const edits = [...this.#editsOf(edited, batch), ...(await this.#editsBeside(edited, renamed))]

    // Check the root again before sharing, since paths that seemed deleted may be on a disk that was just unmounted.
    await root.require()
    this.reported += edits.length

    // Record the locations before other machines can request the new content.
    const newContents = [...edited.filter(({ inspected }) => !suspects.has(inspected.path)), ...suspectFiles]
    const locations = newContents.map(({ inspected, item }) => storage.at(inspected.path, item, inspected.diskStat))
    await storage.record([...locations, ...this.#storedOf(changes)])

    const lateMoves = this.#isImporting ? [] : this.#lateMoves.link(edited, edits)
    const allEdits = [...edits, ...lateMoves.map(({ edit }) => edit), ...suspectFiles.map(suspectEdit)]
    const tags = await this.#share(allEdits, { signal, unflushed: writer })
    await writer.flush()

    return { edited, edits, lateMoves, tags }
  }

  /** Writes everything that a batch has found and shared to the index. */
  async #updateIndex(batch: Batch, { suspectFiles, changes }: Classified, shared: SharedEdits): Promise<void> {
    const { edits, lateMoves, tags } = shared
    this.#indexEdits(shared, batch.statAtMs, changes)
    if (batch.hasWanted) this.#cancelDeselectedRemovals(edits, changes)

    // Sync new files first, or a file that a power cut empties would look like a user's edit.
    await this.#sync(changes, this.#deps.files)

    const lateTags = tags.slice(edits.length)
    const lateMoveChanges = lateMoves.map(({ entry }, at) => ({ entry: { ...entry, tag: lateTags[at] ?? entry.tag } }))
    await this.#writeIndex([
      ...changes.map((change) => marked(change, batch.inUse)),
      ...lateMoveChanges,
      ...suspectFiles.map(suspectHold),
    ])
  }

  /** Adds the index changes for shared edits to `changes`. */
  #indexEdits({ edits, edited, tags }: SharedEdits, statAtMs: number, changes: IndexChange[]): void {
    for (const [at, { path, now: item }] of edits.entries()) {
      const result = edited[at]
      if (item && result) changes.push({ entry: this.#entryOf(result, { tag: tags[at] }, statAtMs) })
      else changes.push({ forget: path })
    }
  }

  /**
   * Cancels the queued removals of deselected files that have changed. They must stay until that change is safe too.
   */
  #cancelDeselectedRemovals(edits: readonly Edit[], changes: IndexChange[]): void {
    for (const { path } of edits) {
      if (!this.#deps.exclusions.selected.has(path)) changes.push({ done: path })
    }
  }

  /** Gives edits to the state, and returns their tags. */
  async #share(edits: readonly Edit[], options: EditOptions): Promise<(string | undefined)[]> {
    const { state, index, held, exclusions, spellings } = this.#deps
    const isUnwritten = (stored: string): boolean => {
      const path = spellings.local(stored)
      return !index.get(path) && !held.has(path) && !exclusions.matchesRule(path, true)
    }

    return edits.length > 0 ? await state.edit(edits, { ...options, isUnwritten }) : []
  }

  /** Returns the differing paths that may be shared now, and adds holds to `changes`. */
  async #sharableNow(differing: Read[], { read, renamed }: Batch, changes: IndexChange[]): Promise<readonly Read[]> {
    const { rollbackDetector, deletions } = this.#deps

    // Delayed deletions bypass the rollback detector, which already checked them when they were found.
    const { delayed = [], found: newlyFound = [] } = Object.groupBy(differing, ({ inspected, item }) =>
      !item && deletions.delayed.has(inspected.path) ? 'delayed' : 'found',
    )

    const edited = [...delayed, ...(await rollbackDetector.screen(read, newlyFound, changes))]
    return await deletions.screen(edited, renamed, () => this.#isQueuedMissing(read))
  }

  /** Writes to the index, in parts for a large rename. A crash between them only makes a scan repeat edits. */
  async #writeIndex(changes: readonly IndexChange[]): Promise<void> {
    const areIndependent = changes.every(
      (change) => 'entry' in change || 'forget' in change || 'directoryTimes' in change,
    )

    const parts = areIndependent ? chunksOf(changes, folderLimits.smallEditsAtOnce) : [changes]
    for (const part of parts) await this.#deps.index.write(part)
  }

  /**
   * The replaced directories that need new versions. A partly selected directory does not, since its unselected
   * contents have not been replaced.
   */
  #replacedAmong(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Set<string> {
    const { mode, exclusions } = this.#deps
    const all = mode === 'receive' ? [] : [...replacedAmong(read, renamed)]
    return new Set(all.filter((path) => exclusions.tracked.relation(path) === 'selected'))
  }

  /** One edit for each path, in order, followed by the deletions of the old names of partly selected directories. */
  #editsOf(edited: readonly Read[], { read, renamed, replaced }: Batch): Edit[] {
    const { index, writer, clock } = this.#deps

    const enclosing = enclosingDirectories(index, read)
    const parentDeletions: Edit[] = []

    const edits = edited.map(({ inspected, item }): Edit => {
      const { path, entry } = inspected
      const origin = renamed.get(path)
      const old = origin?.entry

      // Deleting the old name makes the directory's unselected contents, which this disk lacks, move too.
      if (old && this.#isSharedParent({ path: old.path, entry: old }) && origin.isVacated)
        parentDeletions.push({ path: old.path, before: old.tag, now: undefined })

      const replacesSharedParent = item?.type !== 'folder' && this.#isSharedParent(inspected)
      const isConflictCopy = !old && isOwnConflictCopy(inspected, writer)

      return {
        path,
        before: replacesSharedParent ? undefined : entry?.tag,
        now: item,
        copyOfMs: isConflictCopy ? Math.max(0, Math.round(clock.nowMs())) : undefined,
        from: old && { path: old.path, tag: old.tag! },
        within: entry ? undefined : enclosing(path),
        isDistinct: replaced.has(path),
      }
    })

    return [...edits, ...parentDeletions]
  }

  /**
   * Edits of entries that exist on no disk: stored journals and directory markers. The marker of a renamed directory
   * follows it, and so is not deleted.
   */
  async #editsBeside(edited: readonly Read[], renamed: ReadonlyMap<string, Origin>): Promise<Edit[]> {
    const moved = new Set(this.#deps.mode === 'both' ? renamed.values().map(({ entry }) => entry.path) : [])

    const gone: string[] = []
    for (const { inspected, item } of edited) {
      const isDirectoryGone = inspected.entry?.item.type === 'folder' && item?.type !== 'folder'
      if (isDirectoryGone && !this.#isSharedParent(inspected) && !moved.has(inspected.path)) gone.push(inspected.path)
    }

    const markers = gone.length > 0 ? await this.#deps.shared?.markerDeletions(gone) : undefined
    return [...(await this.#journals.editsFor(edited)), ...(markers ?? [])]
  }

  /** Filters out paths that were ignored until their directory was renamed. */
  async #withoutMovedIgnores(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Promise<readonly Read[]> {
    const { mode, exclusions } = this.#deps
    if (mode === 'receive') return read

    const hasFollowed = await exclusions.follow(renamed)
    const added = read.filter(({ inspected, item }) => item && !renamed.has(inspected.path))
    const entries = added.map(({ inspected, item }) => ({ path: inspected.path, isFolder: item?.type === 'folder' }))
    const hasHeldBack = await exclusions.screen(entries)
    if (!hasFollowed && !hasHeldBack) return read

    return read.filter(({ inspected, item }) => !exclusions.matchesRule(inspected.path, item?.type === 'folder'))
  }

  /** Filters out paths that stay held, and adds the updates of their holds to `changes`. */
  #withoutHeld(read: readonly Read[], changes: IndexChange[]): Read[] {
    return read.filter(({ inspected: { path, diskStat }, item }) => {
      const hold = this.#deps.held.get(path)
      if (!hold) return true

      const staysHeld = isStillHeld(hold, diskStat, item)
      changes.push(staysHeld ? { hold: { ...hold, stat: diskStat } } : { released: path })
      return !staysHeld
    })
  }

  #storedOf(changes: readonly IndexChange[]): Stored[] {
    return entriesAmong(changes).map(({ path, item, stat }) => this.#deps.storage.at(path, item, stat))
  }

  /** True for a directory that may contain unselected paths, and whose deletion this disk therefore must not share. */
  #isSharedParent({ path, entry }: Pick<Inspected, 'path' | 'entry'>): boolean {
    return entry?.item.type === 'folder' && this.#deps.exclusions.tracked.relation(path) === 'ancestor'
  }

  /** Drops a locally deleted, partly selected directory from the index. A two-way folder queues it to be made again. */
  #withoutSharedParent({ path, entry }: Inspected): IndexChange[] {
    const { mode, index, exclusions } = this.#deps
    const isQueuedAgain =
      mode === 'both' && !index.wanted(path) && entry?.tag !== undefined && exclusions.selected.has(path)
    if (!isQueuedAgain) return [{ forget: path }]

    return [{ forget: path }, { wanted: { path, item: entry.item, tag: entry.tag } }]
  }

  /** The index entry for a path that has been read. A file that may still change unnoticed is checked again. */
  #entryOf(
    { inspected, item, unsent }: Read,
    { tag, receivedAtMs, losses = [] }: Pick<IndexEntry, 'tag' | 'receivedAtMs' | 'losses'>,
    statAtMs: number,
  ): IndexEntry {
    const { path, diskStat, isMount, volume } = inspected
    const mayChangeSilently = isRacy(diskStat!, volume, statAtMs)
    if (mayChangeSilently) this.again.set(path, 'racy')

    const allLosses = [...unappliedKinds.filter((kind) => losses.includes(kind)), ...unsent]
    const stat = mayChangeSilently ? { ...diskStat!, changedMs: 0 } : diskStat!
    return { path, tag, item: item!, stat, isMount, receivedAtMs, losses: allLosses.length > 0 ? allLosses : undefined }
  }

  async #sync(changes: readonly IndexChange[], files: UserFiles): Promise<void> {
    const { root, clock } = this.#deps
    const sinceMs = clock.nowMs() - diskLimits.writtenBackMs
    const isFresh = ({ stat, receivedAtMs }: IndexEntry) =>
      stat.kind === 'file' && !receivedAtMs && (stat.changedMs || stat.mtimeMs) > sinceMs
    const fresh = entriesAmong(changes)
      .filter(isFresh)
      .map(({ path }) => path)

    await files.syncAll(fresh.map((path) => root.at(path))).catch(logged(this.#deps.log, 'flush files to their disk'))

    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const path of new Set(fresh.map(parentOf)))
      await lanes.start(() => files.sync(root.at(path)).catch(logged(this.#deps.log, 'flush a directory to its disk')))
    await lanes.idle()
  }
}

function entriesAmong(changes: readonly IndexChange[]): IndexEntry[] {
  return changes.filter((change) => 'entry' in change).map(({ entry }) => entry)
}

/** False for a path that differs from its index entry only in metadata, such as its mode or ctime. */
function countsAsPending({ entry, diskStat }: Inspected): boolean {
  return !diskStat || entry?.stat.fingerprint !== diskStat.fingerprint || entry.stat.journal !== diskStat.journal
}

/** True if a path has just got its wanted content. The puller may have written it just before a crash. */
function isUnindexedWrite({ inspected: { entry }, item }: Read, wanted: Wanted): boolean {
  if (!item || !wanted.item || !isSameContent(wanted.item, item)) return false
  return !entry || !isSameContent(entry.item, item)
}

/** True if a file has DAG nodes, which are read from the store before the edit and so must be flushed first. */
function hasNodes({ item }: Read): boolean {
  return item !== undefined && item.type !== 'folder' && item.cid.code !== codecs.raw
}

function differs({ entry, diskStat, isMount }: Inspected): boolean {
  if (!diskStat || diskStat.kind === 'other') return entry !== undefined
  if (entry && hasOtherInode(entry.stat, diskStat)) return true

  const isAsIndexed = entry?.tag !== undefined && isUntouched(entry.stat, diskStat) && entry.isMount === isMount
  return !isAsIndexed
}

/** True if a file has not changed between two stats. A database's log is ignored, since it is only appended to. */
function isQuiet(before: FileStat | undefined, { diskStat }: Inspected): boolean {
  return isSameStat(before && { ...before, journal: diskStat?.journal }, diskStat)
}

// Applies edits from a disk to the map. An edit replaces only the version that was on that disk; concurrent writes by
// other machines stay beside it. When a file is edited, deleted or renamed, its conflict copies get rows of their own,
// under the names by which they are shown. Otherwise one of them would take over the file's name.
//
// The map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). A dot
// identifies one write, and a tag lists the dots and the row of the version that a disk has. To "end" an entry is to
// turn it into a version. An entry is "stranded" if it was written under a name that has meanwhile been renamed.

import { posix } from 'node:path'
import { sameBytes } from '../../base/bytes.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Edit } from '../types.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { addEntry, emptyRow, endEntries, isSameContent, isSameDot, isSuspect, keyOfDot } from './entries.ts'
import { withExtensions } from './extensions.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { departureOf, lastOf, linkRenames, type Rename, type Stranded } from './renames.ts'
import { hasConflict, isShown, shownOf } from './shown.ts'
import { parseTag, type Tag, tagOf } from './tags.ts'
import type { Directory, Dot, Entry, Row, State, StoredItem } from './types.ts'

export interface Author {
  writer: string
  nowMs: number
  /** Recognizes this disk's own writes, also under earlier writer IDs. Default: all writes by `writer`. */
  disk?: { isFromDisk(dot: Dot): boolean } | undefined
  /**
   * True if the edits come from stranded.ts, which moves stranded entries to the renamed path. The entries that stay
   * behind in a row then keep its name, instead of becoming conflict copies as they would after a user's deletion.
   */
  isMover?: boolean | undefined
}

/**
 * Returns the state after the edits, the tag of each edit's result, and the paths at which an edit may have raced with
 * a rename. Throws if a block cannot be read or written.
 */
export async function editState(
  deps: DirectoriesDeps,
  state: State,
  edits: readonly Edit[],
  author: Author,
): Promise<{ state: State; tags: (string | undefined)[]; stranded: Stranded[] }> {
  // Other machines check the depth when they join this state. Encoding a single node cannot catch it, so check it here.
  if (edits.some(({ path, now }) => now && path.split('/').length > folderLimits.levelsMax))
    throw invalid(`a path has more than ${folderLimits.levelsMax} levels`)

  const editing = new Editing({ ...deps, form: state.form }, author, state.vector.get(author.writer) ?? 0)
  let { top } = state
  let index = 0
  // The edits of a rename, however many, come in one call. Batches bound the number of rows in memory.
  for (const batch of byDirectories(edits)) {
    const extended = await withExtensions(deps.nodes, state, batch)
    const indexed = extended.map((edit) => ({ ...edit, index: index++, names: edit.path.split('/') }))
    top = await editing.applyBelow(top, indexed, 0)
  }
  top = await editing.recordRenames(top)

  const tags = edits.map((_, index) => editing.tags.get(index))
  const { stranded } = editing
  if (!editing.hasWritten) return { state, tags, stranded }

  const vector = new Map(state.vector).set(author.writer, editing.writeCount)
  return { state: { ...state, vector, top }, tags, stranded }
}

/** Batches end only where the directory changes, since the edits of one directory can depend on each other. */
function* byDirectories(edits: readonly Edit[]): Generator<readonly Edit[]> {
  let start = 0
  for (let at = mapLimits.batchRows; at < edits.length; at++) {
    if (at - start < mapLimits.batchRows) continue
    if (posix.dirname(edits[at]!.path) === posix.dirname(edits[at - 1]!.path)) continue

    yield edits.slice(start, at)
    start = at
  }
  yield edits.slice(start)
}

interface IndexedEdit extends Edit {
  /** The edit's position in the caller's list. */
  index: number
  names: string[]
}

/** An edit of a name in the directory that is being changed. `tag` describes the version that it replaces. */
interface RowEdit {
  edit: IndexedEdit
  name: string
  tag: Tag | undefined
}

/** The live entries that an edit replaces. */
interface Replaced {
  tag: Tag | undefined
  /** The name of their row. It differs from the edit's name if they were shown as a conflict copy. */
  rowName: string
  dots: Set<string>
}

type Rows = Map<string, Row>

/** The rows of one directory that edits have touched, as they are now and as they were read. */
class LoadedRows {
  readonly rows: Rows = new Map()
  readonly before = new Map<string, Row>()
  readonly #nodes: Nodes
  readonly #directory: Directory | undefined

  constructor(nodes: Nodes, directory: Directory | undefined) {
    this.#nodes = nodes
    this.#directory = directory
  }

  async load(names: Iterable<string>): Promise<void> {
    const missing = new Set(names).difference(this.rows)
    if (missing.size === 0) return

    const storedRows = await this.#nodes.rowsOf(this.#directory?.names, missing)
    for (const name of missing) {
      const row = storedRows.get(name) ?? emptyRow
      this.rows.set(name, row)
      this.before.set(name, row)
    }
  }

  /** An edit may move conflict copies to rows of their own, and has to know which of their possible names are taken. */
  async loadCopyNames(names: readonly string[]): Promise<void> {
    let unknown = unknownCopyNames(this.rows, names)
    while (unknown.length > 0) {
      await this.load(unknown)
      unknown = unknownCopyNames(this.rows, names)
    }
  }
}

/** One call of `editState`. It changes the rows, numbers the writes, and collects the results. */
class Editing {
  /** The tag of each edit's result, by the edit's index. */
  readonly tags = new Map<number, string>()
  stranded: Stranded[] = []
  /** The author's total number of writes, including those made here so far. */
  writeCount: number
  readonly #countBefore: number
  readonly #renames: Rename[] = []
  readonly #deps: UpdateDeps
  readonly #author: Author

  constructor(deps: UpdateDeps, author: Author, countBefore: number) {
    this.#deps = deps
    this.#author = author
    this.#countBefore = countBefore
    this.writeCount = countBefore
  }

  get hasWritten(): boolean {
    return this.writeCount > this.#countBefore
  }

  /** Records the collected renames in the rows of their old paths, and returns the new top directory. */
  async recordRenames(edited: Directory | undefined): Promise<Directory | undefined> {
    const linking = {
      nowMs: this.#author.nowMs,
      countBefore: this.#countBefore,
      nextDot: () => this.#nextDot(),
      isOwn: (dot: Dot) => isOwnWrite(this.#author, dot),
    }
    const { top, stranded } = await linkRenames(this.#deps, edited, this.#renames, linking)
    this.stranded = this.stranded.concat(stranded)
    return top
  }

  /** Applies the edits at and below a directory that is `level` names deep. */
  async applyBelow(
    directory: Directory | undefined,
    edits: IndexedEdit[],
    level: number,
  ): Promise<Directory | undefined> {
    const isHere = ({ names }: IndexedEdit) => names.length === level + 1
    const here = edits.filter(isHere).map((edit): RowEdit => {
      const tag = edit.before === undefined ? undefined : parseTag(edit.before)
      return { edit, name: edit.names[level]!, tag }
    })

    const loaded = new LoadedRows(this.#deps.nodes, directory)
    const { rows, before } = loaded
    const editedNames = edits.map(({ names }) => names[level]!)
    const taggedNames = here.flatMap(({ tag }) => tag?.row ?? [])
    await loaded.load([...editedNames, ...taggedNames])
    await loaded.loadCopyNames(here.map(({ name }) => name))

    await this.#editRows(loaded, here)
    const deeper = edits.filter((edit) => !isHere(edit))
    await this.#editSubdirectories(rows, deeper, level)

    const changes = new DirectoryUpdate(this.#deps, directory)
    for (const [name, row] of rows) {
      if (row !== before.get(name)) changes.set(name, before.get(name), row)
    }
    return await changes.finish()
  }

  async #editRows(loaded: LoadedRows, edits: readonly RowEdit[]): Promise<void> {
    const { rows } = loaded

    // A conflict copy that is deleted together with its file needs no row of its own.
    const deletions = edits.filter(({ edit }) => !edit.now)
    const deleted = new Set(deletions.flatMap(({ tag }) => [...(tag?.dots ?? [])]))

    for (const { edit, name, tag } of edits) {
      // Earlier edits of this batch may have changed which names are taken.
      if (hasConflict(rows.get(name)!)) await loaded.loadCopyNames([name])

      const isPlainDeletion = !edit.now && !edit.isDistinct && !this.#author.isMover
      if (isPlainDeletion && tag?.row === name) this.#beforeDeletion(rows, name, tag, deleted)

      if (edit.isSuspect) {
        this.#addSuspect(rows, name, edit.now!)
        continue
      }

      const resultTag = this.#edit(rows, name, tag, edit)
      if (resultTag !== undefined) this.tags.set(edit.index, resultTag)
    }
  }

  async #editSubdirectories(rows: Rows, edits: readonly IndexedEdit[], level: number): Promise<void> {
    for (const [name, editsBelow] of Map.groupBy(edits, ({ names }) => names[level]!)) {
      const row = rows.get(name)!

      // A write into a directory that has been deleted or renamed is stranded.
      const [lastEnded] = row.past
      const isGoneDirectory = lastEnded?.item.type === 'folder' && !isShown(row)
      if (isGoneDirectory && editsBelow.some(({ now }) => now)) {
        const path = editsBelow[0]!.names.slice(0, level + 1).join('/')
        this.#noteStranded(path, row, lastEnded)
      }

      rows.set(name, { ...row, below: await this.applyBelow(row.below, editsBelow, level + 1) })
    }
  }

  /** Applies one edit to its row. Returns the tag of the result, or undefined if the edit leaves no item. */
  #edit(rows: Rows, name: string, tag: Tag | undefined, edit: Edit): string | undefined {
    const { now } = edit
    const replaced = this.#replacedBy(rows, name, tag)

    if (!now) {
      if (replaced.dots.size > 0) this.#end(rows, [replaced.rowName, name], replaced.dots, this.#nextDot())
      return undefined
    }

    const entriesWithContent = (): Entry[] => rows.get(name)!.live.filter(({ item }) => isSameContent(item, now))
    const existing = entriesWithContent()

    const action = actionFor(edit, existing, replaced)
    if (action === 'drop') return undefined
    if (action === 'reuse') return tagOf({ entries: existing, row: name })

    this.#write(rows, name, replaced, edit)
    return tagOf({ entries: entriesWithContent(), row: name })
  }

  #replacedBy(rows: Rows, name: string, tag: Tag | undefined): Replaced {
    if (!tag) return { tag, rowName: name, dots: new Set() }

    const row = rows.get(name)!
    const originalRow = tag.row === name ? undefined : rows.get(tag.row)!
    return { tag, rowName: tag.row, dots: liveDotsFor(tag.dots, this.#author, row, originalRow) }
  }

  /** Ends the replaced entries and adds the new one. Notes whether it is stranded, and where it was renamed from. */
  #write(rows: Rows, name: string, replaced: Replaced, edit: Edit): void {
    const { path, copyOfMs, from: origin, alsoFrom = [], isDistinct } = edit
    const rowBefore = rows.get(name)!
    const isTagged = ({ dot }: Entry): boolean => replaced.tag?.dots.has(keyOfDot(dot)) === true

    // Duplicates of the edited version are replaced too.
    for (const { dot } of repeatsOf(rowBefore, isTagged)) replaced.dots.add(keyOfDot(dot))

    const dot = this.#endReplaced(rows, name, replaced, edit)
    const entry = { dot, item: edit.now!, atMs: copyOfMs ?? this.#author.nowMs, isCopy: copyOfMs !== undefined }
    rows.set(name, addEntry(rows.get(name)!, entry))

    // The entry is stranded if the file that it edits had already been deleted or renamed.
    const goneBase = rowBefore.live.length === 0 ? rowBefore.past.find(isTagged) : undefined
    if (goneBase && goneBase.item.type !== 'folder' && !isDistinct)
      this.#noteStranded(path, rowBefore, goneBase, [entry])

    if (origin) {
      for (const source of [origin, ...alsoFrom]) this.#renames.push({ from: source, entry })
    }
  }

  /** Makes way for an edit's new entry, and returns the dot for that entry. */
  #endReplaced(rows: Rows, name: string, { tag, rowName, dots }: Replaced, { now, isDistinct }: Edit): Dot {
    const isFile = now!.type !== 'folder'

    // An unrelated file that takes over the path must not look like an edit, so the old file gets its own deletion.
    const needsOwnDeletion = isDistinct && isFile && dots.size > 0 && !this.#author.isMover
    if (needsOwnDeletion) {
      this.#end(rows, [rowName, name], dots, this.#nextDot())
      return this.#nextDot()
    }

    const dot = this.#nextDot()

    // Only an edit of the row's own file separates the conflict copies. If that file has moved away, they follow it.
    const continuesFile = tag !== undefined && rowName === name && isFile && !isDistinct
    if (continuesFile) this.#moveCopiesToOwnRows(rows, name, dots)

    this.#end(rows, [rowName, name], dots, dot)
    return dot
  }

  /** Gives the conflict copies of a file that is about to be deleted their own rows, unless they are deleted too. */
  #beforeDeletion(rows: Rows, name: string, { dots }: Tag, deleted: ReadonlySet<string>): void {
    const row = rows.get(name)!
    if (!hasConflict(row)) return

    const replacedDots = liveDotsFor(dots, this.#author, row)
    // Check `below` too: a deleted directory may have no entry of its own, and exist only because it has contents.
    if (replacedDots.size > 0 || row.below?.items) this.#moveCopiesToOwnRows(rows, name, replacedDots.union(deleted))
  }

  /** Keeps content that may be damaged in the history only. Its own write ends it, so that it is never current. */
  #addSuspect(rows: Rows, name: string, item: StoredItem): void {
    if (rows.get(name)!.past.some((version) => isSuspect(version) && isSameContent(version.item, item))) return

    const dot = this.#nextDot()
    rows.set(name, addEntry(rows.get(name)!, { dot, item, atMs: this.#author.nowMs, isCopy: false }))
    this.#end(rows, [name], new Set([keyOfDot(dot)]), dot)
  }

  #noteStranded(path: string, row: Row, base: Entry, entries?: Entry[]): void {
    const departure = departureOf(row, lastOf(row, base))
    if (!departure) return

    const baseFile = base.item.type === 'folder' ? undefined : base
    this.stranded.push({ path, ...departure, base: baseFile, entries })
  }

  /** Moves the conflicting contents of a row to rows of their own, under the names by which they are shown. */
  #moveCopiesToOwnRows(rows: Rows, name: string, except: ReadonlySet<string>): void {
    const row = rows.get(name)!
    const isOther = ({ dot, item }: Entry) => item.type !== 'folder' && !except.has(keyOfDot(dot))
    if (!row.live.some(isOther)) return

    for (const shown of shownOf([name, row], isTakenByOtherRow(rows, name))) {
      const others = shown.entries.filter(isOther)
      const [latest] = others
      // Leave content that is shown under the row's own name. It arrived after this disk was written, so it stays in
      // the row, where the order of the CIDs decides which content gets the name.
      if (!latest || shown.name === name) continue

      const dot = this.#nextDot()
      this.#end(rows, [name], new Set(others.map((entry) => keyOfDot(entry.dot))), dot)
      const copy = { dot, item: shown.item, atMs: latest.atMs, isCopy: true }
      rows.set(shown.name, addEntry(rows.get(shown.name) ?? emptyRow, copy))
    }
  }

  #end(rows: Rows, names: string[], dots: ReadonlySet<string>, by: Dot): void {
    for (const name of names) {
      const row = rows.get(name)!
      const isEnded = ({ dot }: Entry) => dots.has(keyOfDot(dot))
      if (row.live.some(isEnded)) rows.set(name, endEntries(row, isEnded, by, this.#author.nowMs))
    }
  }

  #nextDot(): Dot {
    this.writeCount++
    return { writer: this.#author.writer, count: this.writeCount }
  }
}

/**
 * Decides whether an edit that leaves an item writes a new entry, reuses the `existing` live entries that have the same
 * content, or is dropped.
 */
function actionFor(edit: Edit, existing: readonly Entry[], replaced: Replaced): 'write' | 'reuse' | 'drop' {
  const { now, isLate, isDistinct } = edit
  const isUnchanged = existing.some(({ dot, item }) => replaced.dots.has(keyOfDot(dot)) && isSameItem(item, now!))

  // A late edit writes a file again only to record where it was renamed from. That is void if the file has changed.
  if (isLate) return isUnchanged ? 'write' : 'drop'

  // The row has this content in an entry that the edit does not replace, as when another machine has added it.
  const isAlreadyAdded = existing.length > 0 && replaced.dots.size === 0

  // A distinct item is a different file that has taken over the path, so it is written even if it equals the old one.
  if (isDistinct) return isAlreadyAdded && replaced.tag !== undefined ? 'reuse' : 'write'

  return isAlreadyAdded || isUnchanged ? 'reuse' : 'write'
}

function isOwnWrite({ writer, disk }: Author, dot: Dot): boolean {
  return disk?.isFromDisk(dot) ?? dot.writer === writer
}

/** The names that the conflict copies of these rows would get, except names that are already loaded into `rows`. */
function unknownCopyNames(rows: Rows, names: readonly string[]): string[] {
  return names
    .filter((name) => hasConflict(rows.get(name)!))
    .flatMap((name) => shownOf([name, rows.get(name)!], isTakenByOtherRow(rows, name)))
    .map(({ name }) => name)
    .filter((name) => !rows.has(name))
}

function isTakenByOtherRow(rows: Rows, name: string): (other: string) => boolean {
  return (other) => other !== name && isShown(rows.get(other))
}

/**
 * The live dots that an edit replaces, given the `dots` of the version that the disk has. One of those may have ended
 * and still live on under a later dot:
 * - This disk has replaced it itself, and a crash kept it from recording the new tag.
 * - It is a conflict copy that has moved from `originalRow` to its own `row`. `originalRow` is given only for a copy.
 */
function liveDotsFor(dots: ReadonlySet<string>, author: Author, row: Row, originalRow?: Row): Set<string> {
  const rows = originalRow ? [row, originalRow] : [row]
  const live = rows.flatMap(({ live }) => live)
  const past = rows.flatMap(({ past }) => past)

  const liveDots = new Set<string>()
  const waiting = [...dots]
  const seen = new Set(waiting)

  // Follow each dot to the write that ended it, for as long as those writes continue the disk's version.
  while (waiting.length > 0) {
    const key = waiting.pop()!
    if (live.some(({ dot }) => keyOfDot(dot) === key)) liveDots.add(key)

    const version = past.find(({ dot }) => keyOfDot(dot) === key)
    const endedBy = version?.by
    if (!endedBy || seen.has(keyOfDot(endedBy))) continue

    const isMovedCopy = (entry: Entry): boolean =>
      entry.isCopy && isSameDot(entry.dot, endedBy) && isSameContent(entry.item, version.item)
    const livesOn = isOwnWrite(author, endedBy) || (originalRow !== undefined && live.some(isMovedCopy))
    if (!livesOn) continue

    seen.add(keyOfDot(endedBy))
    waiting.push(keyOfDot(endedBy))
  }
  return liveDots
}

/**
 * The live files that merely duplicate a base version, as when a rename is linked late. An edit of that version
 * replaces them too.
 */
export function repeatsOf({ live, past }: Row, isBase: (version: Entry) => boolean): Entry[] {
  const repeatsBase = ({ dot, item }: Entry): boolean =>
    past.some((old) => old.by && isSameDot(old.by, dot) && isSameItem(old.item, item) && isBase(old))

  return live.filter((entry) => entry.item.type === 'file' && repeatsBase(entry))
}

/** Compares content and attributes. A disk does not store `extension`, so it is compared only if `b` has one. */
function isSameItem(a: StoredItem, b: StoredItem): boolean {
  if (b.extension && !(a.extension && sameBytes(a.extension, b.extension))) return false
  if (a.type === 'file' && b.type === 'file') return a.mode === b.mode && a.mtimeMs === b.mtimeMs && isSameContent(a, b)
  if (a.type === 'folder' && b.type === 'folder') return a.mode === b.mode
  return isSameContent(a, b)
}

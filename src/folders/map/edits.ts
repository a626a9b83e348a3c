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
   * True if the edits only move stranded entries (stranded.ts). When one is moved away from a name, a conflicting entry
   * there then takes over that name, instead of being kept as a conflict copy.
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
    top = await editing.directory(top, indexed, 0)
  }
  top = await editing.link(top)

  const tags = edits.map((_, index) => editing.tags.get(index))
  const { stranded } = editing
  if (!editing.count) return { state, tags, stranded }

  const vector = new Map(state.vector).set(author.writer, editing.count)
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

class Editing {
  readonly tags = new Map<number, string>()
  stranded: Stranded[] = []
  readonly #renames: Rename[] = []
  /** The author's total count of writes; 0 until this change has made one. */
  count = 0
  readonly #deps: UpdateDeps
  readonly #author: Author
  readonly #countBefore: number

  constructor(deps: UpdateDeps, author: Author, before: number) {
    this.#deps = deps
    this.#author = author
    this.#countBefore = before
  }

  /** Records the collected renames in the rows of their old paths, and returns the new top directory. */
  async link(edited: Directory | undefined): Promise<Directory | undefined> {
    const { nowMs, writer, disk } = this.#author
    const isOwn = (dot: Dot): boolean => disk?.isFromDisk(dot) ?? dot.writer === writer
    const linking = { nowMs, earlier: this.#countBefore, next: () => this.#nextDot(), isOwn }
    const { top, stranded } = await linkRenames(this.#deps, edited, this.#renames, linking)
    this.stranded = this.stranded.concat(stranded)
    return top
  }

  /** Applies the edits at and below a directory that is `level` names deep. */
  async directory(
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
    await loaded.load([...edits.map(({ names }) => names[level]!), ...here.flatMap(({ tag }) => tag?.row ?? [])])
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

      const result = edit.isSuspect ? this.#addSuspect(rows, name, edit.now!) : this.#edit(rows, name, tag, edit)
      if (result !== undefined) this.tags.set(edit.index, result)
    }
  }

  async #editSubdirectories(rows: Rows, edits: readonly IndexedEdit[], level: number): Promise<void> {
    for (const [name, editsBelow] of Map.groupBy(edits, ({ names }) => names[level]!)) {
      const row = rows.get(name)!

      // A write into a directory that has been deleted or renamed is stranded.
      const [last] = row.past
      const isGoneDirectory = last?.item.type === 'folder' && !isShown(row)
      if (isGoneDirectory && editsBelow.some(({ now }) => now)) {
        const path = editsBelow[0]!.names.slice(0, level + 1).join('/')
        this.#noteStranded(path, row, last)
      }

      rows.set(name, { ...row, below: await this.directory(row.below, editsBelow, level + 1) })
    }
  }

  /** Applies one edit to its row. Returns the tag of the result, or undefined if the edit leaves no item. */
  #edit(rows: Rows, name: string, tag: Tag | undefined, edit: Edit): string | undefined {
    const { now, isLate, isDistinct } = edit
    const row = rows.get(name)!
    const replaced = this.#replacedBy(rows, name, tag)

    if (!now) {
      if (replaced.dots.size > 0) this.#end(rows, [replaced.rowName, name], replaced.dots, this.#nextDot())
      return undefined
    }

    // `isLate` marks the late link of a rename, which applies only while its file is unchanged.
    const sameContent = row.live.filter(({ item }) => isSameContent(item, now))
    const isAlreadyCurrent = sameContent.some(
      ({ dot, item }) => replaced.dots.has(keyOfDot(dot)) && isSameItem(item, now),
    )
    if (isLate && !isAlreadyCurrent) return undefined

    // No write is needed: another machine has added the same content, the edit is a repeat, or nothing has changed.
    // `isDistinct` marks an item that is unrelated to the one it replaces.
    const isAdded = sameContent.length > 0 && replaced.dots.size === 0
    const isRepeat = isAlreadyCurrent && !isLate
    const needsNoWrite = isDistinct ? isAdded && tag !== undefined : isAdded || isRepeat
    if (needsNoWrite) return tagOf({ entries: sameContent, row: name })

    this.#write(rows, name, replaced, edit)
    const entries = rows.get(name)!.live.filter(({ item }) => isSameContent(item, now))
    return tagOf({ entries, row: name })
  }

  #replacedBy(rows: Rows, name: string, tag: Tag | undefined): Replaced {
    if (!tag) return { tag, rowName: name, dots: new Set() }

    const row = rows.get(name)!
    const rowName = tag.row
    const affected = rowName === name ? [row] : [row, rows.get(rowName)!]
    return { tag, rowName, dots: writtenSince(affected, tag.dots, this.#author) }
  }

  /** Ends the replaced entries and adds the new one. Notes whether it is stranded, and where it was renamed from. */
  #write(rows: Rows, name: string, replaced: Replaced, edit: Edit): void {
    const { path, copyOfMs, from: origin, alsoFrom = [], isDistinct } = edit
    const now = edit.now!
    const { tag, rowName, dots } = replaced
    const row = rows.get(name)!

    // `base` is the edited version if the name has meanwhile been deleted or renamed.
    const isTagged = ({ dot }: Entry): boolean => tag?.dots.has(keyOfDot(dot)) === true
    const base = row.live.length === 0 ? row.past.find(isTagged) : undefined
    for (const { dot } of repeatsOf(row, isTagged)) dots.add(keyOfDot(dot))

    // An unrelated file does not continue the one whose path it takes, so that one ends by a deletion of its own.
    const isFile = now.type !== 'folder'
    const endsUnrelated = isDistinct && isFile && dots.size > 0 && !this.#author.isMover
    if (endsUnrelated) this.#end(rows, [rowName, name], dots, this.#nextDot())

    const dot = this.#nextDot()
    // The conflict copies of a file that has moved away follow it, so they need no rows here.
    const continuesFile = tag !== undefined && rowName === name && isFile && !isDistinct
    if (continuesFile) this.#moveCopiesToOwnRows(rows, name, dots)

    this.#end(rows, [rowName, name], dots, dot)
    const entry = { dot, item: now, atMs: copyOfMs ?? this.#author.nowMs, isCopy: copyOfMs !== undefined }
    rows.set(name, addEntry(rows.get(name)!, entry))

    if (base && base.item.type !== 'folder' && !isDistinct) this.#noteStranded(path, row, base, [entry])
    if (origin) {
      for (const source of [origin, ...alsoFrom]) this.#renames.push({ from: source, entry })
    }
  }

  /** Gives the conflict copies of a file that is about to be deleted their own rows, unless they are deleted too. */
  #beforeDeletion(rows: Rows, name: string, { dots }: Tag, deleted: ReadonlySet<string>): void {
    const row = rows.get(name)!
    if (!hasConflict(row)) return
    const replacedDots = writtenSince([row], dots, this.#author)
    // Check `below` too: a deleted directory may have no entry of its own, and exist only because it has contents.
    if (replacedDots.size > 0 || row.below?.items) this.#moveCopiesToOwnRows(rows, name, replacedDots.union(deleted))
  }

  /** Records suspect content as a version that its own write ends, so that it is never current. */
  #addSuspect(rows: Rows, name: string, item: StoredItem): undefined {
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
    this.count = Math.max(this.count, this.#countBefore) + 1
    return { writer: this.#author.writer, count: this.count }
  }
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
 * The live dots that an edit of `dots` replaces. If this disk has itself replaced one of `dots`, its later write counts
 * instead, since a crash may have kept it from recording the new tag. Likewise, if a conflict copy has moved to its own
 * row meanwhile, its new dot counts.
 */
function writtenSince(rows: readonly Row[], dots: ReadonlySet<string>, { writer, disk }: Author): Set<string> {
  const isOwn = (dot: Dot): boolean => disk?.isFromDisk(dot) ?? dot.writer === writer
  const live = rows.flatMap((row) => row.live)
  const past = rows.flatMap((row) => row.past)

  const liveDots = new Set<string>()
  const waiting = [...dots]
  const seen = new Set(waiting)

  // Follow each dot to the write that ended it, for as long as those writes continue the disk's version.
  while (waiting.length > 0) {
    const key = waiting.pop()!
    if (live.some(({ dot }) => keyOfDot(dot) === key)) liveDots.add(key)

    const { by: next, item } = past.find(({ dot }) => keyOfDot(dot) === key) ?? {}
    if (!next || seen.has(keyOfDot(next))) continue

    const isMovedCopy = (entry: Entry): boolean =>
      entry.isCopy && isSameDot(entry.dot, next) && isSameContent(entry.item, item!)
    const continues = isOwn(next) || (rows.length > 1 && live.some(isMovedCopy))
    if (!continues) continue

    seen.add(keyOfDot(next))
    waiting.push(keyOfDot(next))
  }
  return liveDots
}

/**
 * The live files that merely duplicate a base version, as when a rename is linked late. An edit of that version
 * replaces them too.
 */
export function repeatsOf({ live, past }: Row, isBase: (version: Entry) => boolean): Entry[] {
  return live.filter(
    ({ dot, item }) =>
      item.type === 'file' &&
      past.some((old) => old.by && isSameDot(old.by, dot) && isSameItem(old.item, item) && isBase(old)),
  )
}

/** Compares content and attributes. A disk does not store `extension`, so it is compared only if `b` has one. */
function isSameItem(a: StoredItem, b: StoredItem): boolean {
  if (b.extension && !(a.extension && sameBytes(a.extension, b.extension))) return false
  if (a.type === 'file' && b.type === 'file') return a.mode === b.mode && a.mtimeMs === b.mtimeMs && isSameContent(a, b)
  if (a.type === 'folder' && b.type === 'folder') return a.mode === b.mode
  return isSameContent(a, b)
}

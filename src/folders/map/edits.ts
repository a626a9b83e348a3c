// Applies edits from a disk to the map, directory by directory. An edit replaces only the version that was on that
// disk; concurrent writes by other machines stay beside it. When a file is edited, deleted or renamed, its conflict
// copies get rows of their own, or one of them would take over the file's name.
//
// The map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). In an edit,
// `now` is the new item, or undefined for a deletion, and `before` is the tag of the version that the disk had. A
// *dot* identifies one write. An edit `isDistinct` if a different file has taken over the path.

import { posix } from 'node:path'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { Edit } from '../types.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { addEntry, emptyRow, endEntries, isSameContent, isSameDot, isSuspect, keyOfDot } from './entries.ts'
import { withExtensions } from './extensions.ts'
import { mapLimits } from './limits.ts'
import { impliedEntry, linkRenames, type Rename } from './link-renames.ts'
import { isTakenByOtherRow, LoadedRows, type Rows } from './loaded-rows.ts'
import { departureOf, lastOf, type Stranded } from './renames.ts'
import {
  actionFor,
  isOwnWrite,
  isSameItem,
  liveDotsFor,
  type Replaced,
  type WriterIdentity,
} from './replaced-entries.ts'
import { hasConflict, isShown, shownOf } from './shown.ts'
import { parseTag, type Tag, tagOf } from './tags.ts'
import type { Directory, Dot, Entry, Row, State, StoredItem } from './types.ts'

export interface Author extends WriterIdentity {
  nowMs: number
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
  const { stranded, writeCount } = editing.editor
  if (!editing.hasWritten) return { state, tags, stranded }

  const vector = new Map(state.vector).set(author.writer, writeCount)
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

/** One call of `editState`. It loads the rows of each directory, has `editor` change them, and stores them. */
class Editing {
  /** The tag of each edit's result, by the edit's index. */
  readonly tags = new Map<number, string>()
  readonly editor: RowEditor
  readonly #countBefore: number
  readonly #deps: UpdateDeps
  readonly #author: Author

  constructor(deps: UpdateDeps, author: Author, countBefore: number) {
    this.#deps = deps
    this.#author = author
    this.#countBefore = countBefore
    this.editor = new RowEditor(author, countBefore)
  }

  get hasWritten(): boolean {
    return this.editor.writeCount > this.#countBefore
  }

  /** Records the collected renames in the rows of their old paths, and returns the new top directory. */
  async recordRenames(edited: Directory | undefined): Promise<Directory | undefined> {
    const linking = {
      nowMs: this.#author.nowMs,
      countBefore: this.#countBefore,
      nextDot: () => this.editor.nextDot(),
      isOwn: (dot: Dot) => isOwnWrite(this.#author, dot),
    }
    const { top, stranded } = await linkRenames(this.#deps, edited, this.editor.renames, linking)
    this.editor.stranded = this.editor.stranded.concat(stranded)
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
      if (isPlainDeletion && tag?.row === name) this.editor.beforeDeletion(rows, name, tag, deleted)

      if (edit.isSuspect) {
        this.editor.addSuspect(rows, name, edit.now!)
        continue
      }

      const resultTag = this.editor.edit(rows, name, tag, edit)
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
        this.editor.noteStranded(path, row, lastEnded)
      }

      rows.set(name, { ...row, below: await this.applyBelow(row.below, editsBelow, level + 1) })
    }
  }
}

/** Changes rows, numbers the writes, and collects the renames and stranded entries. */
class RowEditor {
  /** The author's total number of writes, including those made here so far. */
  writeCount: number
  /** Entries that were written under a name that has meanwhile been renamed or deleted. */
  stranded: Stranded[] = []
  readonly renames: Rename[] = []
  readonly #author: Author

  constructor(author: Author, writeCount: number) {
    this.#author = author
    this.writeCount = writeCount
  }

  /** Applies one edit to its row. Returns the tag of the result, or undefined if the edit leaves no item. */
  edit(rows: Rows, name: string, tag: Tag | undefined, edit: Edit): string | undefined {
    const { now } = edit
    const replaced = this.#replacedBy(rows, name, tag)

    if (!now) {
      if (replaced.dots.size > 0) this.#end(rows, [replaced.rowName, name], replaced.dots, this.nextDot())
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
      this.noteStranded(path, rowBefore, goneBase, [entry])

    if (origin) {
      for (const source of [origin, ...alsoFrom]) this.renames.push({ from: source, entry })
    }
  }

  /** Makes way for an edit's new entry, and returns the dot for that entry. */
  #endReplaced(rows: Rows, name: string, { tag, rowName, dots }: Replaced, edit: Edit): Dot {
    const { now, isDistinct, isRecreated } = edit
    const isFile = now!.type !== 'folder'

    // An unrelated file that takes over the path must not look like an edit, so the old file gets its own deletion.
    const needsOwnDeletion = isDistinct && isFile && dots.size > 0 && !this.#author.isMover
    if (needsOwnDeletion) {
      this.#end(rows, [rowName, name], dots, this.nextDot())
      return this.nextDot()
    }

    // A directory that existed only through its contents needs a version, to record that it has ended.
    const wasImplied = isRecreated && !isDistinct && !isFile && dots.size === 0
    if (wasImplied) {
      const implied = impliedEntry(this.nextDot(), now!, this.#author.nowMs)
      rows.set(name, addEntry(rows.get(name)!, implied))
      dots.add(keyOfDot(implied.dot))
    }

    const dot = this.nextDot()

    // An edit of the row's own file first gives its conflict copies their own rows. If a different file has taken over
    // the path (`isDistinct`), the copies stay in the row, so that they can follow the old file to its new path.
    const continuesFile = tag !== undefined && rowName === name && isFile && !isDistinct
    if (continuesFile) this.#moveCopiesToOwnRows(rows, name, dots)

    this.#end(rows, [rowName, name], dots, dot)
    // If the new entry has another dot than the one that ends the old, that is a deletion.
    return isRecreated ? this.nextDot() : dot
  }

  /** Gives the conflict copies of a file that is about to be deleted their own rows, unless they are deleted too. */
  beforeDeletion(rows: Rows, name: string, { dots }: Tag, deleted: ReadonlySet<string>): void {
    const row = rows.get(name)!
    if (!hasConflict(row)) return

    const replacedDots = liveDotsFor(dots, this.#author, row)
    // A deleted directory may have no entry of its own, and exist only because it has contents.
    const deletesSomething = replacedDots.size > 0 || Boolean(row.below?.items)
    if (deletesSomething) this.#moveCopiesToOwnRows(rows, name, replacedDots.union(deleted))
  }

  /** Keeps content that may be damaged in the history only. Its own write ends it, so that it is never current. */
  addSuspect(rows: Rows, name: string, item: StoredItem): void {
    if (rows.get(name)!.past.some((version) => isSuspect(version) && isSameContent(version.item, item))) return

    const dot = this.nextDot()
    rows.set(name, addEntry(rows.get(name)!, { dot, item, atMs: this.#author.nowMs, isCopy: false }))
    this.#end(rows, [name], new Set([keyOfDot(dot)]), dot)
  }

  /** Notes a write that was based on `base`, if that has been deleted or renamed since. */
  noteStranded(path: string, row: Row, base: Entry, entries?: Entry[]): void {
    // Follow the later edits of `base` to the deletion or rename that took it out of the row.
    const latest = lastOf(row, base)
    const departure = departureOf(row, latest)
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

      const dot = this.nextDot()
      this.#end(rows, [name], new Set(others.map((entry) => keyOfDot(entry.dot))), dot)
      const copy = { dot, item: shown.item, atMs: latest.atMs, isCopy: true }
      rows.set(shown.name, addEntry(rows.get(shown.name) ?? emptyRow, copy))
    }
  }

  /** Turns the live entries with these dots into earlier versions, which the write `by` has replaced. */
  #end(rows: Rows, names: string[], dots: ReadonlySet<string>, by: Dot): void {
    for (const name of names) {
      const row = rows.get(name)!
      const isEnded = ({ dot }: Entry) => dots.has(keyOfDot(dot))
      if (row.live.some(isEnded)) rows.set(name, endEntries(row, isEnded, by, this.#author.nowMs))
    }
  }

  nextDot(): Dot {
    this.writeCount++
    return { writer: this.#author.writer, count: this.writeCount }
  }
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

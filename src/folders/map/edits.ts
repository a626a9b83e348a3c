// What somebody did on a disk, written into the map. An edit replaces only what was on that disk: what others wrote meanwhile stays
// beside it. Whoever edits, deletes or renames a file gives the other contents of that name rows of their own, under the names by
// which they are shown. Otherwise one of them would take the file's name.

import { posix } from 'node:path'
import { sameBytes } from '../../base/bytes.ts'
import { limits } from '../../core/limits.ts'
import { invalid } from '../errors.ts'
import type { Edit } from '../types.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { addEntry, emptyRow, endEntries, isSameContent, isSameDot, isSuspect, keyOfDot } from './entries.ts'
import { withExtensions } from './extensions.ts'
import { mapLimits } from './limits.ts'
import { departureOf, lastOf, linkRenames, type Rename, type Stranded } from './renames.ts'
import { hasConflict, isShown, shownOf } from './shown.ts'
import { parseTag, type Tag, tagOf } from './tags.ts'
import type { Directory, Dot, Entry, Row, State, StoredItem } from './types.ts'

export interface Author {
  writer: string
  nowMs: number
  /** Knows the disk's edits under earlier writers too. Default: all of `writer`. */
  disk?: { isFromDisk(dot: Dot): boolean } | undefined
  /** The edits only take entries to where they belong, so what stays at a name is its file. */
  isMover?: boolean | undefined
}

/**
 * The state after the edits, the tags of what they put there, in their order, and the paths at which they may have crossed a rename.
 * Throws what reading and writing blocks throw.
 */
export async function editState(
  deps: DirectoriesDeps,
  state: State,
  edits: readonly Edit[],
  author: Author,
): Promise<{ state: State; tags: (string | undefined)[]; stranded: Stranded[] }> {
  // A join checks the depth, which no single node shows.
  if (edits.some(({ path, now }) => now && path.split('/').length > limits.folderLevelsMax))
    throw invalid('a path with too many levels')
  const editing = new Editing({ ...deps, form: state.form }, author, state.vector.get(author.writer) ?? 0)
  let { top } = state
  let index = 0
  // Both ends of a rename come in one call, however large it is. The rows in memory stay bounded.
  for (const batch of byDirectories(edits)) {
    const extended = await withExtensions(deps.nodes, state, batch)
    const placed = extended.map((edit) => ({ ...edit, index: index++, names: edit.path.split('/') }))
    top = await editing.directory(top, placed, 0)
  }
  top = await editing.link(top)
  const tags = edits.map((_, index) => editing.tags.get(index))
  const { stranded } = editing
  if (!editing.count) return { state, tags, stranded }
  return { state: { ...state, vector: new Map(state.vector).set(author.writer, editing.count), top }, tags, stranded }
}

/** Batches end only where the directory changes, since the edits of one directory can depend on each other. */
function* byDirectories(edits: readonly Edit[]): Generator<readonly Edit[]> {
  let start = 0
  for (let at = mapLimits.batchRows; at < edits.length; at++) {
    if (at - start < mapLimits.batchRows || posix.dirname(edits[at]!.path) === posix.dirname(edits[at - 1]!.path))
      continue
    yield edits.slice(start, at)
    start = at
  }
  yield edits.slice(start)
}

interface Placed extends Edit {
  /** In the order in which the edits were given. */
  index: number
  names: string[]
}

type Rows = Map<string, Row>

class Editing {
  readonly tags = new Map<number, string>()
  stranded: Stranded[] = []
  readonly #renames: Rename[] = []
  /** Writes of this author, with those of before; 0 while there is none of now. */
  count = 0
  readonly #deps: UpdateDeps
  readonly #author: Author
  readonly #before: number

  constructor(deps: UpdateDeps, author: Author, before: number) {
    this.#deps = deps
    this.#author = author
    this.#before = before
  }

  async link(edited: Directory | undefined): Promise<Directory | undefined> {
    const { nowMs, writer, disk } = this.#author
    const isOwn = (dot: Dot): boolean => disk?.isFromDisk(dot) ?? dot.writer === writer
    const how = { nowMs, earlier: this.#before, next: () => this.#next(), isOwn }
    const { top, stranded } = await linkRenames(this.#deps, edited, this.#renames, how)
    this.stranded = this.stranded.concat(stranded)
    return top
  }

  async directory(directory: Directory | undefined, edits: Placed[], level: number): Promise<Directory | undefined> {
    const { nodes } = this.#deps
    const rows: Rows = new Map()
    const before = new Map<string, Row>()
    const take = (name: string, row: Row) => {
      if (rows.has(name)) return
      rows.set(name, row)
      before.set(name, row)
    }
    const takeSome = async (names: Iterable<string>) => {
      const missing = new Set(names).difference(rows)
      if (missing.size === 0) return
      const known = await nodes.rowsOf(directory?.names, missing)
      for (const name of missing) take(name, known.get(name) ?? emptyRow)
    }
    // An edit may move conflict copies to rows of their own, and has to know which of their possible names are taken.
    const takeCopyNames = async (names: readonly string[]) => {
      for (let unknown = unknownCopyNames(rows, names); unknown.length > 0; unknown = unknownCopyNames(rows, names))
        await takeSome(unknown)
    }
    const isHere = ({ names }: Placed) => names.length === level + 1
    const here = edits.filter(isHere).map((edit) => {
      return { edit, name: edit.names[level]!, tag: edit.before === undefined ? undefined : parseTag(edit.before) }
    })
    await takeSome([...edits.map(({ names }) => names[level]!), ...here.flatMap(({ tag }) => tag?.row ?? [])])
    await takeCopyNames(here.map(({ name }) => name))
    // A copy that is deleted with its file needs no row.
    const deleted = new Set(here.flatMap(({ edit, tag }) => (edit.now || !tag ? [] : [...tag.dots])))
    for (const { edit, name, tag } of here) {
      // Earlier edits of this batch may have changed the answer.
      if (hasConflict(rows.get(name)!)) await takeCopyNames([name])
      if (!edit.now && tag?.row === name && !this.#author.isMover) this.#beforeDeletion(rows, name, tag, deleted)
      const result = edit.isSuspect ? this.#addSuspect(rows, name, edit.now!) : this.#edit(rows, name, tag, edit)
      if (result !== undefined) this.tags.set(edit.index, result)
    }
    const deeper = edits.filter((edit) => !isHere(edit))
    for (const [name, some] of Map.groupBy(deeper, ({ names }) => names[level]!)) {
      const row = rows.get(name)!
      const [last] = row.past
      if (last?.item.type === 'folder' && !isShown(row) && some.some(({ now }) => now))
        this.#noteStranded(some[0]!.names.slice(0, level + 1).join('/'), row, last)
      rows.set(name, { ...row, below: await this.directory(row.below, some, level + 1) })
    }
    const changes = new DirectoryUpdate(this.#deps, directory)
    for (const [name, row] of rows) if (row !== before.get(name)) changes.set(name, before.get(name), row)
    return await changes.finish()
  }

  #edit(
    rows: Rows,
    name: string,
    tag: Tag | undefined,
    { path, now, copyOfMs, from: origin }: Edit,
  ): string | undefined {
    const from = tag?.row ?? name
    const both = [rows.get(name)!, ...(from === name ? [] : [rows.get(from)!])]
    const gone = tag ? writtenSince(both, tag.dots, this.#author) : new Set<string>()
    if (!now) {
      if (gone.size > 0) this.#end(rows, [from, name], gone, this.#next())
      return undefined
    }
    const same = rows.get(name)!.live.filter(({ item }) => isSameContent(item, now))
    const isThere = same.some(({ dot, item }) => gone.has(keyOfDot(dot)) && isSameItem(item, now))
    // Another machine has added the same, or this edit has come before, or nothing has changed.
    if (isThere || (same.length > 0 && gone.size === 0)) return tagOf({ entries: same, row: name })
    const base = both[0]!.live.length === 0 && both[0]!.past.find((one) => tag?.dots.has(keyOfDot(one.dot)))
    if (base && base.item.type !== 'folder') this.#noteStranded(path, both[0]!, base)
    const dot = this.#next()
    if (tag && from === name && now.type !== 'folder') this.#giveNames(rows, name, gone)
    this.#end(rows, [from, name], gone, dot)
    const entry = { dot, item: now, atMs: copyOfMs ?? this.#author.nowMs, isCopy: copyOfMs !== undefined }
    rows.set(name, addEntry(rows.get(name)!, entry))
    if (origin) this.#renames.push({ from: origin, entry })
    return tagOf({ entries: rows.get(name)!.live.filter(({ item }) => isSameContent(item, now)), row: name })
  }

  #beforeDeletion(rows: Rows, name: string, { dots }: Tag, deleted: ReadonlySet<string>): void {
    const row = rows.get(name)!
    if (!hasConflict(row)) return
    const gone = writtenSince([row], dots, this.#author)
    // A directory may be there for its contents alone.
    if (gone.size > 0 || row.below?.items) this.#giveNames(rows, name, gone.union(deleted))
  }

  /** A version that its own write has ended. */
  #addSuspect(rows: Rows, name: string, item: StoredItem): undefined {
    if (rows.get(name)!.past.some((version) => isSuspect(version) && isSameContent(version.item, item))) return
    const dot = this.#next()
    rows.set(name, addEntry(rows.get(name)!, { dot, item, atMs: this.#author.nowMs, isCopy: false }))
    this.#end(rows, [name], new Set([keyOfDot(dot)]), dot)
  }

  #noteStranded(path: string, row: Row, base: Entry): void {
    const departure = departureOf(row, lastOf(row, base))
    if (departure) this.stranded.push({ path, ...departure, base: base.item.type === 'folder' ? undefined : base })
  }

  /** Other contents of a name are moved to the names by which they are shown. */
  #giveNames(rows: Rows, name: string, except: ReadonlySet<string>): void {
    const row = rows.get(name)!
    const isOther = ({ dot, item }: Entry) => item.type !== 'folder' && !except.has(keyOfDot(dot))
    if (!row.live.some(isOther)) return
    for (const shown of shownOf([name, row], isTakenBeside(rows, name))) {
      const others = shown.entries.filter(isOther)
      const [latest] = others
      // One that has the name now came after this disk was written: the CIDs decide again.
      if (!latest || shown.name === name) continue
      const dot = this.#next()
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

  #next(): Dot {
    this.count = Math.max(this.count, this.#before) + 1
    return { writer: this.#author.writer, count: this.count }
  }
}

/** The names that the conflict copies of these rows would get, as far as their rows have not been read. */
function unknownCopyNames(rows: Rows, names: readonly string[]): string[] {
  return names
    .filter((name) => hasConflict(rows.get(name)!))
    .flatMap((name) => shownOf([name, rows.get(name)!], isTakenBeside(rows, name)))
    .map(({ name }) => name)
    .filter((name) => !rows.has(name))
}

function isTakenBeside(rows: Rows, name: string): (other: string) => boolean {
  return (other) => other !== name && isShown(rows.get(other))
}

/**
 * Those of the writes that still stand, or what this disk itself wrote in their place: after a crash it may not have noted the
 * tag of its last edit. A conflict copy that has got a row of its own meanwhile is still the same write.
 */
function writtenSince(rows: readonly Row[], dots: ReadonlySet<string>, { writer, disk }: Author): Set<string> {
  const isOwn = (dot: Dot): boolean => disk?.isFromDisk(dot) ?? dot.writer === writer
  const [live, past] = [rows.flatMap((row) => row.live), rows.flatMap((row) => row.past)]
  const standing = new Set<string>()
  const waiting = [...dots]
  const seen = new Set(waiting)
  for (let key = waiting.pop(); key !== undefined; key = waiting.pop()) {
    if (live.some(({ dot }) => keyOfDot(dot) === key)) standing.add(key)
    const { by: next, item } = past.find(({ dot }) => keyOfDot(dot) === key) ?? {}
    if (!next || seen.has(keyOfDot(next))) continue
    const isNamed = (one: Entry): boolean => one.isCopy && isSameDot(one.dot, next) && isSameContent(one.item, item!)
    if (!isOwn(next) && !(rows.length > 1 && live.some(isNamed))) continue
    seen.add(keyOfDot(next))
    waiting.push(keyOfDot(next))
  }
  return standing
}

/** A disk knows nothing of extensions, so one that `b` lacks is no difference. */
function isSameItem(a: StoredItem, b: StoredItem): boolean {
  if (b.extension && !(a.extension && sameBytes(a.extension, b.extension))) return false
  if (a.type === 'file' && b.type === 'file') return a.mode === b.mode && a.mtimeMs === b.mtimeMs && isSameContent(a, b)
  if (a.type === 'folder' && b.type === 'folder') return a.mode === b.mode
  return isSameContent(a, b)
}

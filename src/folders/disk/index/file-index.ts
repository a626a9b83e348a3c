// The durable index of a folder's directory: the last scanned or written state of each path, the queue of remote
// changes to apply (`wanted`), and the set-aside files, which remote changes have replaced or deleted. Rows are keyed
// by parent directory, so one range query lists a directory. No rows are cached.
//
// All writes go through `write`, as a list of `IndexChange`. rows.ts describes the other kinds of rows.
//
// A folder is *lean* if this machine keeps its content only as the files in the directory, without a second copy in the
// block store. The index then also keeps the total size of those files.
import type { CID } from 'multiformats/cid'
import type { FileId } from '../../../content/files/system/file-id.ts'
import type { Deferrable, Shareable, Table, TableOperation } from '../../../core/ports.ts'
import type { Wanted } from '../../types.ts'
import { endOf, hashOf } from './keys.ts'
import { pathKey, RowKeys, unstoredKey } from './row-keys.ts'
import {
  type Aside,
  asideRows,
  type DirectoryMove,
  type DirectoryTime,
  directoryTimesRows,
  entryRows,
  followerRows,
  type Hold,
  holdRows,
  type IndexEntry,
  type LastWrite,
  lastWriteRows,
  latestStubRows,
  leanRows,
  movingRows,
  type PendingFollower,
  type RehashProgress,
  type RootIdentity,
  rehashRows,
  replacedRows,
  rootIdentityRows,
  ruleFilesRows,
  rulesRows,
  type SavedRuleFile,
  type StoredSelection,
  selectionRows,
  stubRows,
  unlockedRows,
  wantedRows,
} from './rows.ts'

export type { Aside, IndexEntry }

/** One change to the index. The name of its first property says which kind it is. */
export type IndexChange =
  | { entry: IndexEntry }
  /** Removes the entry of this path. */
  | { forget: string }
  | { wanted: Wanted }
  /** Removes this path from the queue. `was` is the queued change, which saves a lookup. */
  | { done: string; was?: Wanted }
  | { hold: Hold }
  /** Ends the hold of this path. */
  | { released: string }
  | { follower: PendingFollower }
  /** Removes the pending follower at this path. */
  | { followed: string }
  | { aside: Aside }
  /** Removes the set-aside file with this name. */
  | { dropped: string }
  | { rootIdentity: RootIdentity }
  | { moving: DirectoryMove | undefined }
  | { rules: string }
  | { hasIgnoreRecords: true }
  | { ruleFiles: readonly SavedRuleFile[] }
  | { selection: StoredSelection }
  | { rehash: FileIndex['rehash'] }
  | { lastWrite: FileIndex['lastWrite'] }
  | { directoryTimes: readonly DirectoryTime[] }
  /** Records that another directory has taken this path, or removes that record. */
  | { replaced: string; isPending: boolean }
  /** Records the inode of the iCloud stub for this path, or removes that record. */
  | { evicted: string; inode: FileId | undefined }
  | { latestStubMs: number }
  /** Records the real mode of a directory that was made writable, or removes that record. */
  | { unlocked: string; mode: number | undefined }

const rowsAtOnce = 500

/** The key prefixes and the single keys that `clear` deletes. */
const clearedPrefixes = ['known/', 'wanted/', 'held/', 'unstored/', 'unlocked/', 'stub/', 'marks/']
const clearedKeys = [
  'latest-stub',
  'last-write',
  'rehash',
  'opening',
  'rules',
  'rule-files',
  'selection',
  'lean',
  'times',
  'moving',
]

export class FileIndex {
  readonly #listeners: ((change: IndexChange) => void)[] = []
  readonly #table: Table
  readonly #prefix: string
  readonly #keys: RowKeys
  #missing = { files: 0, bytes: 0, others: 0 }
  #leanBytes: number | undefined

  constructor(table: Table, id: string) {
    this.#table = table
    this.#prefix = `disk/${id}/`
    this.#keys = new RowKeys(this.#prefix)
    const lean = table.get(`${this.#prefix}lean`)
    this.#leanBytes = lean && leanRows.decode(lean).bytes
    for (const wanted of this.allWanted()) this.#missing = countedWith(this.#missing, wanted, 1)
  }

  /** Moves the queue rows written by older versions to their current keys. Call before any other use. */
  async migrate(): Promise<void> {
    for (const page of this.#pagesUnder('wanted/')) {
      const moves: TableOperation[] = []
      for (const [key, value] of page) {
        const currentKey = this.#keys.wanted(wantedRows.decode(value))
        if (currentKey !== key) moves.push({ delete: key }, { put: currentKey, value })
      }
      if (moves.length > 0) await this.#table.write(moves)
    }
  }

  /** The number and total size of the queued files. `others` counts the queued deletions and directories. */
  get missing(): { readonly files: number; readonly bytes: number; readonly others: number } {
    return this.#missing
  }

  get(path: string): IndexEntry | undefined {
    const value = this.#table.get(this.#keys.entry(path))
    return value && entryRows.decode(value)
  }

  /** The entries of a directory. The index may change during iteration. */
  *in(folder: string): Generator<IndexEntry> {
    for (const value of this.#valuesUnder(`known/${hashOf(folder)}/`)) yield entryRows.decode(value)
  }

  /** All entries in a fixed order, optionally starting after a path. The index may change during iteration. */
  *all(after?: string): Generator<IndexEntry> {
    const firstKey = after && keyAfter(this.#keys.entry(after))
    for (const page of this.#pagesUnder('known/', firstKey)) {
      for (const [, value] of page) yield entryRows.decode(value)
    }
  }

  /** All queued and indexed paths, possibly with duplicates. The index may change during iteration. */
  *paths(): Generator<string> {
    for (const { path } of this.allWanted()) yield path
    for (const { path } of this.all()) yield path
  }

  /** False if the queue is empty. */
  get hasWanted(): boolean {
    return !this.allWanted().next().done
  }

  wanted(path: string): Wanted | undefined {
    // Look up the key of a write first, since writes are far more common than removals.
    const value =
      this.#table.get(this.#keys.queued(path, 'write')) ?? this.#table.get(this.#keys.queued(path, 'removal'))
    return value && wantedRows.decode(value)
  }

  /** The queue: removals, deepest first, and then writes, parents first. The index may change during iteration. */
  *allWanted(): Generator<Wanted> {
    yield* this.queuedRemovals()
    yield* this.queuedWrites()
  }

  *queuedRemovals(): Generator<Wanted> {
    for (const value of this.#valuesUnder('wanted/0/')) yield wantedRows.decode(value)
  }

  *queuedWrites(): Generator<Wanted> {
    for (const value of this.#valuesUnder('wanted/1/')) yield wantedRows.decode(value)
  }

  /** The hold of a path, which keeps it from being shared or overwritten until the user decides. */
  hold(path: string): Hold | undefined {
    const value = this.#table.get(`${this.#prefix}held/${pathKey(path)}`)
    return value && holdRows.decode(value)
  }

  *holds(): Generator<Hold> {
    for (const value of this.#valuesUnder('held/')) yield holdRows.decode(value)
  }

  /** Ignored entries that still have to be moved on this disk, because another machine has moved their directory. */
  *followers(): Generator<PendingFollower> {
    for (const value of this.#valuesUnder('marks/follower/')) yield followerRows.decode(value)
  }

  /** The paths that another directory has taken, until its files are indexed too. */
  *replacedDirectories(): Generator<string> {
    for (const value of this.#valuesUnder('marks/replaced/')) yield replacedRows.decode(value).path
  }

  *asides(): Generator<Aside> {
    for (const value of this.#valuesUnder('aside/')) yield asideRows.decode(value)
  }

  /**
   * The entries of files with this content whose mode or date the disk could not store, such as an executable file on
   * FAT. The files may have been removed recently.
   */
  *unstored(content: CID): Generator<IndexEntry> {
    for (const value of this.#valuesUnder(`unstored/${hashOf(`${content}`)}/`).take(rowsAtOnce))
      yield entryRows.decode(value)
  }

  /** Deletes the `unstored` rows that no longer match an indexed file. */
  async sweepUnstored(): Promise<void> {
    const isStale = ([key, value]: [string, Uint8Array]): boolean => {
      const { path } = entryRows.decode(value)
      const currentKey = unstoredKey(this.get(path))
      return currentKey === undefined || key !== this.#prefix + currentKey
    }

    for (const page of this.#pagesUnder('unstored/')) {
      const stale = page.filter(isStale)
      if (stale.length > 0) await this.#table.write(stale.map(([key]) => ({ delete: key })))
    }
  }

  aside(file: string): Aside | undefined {
    const value = this.#table.get(this.#keys.aside(file))
    return value && asideRows.decode(value)
  }

  /** Read-only directories that were made writable, with their real modes. */
  *unlocked(): Generator<[path: string, mode: number]> {
    for (const value of this.#valuesUnder('unlocked/')) {
      const { path, mode } = unlockedRows.decode(value)
      yield [path, mode]
    }
  }

  /** Evicted paths, with the IDs of their iCloud stubs. */
  *stubs(): Generator<[path: string, inode: FileId]> {
    for (const value of this.#valuesUnder('stub/')) {
      const { path, inode } = stubRows.decode(value)
      yield [path, inode]
    }
  }

  /** The latest ctime that has been seen on the iCloud stub of a file that is not indexed. */
  get latestStubMs(): number {
    const value = this.#table.get(`${this.#prefix}latest-stub`)
    return value ? latestStubRows.decode(value).latestStubMs : 0
  }

  /** When and where received files were last written. Cleared by a full scan once they must have reached the disk. */
  get lastWrite(): LastWrite | undefined {
    const value = this.#table.get(`${this.#prefix}last-write`)
    return value && lastWriteRows.decode(value)
  }

  get directoryTimes(): readonly DirectoryTime[] {
    const value = this.#table.get(`${this.#prefix}times`)
    return value ? directoryTimesRows.decode(value) : []
  }

  /** How far the current rehash has come, and when the last one ended. */
  get rehash(): RehashProgress {
    const value = this.#table.get(`${this.#prefix}rehash`)
    return value ? rehashRows.decode(value) : { after: undefined, doneAtMs: undefined }
  }

  /** Calls back with every change once it is written. A deferred change is not durable yet at that point. */
  onWrite(listener: (change: IndexChange) => void): void {
    this.#listeners.push(listener)
  }

  /** The rename of a directory that has been begun, and is not recorded in the entries yet. */
  get moving(): DirectoryMove | undefined {
    const value = this.#table.get(`${this.#prefix}moving`)
    return value && movingRows.decode(value)
  }

  /** The last recorded identity of the root directory. Undefined if the folder has not been opened. */
  get rootIdentity(): RootIdentity | undefined {
    const value = this.#table.get(`${this.#prefix}opening`)
    return value && rootIdentityRows.decode(value)
  }

  /** The hash of the ignore rules under which the whole disk was last processed; empty if there were none. */
  get rules(): string {
    const value = this.#table.get(`${this.#prefix}rules`)
    return value ? rulesRows.decode(value).rules : ''
  }

  /** True once the records of moved ignored paths have been stored (`RecordStorage.marker` in ignore/records.ts). */
  get hasIgnoreRecords(): boolean {
    return this.#table.get(`${this.#prefix}marks/ignore-records`) !== undefined
  }

  /** The paths that this machine keeps; the whole folder if no selection is stored. */
  get selection(): StoredSelection {
    const value = this.#table.get(`${this.#prefix}selection`)
    return value ? selectionRows.decode(value) : { only: undefined, tracked: undefined, hasUntrackedRows: false }
  }

  /** The shared ignore files as they were last read. Only a lean folder saves them. */
  get ruleFiles(): readonly SavedRuleFile[] {
    const value = this.#table.get(`${this.#prefix}rule-files`)
    return value ? ruleFilesRows.decode(value) : []
  }

  /** The total size of the files while the store may lack copies of them, as in a lean folder; otherwise undefined. */
  get leanBytes(): number | undefined {
    return this.#leanBytes
  }

  async setLean(isLean: boolean): Promise<void> {
    if (isLean === (this.#leanBytes !== undefined)) return
    this.#leanBytes = isLean ? this.all().reduce((sum, entry) => sum + sizeOf(entry), 0) : undefined
    await this.#table.write(this.#leanRow())
  }

  #leanRow(): TableOperation[] {
    if (this.#leanBytes === undefined) return putOrDelete(this.#keys, 'lean', undefined)
    return putOrDelete(this.#keys, 'lean', leanRows.encode({ bytes: Math.max(0, this.#leanBytes) }))
  }

  /** By how much the changes raise the total size of the files. */
  #sizeGrowthOf(changes: readonly IndexChange[]): number {
    const sizes = new Map<string, number>()
    for (const change of changes) {
      if ('entry' in change) sizes.set(change.entry.path, sizeOf(change.entry))
      else if ('forget' in change) sizes.set(change.forget, 0)
    }

    let growth = 0
    for (const [path, size] of sizes) growth += size - sizeOf(this.get(path))
    return growth
  }

  /** By how much the changes raise the counts of `missing`. */
  #queueGrowthOf(changes: readonly IndexChange[]): FileIndex['missing'] {
    // What the earlier ones of these changes leave queued, by path.
    const queuedSoFar = new Map<string, Wanted | undefined>()
    const queuedAt = (path: string) => (queuedSoFar.has(path) ? queuedSoFar.get(path) : this.wanted(path))

    let growth = { files: 0, bytes: 0, others: 0 }
    for (const change of changes) {
      if (!('wanted' in change || 'done' in change)) continue

      const path = 'wanted' in change ? change.wanted.path : change.done
      const before = 'was' in change ? change.was : queuedAt(path)
      const after = 'wanted' in change ? change.wanted : undefined
      growth = countedWith(growth, before, -1)
      growth = countedWith(growth, after, 1)
      queuedSoFar.set(path, after)
    }

    return growth
  }

  /** Applies changes atomically, and durably unless deferred. Calls that change the queue must not overlap. */
  async write(changes: readonly IndexChange[], options?: Deferrable & Shareable): Promise<void> {
    const queueGrowth = this.#queueGrowthOf(changes)
    const operations = changes.flatMap((change) => operationsOf(this.#keys, change))

    // The total size of a lean folder is stored in the same write. So it is raised now, and lowered again on failure.
    const leanGrowth = this.#leanBytes === undefined ? 0 : this.#sizeGrowthOf(changes)
    if (leanGrowth !== 0) {
      this.#leanBytes! += leanGrowth
      operations.push(...this.#leanRow())
    }

    await this.#table.write(operations, options).catch((error: unknown) => {
      if (this.#leanBytes !== undefined) this.#leanBytes -= leanGrowth
      throw error
    })

    // The totals of the queue are only in memory, and change once the write has succeeded.
    const { files, bytes, others } = this.#missing
    this.#missing = {
      files: files + queueGrowth.files,
      bytes: bytes + queueGrowth.bytes,
      others: others + queueGrowth.others,
    }
    for (const change of changes) {
      for (const listener of this.#listeners) listener(change)
    }
  }

  /** Deletes all rows except those of set-aside files. */
  async clear(): Promise<void> {
    for (const start of [...clearedPrefixes, ...clearedKeys]) {
      const from = this.#prefix + start
      const to = start.endsWith('/') ? endOf(from) : keyAfter(from)
      while (true) {
        const page = [...this.#table.range({ from, to, limit: rowsAtOnce })]
        if (page.length === 0) break
        await this.#table.write(page.map(([key]) => ({ delete: key })))
      }
    }

    this.#missing = { files: 0, bytes: 0, others: 0 }
    this.#leanBytes = undefined
  }

  *#valuesUnder(start: string): Generator<Uint8Array> {
    for (const page of this.#pagesUnder(start)) {
      for (const [, value] of page) yield value
    }
  }

  /** Reads in pages, so that no cursor stays open while the caller iterates. */
  *#pagesUnder(start: string, first = this.#prefix + start): Generator<[key: string, value: Uint8Array][]> {
    const to = endOf(this.#prefix + start)
    let from = first
    while (true) {
      const page = [...this.#table.range({ from, to, limit: rowsAtOnce })]
      yield page
      if (page.length < rowsAtOnce) return

      const [lastKey] = page.at(-1)!
      from = keyAfter(lastKey)
    }
  }
}

/** Translates a change into writes to the table. */
function operationsOf(keys: RowKeys, change: IndexChange): TableOperation[] {
  // The entries and the queue.
  if ('entry' in change) return putEntry(keys, change.entry)
  if ('forget' in change) return [{ delete: keys.entry(change.forget) }]
  if ('wanted' in change) return enqueue(keys, change.wanted)
  if ('done' in change) return dequeue(keys, change.done, change.was)

  // Other rows that exist once for each path or file.
  if ('hold' in change) return putOrDelete(keys, `held/${pathKey(change.hold.path)}`, holdRows.encode(change.hold))
  if ('released' in change) return putOrDelete(keys, `held/${pathKey(change.released)}`, undefined)
  if ('follower' in change)
    return putOrDelete(keys, `marks/follower/${hashOf(change.follower.path)}`, followerRows.encode(change.follower))
  if ('followed' in change) return putOrDelete(keys, `marks/follower/${hashOf(change.followed)}`, undefined)
  if ('aside' in change) return [{ put: keys.aside(change.aside.file), value: asideRows.encode(change.aside) }]
  if ('dropped' in change) return [{ delete: keys.aside(change.dropped) }]
  if ('unlocked' in change) {
    const { unlocked: path, mode } = change
    const value = mode === undefined ? undefined : unlockedRows.encode({ path, mode })
    return putOrDelete(keys, `unlocked/${hashOf(path)}`, value)
  }
  if ('replaced' in change) {
    const { replaced: path, isPending } = change
    return putOrDelete(keys, `marks/replaced/${hashOf(path)}`, isPending ? replacedRows.encode({ path }) : undefined)
  }
  if ('evicted' in change) {
    const { evicted: path, inode } = change
    const value = inode === undefined ? undefined : stubRows.encode({ path, inode })
    return putOrDelete(keys, `stub/${hashOf(path)}`, value)
  }

  // Rows that exist once for the whole folder.
  if ('rootIdentity' in change)
    return [{ put: keys.at('opening'), value: rootIdentityRows.encode(change.rootIdentity) }]
  if ('rules' in change) return [{ put: keys.at('rules'), value: rulesRows.encode(change) }]
  if ('hasIgnoreRecords' in change) return putOrDelete(keys, 'marks/ignore-records', Uint8Array.of(1))
  if ('selection' in change) return putOrDelete(keys, 'selection', selectionRows.encode(change.selection))
  if ('ruleFiles' in change) return putOrDelete(keys, 'rule-files', ruleFilesRows.encode(change.ruleFiles))
  if ('rehash' in change) return putOrDelete(keys, 'rehash', rehashRows.encode(change.rehash))
  if ('directoryTimes' in change) return putOrDelete(keys, 'times', directoryTimesRows.encode(change.directoryTimes))
  if ('moving' in change) return putOrDelete(keys, 'moving', change.moving && movingRows.encode(change.moving))
  if ('lastWrite' in change)
    return putOrDelete(keys, 'last-write', change.lastWrite && lastWriteRows.encode(change.lastWrite))

  // The only kind that is left is `latestStubMs`.
  return putOrDelete(keys, 'latest-stub', latestStubRows.encode(change))
}

function putEntry(keys: RowKeys, entry: IndexEntry): TableOperation[] {
  const value = entryRows.encode(entry)
  const operations: TableOperation[] = [{ put: keys.entry(entry.path), value }]

  const key = unstoredKey(entry)
  if (key) operations.push(...putOrDelete(keys, key, value))
  return operations
}

/** A path has either a write or a removal queued, so this also deletes the row of the other kind. */
function enqueue(keys: RowKeys, { path, item, tag }: Wanted): TableOperation[] {
  const oppositeKey = keys.queued(path, item ? 'removal' : 'write')
  const value = wantedRows.encode({ path, item, tag })
  return [{ delete: oppositeKey }, { put: keys.wanted({ path, item }), value }]
}

function dequeue(keys: RowKeys, path: string, queued: Wanted | undefined): TableOperation[] {
  if (queued) return [{ delete: keys.wanted({ path, item: queued.item }) }]
  return [{ delete: keys.queued(path, 'removal') }, { delete: keys.queued(path, 'write') }]
}

/** Deletes the row if `value` is undefined. `key` is given without the folder's prefix. */
function putOrDelete(keys: RowKeys, key: string, value: Uint8Array | undefined): TableOperation[] {
  return [value ? { put: keys.at(key), value } : { delete: keys.at(key) }]
}

/** A key that sorts directly after `key`, since `!` sorts before the characters of the index's hashes and names. */
function keyAfter(key: string): string {
  return `${key}!`
}

function sizeOf(entry: IndexEntry | undefined): number {
  return entry?.item.type === 'file' ? entry.item.sizeBytes : 0
}

/** Adds a queued change to the counts, or subtracts it. */
function countedWith(sum: FileIndex['missing'], wanted: Wanted | undefined, by: 1 | -1) {
  if (!wanted) return sum

  const { item } = wanted
  if (!item || item.type === 'folder') return { ...sum, others: sum.others + by }
  return { ...sum, files: sum.files + by, bytes: sum.bytes + by * item.sizeBytes }
}

/** Identifies a version by its tag and its mode. The mode is added because equal content has one tag in any mode. */
export function versionOf({ tag, item }: Pick<Wanted, 'tag' | 'item'>): string | undefined {
  return tag && item && item.type !== 'link' ? `${tag} ${item.mode}` : tag
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** The index that a folder had on this machine when it was closed. */
export function closedIndex(table: Table, folderId: string): FileIndex {
  return new FileIndex(table, `closed.${folderId}`)
}

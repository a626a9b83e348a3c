// What a disk remembers of its folder, durably: what lay at each path when it was looked at or written, what is still to be done
// there, and which files were moved out of the way. Rows are found by their folder, so that one look gives all that should be in it,
// and nothing is kept in memory.
import type { CID } from 'multiformats/cid'
import type { Deferrable, Table, TableOperation } from '../../../core/ports.ts'
import type { Wanted } from '../../types.ts'
import { endOf, hashOf } from './keys.ts'
import {
  type Aside,
  asideRows,
  type DirectoryMove,
  type DirectoryTime,
  directoryTimesRows,
  type Hold,
  holdRows,
  type Known,
  knownRows,
  type LastWrite,
  lastWriteRows,
  leanRows,
  movingRows,
  type Opening,
  openingRows,
  type RehashProgress,
  rehashRows,
  ruleFilesRows,
  rulesRows,
  type SavedRuleFile,
  type StoredSelection,
  selectionRows,
  unlockedRows,
  wantedRows,
} from './rows.ts'

export type { Aside, Known }

export class Memory {
  readonly #listeners: ((change: Change) => void)[] = []
  readonly #table: Table
  readonly #prefix: string
  #missing = { files: 0, bytes: 0, others: 0 }
  #leanBytes: number | undefined

  constructor(table: Table, id: string) {
    this.#table = table
    this.#prefix = `disk/${id}/`
    const lean = table.get(`${this.#prefix}lean`)
    this.#leanBytes = lean && leanRows.decode(lean).bytes
    for (const wanted of this.allWanted()) this.#missing = withOne(this.#missing, wanted, 1)
  }

  /** An earlier program had what is still to be done under other keys. Before anything is done. */
  async migrate(): Promise<void> {
    for (const some of this.#rowsBelow('wanted/')) {
      const moves = some.flatMap(([key, value]) => {
        const put = this.#wantedKey(wantedRows.decode(value))
        return put === key ? [] : [{ delete: key }, { put, value }]
      })
      if (moves.length > 0) await this.#table.write(moves)
    }
  }

  /** Files that are still to come, and their bytes. `others`: deletions and directories. */
  get missing(): { readonly files: number; readonly bytes: number; readonly others: number } {
    return this.#missing
  }

  get(path: string): Known | undefined {
    const value = this.#table.get(this.#knownKey(path))
    return value && knownRows.decode(value)
  }

  /** What lay in a folder. Safe while that changes. */
  *in(folder: string): Generator<Known> {
    for (const value of this.#below(`known/${hashOf(folder)}/`)) yield knownRows.decode(value)
  }

  /** In a fixed order, optionally from behind a path. Safe while that changes. */
  *all(after?: string): Generator<Known> {
    for (const some of this.#rowsBelow('known/', after && `${this.#knownKey(after)}!`))
      for (const [, value] of some) yield knownRows.decode(value)
  }

  /** Paths at which something lay, or to which something is to come. Some may come twice. Safe while that changes. */
  *paths(): Generator<string> {
    for (const { path } of this.allWanted()) yield path
    for (const { path } of this.all()) yield path
  }

  /** False if nothing is still to be done. */
  get hasWanted(): boolean {
    return !this.allWanted().next().done
  }

  wanted(path: string): Wanted | undefined {
    // Nearly all that is on the list is still to come.
    const value =
      this.#table.get(this.#wantedKey({ path, item: 'some' })) ??
      this.#table.get(this.#wantedKey({ path, item: undefined }))
    return value && wantedRows.decode(value)
  }

  /** All that is still to be done: first what goes, the deepest first, then what comes, folders first. Safe while that changes. */
  *allWanted(): Generator<Wanted> {
    yield* this.allGoing()
    yield* this.allComing()
  }

  *allGoing(): Generator<Wanted> {
    for (const value of this.#below('wanted/0/')) yield wantedRows.decode(value)
  }

  *allComing(): Generator<Wanted> {
    for (const value of this.#below('wanted/1/')) yield wantedRows.decode(value)
  }

  hold(path: string): Hold | undefined {
    const value = this.#table.get(`${this.#prefix}held/${placeOf(path)}`)
    return value && holdRows.decode(value)
  }

  *holds(): Generator<Hold> {
    for (const value of this.#below('held/')) yield holdRows.decode(value)
  }

  *asides(): Generator<Aside> {
    for (const value of this.#below('aside/')) yield asideRows.decode(value)
  }

  /** Files of this content, present or lately gone, with a mode or date that the disk does not show and nobody would guess. */
  *unstored(content: CID): Generator<Known> {
    for (const value of this.#below(`unstored/${hashOf(`${content}`)}/`).take(rowsAtOnce)) yield knownRows.decode(value)
  }

  /** Drops those that are gone. */
  async sweepUnstored(): Promise<void> {
    for (const some of this.#rowsBelow('unstored/')) {
      const stale = some.filter(
        ([key, value]) => key !== this.#prefix + unstoredKey(this.get(knownRows.decode(value).path)),
      )
      if (stale.length > 0) await this.#table.write(stale.map(([key]) => ({ delete: key })))
    }
  }

  aside(file: string): Aside | undefined {
    const value = this.#table.get(this.#asideKey(file))
    return value && asideRows.decode(value)
  }

  /** Read-only directories that were made writable, with their real modes. */
  *unlocked(): Generator<[path: string, mode: number]> {
    for (const { path, mode } of this.#below('unlocked/').map((value) => unlockedRows.decode(value))) yield [path, mode]
  }

  /** When files were last written here, as long as the disk may still be holding them in a cache. */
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

  /** Calls back with every change once it is durable. */
  onWrite(listener: (change: Change) => void): void {
    this.#listeners.push(listener)
  }

  get moving(): DirectoryMove | undefined {
    const value = this.#table.get(`${this.#prefix}moving`)
    return value && movingRows.decode(value)
  }

  get opening(): Opening | undefined {
    const value = this.#table.get(`${this.#prefix}opening`)
    return value && openingRows.decode(value)
  }

  /** The rules by which things were left out when the disk was gone through last; empty: none. */
  get rules(): string {
    const value = this.#table.get(`${this.#prefix}rules`)
    return value ? rulesRows.decode(value).rules : ''
  }

  /** Without a row the disk has the whole folder. */
  get selection(): StoredSelection {
    const value = this.#table.get(`${this.#prefix}selection`)
    return value ? selectionRows.decode(value) : { only: undefined, tracked: undefined, hasUntrackedRows: false }
  }

  /** The shared ignore files as they were last read. Only a lean disk saves them. */
  get ruleFiles(): readonly SavedRuleFile[] {
    const value = this.#table.get(`${this.#prefix}rule-files`)
    return value ? ruleFilesRows.decode(value) : []
  }

  /** The total size of the files; undefined unless the store may have no copies of them. */
  get leanBytes(): number | undefined {
    return this.#leanBytes
  }

  async setLean(isLean: boolean): Promise<void> {
    if (isLean === (this.#leanBytes !== undefined)) return
    this.#leanBytes = isLean ? this.all().reduce((sum, known) => sum + sizeOf(known), 0) : undefined
    await this.#table.write(this.#leanRow())
  }

  #leanRow(): TableOperation[] {
    return this.#set(
      'lean',
      this.#leanBytes === undefined ? undefined : leanRows.encode({ bytes: Math.max(0, this.#leanBytes) }),
    )
  }

  /** By how much the changes raise the total size of the files. */
  #growthOf(changes: readonly Change[]): number {
    const sizes = new Map<string, number>()
    for (const change of changes)
      if ('known' in change) sizes.set(change.known.path, sizeOf(change.known))
      else if ('forget' in change) sizes.set(change.forget, 0)
    return sizes.entries().reduce((sum, [path, size]) => sum + size - sizeOf(this.get(path)), 0)
  }

  /** All or nothing; durable when it resolves. What is wanted is changed by one at a time. */
  async write(changes: readonly Change[], options?: Deferrable): Promise<void> {
    const latest = new Map<string, Wanted | undefined>()
    let more = { files: 0, bytes: 0, others: 0 }
    for (const change of changes) {
      if (!('wanted' in change || 'done' in change)) continue
      const [path, now] = 'wanted' in change ? [change.wanted.path, change.wanted] : [change.done, undefined]
      const before = 'was' in change ? change.was : latest.has(path) ? latest.get(path) : this.wanted(path)
      more = withOne(more, before, -1)
      more = withOne(more, now, 1)
      latest.set(path, now)
    }
    const operations = changes.flatMap((change) => this.#operations(change))
    const growth = this.#leanBytes === undefined ? 0 : this.#growthOf(changes)
    if (growth !== 0) this.#leanBytes! += growth
    await this.#table
      .write(growth === 0 ? operations : [...operations, ...this.#leanRow()], options)
      .catch((error: unknown) => {
        if (this.#leanBytes !== undefined) this.#leanBytes -= growth
        throw error
      })
    const { files, bytes, others } = this.#missing
    this.#missing = { files: files + more.files, bytes: bytes + more.bytes, others: others + more.others }
    for (const change of changes) for (const listener of this.#listeners) listener(change)
  }

  /** Forgets everything but the files that were moved out of the way. */
  async clear(): Promise<void> {
    const singles = ['last-write', 'rehash', 'opening', 'rules', 'rule-files', 'selection', 'lean', 'times', 'moving']
    for (const start of ['known/', 'wanted/', 'held/', 'unstored/', 'unlocked/', ...singles])
      for (;;) {
        const from = this.#prefix + start
        const to = start.endsWith('/') ? endOf(from) : `${from}!`
        const some = [...this.#table.range({ from, to, limit: rowsAtOnce })]
        if (some.length === 0) break
        await this.#table.write(some.map(([key]) => ({ delete: key })))
      }
    this.#missing = { files: 0, bytes: 0, others: 0 }
    this.#leanBytes = undefined
  }

  #operations(change: Change): TableOperation[] {
    if ('known' in change) {
      const { known } = change
      const [value, key] = [knownRows.encode(known), unstoredKey(known)]
      return [{ put: this.#knownKey(known.path), value }, ...(key ? this.#set(key, value) : [])]
    }
    if ('forget' in change) return [{ delete: this.#knownKey(change.forget) }]
    if ('wanted' in change) {
      const { path, item, tag } = change.wanted
      const put = { put: this.#wantedKey(change.wanted), value: wantedRows.encode({ path, item, tag }) }
      return [{ delete: this.#wantedKey({ path, item: item ? undefined : 'some' }) }, put]
    }
    if ('hold' in change) return this.#set(`held/${placeOf(change.hold.path)}`, holdRows.encode(change.hold))
    if ('released' in change) return this.#set(`held/${placeOf(change.released)}`, undefined)
    if ('aside' in change) return [{ put: this.#asideKey(change.aside.file), value: asideRows.encode(change.aside) }]
    if ('opening' in change) return [{ put: `${this.#prefix}opening`, value: openingRows.encode(change.opening) }]
    if ('rules' in change) return [{ put: `${this.#prefix}rules`, value: rulesRows.encode(change) }]
    if ('selection' in change) return this.#set('selection', selectionRows.encode(change.selection))
    if ('ruleFiles' in change) return this.#set('rule-files', ruleFilesRows.encode(change.ruleFiles))
    if ('rehash' in change) return this.#set('rehash', rehashRows.encode(change.rehash))
    if ('directoryTimes' in change) return this.#set('times', directoryTimesRows.encode(change.directoryTimes))
    if ('moving' in change) return this.#set('moving', change.moving && movingRows.encode(change.moving))
    if ('lastWrite' in change)
      return this.#set('last-write', change.lastWrite && lastWriteRows.encode(change.lastWrite))
    if ('unlocked' in change) {
      const { unlocked: path, mode } = change
      return this.#set(`unlocked/${hashOf(path)}`, mode === undefined ? undefined : unlockedRows.encode({ path, mode }))
    }
    if ('dropped' in change) return [{ delete: this.#asideKey(change.dropped) }]
    const items = change.was ? [change.was.item] : [undefined, 'some']
    return items.map((item) => ({ delete: this.#wantedKey({ path: change.done, item }) }))
  }

  #set(key: string, value: Uint8Array | undefined): TableOperation[] {
    return [value ? { put: this.#prefix + key, value } : { delete: this.#prefix + key }]
  }

  *#below(start: string): Generator<Uint8Array> {
    for (const some of this.#rowsBelow(start)) for (const [, value] of some) yield value
  }

  /** In parts, so that the table is free while somebody goes through them. */
  *#rowsBelow(start: string, first = this.#prefix + start): Generator<[key: string, value: Uint8Array][]> {
    const to = endOf(this.#prefix + start)
    for (let from = first; ; ) {
      const some = [...this.#table.range({ from, to, limit: rowsAtOnce })]
      yield some
      if (some.length < rowsAtOnce) return
      // The next key after the last one.
      from = `${some.at(-1)![0]}!`
    }
  }

  #knownKey(path: string): string {
    return `${this.#prefix}known/${placeOf(path)}`
  }

  /** Those of one folder come together: it is then looked at and synced once, and few pages of the table change at a time. */
  #wantedKey({ path, item }: { path: string; item: unknown }): string {
    let depth = 1
    for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) depth++
    const order = item ? `1/${1_000 + depth}` : `0/${9_999 - depth}`
    return `${this.#prefix}wanted/${order}/${placeOf(path)}`
  }

  #asideKey(file: string): string {
    return `${this.#prefix}aside/${file}`
  }
}

function unstoredKey(known: Known | undefined): string | undefined {
  if (known?.item.type !== 'file') return undefined
  const { path, item, seen, losses } = known
  const isUnstored = (item.mode !== seen.mode && item.mode !== 0o644) || losses?.includes('date')
  return isUnstored ? `unstored/${hashOf(`${item.cid}`)}/${hashOf(path)}` : undefined
}

function sizeOf(known: Known | undefined): number {
  return known?.item.type === 'file' ? known.item.sizeBytes : 0
}

function withOne(sum: Memory['missing'], wanted: Wanted | undefined, by: 1 | -1) {
  const { item } = wanted ?? {}
  if (!item || item.type === 'folder') return wanted ? { ...sum, others: sum.others + by } : sum
  return { ...sum, files: sum.files + by, bytes: sum.bytes + by * item.sizeBytes }
}

export type Change =
  | { known: Known }
  /** Nothing of the folder is at this path. */
  | { forget: string }
  | { wanted: Wanted }
  /** Nothing is to be done at this path; `was` is what was, where that is known. */
  | { done: string; was?: Wanted }
  | { hold: Hold }
  | { released: string }
  | { aside: Aside }
  | { dropped: string }
  | { opening: Opening }
  | { moving: DirectoryMove | undefined }
  | { rules: string }
  | { ruleFiles: readonly SavedRuleFile[] }
  | { selection: StoredSelection }
  | { rehash: Memory['rehash'] }
  | { lastWrite: Memory['lastWrite'] }
  | { directoryTimes: readonly DirectoryTime[] }
  | { unlocked: string; mode: number | undefined }

/** A local file with the content of a shared one gets its tag, whatever mode this disk shows for it. */
export function versionOf({ tag, item }: Pick<Wanted, 'tag' | 'item'>): string | undefined {
  return tag && item && item.type !== 'link' ? `${tag} ${item.mode}` : tag
}

const rowsAtOnce = 500

export function folderOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

function placeOf(path: string): string {
  return `${hashOf(folderOf(path))}/${hashOf(nameOf(path))}`
}

// SQLite journals that are entries of the folder, because they were uploaded or shared by release 0.1. No disk has them, so a change on
// a disk must not delete them: they follow a renamed database, and keep a copy of a database that is overwritten.
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { nameBeside, timeInName } from '../../map/conflict-names.ts'
import type { Edit, Item } from '../../types.ts'
import type { Databases } from './databases.ts'
import { isSameContent } from '../decide.ts'
import { folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Read } from '../scan/read-items.ts'
import { hasDatabaseSize, journalPaths } from './journals.ts'
import { walHeaderBytes } from './wal.ts'
import type { Seen } from '../fs/user-files.ts'

interface StoredJournalsDeps {
  memory: Memory
  databases: Databases
  clock: Clock
}

/** A database that has left its path. */
interface Departure {
  path: string
  journals: Known[]
}

export class StoredJournals {
  readonly #deps: StoredJournalsDeps
  /** The two ends of a rename may be noticed in either order. Both are keyed by `identityOf`; null if that is not unique. */
  readonly #departed = new Lru<string, Departure | null>(diskLimits.databaseMovesKept)
  readonly #arrived = new Lru<string, string>(diskLimits.databaseMovesKept)

  /** By path, the content of a database that has gone and left its journals in the folder. */
  readonly #vacated = new Lru<string, Item>(diskLimits.databaseMovesKept)

  constructor(deps: StoredJournalsDeps) {
    this.#deps = deps
  }

  /** The edits that belong in the same change as these. The disk must forget their paths, so that it receives the results. */
  async editsFor(edited: readonly Read[]): Promise<Edit[]> {
    const edits: Edit[] = []
    const identities = new Set<string>()
    for (const { looked, item } of edited) {
      const { path, known, now } = looked
      const isDatabase = now !== undefined && isDatabaseLike(item)
      if (known && item && isSameContent(known.item, item)) continue
      if (isDatabase) {
        identities.add(identityOf(item, now))
        this.#arrived.set(identityOf(item, now), path)
      }
      const earlier = !known && item && this.#vacated.get(path)
      if (earlier && !isSameContent(earlier, item)) edits.push(...(await this.#displaced(path, undefined)))
      if (!known || !isDatabaseLike(known.item)) continue
      const journals = this.#journalsOf(path)
      if (journals.length === 0) continue
      if (item) edits.push(...(await this.#displaced(path, known.item)))
      else {
        const identity = identityOf(known.item, known.seen)
        const other = this.#departed.get(identity)
        identities.add(identity)
        this.#vacated.set(path, known.item)
        this.#departed.set(identity, other === undefined || other?.path === path ? { path, journals } : null)
      }
    }
    const arriving = new Set(edited.flatMap(({ looked, item }) => (item ? [looked.path] : [])))
    for (const identity of identities) {
      const [from, to] = [this.#departed.get(identity), this.#arrived.get(identity)]
      if (!from || to === undefined || to === from.path || !(arriving.has(to) || this.#deps.memory.get(to))) continue
      edits.push(...(await this.#renamed(from, to)))
      this.#departed.delete(identity)
    }
    return edits
  }

  #journalsOf(database: string): Known[] {
    return journalPaths(database)
      .flatMap((path) => this.#deps.memory.get(path) ?? [])
      .filter(({ tag, item }) => tag !== undefined && item.type === 'file')
  }

  async #renamed(from: Departure, to: string): Promise<Edit[]> {
    const { memory, databases } = this.#deps
    const edits: Edit[] = []
    for (const journal of from.journals) {
      const path = to + journal.path.slice(from.path.length)
      if (memory.get(path)) continue
      if (isPassedOver(journal)) {
        if (memory.get(journal.path)?.tag === journal.tag) edits.push(...moved(journal, path))
      }
      // It was written as an ordinary file before its database arrived. The scan reports only its deletion.
      else if (!hasPages(journal) && (await databases.isJournal(path))) edits.push(moved(journal, path)[1])
    }
    return edits
  }

  /** SQLite would apply the old pages to the new content, so they cannot stay beside it. `item`: the content that they belong to. */
  async #displaced(path: string, item: Item | undefined): Promise<Edit[]> {
    const { databases, clock } = this.#deps
    const name = nameBeside(nameOf(path), `with its journal, ${timeInName(clock.nowMs())}`)
    const copy = pathIn(folderOf(path), name)
    const edits: Edit[] = []
    for (const journal of this.#journalsOf(path).filter(hasPages)) {
      if (isPassedOver(journal)) edits.push(...moved(journal, copy + journal.path.slice(path.length)))
      // This disk has the file, so its commits are in the new content.
      else if (await databases.isJournal(journal.path))
        edits.push({ path: journal.path, before: journal.tag, now: undefined })
    }
    return item && edits.some(({ now }) => now) ? [{ path: copy, before: undefined, now: item }, ...edits] : edits
  }
}

function moved({ path, tag, item }: Known, to: string): [Edit, Edit] {
  return [
    { path, before: tag, now: undefined },
    { path: to, before: undefined, now: item, from: { path, tag: tag! } },
  ]
}

type FileItem = Extract<Item, { type: 'file' }>

function isDatabaseLike(item: Item | undefined): item is FileItem {
  return item?.type === 'file' && hasDatabaseSize(item)
}

/** Content alone does not identify a database: those that have everything in their logs are often equal. */
function identityOf({ cid }: FileItem, { mark }: Seen): string {
  return `${cid} ${mark}`
}

function isPassedOver({ losses }: Known): boolean {
  return losses?.includes('journal') ?? false
}

function hasPages({ path, item }: Known): boolean {
  return !path.endsWith('-shm') && item.type === 'file' && item.sizeBytes > walHeaderBytes
}

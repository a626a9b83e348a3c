// The two layers beneath a mount's unshared changes. Local files, which stay on this machine, are on top. Below them
// are the folder's entries, except those that were deleted only on this machine.
import { databaseOf, hasDatabaseSize } from '../../folders/disk/sqlite/journals.ts'
import type { EntryCache } from './entry-cache.ts'
import type { Extent } from './extents.ts'
import type { LocalFiles } from './local-files.ts'
import { childOf } from './paths.ts'
import type { Entry } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'
import type { StagedFiles } from './staging.ts'

interface LayersDeps {
  entries: EntryCache
  local: LocalFiles
  removed: RemovedPaths
  staging: StagedFiles
}

export class Layers {
  readonly #deps: LayersDeps

  constructor(deps: LayersDeps) {
    this.#deps = deps
  }

  clear(): void {
    this.#deps.entries.clear()
  }

  /** The entry at a path if that is known without asking the peer. Otherwise undefined, and `lookup` must decide. */
  listed(path: string): Entry | undefined {
    const { entries, local, removed } = this.#deps
    if (databaseOf(path) !== undefined || removed.has(path)) return undefined

    const shared = entries.listed(path)
    return shared && visibleOf(local.entryAt(path), shared)
  }

  async lookup(path: string): Promise<Entry | undefined> {
    const { entries, local, removed } = this.#deps
    const shared = await entries.lookup(path)

    const database = databaseOf(path)
    const isForeign = shared && database !== undefined && isForeignJournal(shared, await entries.lookup(database))
    const isHidden = isForeign || removed.has(path)
    return visibleOf(local.entryAt(path), isHidden ? undefined : shared)
  }

  async list(path: string): Promise<Map<string, Entry>> {
    const { entries, local, removed } = this.#deps
    const listing = new Map(await entries.list(path))
    for (const [name, entry] of listing) {
      const database = listing.get(databaseOf(name) ?? '')
      if (removed.has(childOf(path, name)) || isForeignJournal(entry, database)) listing.delete(name)
    }

    for (const name of local.namesIn(path)) {
      const entry = visibleOf(local.entryAt(childOf(path, name)), listing.get(name))
      if (entry) listing.set(name, entry)
    }

    return listing
  }

  /** Returns extents for the current bytes of a local file. They stay valid if the file is replaced later. */
  extentsOf(path: string, sizeBytes: number): Extent[] {
    const { local, staging } = this.#deps
    return sizeBytes === 0 ? [] : [[0, sizeBytes, staging.adopt(local.diskPathOf(path))]]
  }
}

/**
 * Chooses the visible entry: the local one, unless the shared one is read-only or both are directories. A local entry
 * has no tag, so changing it never affects the shared entry that it hides.
 */
function visibleOf(local: Entry | undefined, shared: Entry | undefined): Entry | undefined {
  if (!local || shared?.isFrozen) return shared

  const areDirectories = local.type === 'folder' && shared?.type === 'folder'
  return areDirectories ? shared : local
}

/**
 * True for an SQLite journal that must be hidden: the journal and the database come from different machines, or the
 * database changed later. An upload or an earlier potluck version can put a journal into the folder, and SQLite would
 * apply it to any database beside it. Journals are recognized by name and size, since a lookup must not fetch content.
 */
function isForeignJournal(journal: Entry, database: Entry | undefined): boolean {
  if (journal.type !== 'file' || database?.type !== 'file') return false

  // A journal's size is a multiple of eight bytes, because its headers, frames and pages all are.
  if (journal.stored!.sizeBytes % 8 !== 0) return false
  if (database.stored!.sizeBytes === 0 || !hasDatabaseSize(database.stored!)) return false

  return journal.writer !== database.writer || journal.changedMs < database.changedMs
}

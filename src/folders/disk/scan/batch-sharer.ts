// Turns the user's changes in a batch into edits, and gives them to the folder's shared state.

import type { Edit, EditOptions } from '../../types.ts'
import { suspectEdit } from '../holds/bit-rot.ts'
import { isOwnConflictCopy } from '../holds/existing-files.ts'
import type { IndexChange } from '../index/file-index.ts'
import { editAndIndex, type IndexedEdits } from '../index/indexed-edits.ts'
import { enclosingDirectories } from '../moves/local/detect-replaced.ts'
import { LateMoves } from '../moves/local/late-moves.ts'
import type { Origin } from '../moves/local/renames.ts'
import type { DiskParts } from '../parts.ts'
import { StoredJournals } from '../sqlite/stored-journals.ts'
import type { Stored } from '../storage.ts'
import { type Batch, type BatchEdits, type Classified, entriesAmong, isPartlySelected } from './batch.ts'
import type { Read } from './reading.ts'

export interface SharerHooks {
  /** True while a scan need not look for moves, because it began with nothing indexed except ignore files. */
  isImporting: () => boolean
  /** True if the watcher has queued a deletion of a path that is not in `read`. */
  areMoreMissing: (read: readonly Read[]) => Promise<boolean>
}

export class BatchSharer {
  readonly #deps: DiskParts
  readonly #hooks: SharerHooks
  readonly #journals: StoredJournals
  readonly lateMoves: LateMoves
  /** The number of edits given to the state so far. */
  reported = 0

  constructor(deps: DiskParts, hooks: SharerHooks) {
    this.#deps = deps
    this.#hooks = hooks
    this.#journals = new StoredJournals(deps)
    this.lateMoves = new LateMoves(deps)
  }

  /** The edits for the user's changes that may be shared now, and for the content of the suspect files. */
  async editsOf(batch: Batch, { differing, suspectFiles, changes }: Classified): Promise<BatchEdits> {
    const { root, storage } = this.#deps
    const { renamed, suspects } = batch

    const edited = await this.#sharableNow(differing, batch, changes)
    const edits = [...this.#editsOfPaths(edited, batch), ...(await this.#editsOfHiddenEntries(edited, renamed))]

    // Check the root again before sharing, since paths that seemed deleted may be on a disk that was just unmounted.
    await root.require()
    this.reported += edits.length

    // Record the locations before other machines can request the new content.
    const newContents = [...edited.filter(({ inspected }) => !suspects.has(inspected.path)), ...suspectFiles]
    const locations = newContents.map(({ inspected, item }) => storage.at(inspected.path, item, inspected.diskStat))
    await storage.record([...locations, ...this.#storedOf(changes)])

    const lateMoves = this.#hooks.isImporting() ? [] : this.lateMoves.link(edited, edits)
    return {
      edits: [...edits, ...lateMoves.map(({ edit }) => edit), ...suspectFiles.map(suspectEdit)],
      edited,
      userEditCount: edits.length,
      lateMoves: lateMoves.map(({ entry }) => entry),
    }
  }

  /** Gives edits to the state, and writes their index changes with it. */
  async share(indexedEdits: IndexedEdits, options: Pick<EditOptions, 'signal' | 'unflushed'>): Promise<void> {
    const { index, held, exclusions, spellings } = this.#deps
    const isUnwritten = (stored: string): boolean => {
      const path = spellings.local(stored)
      return !index.get(path) && !held.has(path) && !exclusions.matchesRule(path, true)
    }

    await editAndIndex(this.#deps, indexedEdits, { ...options, isUnwritten })
  }

  /** Returns the differing paths that may be shared now, and adds holds to `changes`. */
  async #sharableNow(
    differing: Read[],
    { read, renamed, recreated }: Batch,
    changes: IndexChange[],
  ): Promise<readonly Read[]> {
    const { rollbackDetector, deletions } = this.#deps

    // Delayed deletions bypass the rollback detector, which already checked them when they were found. So do recreated
    // directories, which replace no content.
    const bypasses = ({ inspected: { path }, item }: Read): boolean =>
      item ? item.type === 'folder' && recreated.has(path) : deletions.delayed.has(path)
    const { bypassing = [], newlyFound = [] } = Object.groupBy(differing, (each) =>
      bypasses(each) ? 'bypassing' : 'newlyFound',
    )

    const edited = [...bypassing, ...(await rollbackDetector.screen(read, newlyFound, changes))]
    return await deletions.screen(edited, renamed, () => this.#hooks.areMoreMissing(read))
  }

  /** One edit for each path, in order, followed by the deletions of the old names of partly selected directories. */
  #editsOfPaths(edited: readonly Read[], { read, renamed, replaced, recreated }: Batch): Edit[] {
    const { index, writer, clock } = this.#deps

    const enclosing = enclosingDirectories(index, read)
    const parentDeletions: Edit[] = []

    const edits = edited.map(({ inspected, item }): Edit => {
      const { path, entry } = inspected
      const origin = renamed.get(path)
      const old = origin?.entry

      // Deleting the old name makes the directory's unselected contents, which this disk lacks, move too.
      if (old && isPartlySelected(this.#deps, { path: old.path, entry: old }) && origin.isVacated)
        parentDeletions.push({ path: old.path, before: old.tag, now: undefined })

      const replacesPartlySelected = item?.type !== 'folder' && isPartlySelected(this.#deps, inspected)
      const isConflictCopy = !old && isOwnConflictCopy(inspected, writer)

      return {
        path,
        before: replacesPartlySelected ? undefined : entry?.tag,
        now: item,
        copyOfMs: isConflictCopy ? Math.max(0, Math.round(clock.nowMs())) : undefined,
        from: old && { path: old.path, tag: old.tag! },
        within: entry ? undefined : enclosing(path),
        isDistinct: replaced.has(path),
        isRecreated: recreated.has(path),
      }
    })

    return [...edits, ...parentDeletions]
  }

  /**
   * Edits of entries that exist on no disk: stored SQLite journals, and the markers that S3 clients create for
   * directories. The marker of a renamed directory follows it, and so is not deleted.
   */
  async #editsOfHiddenEntries(edited: readonly Read[], renamed: ReadonlyMap<string, Origin>): Promise<Edit[]> {
    const moved = new Set(this.#deps.mode === 'both' ? renamed.values().map(({ entry }) => entry.path) : [])

    const gone: string[] = []
    for (const { inspected, item } of edited) {
      const isDirectoryGone = inspected.entry?.item.type === 'folder' && item?.type !== 'folder'
      if (isDirectoryGone && !isPartlySelected(this.#deps, inspected) && !moved.has(inspected.path))
        gone.push(inspected.path)
    }

    const markers = gone.length > 0 ? await this.#deps.shared?.markerDeletions(gone) : undefined
    return [...(await this.#journals.editsFor(edited)), ...(markers ?? [])]
  }

  #storedOf(changes: readonly IndexChange[]): Stored[] {
    return entriesAmong(changes).map(({ path, item, stat }) => this.#deps.storage.at(path, item, stat))
  }
}

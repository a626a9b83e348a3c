// Copies the changes of a folder's shared state to the durable queue in the index, from which puller.ts applies them to
// the disk. A `Wanted` is the item that a path should have, or no item for a removal. Its `tag` identifies the version.
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { folderLimits } from '../../limits.ts'
import type { Changes, Wanted } from '../../types.ts'
import { PathSet } from '../holds/path-set.ts'
import { type IndexChange, versionOf } from '../index/file-index.ts'
import type { PullerDeps } from './puller-deps.ts'

export class Enqueuer {
  readonly #deps: PullerDeps
  /** Called for each path whose queued change is added, replaced or removed. */
  readonly #onSuperseded: (path: string) => void

  constructor(deps: PullerDeps, onSuperseded: (path: string) => void) {
    this.#deps = deps
    this.#onSuperseded = onSuperseded
  }

  /** Queues the changes since the last call. After a change of the ignore rules, it compares all paths instead. */
  async enqueue({ signal }: Abortable): Promise<void> {
    const { state, index, exclusions } = this.#deps
    const enters = (directory: string): boolean => exclusions.selected.has(directory)

    // If another machine has renamed a selected path, `followFolder` selects the new path too and returns true. The
    // listing depends on the selection, so it must then be repeated.
    let listed: Changes
    do {
      listed = state.changes({ signal, isAll: exclusions.areNew, enters })
    } while (await this.#deps.selectionMoves.followFolder())

    // `root` identifies the current shared state, and is empty if there is none. `state.done` is the last root queued.
    // `exclusions.settled` records that the whole folder has been processed under the current ignore rules.
    const { root, isAll, wanted: all } = listed
    if (root === '' || (root === state.done && !isAll)) return await exclusions.settled()

    // Check once whether the queue is empty. It usually is, and then no lookup is needed for each path.
    const hasWanted = index.hasWanted
    const incoming = isAll ? withRemovals(this.#deps, all, { signal }) : all
    let changes: IndexChange[] = []
    for await (const wanted of incoming) {
      const queued = hasWanted ? index.wanted(wanted.path) : undefined
      const isQueueChanged = this.#collectIndexChanges(wanted, queued, changes)
      if (!isQueueChanged) continue

      this.#onSuperseded(wanted.path)
      if (changes.length >= folderLimits.editsAtOnce) {
        await index.write(changes)
        changes = []
      }
    }

    if (changes.length > 0) {
      // If all changes replace files, the write need not be durable yet. Before an old file is set aside, the placer
      // writes to the index durably, which commits these changes too.
      const isDeferred = changes.every((change) => this.#replacesContent(change))
      await index.write(changes, { isDeferred })
    }
    await state.written(root)
    await exclusions.settled()
  }

  /**
   * Appends to `changes` what one remote change requires of the index: `{ wanted }` queues it, and `{ done }` removes
   * the path's `queued` change. Returns true if it has appended one of these two.
   */
  #collectIndexChanges(wanted: Wanted, queued: Wanted | undefined, changes: IndexChange[]): boolean {
    const { index, exclusions } = this.#deps
    const { path, item, tag } = wanted
    const isSelected = exclusions.selected.has(path)

    // The removal of a deselected file stays queued.
    const isRemovalQueued = queued !== undefined && !queued.item
    if (isRemovalQueued && !isSelected && index.get(path)) return false

    const isExcluded = !isSelected || exclusions.matchesRule(path, item?.type === 'folder')
    if (!isExcluded) {
      const entry = index.get(path)
      const isUpToDate = item ? entry?.tag === tag : !entry
      if (!isUpToDate) {
        changes.push({ wanted })
        return true
      }

      // Index the shared mode, so that a later edit does not spread the mode that this disk happens to show.
      if (entry && item && versionOf(entry) !== versionOf(wanted)) changes.push({ entry: { ...entry, item } })
    }

    // The path is excluded or up to date, so an earlier change that is still queued is obsolete.
    if (!queued) return false
    changes.push({ done: path })
    return true
  }

  /** True if a change queues new content for an existing file, in a folder that synchronizes in both directions. */
  #replacesContent(change: IndexChange): boolean {
    if (!('wanted' in change)) return false
    const { item } = change.wanted
    const old = this.#deps.index.get(change.wanted.path)?.item
    return this.#deps.mode === 'both' && item?.type === 'file' && old?.type === 'file' && !old.cid.equals(item.cid)
  }
}

/** Yields a full listing, and then a removal for each indexed or queued path that it lacks. */
async function* withRemovals(
  { index, clock }: PullerDeps,
  all: AsyncIterable<Wanted>,
  options: Abortable,
): AsyncGenerator<Wanted> {
  const listed = new PathSet()
  const breaks = new Breaks(clock)
  for await (const wanted of all) {
    yield wanted
    listed.add(wanted.path)
  }
  for (const path of index.paths()) {
    await breaks.due(options)
    if (!listed.has(path)) yield { path, item: undefined, tag: undefined }
  }
}

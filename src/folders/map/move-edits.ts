// Turns moves of entries into ordinary edits: a deletion at the old path, and a write at the new one. `MoveEdits` keeps
// each such pair together. `moveAtOnce` makes all deletions first, for entries that may trade places.
import { folderLimits } from '../limits.ts'
import type { Edit } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import { type Author, editState } from './edits.ts'
import { keyOfDot } from './entries.ts'
import type { Move } from './stranded-additions.ts'
import { tagOf } from './tags.ts'
import type { Entry, State } from './types.ts'

/** Collects the edits that move entries. Only the first move of each path counts. */
export class MoveEdits {
  readonly edits: Edit[] = []
  readonly #movedPaths = new Set<string>()
  readonly #filledTargets = new Set<string>()

  /** `replaced` is the unedited content at the target. Only the first entry that arrives there replaces it. */
  add(path: string, to: string, entries: readonly Entry[], replaced?: Entry): void {
    if (this.#movedPaths.has(path) || to.split('/').length > folderLimits.levelsMax) return
    this.#movedPaths.add(path)

    for (const entry of entries) {
      const tag = tagAt(path, entry)
      const before = replaced && !this.#filledTargets.has(to) ? tagAt(to, replaced) : undefined
      this.#filledTargets.add(to)

      const copyOfMs = entry.isCopy ? entry.atMs : undefined
      this.edits.push({ path, before: tag, now: undefined })
      this.edits.push({ path: to, before, now: entry.item, copyOfMs, from: { path, tag } })
    }
  }
}

/**
 * Makes moves whose destinations are already known. All removals come before all additions, so that entries can trade
 * places. Of several moves of one entry, the first counts.
 */
export async function moveAtOnce(
  deps: DirectoriesDeps,
  state: State,
  moves: readonly Move[],
  mover: () => Author,
): Promise<State> {
  const removals: Edit[] = []
  const additions: Edit[] = []
  const unignored = unignoredIn(deps, state)
  const moved = new Set<string>()
  const filledTargets = new Set<string>()

  for (const { path, to, entries, outdated = [] } of moves) {
    if (to.split('/').length > folderLimits.levelsMax) continue
    for (const entry of await unignored(to, entries)) {
      if (moved.has(keyOfDot(entry.dot))) continue
      moved.add(keyOfDot(entry.dot))

      const tag = tagAt(path, entry)
      const copyOfMs = entry.isCopy ? entry.atMs : undefined
      // Only the first entry that arrives replaces the unedited content at `to`. Later ones conflict with the first.
      const before = outdated.length > 0 && !filledTargets.has(to) ? tagAt(to, ...outdated) : undefined
      if (before) filledTargets.add(to)
      removals.push({ path, before: tag, now: undefined })
      // Write the entry even if the new path has an equal one, which another machine may be moving away.
      additions.push({ path: to, before, now: entry.item, copyOfMs, from: { path, tag }, isDistinct: true })
    }
  }

  if (removals.length === 0) return state
  const edited = await editState(deps, state, [...removals, ...additions], { ...mover(), isMover: true })
  return edited.state
}

/** Returns a filter for the entries that would not be ignored at the path `to`. It reads the rules on first use. */
export function unignoredIn(
  { readRules }: DirectoriesDeps,
  state: State,
): (to: string, entries: readonly Entry[]) => Promise<Entry[]> {
  let ignores: ((path: string, isFolder: boolean) => boolean) | undefined
  return async (to, entries) => {
    ignores ??= await readRules?.(state)
    return entries.filter(({ item }) => !ignores?.(to, item.type === 'folder'))
  }
}

/** The tag by which an edit of `path` names the entries that it replaces or deletes. */
export function tagAt(path: string, ...entries: Entry[]): string {
  return tagOf({ entries, row: path.slice(path.lastIndexOf('/') + 1) })
}

// Lists the changes that take a disk from one state of a folder to another: first removals, deepest first, then
// additions, each directory before its contents. Subtrees that are equal in both states are not read. A change names
// the item that a path should have, and the tag that identifies its version. A removal has neither.
import { folderLimits } from '../limits.ts'
import type { Wanted } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { ShownChange } from './related.ts'
import type { Shown } from './shown.ts'
import { tagOf } from './tags.ts'
import type { Directory } from './types.ts'

/** Yields the changes from `before` to `now`. Throws if a node cannot be read. */
export async function* wantedBetween(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
  enters?: Pair['enters'],
): AsyncGenerator<Wanted> {
  if (before) yield* removals(nodes, { before, now, enters }, '')
  if (now) yield* additions(nodes, { before, now, enters })
}

/** Like `wantedBetween`, for a disk that was edited since it matched `before`. The `edited` paths may hold anything. */
export async function* wantedAfterEdits(
  nodes: Nodes,
  { before, now, enters, edited }: Pair & { edited: Iterable<string> },
): AsyncGenerator<Wanted> {
  // Edited paths that the folder no longer has are removed first, deepest first. The others come last, parents first.
  const stillPresent: Wanted[] = []
  const paths = [...edited].sort().reverse()
  for (let at = 0; at < paths.length; at += folderLimits.smallEditsAtOnce) {
    const batch = paths.slice(at, at + folderLimits.smallEditsAtOnce)
    const shown = await nodes.shownAtAll(now, batch)
    for (const path of batch) {
      const found = shown.get(path)
      const wanted = { path, item: found?.item, tag: found && tagOf(found) }
      if (found) stillPresent.push(wanted)
      else yield wanted
    }
  }

  yield* wantedBetween(nodes, before, now, enters)
  yield* stillPresent.reverse()
}

interface Pair {
  before: Directory | undefined
  now: Directory | undefined
  /** Directories for whose path this returns false are listed without their contents. */
  enters?: ((directory: string) => boolean) | undefined
}

async function* removals(nodes: Nodes, pair: Pair, pathPrefix: string): AsyncGenerator<Wanted> {
  for await (const changes of changedNames(nodes, pair)) {
    for (const [name, before, now] of changes) {
      if (!before) continue

      const path = pathPrefix + name
      // A file that replaces a directory, or the reverse, is yielded as an addition; only the old contents are removed
      // here.
      if (before.below && pair.enters?.(path) !== false)
        yield* removals(nodes, { ...pair, before: before.below, now: now?.below }, `${path}/`)
      if (!now) yield { path, item: undefined, tag: undefined }
    }
  }
}

/** Yields new and changed items. It uses a stack, since nested generators pass each result through every level. */
async function* additions(nodes: Nodes, { enters, ...top }: Pair): AsyncGenerator<Wanted> {
  const stack = [levelOf(nodes, top, '')]

  while (stack.length > 0) {
    const level = stack.at(-1)!
    const change = level.batch.pop()
    if (!change) {
      const next = await level.unread.next()
      if (next.done) stack.pop()
      else level.batch = next.value.toReversed()
      continue
    }

    const [name, before, now] = change
    if (!now) continue

    const path = level.pathPrefix + name
    const tag = tagOf(now)
    const isChanged = !before || tagOf(before) !== tag || isFolder(before) !== isFolder(now)
    if (isChanged) yield { path, item: now.item, tag }

    if (now.below && enters?.(path) !== false)
      stack.push(levelOf(nodes, { before: before?.below, now: now.below }, `${path}/`))
  }
}

/** A directory that `additions` is listing. */
interface Level {
  pathPrefix: string
  unread: AsyncGenerator<ShownChange[]>
  /** The rest of the batch that was read last, in reverse order. */
  batch: ShownChange[]
}

function levelOf(nodes: Nodes, pair: Pair, pathPrefix: string): Level {
  return { pathPrefix, unread: changedNames(nodes, pair), batch: [] }
}

/**
 * The names at which two directories may differ, with both sides' items. Batched, to bound memory for large
 * directories.
 */
function changedNames(nodes: Nodes, { before, now }: Pair): AsyncGenerator<ShownChange[]> {
  return nodes.related.changes(before, now, nodes.differences(before?.names, now?.names))
}

function isFolder({ item }: Shown): boolean {
  return item.type === 'folder'
}

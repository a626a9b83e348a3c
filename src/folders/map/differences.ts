// What a disk has to do to get from one state of a folder to another: first what goes, the deepest first, then what comes, folders
// before what is in them. Where both states are the same nothing is read.
import { limits } from '../../core/limits.ts'
import type { Wanted } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { ShownChange } from './related.ts'
import type { Shown } from './shown.ts'
import { tagOf } from './tags.ts'
import type { Directory } from './types.ts'

/** Throws what the reader of the nodes throws. */
export async function* wantedBetween(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
  enters?: Pair['enters'],
): AsyncGenerator<Wanted> {
  if (before) yield* going(nodes, { before, now, enters }, '')
  if (now) yield* coming(nodes, { before, now, enters })
}

/** The same for a disk that was edited since it had all of `before`: at these paths there may be anything. */
export async function* wantedAfterEdits(
  nodes: Nodes,
  { before, now, enters, edited }: Pair & { edited: Iterable<string> },
): AsyncGenerator<Wanted> {
  const stays: Wanted[] = []
  const paths = [...edited].sort().reverse()
  for (let at = 0; at < paths.length; at += limits.folderSmallEditsAtOnce) {
    const some = paths.slice(at, at + limits.folderSmallEditsAtOnce)
    const shown = await nodes.shownAtAll(now, some)
    for (const path of some) {
      const found = shown.get(path)
      const wanted = { path, item: found?.item, tag: found && tagOf(found) }
      if (found) stays.push(wanted)
      else yield wanted
    }
  }
  yield* wantedBetween(nodes, before, now, enters)
  yield* stays.reverse()
}

interface Pair {
  before: Directory | undefined
  now: Directory | undefined
  /** Directories for whose path this returns false are listed without their contents. */
  enters?: ((directory: string) => boolean) | undefined
}

async function* going(nodes: Nodes, pair: Pair, above: string): AsyncGenerator<Wanted> {
  for await (const some of pairs(nodes, pair))
    for (const [name, before, now] of some) {
      if (!before) continue
      const path = above + name
      // A file that takes the place of a folder, or the other way, comes in its place.
      if (before.below && pair.enters?.(path) !== false)
        yield* going(nodes, { ...pair, before: before.below, now: now?.below }, `${path}/`)
      if (!now) yield { path, item: undefined, tag: undefined }
    }
}

/** With a stack: through nested generators, each result would pass every level above it. */
async function* coming(nodes: Nodes, { enters, ...top }: Pair): AsyncGenerator<Wanted> {
  const levelOf = (pair: Pair, above: string) => ({ above, rest: pairs(nodes, pair), some: [] as ShownChange[] })
  const stack = [levelOf(top, '')]
  for (let level = stack.at(-1); level; level = stack.at(-1)) {
    const change = level.some.pop()
    if (!change) {
      const next = await level.rest.next()
      if (next.done) stack.pop()
      else level.some = next.value.toReversed()
      continue
    }
    const [name, before, now] = change
    if (!now) continue
    const path = level.above + name
    const tag = tagOf(now)
    if (!before || tagOf(before) !== tag || isFolder(before) !== isFolder(now)) yield { path, item: now.item, tag }
    if (now.below && enters?.(path) !== false)
      stack.push(levelOf({ before: before?.below, now: now.below }, `${path}/`))
  }
}

/** What is shown under names at which the two may differ, some at a time: all of a large directory take very much memory. */
function pairs(nodes: Nodes, { before, now }: Pair): AsyncGenerator<ShownChange[]> {
  return nodes.related.changes(before, now, nodes.differences(before?.names, now?.names))
}

function isFolder({ item }: Shown): boolean {
  return item.type === 'folder'
}

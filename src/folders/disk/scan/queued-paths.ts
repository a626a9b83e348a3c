// Looks for the old paths of moves in the watcher's queue. If `a` is renamed to `b` during a scan, the scan may find
// only `b`. The watcher has then queued `a`, and the scan needs both paths to recognize the rename.

import { statsAtOnce } from '../fs/inspector.ts'
import type { DiskParts } from '../parts.ts'
import type { Read } from './reading.ts'
import { Walk } from './walk.ts'

type QueueDeps = DiskParts & { queued: () => ReadonlySet<string> }

/** Yields the walked paths, then the watcher's queue if it may have the old path of a move made during the walk. */
export async function* withOldPaths(deps: QueueDeps, walked: AsyncIterable<string>): AsyncGenerator<string> {
  const { files, index, queued } = deps

  let hasNew = false
  for await (const path of walked) {
    hasNew ||= !index.get(path)
    yield path
  }

  if (hasNew && (await isQueuedMissing(deps))) yield* new Walk(deps, await files.mountPoints()).at([...queued()])
}

/** True if one of the first paths in the watcher's queue is indexed but missing. Skips those in `alreadyRead`. */
export async function isQueuedMissing(deps: QueueDeps, alreadyRead: readonly Read[] = []): Promise<boolean> {
  const { files, index, root, queued } = deps
  const knownPaths = new Set(alreadyRead.map(({ inspected }) => inspected.path))
  const others = queued().difference(knownPaths)
  const indexed = others
    .values()
    .take(statsAtOnce)
    .filter((path) => index.get(path))

  const places = Array.from(indexed, (path) => root.at(path))
  return places.length > 0 && (await files.statAll(places)).includes(undefined)
}

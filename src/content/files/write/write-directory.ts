// A full `get` of a directory: writes all of it and records its files. With `delete`, it also removes the obsolete
// files of earlier runs.
import { keepFirstError } from '../../../base/failures.ts'
import type { Tree } from '../read/diff.ts'
import { requireNoClash } from './clashes.ts'
import { type Cleared, clearEarlier, clearEntry } from './earlier.ts'
import { FolderModes } from './folder-modes.ts'
import { Mirror, type MirrorDeps } from './mirror.ts'
import { IncompleteError } from './missing.ts'
import { PlacedFiles } from './placed.ts'
import { type WriteDeps, type WriteOptions, type Written, writeTo } from './write.ts'

/** Throws as `writeTo` does. */
export async function writeDirectory(
  deps: MirrorDeps & Omit<WriteDeps, 'reader'>,
  { reader, root }: Tree,
  path: string,
  options: WriteOptions & { delete?: boolean | undefined; exclusive?: boolean | undefined },
): Promise<Written & Cleared> {
  const { delete: remove = false, signal } = options
  const mirror = await Mirror.at(deps, path)

  // A run that is resumed would read all of its files twice.
  const isResumed = mirror.last?.root.equals(root) === true && !mirror.last.isDone
  const skipsContent = options.overwrite || remove || (isResumed && !options.exclusive)
  await requireNoClash({ reader, root }, path, { ...options, overwrite: skipsContent })

  await mirror.recordRun({ root, since: undefined, isDone: false })

  await using modes = new FolderModes(mirror)
  const placed = new PlacedFiles()
  const clearing = { placed, modes, remove, signal }
  const clear = async (skipped = new Set<string>()): Promise<Cleared> =>
    await clearEarlier({ reader, mirror }, await reader.get(root, { signal }), { ...clearing, skipped })

  let obstaclesRemoved = 0
  const removeObstacle = async (obstacle: string): Promise<void> => {
    const { removed } = await clearEntry({ reader, mirror }, obstacle, clearing)
    obstaclesRemoved += removed
  }

  const writing = { ...options, mirror, placed, modes, removeObstacle: remove ? removeObstacle : undefined }
  const written = await writeTo({ ...deps, reader }, root, path, writing).catch(async (error: unknown) => {
    await mirror.saveIntents().catch(keepFirstError)

    // What this disk refuses, or a file of the user's blocks, would otherwise keep withdrawn files there for ever.
    const missing = error instanceof IncompleteError ? error.missing : undefined
    const isOnlyRefused = missing?.withheld === 0 && missing.refused === missing.listed.length
    if (remove && isOnlyRefused) await clear(new Set(missing.listed.map((entry) => entry.path)))
    throw error
  })

  const cleared = await clear()
  await mirror.recordRun({ root, since: undefined, isDone: true }, options)
  return { ...written, ...cleared, removed: cleared.removed + obstaclesRemoved }
}

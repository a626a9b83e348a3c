// Lists the blocks that the catalog places on one disk, and moves them to other disks. changes.ts uses this to empty a
// disk that is being removed.
import type { FileName } from '../block-files.ts'
import type { Listed } from '../catalog.ts'
import { tagOf } from '../file-ids.ts'
import { storeLimits } from '../limits.ts'
import { type MoveDeps, move } from '../rewrite.ts'
import type { StoreDisk } from './disk.ts'

/** The blocks on a disk in batches. */
export async function* blocksOn(
  { catalog, signal }: Pick<MoveDeps, 'catalog'> & { signal: AbortSignal },
  { place: { tag } }: StoreDisk,
): AsyncGenerator<Listed[]> {
  let blocksOnDisk: Listed[] = []
  let after: Uint8Array | undefined

  while (catalog.bytesOn(tag) > 0) {
    signal.throwIfAborted()
    const batch = catalog.entries(after, storeLimits.collectBatchBlocks)
    if (batch.length === 0) break
    after = batch.at(-1)!.key

    blocksOnDisk.push(...batch.filter(({ entry }) => 'fileId' in entry && tagOf(entry.fileId) === tag))
    if (blocksOnDisk.length >= storeLimits.collectBatchBlocks) {
      yield blocksOnDisk
      blocksOnDisk = []
    }
    await catalog.pause()
  }

  if (blocksOnDisk.length > 0) yield blocksOnDisk
}

/** Moves blocks to other disks, deletes their old files, and adds their sizes to `totals`. */
export async function moveBatch(
  deps: MoveDeps,
  batch: readonly Listed[],
  totals: { movedBytes: number; lostBytes: number },
): Promise<void> {
  const { catalog, files } = deps
  // `has` is false for a block on an absent disk. `listed` still finds such a block, but not one that was lost.
  const present = batch.filter(({ key }) => catalog.has(key))
  const moved = await move(deps, present)
  await files.remove(ownFilesOf(moved))

  const lost = present.filter(({ key }) => !catalog.listed(key))
  totals.movedBytes += bytesOf(moved)
  totals.lostBytes += bytesOf(lost)
}

/** The files of those blocks that have one to themselves. */
function ownFilesOf(blocks: readonly Listed[]): FileName[] {
  const names: FileName[] = []
  for (const { key, entry } of blocks) {
    if (entry.kind === 'file') names.push({ key, fileId: entry.fileId })
  }
  return names
}

function bytesOf(blocks: readonly Listed[]): number {
  return blocks.reduce((sum, { entry }) => sum + entry.sizeBytes, 0)
}

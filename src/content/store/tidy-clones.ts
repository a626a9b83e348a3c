// Compacts clones (copy-on-write copies of users' files) in which the catalog no longer lists all blocks. Either the
// user has changed the file, so that the old clone takes space of its own and a newer one has most of its blocks, or
// part of the clone is garbage that must be removed from the disk. The remaining blocks are then rewritten as ordinary
// blocks, and the clone is deleted. A clone without garbage is kept while more than half of its bytes are listed.
//
// A pack (a file of small blocks) is rewritten if any block was removed from it, because garbage collection cannot find
// bytes that the catalog no longer lists.
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { adopt } from './adopt.ts'
import { cloneName } from './block-files.ts'
import type { Thinned } from './clones.ts'
import { isPack } from './file-ids.ts'
import { inBatches, type MoveDeps, move } from './rewrite.ts'

/** Nothing else may remove or adopt files while this runs. It can be aborted at any moment. */
export async function tidyClones(deps: MoveDeps, options: Abortable): Promise<void> {
  for (const thinned of deps.catalog.clones.thinned()) {
    try {
      await tidy(deps, thinned, options)
    } catch (error) {
      // Continue on a full disk: another clone may only need deleting, which frees space for a later attempt.
      if (codeOf(error) !== 'STORE_FULL') throw error
    }
  }
}

/** `isUnneeded`: the clone contains garbage. `isLost`: one of its blocks was unreadable. */
async function tidy(deps: MoveDeps, { fileId, isUnneeded, isLost }: Thinned, { signal }: Abortable): Promise<void> {
  const { catalog, files } = deps
  const name = cloneName(fileId)
  // A writer is still adding blocks of this clone.
  if (files.isUnderway(name)) return

  const sizeBytes = await files.sizeOf(name)
  // The file is missing, but keep its entries in case it is restored.
  if (sizeBytes === undefined && catalog.clones.has(fileId)) return

  const listedBlocks = catalog.clones.of(fileId).map((key) => ({ key, entry: catalog.listed(key)! }))
  const listedBytes = listedBlocks.reduce((sum, { entry }) => sum + entry.sizeBytes, 0)
  const isMostlyListed = listedBlocks.length > 0 && 2 * listedBytes > (sizeBytes ?? 0)
  const isWorthKeeping = isMostlyListed && !isUnneeded && !isPack(fileId)

  if (!isWorthKeeping) {
    for (const batch of inBatches(listedBlocks)) {
      signal?.throwIfAborted()
      await move(deps, batch)
    }

    // Never delete a clone in which the catalog still lists a block.
    if (catalog.clones.has(fileId)) return

    // If a block in the clone was unreadable, try to adopt it before deleting the file: it may be readable again, and
    // this may be its only copy.
    const isAdopted = isLost && (await adopt(catalog, files, name))
    if (!isAdopted) await files.remove([name])
  }

  await catalog.change(() => catalog.clones.clearNote(fileId))
}

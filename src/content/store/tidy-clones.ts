// What becomes of clones that some of their blocks have left. A user has changed the file, so that the clone has a room of its own and
// the newer one has most of its blocks; or part of what was in the file is needed by nobody, and must really go. The blocks that are
// left are then written as those of others are, and the clone is removed.
// A pack is rewritten whenever a block has left it, so that no bytes stay that could not be deleted later.
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { adopt } from './adopt.ts'
import { cloneName } from './block-files.ts'
import type { Thinned } from './clones.ts'
import { isPack } from './file-ids.ts'
import { inBatches, type MoveDeps, move } from './rewrite.ts'

/** Nobody else removes or adopts files meanwhile. May be stopped at any moment. */
export async function tidyClones(deps: MoveDeps, options: Abortable): Promise<void> {
  for (const thinned of deps.catalog.clones.thinned())
    try {
      await tidy(deps, thinned, options)
    } catch (error) {
      // The next one may only have to go, and makes room for this one.
      if (codeOf(error) !== 'STORE_FULL') throw error
    }
}

async function tidy(deps: MoveDeps, { fileId, isUnneeded, isLost }: Thinned, { signal }: Abortable): Promise<void> {
  const { catalog, files } = deps
  const name = cloneName(fileId)
  // Blocks are still coming to it.
  if (files.isUnderway(name)) return
  const sizeBytes = await files.sizeOf(name)
  // Somebody may bring it back.
  if (sizeBytes === undefined && catalog.clones.has(fileId)) return
  const left = catalog.clones.of(fileId).map((key) => ({ key, entry: catalog.listed(key)! }))
  const leftBytes = left.reduce((sum, { entry }) => sum + entry.sizeBytes, 0)
  const isWorthIt = left.length > 0 && !isUnneeded && !isPack(fileId) && 2 * leftBytes > (sizeBytes ?? 0)
  if (!isWorthIt) {
    for (const batch of inBatches(left)) {
      signal?.throwIfAborted()
      await move(deps, batch)
    }
    // Never while a block lies in it.
    if (catalog.clones.has(fileId)) return
    // What could not be read then may be back, and the only copy.
    if (!(isLost && (await adopt(catalog, files, name)))) await files.remove([name])
  }
  await catalog.change(() => catalog.clones.looked(fileId))
}

// Handles a block that is corrupt or whose file is gone. If a user's file still contains it, a new copy replaces the
// old entry in one transaction, so the block never counts as lost. Otherwise its loss is recorded.
import type { CID } from 'multiformats/cid'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Listed } from './catalog.ts'
import { isSameCopy, rawCidOf } from './entry.ts'
import type { StoreReferences } from './references.ts'
import { type RewriteDeps, rewrite } from './rewrite.ts'

interface RepairDeps extends RewriteDeps {
  log: Log
  references: StoreReferences
  onLost: (cid: CID) => void
}

/**
 * Repairs each failed copy, or else removes it from the catalog as lost. Returns the copies that were repaired or
 * removed. A block that has been fetched again meanwhile is left alone.
 */
export async function discard(deps: RepairDeps, failed: Listed[]): Promise<Listed[]> {
  const { catalog, files, onLost } = deps
  for (const { key, entry } of failed) {
    if (entry.kind === 'file') await files.quarantine({ key, fileId: entry.fileId })
  }

  const repaired = new Set<Listed>()
  for (const listed of failed) {
    const isRepaired = await repair(deps, listed)
    if (isRepaired) repaired.add(listed)
  }

  const unrepaired = failed.filter((listed) => !repaired.has(listed))
  if (unrepaired.length === 0) return failed

  const lost = await catalog.change(() => {
    const stillListed = unrepaired.filter(({ key, entry }) => isSameCopy(catalog.entry(key), entry))
    for (const { key } of stillListed) catalog.lose(key)
    return stillListed
  })
  for (const { key } of lost) onLost(rawCidOf(key))
  return [...repaired, ...lost]
}

/**
 * Returns false if no user's file has the block, the copy cannot be written, or the damaged one is no longer listed.
 */
async function repair(deps: RepairDeps, listed: Listed): Promise<boolean> {
  try {
    const block = await deps.references.read(rawCidOf(listed.key))
    if (!block) return false

    const replaced = await rewrite(deps, [{ ...listed, bytes: block.bytes }])
    return replaced.length > 0
  } catch (error) {
    logged(deps.log, 'repair a block from a local file')(error)
    // The caller records the loss, and the block is fetched like any other.
    return false
  }
}

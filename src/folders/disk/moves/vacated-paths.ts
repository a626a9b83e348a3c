// Recognizes a file or directory that was moved: finds the path at which the index knew it before.
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { inodeKey, isSameObject, withRoundedId } from './local/renames.ts'

/** The old path of the missing index entry that a stat describes, if there is one. */
export type OriginOf = (stat: FileStat) => string | undefined

/**
 * Returns a function that recognizes the shared entries that are no longer at the `changed` paths. Undefined if there
 * are no such entries.
 */
export function originsAmong(changed: readonly Inspected[], index: FileIndex): OriginOf | undefined {
  const hasInodes = changed.every(({ volume }) => volume.stableInodes)
  const keyOf = hasInodes ? inodeKey : sizeAndTimeKey

  // Include the parents of changed paths, since a directory is reported after its contents, perhaps in a later batch.
  const vacatedPaths = changed.filter(isVacated).map(({ path }) => path)
  const missingByKey = new Map<string, IndexEntry>()
  for (const path of withAncestors(vacatedPaths)) {
    const entry = index.get(path)
    const isInSharedState = entry?.tag !== undefined
    if (isInSharedState) missingByKey.set(keyOf(entry.stat), entry)
  }
  if (missingByKey.size === 0) return undefined

  return (stat) => {
    // Older versions of potluck indexed large inode numbers in rounded form.
    const entry = missingByKey.get(keyOf(stat)) ?? missingByKey.get(keyOf(withRoundedId(stat)))
    if (!entry) return undefined

    // A file with several names may have had this one all along.
    if (stat.unsent?.includes('hard links')) return undefined

    // Without stable inodes, a file's key has its size and time, and nothing more can be compared.
    const isKeyEnough = !hasInodes && stat.kind !== 'folder'
    return isKeyEnough || isSameObject(entry.stat, stat) ? entry.path : undefined
  }
}

/** True if the indexed file or directory is gone from its path, which is now empty or has another one. */
function isVacated({ entry, diskStat }: Inspected): boolean {
  return entry !== undefined && !mayBeSameId(diskStat?.inode, entry.stat.inode)
}

function sizeAndTimeKey(stat: FileStat): string {
  return `${stat.sizeBytes} ${stat.fingerprint}`
}

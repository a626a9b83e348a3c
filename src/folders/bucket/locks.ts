// Lists the locks on a bucket's versions for the code that enforces them outside S3.
// Only the rows in which two states differ are read.
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Row } from '../map/types.ts'
import { decoded, type Retention, versionRecords } from './formats.ts'

export interface VersionLock {
  /** The version's Object Lock retention, even if it has expired. */
  retention: Retention | undefined
  isHeld: boolean
  sizeBytes: number
}

/** The locks that are in the bucket tree `now` but not in `before`. Swap the trees to get removed or changed locks. */
export async function* locksSince(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
): AsyncGenerator<VersionLock> {
  for await (const rows of nodes.differences(before?.names, now?.names)) {
    for (const [, old, row] of rows) {
      if (row?.below) yield* locksSince(nodes, old?.below, row.below)

      const earlier = new Set(locksIn(old).map((lock) => JSON.stringify(lock)))
      yield* locksIn(row).filter((lock) => !earlier.has(JSON.stringify(lock)))
    }
  }
}

function locksIn(row: Row | undefined): VersionLock[] {
  const locks: VersionLock[] = []
  for (const { item } of row?.live ?? []) {
    const version = decoded(versionRecords, item.extension)
    if (item.type !== 'file' || !version) continue

    const isHeld = version.hold === 'ON'
    if (version.retention || isHeld) locks.push({ retention: version.retention, isHeld, sizeBytes: item.sizeBytes })
  }
  return locks
}

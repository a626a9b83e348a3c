// Lists the locks on a bucket's versions for the code that enforces them outside S3.
// Only the rows in which two states differ are read.
import type { Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'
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
  for await (const some of nodes.differences(before?.names, now?.names))
    for (const [, old, row] of some) {
      if (row?.below) yield* locksSince(nodes, old?.below, row.below)
      const [earlier, present] = [old, row].map((one) =>
        (one?.live ?? []).flatMap(({ item }): VersionLock[] => {
          const record = decoded(versionRecords, item.extension)
          if (item.type !== 'file' || !record || (!record.retention && record.hold !== 'ON')) return []
          return [{ retention: record.retention, isHeld: record.hold === 'ON', sizeBytes: item.sizeBytes }]
        }),
      )
      yield* present!.filter((lock) => !earlier!.some((other) => JSON.stringify(lock) === JSON.stringify(other)))
    }
}

// Follows the denied directories of the folders that are open here, for the ways out that do not read a folder through
// the sharing gate, and periodically, because the history of a rename expires.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged } from '../../../base/failures.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { denyTimes } from '../../node/deny/limits.ts'
import type { Takedowns } from '../../node/deny/takedowns.ts'
import type { Online } from '../../node/online.ts'
import type { Reading } from '../reading/reading.ts'

/** For the folder's state at the time of the call. */
export async function followMovesIn(
  reading: Pick<Reading, 'run'>,
  { movedPlaces }: Takedowns,
  folder: OpenFolder,
  { signal }: Abortable,
): Promise<void> {
  const { top } = folder.state.state
  const place = { source: folder.options.name, folderIds: folder.ids }
  if (!top || folder.isPrivate || !movedPlaces.isDue(place, top)) return

  const resolved = { root: top.unixfsRoot, path: [] }
  await reading.run(place.source, 'ls', { resolved, signal }, (reader) => {
    const nodes = new Nodes({ reader, local: folder.store, writer: discardingWriter }, { signal })
    return movedPlaces.follow(place, { nodes, top })
  })
}

/** It has a timer only while there is a directory to follow. The returned function ends it. */
export function followMovesOf(
  { reading, clock, log }: { reading: Pick<Reading, 'run'>; clock: Clock; log: CountingLog },
  online: Online,
): () => void {
  const { takedowns } = online.components
  const ending = new AbortController()
  const { signal } = ending
  let cancelTimer: (() => void) | undefined

  const followAll = async (): Promise<void> => {
    for (const folder of online.folders?.all() ?? [])
      await followMovesIn(reading, takedowns, folder, { signal }).catch(
        logged(log, 'follow a denied directory', signal),
      )

    cancelTimer = undefined
    schedule()
  }
  const schedule = (): void => {
    if (signal.aborted || takedowns.rules.markedPlaces.size === 0) return
    cancelTimer ??= clock.timer(denyTimes.followMovesMs, () => void followAll())
  }

  schedule()
  const stopListening = takedowns.rules.changes.add(schedule)

  return () => {
    ending.abort()
    stopListening()
    cancelTimer?.()
  }
}

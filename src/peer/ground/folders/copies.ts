// Waits for proven copies of a folder: after a write that asks for them, and before this machine closes a folder that
// has no directory here.
import * as commands from '../../../advice/commands.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { advise } from '../../../base/suggestions.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { folderLimits } from '../../../folders/limits.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { NodeError } from '../../home/errors.ts'

/** Throws REQUEST_INVALID for a number of copies that the folder will never have. */
export async function requireReachable(folder: OpenFolder, count: number, options: Abortable): Promise<void> {
  if (!Number.isSafeInteger(count) || count < 1)
    throw new NodeError('REQUEST_INVALID', 'wait must be a whole number, 1 or more')

  const { wanted } = await folder.replication.status(options)
  if (count > wanted)
    throw new NodeError('REQUEST_INVALID', `cannot wait for ${count} copies: the 'copies' setting asks for ${wanted}`)
}

/**
 * Resolves with the number of proven copies once it is at least `count`. Throws COPIES_UNAVAILABLE once no copying has
 * been in progress for `folderLimits.copiesStalledMs`.
 */
export async function waitForCopies(
  { clock, folders }: { clock: Clock; folders: AllFolders },
  { name, count }: { name: string; count: number },
  { signal, onProgress }: LongOptions,
): Promise<number> {
  let lastCopyingMs = clock.monotonicMs()
  let mostCopiesSeen = 0

  for (;;) {
    const folder = folders.need(name)
    folder.requireRunning()

    const { copies, state, why } = await folder.replication.status({ signal })
    if (copies >= count) return copies

    const reason = why ? `; ${why}` : ''
    const note = `${copies} of ${count} copies${reason}`
    if (state === 'copying') lastCopyingMs = clock.monotonicMs()
    else if (clock.monotonicMs() - lastCopyingMs >= folderLimits.copiesStalledMs)
      throw new PinsError('COPIES_UNAVAILABLE', `the file is written, but the folder has only ${note}`)

    mostCopiesSeen = Math.max(mostCopiesSeen, copies)
    onProgress?.({ phase: 'copying', done: mostCopiesSeen, unit: 'peers', note })
    await sleep(clock, folderLimits.copiesPollMs, signal)
  }
}

/**
 * Waits briefly until the latest writes have a proven copy. In a folder without a directory, writes without a copy
 * would be lost when this machine closes the folder. Throws COPIES_UNAVAILABLE.
 */
export async function requireReplicated(
  { clock, folders }: { clock: Clock; folders: AllFolders },
  name: string,
  { signal }: Abortable,
): Promise<void> {
  const sinceMs = clock.monotonicMs()

  for (;;) {
    const folder = folders.need(name)
    const { state, copiesWithAway } = await folder.replication.status({ signal })
    const isEmpty = !folder.state.cid
    const hasCopy = state === 'safe' || copiesWithAway > 0
    // Do not wait if the state is 'unavailable': waiting does not bring lost files back.
    if (isEmpty || hasCopy || state === 'unavailable') return

    folder.requireRunning()
    if (clock.monotonicMs() - sinceMs >= folderLimits.copiesStalledMs)
      throw new PinsError(
        'COPIES_UNAVAILABLE',
        advise`the latest changes in '${name}' have no copies yet, so it stays open; see '${commands.folderStatus()}'`,
      )

    await sleep(clock, folderLimits.copiesPollMs, signal)
  }
}

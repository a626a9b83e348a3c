// The waits of a mount: for its folder to catch up, and for the process of an earlier run to exit.
import { abortable, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { NodeError } from '../home/errors.ts'
import { startOf } from '../home/process-start.ts'
import { clearDeadMount } from './kernel.ts'
import { mountTimes } from './limits.ts'
import type { MountRow } from './rows.ts'

/** Waits a limited time for the folder to catch up with the other machines. */
export async function catchUp(clock: Clock, folder: OpenFolder, signal: AbortSignal): Promise<void> {
  try {
    await withMountDeadline(clock, mountTimes.catchUpMs, signal, (signal) => folder.catchUp(signal))
  } catch {
    signal.throwIfAborted()
    // Keep waiting if this machine has no state of the folder yet, or the mount would look empty.
    if (!folder.state.cid) await folder.catchUp(signal)
  }
}

/** Waits for the mount process that a killed peer left behind to exit, and removes its dead mount. */
export async function awaitPreviousProcess(clock: Clock, row: MountRow, signal?: AbortSignal): Promise<void> {
  if (!row.process) return

  const { pid, started } = row.process
  for (let ms = 0; started && (await startOf(pid)) === started; ms += mountTimes.handOverPollMs) {
    if (ms >= mountTimes.handOverMs)
      throw new NodeError('MOUNT_BUSY', `the mount's previous process (${pid}) is still running`)
    await sleep(clock, mountTimes.handOverPollMs, signal)
  }

  await clearDeadMount(row.path)
}

export function withMountDeadline<T>(
  clock: Clock,
  limitMs: number,
  signal: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withDeadline(clock, limitMs, 'the mount', (signal) => abortable(work(signal), signal), { signal })
}

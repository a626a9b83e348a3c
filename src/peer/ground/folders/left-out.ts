// Counts the restored files that were written to the directory, and lists the others with a reason. It uses the disk's
// index, because a folder's state also contains files that this machine never writes.
import type { LeftOutFiles } from '../../../api/folder-restore.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { wantedBetween } from '../../../folders/map/differences.ts'
import type { Directory } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { fileLimits } from './limits.ts'

const lostText = 'part of its content could not be fetched from the machines that store the folder'

interface Counting extends Abortable {
  clock: Clock
  /** The top directory of an earlier state of the folder. If set, only files that differ from it are counted. */
  since?: Directory | undefined
  /** The paths whose content no holder could give. */
  lost?: ReadonlySet<string>
}

export async function countWritten(
  { state, disk }: OpenFolder,
  { clock, since, lost, signal }: Counting,
): Promise<{ files: number; size: number; leftOut?: LeftOutFiles }> {
  const breaks = new Breaks(clock)
  const written = { files: 0, size: 0 }
  const leftOut: LeftOutFiles = { files: 0, listed: [] }

  for await (const { path, item } of wantedBetween(state.nodes, since, state.state.top)) {
    await breaks.due({ signal })
    if (!item || item.type === 'folder') continue

    const why = disk.whyUnwritten?.(path)
    if (why === undefined) {
      written.files++
      written.size += item.sizeBytes
      continue
    }

    leftOut.files++
    if (leftOut.files <= fileLimits.folderRestoredListed)
      leftOut.listed.push({ path, why: lost?.has(path) ? lostText : why })
  }

  return { ...written, ...(leftOut.files > 0 && { leftOut }) }
}

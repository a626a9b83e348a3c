// Counts the files of a restore that are in the directory, and names the others with their reasons. It asks the disk's index, since
// a state also lists what a disk never writes.
import type { LeftOutFiles } from '../../../api/folder-restore.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import { wantedBetween } from '../../../folders/map/differences.ts'
import type { Directory } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'

interface Counting extends Abortable {
  clock: Clock
  /** Only the files that differ from this directory count. */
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
    } else if (++leftOut.files <= limits.folderRestoredListed)
      leftOut.listed.push({ path, why: lost?.has(path) ? 'the holders could not give all of it' : why })
  }
  return { ...written, ...(leftOut.files > 0 && { leftOut }) }
}

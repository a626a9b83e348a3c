// Lines that explain why `status`, `folder status` and the page show different numbers for the same data. They are
// shown only on a terminal, because scripts read the output in a pipe.
import type { FolderInfo } from '../../api/folders.ts'
import type { Status } from '../../api/peer.ts'
import { counted, formatSize } from '../../core/units.ts'

/** The smallest size for which commands and the page use different units. */
const kilobyte = 1000

/** `3.0 MiB (3.1 MB)`: in the binary units of commands, and in the decimal units of the page. */
function inBothUnits(sizeBytes: number): string {
  if (sizeBytes < kilobyte) return formatSize(sizeBytes)

  // Round as `sizeText` of the page does.
  const units = ['KB', 'MB', 'GB', 'TB', 'PB']
  let value = sizeBytes / kilobyte
  let index = 0
  while (value >= 999.5 && index < units.length - 1) {
    value /= kilobyte
    index++
  }

  const rounded = Number(value.toFixed(value >= 10 ? 0 : 1))
  return `${formatSize(sizeBytes)} (${rounded} ${units[index]})`
}

/** Follows the line of `status` that says how much this machine keeps for others. */
export function storageNotes({ replicas, store }: Pick<Status, 'replicas' | 'store'>): string[] {
  if (!replicas || store.bytes <= replicas.heldBytes) return []
  return [`  with what was added or fetched on this machine, it holds ${inBothUnits(store.bytes)} in all`]
}

/** These follow the lines of `folder status` about copies. */
export function folderNotes(info: Pick<FolderInfo, 'size' | 'machines' | 'replication'>): string[] {
  const { size, machines, replication } = info
  const notes: string[] = []
  if (size >= kilobyte) notes.push(`  size: ${inBothUnits(size)} of current files; equal content is stored only once`)
  if (!replication || replication.state === 'unknown' || replication.uncounted || replication.groups === 0) return notes

  const { state, copies, copiesWithAway, wanted } = replication
  if (machines > copies)
    notes.push(
      `  the folder is open on ${counted(machines, 'machine')}, but a machine counts as a copy only if it is online and has proven that it stores the whole folder`,
    )
  if (state === 'safe' && copies >= 2 && copiesWithAway < wanted)
    notes.push(`  ${copies} copies are enough while no other machine can store one; ${wanted} are wanted`)

  return notes
}

// The HTTP validators of a resource. A file's modification time alone cannot serve as Last-Modified: a restore or a
// move can put content with an earlier time at the same URL, and clients would then keep their outdated copy.
import { contentKey } from '../../folders/map/entries.ts'
import { etagOf, httpDate, modifiedOf, type Resource, requireEntry } from './resources.ts'

export interface Validators {
  etag: string
  /** The Last-Modified header. */
  modified: Date
  /** The property `getlastmodified`. */
  fileTime: Date
  /** When the resource was written into the folder. */
  written: Date
}

interface Write {
  /** Equal for equal content. */
  content: string
  /** The modification time that the file was given. It can be far in the past. */
  mtimeMs: number
  /** When the file was written into the folder. */
  atMs: number
}

/** HTTP dates have whole seconds. */
const httpDateStepMs = 1_000

const roundedMs = (timeMs: number): number => httpDate(timeMs).getTime()

/**
 * Computes Last-Modified from a file's writes, oldest first. It is normally the last write's modification time, but it
 * must be later than every date that earlier, different content has had. For example, if Monday's version is restored
 * over Tuesday's on Friday, the result is Friday. Pure.
 */
export function lastModifiedAfter(writes: readonly Write[]): Date {
  let lastModifiedMs = 0
  // The latest Last-Modified of all writes so far, and of those before the content last changed.
  let latestOfAllMs = Number.NEGATIVE_INFINITY
  let latestOfOldContentMs = Number.NEGATIVE_INFINITY

  for (const [index, write] of writes.entries()) {
    const changesContent = write.content !== writes[index - 1]?.content
    if (changesContent) latestOfOldContentMs = latestOfAllMs

    lastModifiedMs = dateOfWrite(write, latestOfOldContentMs)
    latestOfAllMs = Math.max(latestOfAllMs, lastModifiedMs)
  }

  return new Date(lastModifiedMs)
}

/** The modification time if it is after `afterMs`. Otherwise the time of the write, but at least the next second. */
function dateOfWrite({ mtimeMs, atMs }: Write, afterMs: number): number {
  const fileTimeMs = roundedMs(mtimeMs)
  if (fileTimeMs <= afterMs) return roundedMs(Math.max(atMs, afterMs + httpDateStepMs))
  return fileTimeMs
}

/** Throws 404. */
export async function validatorsOf(resource: Resource): Promise<Validators> {
  const entry = requireEntry(resource)
  const etag = etagOf(entry)
  const fileTime = modifiedOf(entry)
  if (entry.item.type !== 'file') return { etag, fileTime, modified: fileTime, written: fileTime }

  // The file's row in its parent directory has its earlier versions, newest first.
  const parentRows = resource.parent?.below?.names
  const row = await resource.folder.state.nodes.row(parentRows, entry.row)
  // Several machines may have written the current content. The latest of those writes counts.
  const current = { item: entry.item, atMs: Math.max(...entry.entries.map(({ atMs }) => atMs)) }
  const past = row?.past.toReversed() ?? []

  const writes: Write[] = []
  for (const { item, atMs } of [...past, current]) {
    if (item.type === 'file') writes.push({ content: contentKey(item), mtimeMs: item.mtimeMs, atMs })
  }

  return { etag, fileTime, modified: lastModifiedAfter(writes), written: httpDate(current.atMs) }
}

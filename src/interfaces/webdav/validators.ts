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
  content: string
  mtimeMs: number
  atMs: number
}

/**
 * Computes Last-Modified from a file's writes, oldest first. It is the last write's modification time, advanced if
 * necessary to be later than the Last-Modified of all earlier, different content. Pure.
 */
export function lastModifiedAfter(writes: readonly Write[]): Date {
  let dateMs = 0
  let latestMs = Number.NEGATIVE_INFINITY
  // The latest date that earlier, different content has had.
  let earlierContentMs = Number.NEGATIVE_INFINITY

  for (const [index, { content, mtimeMs, atMs }] of writes.entries()) {
    if (content !== writes[index - 1]?.content) earlierContentMs = latestMs
    dateMs = Number(httpDate(mtimeMs))
    if (dateMs <= earlierContentMs) dateMs = Number(httpDate(Math.max(atMs, earlierContentMs + 1_000)))
    latestMs = Math.max(latestMs, dateMs)
  }

  return new Date(dateMs)
}

/** Throws 404. */
export async function validatorsOf(resource: Resource): Promise<Validators> {
  const entry = requireEntry(resource)
  const etag = etagOf(entry)
  const fileTime = modifiedOf(entry)
  if (entry.item.type !== 'file') return { etag, fileTime, modified: fileTime, written: fileTime }

  const row = await resource.folder.state.nodes.row(resource.parent?.below?.names, entry.row)
  const current = { item: entry.item, atMs: Math.max(...entry.entries.map(({ atMs }) => atMs)) }
  const past = row?.past.toReversed() ?? []

  const writes: Write[] = []
  for (const { item, atMs } of [...past, current]) {
    if (item.type === 'file') writes.push({ content: contentKey(item), mtimeMs: item.mtimeMs, atMs })
  }

  return { etag, fileTime, modified: lastModifiedAfter(writes), written: httpDate(current.atMs) }
}

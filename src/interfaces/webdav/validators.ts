// The validators of a resource. A file's modification time is none: a restore or a move puts other content with an earlier time
// under the same URL, and a client that compares dates would keep its outdated copy.
import { contentKey } from '../../folders/map/entries.ts'
import { etagOf, httpDate, modifiedOf, type Resource, requireEntry } from './resources.ts'

export interface Validators {
  etag: string
  /** The Last-Modified header. */
  modified: Date
  /** The property `getlastmodified`. */
  fileTime: Date
  /** When it was written into the folder. */
  written: Date
}

interface Write {
  content: string
  mtimeMs: number
  atMs: number
}

/** The last write's modification time, if that is later than the date of all other content before it; otherwise a date that is. Pure. */
export function lastModifiedAfter(writes: readonly Write[]): Date {
  let [dateMs, latestMs, takenMs] = [0, Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY]
  for (const [at, { content, mtimeMs, atMs }] of writes.entries()) {
    if (content !== writes[at - 1]?.content) takenMs = latestMs
    dateMs = Number(httpDate(mtimeMs))
    if (dateMs <= takenMs) dateMs = Number(httpDate(Math.max(atMs, takenMs + 1_000)))
    latestMs = Math.max(latestMs, dateMs)
  }
  return new Date(dateMs)
}

/** Throws 404. */
export async function validatorsOf(resource: Resource): Promise<Validators> {
  const entry = requireEntry(resource)
  const [etag, fileTime] = [etagOf(entry), modifiedOf(entry)]
  if (entry.item.type !== 'file') return { etag, fileTime, modified: fileTime, written: fileTime }
  const row = await resource.folder.state.nodes.row(resource.parent?.below?.names, entry.row)
  const current = { item: entry.item, atMs: Math.max(...entry.entries.map(({ atMs }) => atMs)) }
  const writes = [...(row?.past.toReversed() ?? []), current].flatMap(({ item, atMs }) =>
    item.type === 'file' ? [{ content: contentKey(item), mtimeMs: item.mtimeMs, atMs }] : [],
  )
  return { etag, fileTime, modified: lastModifiedAfter(writes), written: httpDate(current.atMs) }
}

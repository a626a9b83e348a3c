// Validates and copies the `{ path, content }` entries of a directory that an application adds from memory.
import type { MemoryEntry } from '../../content/files/add/add-entries.ts'
import { contentFrom, itemsFrom } from './bytes.ts'
import { wrongArgument } from './errors.ts'

/** The fields of the entries that Helia's `globSource` yields. */
const globFields = ['path', 'content', 'mode', 'mtime']

/** Throws REQUEST_INVALID. */
export function entriesFrom(value: unknown, what: string, signal: AbortSignal): AsyncIterable<MemoryEntry> {
  // An array is validated and copied immediately; other iterables as they are read.
  const copiedEntries = Array.isArray(value) ? Array.from(value, (entry) => entryFrom(entry, signal)) : undefined
  const items = itemsFrom(value, what, signal)

  async function* entries(): AsyncGenerator<MemoryEntry> {
    if (copiedEntries) {
      yield* copiedEntries
      return
    }

    for await (const entry of items) yield entryFrom(entry, signal)
  }

  return entries()
}

function entryFrom(entry: unknown, signal: AbortSignal): MemoryEntry {
  const { path, content } = Object(entry) as { path: unknown; content: unknown }
  if (typeof path !== 'string') throw wrongArgument('the path of each entry', 'a string', path)

  // An entry without content is a directory if its path ends in a slash, or if it has the form that Helia's
  // `globSource` yields. Otherwise the content was probably forgotten, and the entry is rejected.
  if (content === undefined) {
    if (path.endsWith('/')) return { path: path.slice(0, -1), content }

    const isOfGlob = path.startsWith('/') && Object.keys(entry as object).every((key) => globFields.includes(key))
    if (isOfGlob) return { path, content }
  }

  return { path, content: contentFrom(content, `the content of '${path.slice(0, 80)}'`, signal) }
}

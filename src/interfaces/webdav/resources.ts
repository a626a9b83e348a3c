// The entries of a folder as WebDAV resources. Symbolic links are left out. An entry has its `item` (a file or a
// directory), the contents `below` it, and the writes (`entries`) that made it. A *row* is one stored name of a
// directory; concurrent writes can make it show as several entries.

import * as commands from '../../advice/commands.ts'
import { platform } from '../../base/platform.ts'
import { requireEntryName } from '../../content/files/write/names.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import type { Put } from '../../folders/map/put.ts'
import { isEntangled } from '../../folders/map/related.ts'
import { type Shown, shownIn } from '../../folders/map/shown.ts'
import type { Directory, NamedRow } from '../../folders/map/types.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Path } from './paths.ts'
import { Refusal } from './refusal.ts'

export type Entry = Pick<Shown, 'item' | 'below' | 'entries' | 'row'>

/** A path in a folder. `entry` is undefined if nothing exists there. */
export interface Resource {
  readonly folder: OpenFolder
  /** The path within the folder, with each name in the Unicode form that is stored. */
  readonly names: Path
  readonly entry: Entry | undefined
  readonly parent: Entry | undefined
}

export const directoryItem = { type: 'folder', mode: 0o755 } as const
/** The last moment that HTTP's dates can express. */
const lastHttpDateMs = Date.UTC(9999, 11, 31, 23, 59, 59)

/** Resolves a path. Finder sends names in NFD, so both Unicode forms match an entry. New names use NFC. */
export async function resourceIn(folder: OpenFolder, path: Path): Promise<Resource> {
  const { nodes, state } = folder.state
  const names: string[] = []
  let entry: Entry | undefined = { item: directoryItem, below: state.top, entries: [], row: '' }
  let parent: Entry | undefined

  for (const name of path) {
    parent = entry
    const spellings = [...new Set([name, name.normalize('NFC'), name.normalize('NFD')])]
    const found: Map<string, Shown> = await nodes.shownAtAll(parent?.below, spellings)
    const stored = spellings.find((spelling) => found.has(spelling)) ?? name.normalize('NFC')
    names.push(stored)
    entry = found.get(stored)
  }

  return { folder, names, entry: entry?.item.type === 'link' ? undefined : entry, parent }
}

/** The key for locks and stored properties. It uses the folder's ID, since a URL may name a folder by name or by ID. */
export function placeOf({ folder, names }: Pick<Resource, 'folder' | 'names'>): Path {
  return [folder.options.id, ...names]
}

/** The entries of a directory in no particular order. Only those in a conflict are held in memory. */
export async function* entriesIn(folder: OpenFolder, directory: Directory | undefined): AsyncGenerator<Shown> {
  const conflictRows: NamedRow[] = []
  for await (const rows of folder.state.nodes.groups(directory?.names)) {
    conflictRows.push(...rows.filter((row) => isEntangled(...row)))
    yield* shownIn(rows.filter((row) => !isEntangled(...row)))
  }

  yield* shownIn(conflictRows.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** The ETag is a CID, so it is the same on every member. A directory's ETag changes whenever anything below it does. */
export function etagOf({ item, below }: Entry): string {
  if (item.type !== 'folder') return `"${item.cid}"`
  return `"${below?.names ?? 'empty'}"`
}

export function modifiedOf({ item, below, entries }: Entry): Date {
  if (item.type === 'file') return httpDate(item.mtimeMs)
  return httpDate(Math.max(below?.latestMs ?? 0, ...entries.map(({ atMs }) => atMs)))
}

/** Rounds a time down to whole seconds, and caps it at `lastHttpDateMs`. */
export function httpDate(atMs: number): Date {
  return new Date(Math.min(Math.floor(atMs / 1000) * 1000, lastHttpDateMs))
}

/** Parses seconds since 1970, or an HTTP date, into milliseconds. Undefined if invalid or after `lastHttpDateMs`. */
export function parseTime(text: string): number | undefined {
  const isSeconds = /^-?\d+(\.\d+)?$/.test(text)
  const atMs = isSeconds ? Math.round(Number(text) * 1000) : Date.parse(text)
  return atMs <= lastHttpDateMs ? fileTimeOf(atMs) : undefined
}

export function requireEntry({ entry }: Resource): Entry {
  if (!entry) throw new Refusal(404, 'there is no such file or directory')
  return entry
}

/** Throws unless a new entry can be made there. */
export function requireCreatable({ names, parent }: Resource): void {
  if (parent?.item.type !== 'folder') throw new Refusal(409, 'the parent directory does not exist')
  requireEntryName(names.at(-1)!, platform.name)
}

export function requireBelowTop({ names }: Resource): void {
  if (names.length === 0)
    throw new Refusal(403, `a folder cannot be moved, replaced or removed through WebDAV; see '${commands.folder()}'`)
}

/**
 * If the resource's parent directory is only implied by the paths below it, returns the change that gives it an entry
 * of its own. Without that, removing its last child would remove the directory too.
 */
export function keepingParent({ names, parent }: Resource): Put[] {
  const isImplicit = names.length > 1 && parent?.item.type === 'folder' && parent.entries.length === 0
  return isImplicit ? [{ names: names.slice(0, -1), item: directoryItem, before: null }] : []
}

/** Deletes a file or a directory as `folder delete` does: the deleted files are kept as earlier versions. */
export async function remove(resource: Resource, signal: AbortSignal): Promise<void> {
  const { folder, names, entry } = resource
  const isDirectory = entry?.item.type === 'folder'

  const puts = keepingParent(resource)
  if (!isDirectory) puts.push({ names, item: undefined })
  if (puts.length > 0) await folder.state.put(puts, { signal })

  // Restoring the path to nothing deletes the directory with all that is below it.
  if (isDirectory) await folder.state.restore(names, undefined, { signal, protectsRules: true })
}

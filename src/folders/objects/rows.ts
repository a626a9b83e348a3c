// Presents a row of a folder's map as an S3 object, and builds the puts that write one.
//
// A *row* has the `live` and `past` entries of one name in a directory. Each entry is one write, identified by its
// `dot`. A row can have a file and a directory at once, as the keys `a` and `a/b` need. Conflict copies and symbolic
// links are not objects.
//
// A *put* writes one path. Its `before` is the *tag* that identifies what it replaces, or null if nothing is there.

import type { CID } from 'multiformats/cid'
import { sha256Text } from '../../core/block.ts'
import { modeAfter } from '../map/attributes.ts'
import { keyOfDot } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Put } from '../map/put.ts'
import { candidatesOf, type Shown } from '../map/shown.ts'
import { tagOf } from '../map/tags.ts'
import type { Directory, Entry, Row, StoredItem } from '../map/types.ts'
import { markerName } from './keys.ts'
import { emptyDirectoryIn, impliedMarker } from './markers.ts'

export interface ObjectInfo {
  readonly key: string
  readonly cid: CID
  readonly sizeBytes: number
  /** Identifies the write. Letters and digits. */
  readonly versionId: string
  /** When it was written into the folder. */
  readonly writtenMs: number
  /** The file's modification time on disks. */
  readonly mtimeMs: number
  /** The object's S3 metadata; undefined for a file that came from a disk or another protocol. */
  readonly extension: Uint8Array | undefined
}

/** Stands for the deletion of a key whose earlier versions are still kept. */
export interface DeleteMarker {
  readonly key: string
  readonly versionId: string
  readonly writtenMs: number
  readonly isDeleteMarker: true
}

/** Where a key is in the folder's map. */
export interface Place {
  /** The key's path, split into names. */
  readonly names: readonly string[]
  /** The directory that contains the last name, and that name's row in it. */
  readonly directory: Directory | undefined
  readonly row: Row | undefined
  /**
   * An empty directory `a` appears in S3 as the empty object `a/`, a *directory marker*, although the map has no such
   * object. For that key, `row` is made up and this field is the tag of the empty directory.
   */
  readonly impliedBy?: string
}

export async function placeAt(nodes: Nodes, top: Directory | undefined, names: readonly string[]): Promise<Place> {
  // A directory's `names` is the root of the tree that has its rows.
  let directory = top
  let parent: Row | undefined
  for (const name of names.slice(0, -1)) {
    parent = await nodes.row(directory?.names, name)
    directory = parent?.below
  }

  const row = await nodes.row(directory?.names, names.at(-1)!)
  const isDirectoryMarker = names.at(-1) === markerName
  const impliedRow = isDirectoryMarker ? impliedMarker(parent, row) : undefined
  if (!impliedRow) return { names, directory, row }

  const directoryName = names.at(-2)!
  const impliedBy = tagOf({ entries: emptyDirectoryIn(parent), row: directoryName })
  return { names, directory, row: impliedRow, impliedBy }
}

/** The current object in a row, if there is one. */
export function objectIn(key: string, row: Row | undefined): ObjectInfo | undefined {
  // The name only labels the results, and is not used here.
  const [file] = filesIn('', row)
  if (!file) return undefined

  // Several writes may have stored the same content. Take the one that the folder shows.
  const entry = file.entries.find(({ item }) => item === file.item)
  return entry && infoOf(key, entry)
}

/** The versions of a key that the file's row has, newest first. A deleted key starts with a delete marker. */
export function versionsIn(key: string, row: Row | undefined): (ObjectInfo | DeleteMarker)[] {
  const ended = row?.past.filter(({ item, isCopy }) => item.type === 'file' && !isCopy) ?? []
  const past = ended.map((version) => infoOf(key, version)!)

  const [lastEnded] = ended
  const deleteMarker: DeleteMarker | undefined = lastEnded && {
    key,
    versionId: idOf(`after ${keyOfDot(lastEnded.dot)}`),
    writtenMs: lastEnded.untilMs,
    isDeleteMarker: true,
  }

  const latest = objectIn(key, row) ?? deleteMarker
  return latest ? [latest, ...past] : []
}

/** The puts that write an object, or that delete it if `item` is undefined. */
export async function putsFor(
  nodes: Nodes,
  { names, directory, row, impliedBy }: Place,
  item: StoredItem | undefined,
): Promise<Put[]> {
  if (impliedBy) {
    if (item) return [{ names, item, before: null }]
    // Deleting an implied directory marker deletes its empty directory.
    return [{ names: names.slice(0, -1), item: undefined, before: impliedBy }]
  }

  const name = names.at(-1)!
  const [current, ...conflicting] = filesIn(name, row)
  const put = putReplacing(current, names, item)
  if (item) return [put]

  // The rest handles a deletion.
  if (conflicting.length === 0) {
    // `current` may be a symbolic link or a conflict copy, which S3 must not delete.
    const isObject = objectIn(name, row) !== undefined
    return isObject ? [put] : []
  }

  // Move conflict copies to their own rows first, or one would take over the name and the object would still exist.
  const conflictingTags = new Set(conflicting.map(tagOf))
  // A `Shown` is an item under the name that users see, which for a conflict copy is not the name of its row.
  const visibleItems = await nodes.related.shown(directory!, [name])
  const copies = visibleItems.filter((shown) => conflictingTags.has(tagOf(shown)))
  const moves = copies.map((copy) => putOfCopy(names.slice(0, -1), copy))
  return [...moves, put]
}

/** The put that replaces or deletes the file at `names`. A new file's permissions follow from those of the old one. */
function putReplacing(current: Shown | undefined, names: readonly string[], item: StoredItem | undefined): Put {
  if (!current) return { names, item, before: null }

  const stored = item?.type === 'file' ? { ...item, mode: modeAfter(current.item) } : item
  return { names, item: stored, before: tagOf(current) }
}

/** The put that stores a conflict copy under the name by which it is shown. */
function putOfCopy(parentNames: readonly string[], copy: Shown): Put {
  return { names: [...parentNames, copy.name], item: copy.item, before: tagOf(copy), copyOfMs: copy.entries[0]!.atMs }
}

/** The row's current files and links, one for each distinct content. All but the first are conflict copies. */
function filesIn(name: string, row: Row | undefined): Shown[] {
  return row?.live.length ? candidatesOf([name, row]).filter(({ item }) => item.type !== 'folder') : []
}

function infoOf(key: string, { dot, item, atMs, isCopy }: Entry): ObjectInfo | undefined {
  if (item.type !== 'file' || isCopy) return undefined
  const { cid, sizeBytes, mtimeMs, extension } = item
  return { key, cid, sizeBytes, versionId: idOf(keyOfDot(dot)), writtenMs: atMs, mtimeMs, extension }
}

const idOf = (text: string): string => sha256Text(text, 'hex').slice(0, 32)

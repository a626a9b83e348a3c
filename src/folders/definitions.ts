// The record that gives a folder's name its ID. Machines that are apart can write it at the same time. Directories that were shared
// that way are unrelated, and one of them keeps the name. Any other values, such as those of 0.2.0 or of a merge, are one folder. Pure.
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import { count, flag, map, maybe, message, type TypeOf, text } from '../core/shapes.ts'
import { invalid } from './errors.ts'

export const folderPrefix = 'folder/'

const origin = map('origin', {
  atMs: count('time'),
  machine: text('name of a machine', limits.folderWriterCharactersMax),
  /** The directory was not empty, so a file list will follow. */
  hasEntries: flag,
})
export type Origin = TypeOf<typeof origin>

const definition = map('folder', {
  /** Random: a folder that is ended and shared anew under its name is another. */
  id: text('id', limits.folderWriterCharactersMax),
  keepMs: count('time'),
  /** Present if the folder is never to be merged with another one of its name unasked. */
  origin: maybe(origin),
})
export const definitions = message(definition, { bytesMax: limits.recordValueBytesMax, refuse: invalid })
export type Defined = { id: string; keepMs: number; origin?: Origin | undefined }

const renamed = map('new name', { name: text('name', limits.recordKeyBytesMax), isMerged: flag })
export type Renamed = TypeOf<typeof renamed>
export const renames = message(renamed, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

/** A folder that the members know. */
export interface Definition {
  name: string
  /** Several after a merge: all are one folder. */
  ids: string[]
  keepMs: number
  origin: Origin | undefined
  /** Unrelated folders that were shared under this name later, and are about to get others. */
  rivals: (Defined & { author: PeerId })[]
  /** Somebody has ended it. */
  isEnded: boolean
  /** Of the record. */
  version: string
  /** Of its values and removals. */
  authors: PeerId[]
}

interface Sibling {
  value: Uint8Array | undefined
  author: PeerId
}

export function definitionOf(record: {
  key: string
  siblings: readonly Sibling[]
  context: string
}): Definition | undefined {
  const { key, siblings, context } = record
  if (siblings.length === 0) return undefined
  const values = siblings.flatMap(({ value, author }) =>
    (value ? decoded(definitions, value) : []).map((one) => ({ ...one, author })),
  )
  const isEnded = siblings.every(({ value }) => value === undefined)
  // Of a newer version: nothing that this peer could act on.
  if (values.length === 0 && !isEnded) return undefined
  const ordered = values.toSorted((a, b) => (a.origin?.atMs ?? 0) - (b.origin?.atMs ?? 0) || (a.id < b.id ? -1 : 1))
  const areApart = values.every((one) => one.origin !== undefined)
  const own = areApart ? ordered.filter(({ id }) => id === ordered[0]!.id) : ordered
  const others = ordered.filter((one) => !own.includes(one))
  return {
    name: key.slice(folderPrefix.length),
    ids: [...new Set(own.map(({ id }) => id))].sort(),
    keepMs: Math.max(0, ...own.map(({ keepMs }) => keepMs)),
    origin: own[0]?.origin,
    rivals: others.filter(({ id }, at) => others.findIndex((other) => other.id === id) === at),
    isEnded,
    version: context,
    authors: siblings.map(({ author }) => author),
  }
}

/** None if a member wrote what makes no sense here. */
export function decoded<T>(message: { decode(bytes: Uint8Array): T }, value: Uint8Array): T[] {
  try {
    return [message.decode(value)]
  } catch {
    return []
  }
}

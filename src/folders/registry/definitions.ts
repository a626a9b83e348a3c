// The record that gives a folder's name its ID. Machines that are apart can write it at the same time. Directories that were shared
// that way are unrelated, and one of them keeps the name. Any other values, such as those of 0.2.0 or of a merge, are one folder. Pure.
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { count, flag, list, map, maybe, message, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'

export const folderPrefix = 'folder/'

const origin = map('origin', {
  atMs: count('time'),
  machine: text('name of a machine', limits.folderWriterCharactersMax),
  /** The directory was not empty, so a file list will follow. */
  hasEntries: flag,
})
export type Origin = TypeOf<typeof origin>

const converted = map('conversion', {
  ids: list('list of ids', text('id', limits.folderWriterCharactersMax), limits.recordSiblingsHeldMax),
  /** The private folder that has taken their place. */
  to: text('id', limits.folderWriterCharactersMax),
})
type Converted = TypeOf<typeof converted>

const definition = map('folder', {
  /** Random: a folder that is ended and shared anew under its name is another. */
  id: text('id', limits.folderWriterCharactersMax),
  keepMs: count('time'),
  /** Present if the folder is never to be merged with another one of its name unasked. */
  origin: maybe(origin),
  /** In this record, so that no machine hears of the end of the plain folder without hearing where it goes on. */
  converted: maybe(converted),
})
export const definitions = message(definition, { bytesMax: limits.recordValueBytesMax, refuse: invalid })
export type Defined = { id: string; keepMs: number; origin?: Origin | undefined; converted?: Converted | undefined }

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
  /** Somebody has ended it, or made it private. */
  isEnded: boolean
  /** Folders of this name that were made private. Every machine has them in the same order. */
  converted: Converted[]
  /** Of the record. */
  version: string
  /** Of its values and removals. */
  authors: PeerId[]
}

interface Sibling {
  value: Uint8Array | undefined
  author: PeerId
  atMs?: number
}

/** True if a machine was allowed to make a folder private at that time. `to`: the ID of the private folder. */
export type MayConvert = (author: PeerId, atMs: number, to: string) => boolean

export function definitionOf(
  record: { key: string; siblings: readonly Sibling[]; context: string },
  mayConvert: MayConvert = () => true,
): Definition | undefined {
  const { key, siblings, context } = record
  if (siblings.length === 0) return undefined
  const all = siblings.flatMap(({ value, author, atMs = 0 }) =>
    (value ? decoded(definitions, value) : []).map((one) => ({
      ...{ ...one, author },
      converted: one.converted && mayConvert(author, atMs, one.converted.to) ? one.converted : undefined,
    })),
  )
  const converted = all.flatMap((one) => one.converted ?? []).sort((a, b) => (a.to < b.to ? -1 : 1))
  const values = all.filter((one) => !one.converted && !converted.some(({ ids }) => ids.includes(one.id)))
  const isEnded = converted.length > 0 ? values.length === 0 : siblings.every(({ value }) => value === undefined)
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
    converted,
    version: context,
    authors: siblings.map(({ author }) => author),
  }
}

/** The version that a new folder of this name replaces. A conversion stays on record for the machines that are away. */
export function replacedBySharing(known: Definition | undefined): string | undefined {
  return known?.converted.length ? undefined : known?.version
}

/** None if a member wrote what makes no sense here. */
export function decoded<T>(message: { decode(bytes: Uint8Array): T }, value: Uint8Array): T[] {
  try {
    return [message.decode(value)]
  } catch {
    return []
  }
}

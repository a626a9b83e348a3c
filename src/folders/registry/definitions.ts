// The record that maps a folder's name to its ID. Partitioned machines can write it concurrently, which leaves several
// values (*siblings*). If every sibling has an `origin`, they are unrelated directories, and the earliest keeps the
// name. Otherwise, as with potluck 0.2.0 or after a merge, all IDs belong to one folder. Pure.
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
  /** The ID of the private folder that has replaced the plain folder with these `ids`. */
  to: text('id', limits.folderWriterCharactersMax),
})
type Converted = TypeOf<typeof converted>

const definition = map('folder', {
  /** Random, so a folder that is removed and shared again under its name gets a new ID. */
  id: text('id', limits.folderWriterCharactersMax),
  keepMs: count('time'),
  /**
   * When and by which machine the directory was shared. If present, the folder is not merged automatically with another
   * of the same name.
   */
  origin: maybe(origin),
  /** Set if the folder was made private. A machine thus learns of its removal and of its successor together. */
  converted: maybe(converted),
  /** When the folder was created. Absent before potluck 0.6.0. */
  createdMs: maybe(count('time')),
})
export const definitions = message(definition, { bytesMax: limits.recordValueBytesMax, refuse: invalid })
export type Defined = {
  id: string
  keepMs: number
  origin?: Origin | undefined
  converted?: Converted | undefined
  createdMs?: number | undefined
}

const renamed = map('new name', { name: text('name', limits.recordKeyBytesMax), isMerged: flag })
export type Renamed = TypeOf<typeof renamed>
export const renames = message(renamed, { bytesMax: limits.recordValueBytesMax, refuse: invalid })

/** A folder that the members know. */
export interface Definition {
  name: string
  /** The folder's IDs. It has several after folders were merged. */
  ids: string[]
  keepMs: number
  origin: Origin | undefined
  /** When the folder was created, if that is known. */
  createdMs: number | undefined
  /** Unrelated folders that were shared under this name later, and are about to be renamed. */
  rivals: (Defined & { author: PeerId })[]
  /** The folder has been removed, or made private. */
  isEnded: boolean
  /** Folders of this name that were made private. Every machine has them in the same order. */
  converted: Converted[]
  /** The record's version. */
  version: string
  /** The authors of the record's values and removals. */
  authors: PeerId[]
}

interface Sibling {
  value: Uint8Array | undefined
  author: PeerId
  atMs?: number
}

/** True if a machine was allowed to make a folder private at that time. `to`: the ID of the private folder. */
export type MayConvert = (author: PeerId, atMs: number, to: string) => boolean

/** Decodes the values of a definition's record. A conversion by a machine without that right is ignored. */
function valuesIn(siblings: readonly Sibling[], mayConvert: MayConvert): (Defined & { author: PeerId })[] {
  const values: (Defined & { author: PeerId })[] = []
  for (const { value, author, atMs = 0 } of siblings) {
    const [defined] = value ? decoded(definitions, value) : []
    if (!defined) continue

    const isConverted = defined.converted && mayConvert(author, atMs, defined.converted.to)
    values.push({ ...defined, author, converted: isConverted ? defined.converted : undefined })
  }
  return values
}

function earliestFirst(a: Defined, b: Defined): number {
  const differenceMs = (a.origin?.atMs ?? 0) - (b.origin?.atMs ?? 0)
  if (differenceMs !== 0) return differenceMs
  return a.id < b.id ? -1 : 1
}

export function definitionOf(
  record: { key: string; siblings: readonly Sibling[]; context: string },
  mayConvert: MayConvert = () => true,
): Definition | undefined {
  const { key, siblings, context } = record
  if (siblings.length === 0) return undefined

  const all = valuesIn(siblings, mayConvert)
  const converted = all.flatMap((defined) => defined.converted ?? []).sort((a, b) => (a.to < b.to ? -1 : 1))
  const wasConverted = ({ id }: Defined): boolean => converted.some(({ ids }) => ids.includes(id))
  const values = all.filter((defined) => !defined.converted && !wasConverted(defined))

  const isEnded = converted.length > 0 ? values.length === 0 : siblings.every(({ value }) => value === undefined)
  // The values cannot be decoded, so a newer potluck wrote them. Treat the folder as unknown.
  if (values.length === 0 && !isEnded) return undefined

  const { nameOwners, rivals } = ownersAndRivals(values)

  return {
    name: key.slice(folderPrefix.length),
    ids: [...new Set(nameOwners.map(({ id }) => id))].sort(),
    keepMs: Math.max(0, ...nameOwners.map(({ keepMs }) => keepMs)),
    origin: nameOwners[0]?.origin,
    createdMs: creationOf(nameOwners),
    rivals,
    isEnded,
    converted,
    version: context,
    authors: siblings.map(({ author }) => author),
  }
}

/** Splits the values into those of the folder that keeps the name, and one for each unrelated folder. */
function ownersAndRivals<T extends Defined>(values: readonly T[]): { nameOwners: T[]; rivals: T[] } {
  const ordered = values.toSorted(earliestFirst)
  const areUnrelated = values.every(({ origin }) => origin !== undefined)
  if (!areUnrelated) return { nameOwners: ordered, rivals: [] }

  const nameOwners: T[] = []
  const rivals: T[] = []
  for (const value of ordered) {
    if (value.id === ordered[0]!.id) nameOwners.push(value)
    else if (!rivals.some(({ id }) => id === value.id)) rivals.push(value)
  }
  return { nameOwners, rivals }
}

function creationOf(values: readonly Defined[]): number | undefined {
  const times: number[] = []
  for (const { createdMs, origin } of values) {
    if (createdMs !== undefined) times.push(createdMs)
    // An origin without entries is no evidence, because joining a cluster writes one too.
    else if (origin?.hasEntries) times.push(origin.atMs)
  }

  return times.length > 0 ? Math.min(...times) : undefined
}

/**
 * The IDs that a link or access key from before potluck 0.6.0 gives access to. It stores only the folder's name, which
 * cannot mean a folder that was created later.
 */
export function idsMeantAt(madeMs: number, folder: Definition | undefined): string[] {
  if (!folder) return []

  return (folder.createdMs ?? 0) <= Math.ceil(madeMs) ? folder.ids : []
}

/**
 * The version of the record that sharing a new folder of this name overwrites. Undefined, so that nothing is
 * overwritten, if the record says that a folder was made private: offline machines have yet to learn that.
 */
export function replacedBySharing(existing: Definition | undefined): string | undefined {
  return existing?.converted.length ? undefined : existing?.version
}

/** A list with the decoded value, or an empty list if the value cannot be decoded. */
export function decoded<T>(message: { decode(bytes: Uint8Array): T }, value: Uint8Array): T[] {
  try {
    return [message.decode(value)]
  } catch {
    return []
  }
}

// The record that maps a folder's name to its ID. Partitioned machines can write it concurrently, which leaves several
// values (*siblings*). If every sibling has an `origin`, they are unrelated directories, and the earliest keeps the
// name. Otherwise, as with potluck 0.2.0 or after a merge, all IDs belong to one folder. Pure.
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { count, flag, list, map, maybe, message, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'

export const folderPrefix = 'folder/'

const originShape = map('origin', {
  atMs: count('time'),
  machine: text('name of a machine', limits.folderWriterCharactersMax),
  /** The directory was not empty, so a file list will follow. */
  hasEntries: flag,
})
export type Origin = TypeOf<typeof originShape>

const conversionShape = map('conversion', {
  ids: list('list of ids', text('id', limits.folderWriterCharactersMax), limits.recordSiblingsHeldMax),
  /** The ID of the private folder that has replaced the plain folder with these `ids`. */
  to: text('id', limits.folderWriterCharactersMax),
})
type Converted = TypeOf<typeof conversionShape>

const valueShape = map('folder', {
  /** Random, so a folder that is removed and shared again under its name gets a new ID. */
  id: text('id', limits.folderWriterCharactersMax),
  keepMs: count('time'),
  /**
   * When and by which machine the directory was shared. If present, the folder is not merged automatically with another
   * of the same name.
   */
  origin: maybe(originShape),
  /** Set if the folder was made private. A machine thus learns of its removal and of its successor together. */
  converted: maybe(conversionShape),
  /** When the folder was created. Absent before potluck 0.6.0. */
  createdMs: maybe(count('time')),
})
export const definitions = message(valueShape, { bytesMax: limits.recordValueBytesMax, refuse: invalid })
/** One value of the record, as a single machine wrote it. `Definition` combines all of them. */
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

type AuthoredValue = Defined & { author: PeerId }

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
  rivals: AuthoredValue[]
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
function valuesIn(siblings: readonly Sibling[], mayConvert: MayConvert): AuthoredValue[] {
  const values: AuthoredValue[] = []
  for (const { value, author, atMs = 0 } of siblings) {
    if (!value) continue

    const [defined] = decoded(definitions, value)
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

  // After a conversion, the folder has ended unless another value remains. Otherwise every sibling must be a removal.
  const isRemoved = siblings.every(({ value }) => value === undefined)
  const isEnded = converted.length > 0 ? values.length === 0 : isRemoved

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
 * The IDs that a link or access key from before potluck 0.6.0 gives access to. Such a link stores only the folder's
 * name. If the folder that has this name now was created after the link (`madeMs`), it is another folder, and the link
 * gets none.
 */
export function idsMeantAt(madeMs: number, folder: Definition | undefined): string[] {
  if (!folder) return []

  return (folder.createdMs ?? 0) <= Math.ceil(madeMs) ? folder.ids : []
}

/**
 * The version of the record to overwrite when a new folder is shared under this name. If the record says that a folder
 * was made private, this returns undefined, so that the record is kept for the machines that have yet to learn that.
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

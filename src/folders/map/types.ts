// What a folder's map is made of, from one write of one file up to all that a machine knows. Shapes only; nothing here decides
// or does anything.
import type { CID } from 'multiformats/cid'
import type { Item } from '../types.ts'

/** Names one write: the machine's name with a random tail, and how many writes it had made by then. */
export interface Dot {
  readonly writer: string
  readonly count: number
}

/** The revision of the format in which a state and all blocks below it are written. */
export type Form = 1 | 2 | 3 | 4

/** A file may carry bytes that a later release defines. They are kept with the item and never interpreted. */
export type StoredItem = Item & { readonly extension?: Uint8Array }

/** The dot of a purged version. */
export interface Purged extends Dot {
  /** Form 2: also stands for all earlier dots of its writer in the same row. */
  readonly andEarlier?: true
}

export interface Entry {
  readonly dot: Dot
  readonly item: StoredItem
  /** Wall time of the write. For people; it decides nothing that is kept. */
  readonly atMs: number
  /** It lost its name to another version, and has been given one of its own. */
  readonly isCopy: boolean
}

/** An entry that has been replaced or deleted. */
export interface Version extends Entry {
  readonly untilMs: number
  /** The write that ended it, if that is known. */
  readonly by: Dot | undefined
}

export interface Row {
  readonly live: readonly Entry[]
  /** Newest end first. */
  readonly past: readonly Version[]
  /** Versions that nobody shall have any more. */
  readonly purged: readonly Purged[]
  /** What is in the directory of this name, now or before. */
  readonly below: Directory | undefined
}

export type NamedRow = readonly [name: string, row: Row]

/** The rows of one name in two trees. */
export type Difference = [name: string, one: Row | undefined, other: Row | undefined]

/** What searches need to know about some rows and everything below them. */
export type Summary = Pick<Directory, 'copies' | 'oldestMs' | 'latestMs'>

/** By writer, how many of its writes a state has seen. */
export type Vector = ReadonlyMap<string, number>

/** A directory: its names, its UnixFS picture, and sums over all that is shown in it and below. */
export interface Directory {
  readonly names: CID
  readonly picture: CID
  /** Bytes of all blocks of the picture, those that are in it several times counted each time. */
  readonly pictureBytes: number
  /** Files, links and folders; without the folders; their content. */
  readonly items: number
  readonly files: number
  readonly bytes: number
  /** Of the files, those that lost their name to another version. */
  readonly copies: number
  /** Names in this directory itself that are not shown as they are, or not everywhere. */
  readonly odd: number
  /** When the first version below ended; undefined if there is none. */
  readonly oldestMs: number | undefined
  /** When anything at or below was written or ended last. */
  readonly latestMs: number
}

/** Rows in the order of their names, or parts by the next digit of the names' hashes. */
export interface Node {
  readonly rows: readonly (readonly [name: string, row: Row])[] | undefined
  readonly parts: readonly (Part | undefined)[] | undefined
}

export interface Part {
  readonly cid: CID
  /** Bytes of the rows in it, and their number. */
  readonly weight: number
  readonly count: number
  /** Present in form 2. */
  readonly summary?: Summary
}

/** All that a folder's machines know, at one moment of one of them. */
export interface State {
  readonly form: Form
  readonly vector: Vector
  /** Versions that ended before have been forgotten. */
  readonly forgottenMs: number
  /** Undefined: nothing has ever been in it. */
  readonly top: Directory | undefined
  /** Form 3; absent if there are none. */
  readonly snapshots?: readonly SnapshotEntry[]
  /** Form 3: a second tree that no disk shows, with what only S3 knows. src/folders/bucket has its layout. */
  readonly bucket?: Directory
}

export type SnapshotEntry = Snapshot | Schedule

/** The content of a folder at one time, without versions. `massChange`: the state before a mass deletion or rewrite. */
export type Snapshot = {
  readonly dot: Dot
  readonly label: string
  readonly atMs: number
  readonly top: Directory
  /** Only of a named one: nobody can remove it before then. By the same clock as `atMs`. */
  readonly lockedUntilMs?: number | undefined
} & ({ readonly kind: 'named' | 'monthly' | 'yearly' } | { readonly kind: 'massChange'; readonly loss: Loss })

/** Numbers of files, and the machine that changed most of them. */
export interface Loss {
  readonly deleted: number
  readonly rewritten: number
  readonly added: number
  readonly machine: string
}

/** How many scheduled snapshots are kept. */
export interface Schedule {
  readonly kind: 'schedule'
  readonly dot: Dot
  readonly monthly: number
  readonly yearly: number
}

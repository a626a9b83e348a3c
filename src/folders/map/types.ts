// The types of a folder's map, from a single write of one file up to a machine's whole state. This file has no logic.
import type { CID } from 'multiformats/cid'
import type { Item } from '../types.ts'

/** Identifies one write: the writer ID (the machine's name with a random suffix), and that writer's count of writes. */
export interface Dot {
  readonly writer: string
  readonly count: number
}

/** The revision of the format in which a state and all blocks below it are written. */
export type Form = 1 | 2 | 3 | 4

/** A file may carry extra bytes, such as its S3 metadata. They are kept even where their meaning is unknown. */
export type StoredItem = Item & { readonly extension?: Uint8Array }

/** The dot of a purged version. */
export interface Purged extends Dot {
  /** Form 2: also stands for all earlier dots of its writer in the same row. */
  readonly andEarlier?: true
}

/** The content that one write gave to a name. */
export interface Entry {
  readonly dot: Dot
  readonly item: StoredItem
  /** Wall time of the write, for the history. It does not decide which content wins a conflict. */
  readonly atMs: number
  /** The entry is a conflict copy that has a row of its own. */
  readonly isCopy: boolean
}

/** An entry that has been replaced or deleted. */
export interface Version extends Entry {
  readonly untilMs: number
  /** The write that ended it, if that is known. */
  readonly by: Dot | undefined
}

/** Everything that is known about one name in one directory. */
export interface Row {
  /** The current entries. Several different ones are a conflict. */
  readonly live: readonly Entry[]
  /** The earlier versions, the most recently ended first. */
  readonly past: readonly Version[]
  /** The dots of purged versions, which every machine must drop. */
  readonly purged: readonly Purged[]
  /** The contents of the directory of this name, even if it has been deleted. */
  readonly below: Directory | undefined
}

export type NamedRow = readonly [name: string, row: Row]

/** The rows of one name in two trees. */
export type Difference = [name: string, one: Row | undefined, other: Row | undefined]

/** What searches need to know about some rows and everything below them. */
export type Summary = Pick<Directory, 'copies' | 'oldestMs' | 'latestMs'>

/** By writer, how many of its writes a state has seen. */
export type Vector = ReadonlyMap<string, number>

/**
 * A directory: the root of its rows (`names`), its UnixFS root (`unixfsRoot`), and totals over all visible items below
 * it.
 */
export interface Directory {
  readonly names: CID
  readonly unixfsRoot: CID
  /** The size of the UnixFS DAG. A block that occurs several times is counted each time. */
  readonly unixfsBytes: number
  /** `items` counts files, links and directories; `files` omits directories; `bytes` is the size of the content. */
  readonly items: number
  readonly files: number
  readonly bytes: number
  /** How many of the files are conflict copies. */
  readonly copies: number
  /** The number of conflict copies directly in this directory that have no row of their own. */
  readonly odd: number
  /** The earliest end time of the kept versions below; undefined if there is none. */
  readonly oldestMs: number | undefined
  /** When anything at or below was written or ended last. */
  readonly latestMs: number
}

/** A node of a directory's tree: either rows sorted by name, or children by the next digit of the names' hashes. */
export interface Node {
  readonly rows: readonly (readonly [name: string, row: Row])[] | undefined
  readonly parts: readonly (Part | undefined)[] | undefined
}

/** The link from a node to one of its children. */
export interface Part {
  readonly cid: CID
  /** The encoded size of the rows in this subtree, and their number. */
  readonly weight: number
  readonly count: number
  /** The summary of the rows in this subtree, stored from form 2 on. */
  readonly summary?: Summary
}

/** A folder's files, versions and snapshots, as one machine has them at one moment. */
export interface State {
  readonly form: Form
  readonly vector: Vector
  /** Versions that ended before this time have expired. */
  readonly forgottenMs: number
  /** The root directory. Undefined if the folder has no rows. */
  readonly top: Directory | undefined
  /** The snapshots and their schedule, from form 3 on; absent if there are none. */
  readonly snapshots?: readonly SnapshotEntry[]
  /** Form 3: a second tree, which no disk shows, for S3's versions and settings. src/folders/bucket has its layout. */
  readonly bucket?: Directory
}

export type SnapshotEntry = Snapshot | Schedule

/** The content of a folder at one time, without versions. `massChange`: the state before a mass deletion or rewrite. */
export type Snapshot = {
  readonly dot: Dot
  readonly label: string
  readonly atMs: number
  readonly top: Directory
  /** Named snapshots only: nobody can remove the snapshot before this time, by the same clock as `atMs`. */
  readonly lockedUntilMs?: number | undefined
} & ({ readonly kind: 'named' | 'monthly' | 'yearly' } | { readonly kind: 'massChange'; readonly loss: Loss })

/** The numbers of files that a mass change affected, and the machine that changed most of them. */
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

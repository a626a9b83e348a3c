// The encodings of the table rows of the file index. Rows are positional: a new field is appended and optional, so that
// rows written by older versions stay readable.
//
// The first argument of `row`, `text` and the other shapes only names the value in error messages.

import type { FileId } from '../../../content/files/system/file-id.ts'
import {
  bytes,
  cid,
  count,
  flag,
  integer,
  list,
  maybe,
  message,
  row,
  type Shape,
  type TypeOf,
  text,
  word,
} from '../../../core/shapes.ts'
import { invalid } from '../../errors.ts'
import { item } from '../../map/encoding.ts'
import { type HoldReason, holdReasons, type Item, type Loss, unappliedKinds, unsentKinds } from '../../types.ts'
import type { FileStat } from '../fs/user-files.ts'

const unlimited = Number.POSITIVE_INFINITY
const path = text('path', unlimited)
const paths = maybe(list('list of paths', path, unlimited))
const tag = maybe(text('tag', unlimited))
/** Opaque text that is only compared for equality. */
const fingerprint = text('mark', unlimited)
/** A number stored as text, since file times have fractions. */
const numberAsText: Shape<number> = { pack: String, read: Number }

/**
 * An inode number as text. A bigint is written in hexadecimal, which distinguishes it from a decimal number that may
 * have been rounded. Older releases can parse both notations.
 */
const fileId: Shape<FileId> = {
  pack: (id) => (typeof id === 'bigint' ? `0x${id.toString(16)}` : String(id)),
  read: (packed) => (String(packed).startsWith('0x') ? BigInt(String(packed)) : Number(packed)),
}

/** The `encode` and `decode` functions for rows of one shape. */
const codecOf = <T>(shape: Shape<T>) => message(shape, { refuse: invalid })

/** A `FileStat`, without its fields that are not stored. */
const stat = row('look', {
  kind: word<FileStat['kind']>('kind', ['file', 'link', 'folder', 'other']),
  sizeBytes: count('size'),
  mode: count('mode'),
  mtimeMs: integer('time'),
  fingerprint,
  changedMs: numberAsText,
  device: numberAsText,
  inode: maybe(fileId),
  journal: maybe(fingerprint),
  bornMs: maybe(numberAsText),
  changedBeforeMarkMs: maybe(numberAsText),
}) as Shape<FileStat>

const losses = list('list of losses', word<Loss>('loss', [...unsentKinds, ...unappliedKinds]), unlimited)

/** The state of a path when it was last scanned or written. */
export interface IndexEntry {
  path: string
  /**
   * The tag (map/tags.ts) of its version in the shared state; undefined for a directory that could not be removed, or
   * was only created as a parent.
   */
  tag: string | undefined
  item: Item
  stat: FileStat
  /** True for a mount point. */
  isMount: boolean
  /** When potluck wrote the file; undefined if it was created or edited locally. */
  receivedAtMs?: number | undefined
  /** The file's properties that were not sent to other machines or could not be applied here, such as its owner. */
  losses?: readonly Loss[] | undefined
  /** True if the file may change without a new stat: it was open for writing, or had just changed, when last read. */
  mayChangeUnseen?: boolean | undefined
}

const entry = row('row', {
  path,
  tag,
  item,
  stat,
  isMount: flag,
  receivedAtMs: maybe(numberAsText),
  losses: maybe(losses),
  mayChangeUnseen: maybe(flag),
}) as Shape<IndexEntry>
export const entryRows = codecOf(entry)

/** A change from another machine that is queued for this disk. Without an `item`, the path is to be removed. */
export const wantedRows = codecOf(row('row', { path, tag, item: maybe(item) }))

/** A set-aside file. If a program was writing to it when it was replaced, it is the only copy of that write. */
const aside = row('replaced file', {
  file: text('name', unlimited),
  path,
  tag,
  stat,
  /** The root of the folder's state when the file was replaced. */
  root: text('state', unlimited),
  atMs: count('time'),
  /** The shared content that it had; undefined in rows from before this field existed. */
  cid: maybe(cid('CID')),
  /** The file's modification time in the folder, which a rename keeps. */
  mtimeMs: maybe(integer('time')),
})
export type Aside = TypeOf<typeof aside>
export const asideRows = codecOf(aside)

/**
 * The state of a held path. `stat` is undefined if nothing was at the path. `cid` identifies the content of a file or
 * link, if it has been read.
 */
const hold = row('held file', {
  path,
  reason: word<HoldReason>('reason', [...holdReasons]),
  stat: maybe(stat),
  cid: maybe(cid('CID')),
})
export type Hold = TypeOf<typeof hold>
export const holdRows = codecOf(hold)

/** The ctime of a directory with a recent deletion. An earlier ctime shows that the disk was rolled back. */
const directoryTime = row('directory', { path, fingerprint, changedMs: numberAsText })
export type DirectoryTime = TypeOf<typeof directoryTime>
export const directoryTimesRows = codecOf(list('list of directories', directoryTime, unlimited))

/** A directory that has taken the place of an indexed one, whose files may not be indexed yet. */
export const replacedRows = codecOf(row('row', { path }))

/** The last recorded identity of the folder's root directory. */
const rootIdentity = row('row', { device: numberAsText, fingerprint })
export type RootIdentity = TypeOf<typeof rootIdentity>
export const rootIdentityRows = codecOf(rootIdentity)

/** The hash of the ignore rules under which the whole disk was last processed. */
export const rulesRows = codecOf(row('row', { rules: text('rules', unlimited) }))

const ruleFile = row('ignore file', { cid: cid('CID'), content: bytes('content', unlimited) })
export type SavedRuleFile = TypeOf<typeof ruleFile>
export const ruleFilesRows = codecOf(list('list of ignore files', ruleFile, unlimited))

/** The last write of received files. */
const lastWrite = row('row', {
  atMs: numberAsText,
  isClosed: flag,
  /** The recently written directories. If undefined, any directory may have been written. */
  directories: paths,
  /** The ID of the disk's mount when the folder was closed. */
  mount: maybe(text('mount', unlimited)),
})
export type LastWrite = TypeOf<typeof lastWrite>
export const lastWriteRows = codecOf(lastWrite)

/** `after` is the last path that the current rehash has checked, and `doneAtMs` is when the last rehash ended. */
const rehash = row('row', { after: maybe(path), doneAtMs: maybe(numberAsText) })
export type RehashProgress = TypeOf<typeof rehash>
export const rehashRows = codecOf(rehash)

/** A directory that is about to be renamed, or has been and is not recorded yet. */
const directoryMove = row('row', { from: path, to: path })
export type DirectoryMove = TypeOf<typeof directoryMove>
export const movingRows = codecOf(directoryMove)

/**
 * When another machine moves a directory, the ignored entries in it have to be moved on this disk too. This is one that
 * is still to be moved from `path` to `target` (moves/remote/pending-followers.ts).
 */
const pendingFollower = row('row', {
  path,
  target: path,
  /** Recognizes the same entry after a crash. */
  identity: maybe(fingerprint),
  /** True while it is being moved. */
  isDue: flag,
})
export type PendingFollower = TypeOf<typeof pendingFollower>
export const followerRows = codecOf(pendingFollower)

/** The real mode of a read-only directory that was made writable. */
export const unlockedRows = codecOf(row('row', { path, mode: count('mode') }))

/** The inode of the stub that iCloud has left in place of an evicted file. */
export const stubRows = codecOf(row('row', { path, inode: fileId }))

/** The latest ctime that has been seen on the iCloud stub of a file that is not indexed. */
export const latestStubRows = codecOf(row('row', { latestStubMs: numberAsText }))

const selection = row('row', {
  /** The selected paths. */
  only: paths,
  /** Those paths, and the deselected ones whose files are still here. */
  tracked: paths,
  /** True if index entries outside `tracked` remain to be deleted. */
  hasUntrackedRows: flag,
})
export type StoredSelection = TypeOf<typeof selection>
export const selectionRows = codecOf(selection)

/** The total size of the folder's files. The row exists only while the store may lack copies of them. */
export const leanRows = codecOf(row('row', { bytes: count('size') }))

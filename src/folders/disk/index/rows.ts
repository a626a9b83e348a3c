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

/** A `FileStat`, without its fields that are not stored. */
const stat = row('look', {
  kind: word<FileStat['kind']>('kind', ['file', 'link', 'folder', 'other']),
  sizeBytes: count('size'),
  mode: count('mode'),
  mtimeMs: integer('time'),
  fingerprint: text('mark', unlimited),
  changedMs: numberAsText,
  device: numberAsText,
  inode: maybe(fileId),
  journal: maybe(text('mark', unlimited)),
  bornMs: maybe(numberAsText),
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
  losses?: readonly Loss[] | undefined
  /** True if the file may change without a new stat: it was open for writing, or had just changed, when last read. */
  mayChangeUnseen?: boolean | undefined
}

/** A set-aside file. If a program was writing to it when it was replaced, it is the only copy of that write. */
const aside = row('replaced file', {
  file: text('name', unlimited),
  path: text('path', unlimited),
  tag: maybe(text('tag', unlimited)),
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

export const entryRows = message(
  row('row', {
    path: text('path', unlimited),
    tag: maybe(text('tag', unlimited)),
    item,
    stat,
    isMount: flag,
    receivedAtMs: maybe(numberAsText),
    losses: maybe(losses),
    mayChangeUnseen: maybe(flag),
  }) as Shape<IndexEntry>,
  { refuse: invalid },
)

export const wantedRows = message(
  row('row', { path: text('path', unlimited), tag: maybe(text('tag', unlimited)), item: maybe(item) }),
  {
    refuse: invalid,
  },
)

/**
 * The state of a held path. `stat` is undefined if nothing was at the path. `cid` identifies the content of a file or
 * link, if it has been read.
 */
const hold = row('held file', {
  path: text('path', unlimited),
  reason: word<HoldReason>('reason', [...holdReasons]),
  stat: maybe(stat),
  cid: maybe(cid('CID')),
})
export type Hold = TypeOf<typeof hold>

const directoryTime = row('directory', {
  path: text('path', unlimited),
  fingerprint: text('mark', unlimited),
  changedMs: numberAsText,
})
export type DirectoryTime = TypeOf<typeof directoryTime>
export const directoryTimesRows = message(list('list of directories', directoryTime, unlimited), { refuse: invalid })
export const holdRows = message(hold, { refuse: invalid })
export const asideRows = message(aside, { refuse: invalid })

const opening = row('row', { device: numberAsText, fingerprint: text('mark', unlimited) })
/** The last recorded identity of the root directory. */
export type Opening = TypeOf<typeof opening>
export const openingRows = message(opening, { refuse: invalid })

/** The hash of the ignore rules under which the whole disk was last processed. */
export const rulesRows = message(row('row', { rules: text('rules', unlimited) }), { refuse: invalid })

const paths = maybe(list('list of paths', text('path', unlimited), unlimited))

/**
 * The last write of received files. `directories` lists the recently written directories; if it is undefined, any
 * directory may have been written. `mount` is the ID of the disk's mount when the folder was closed.
 */
const lastWrite = row('row', {
  atMs: numberAsText,
  isClosed: flag,
  directories: paths,
  mount: maybe(text('mount', unlimited)),
})
export const lastWriteRows = message(lastWrite, { refuse: invalid })

/** `after` is the last path that the current rehash has checked, and `doneAtMs` is when the last rehash ended. */
const rehash = row('row', { after: maybe(text('path', unlimited)), doneAtMs: maybe(numberAsText) })
export const rehashRows = message(rehash, { refuse: invalid })

const directoryMove = row('row', { from: text('path', unlimited), to: text('path', unlimited) })
/** A directory that is about to be renamed, or has been and is not recorded yet. */
export type DirectoryMove = TypeOf<typeof directoryMove>
export const movingRows = message(directoryMove, { refuse: invalid })

const pendingFollower = row('row', {
  path: text('path', unlimited),
  target: text('path', unlimited),
  identity: maybe(text('mark', unlimited)),
  isDue: flag,
})
/** An ignored entry that has not followed its directory (moves/remote/pending-followers.ts). */
export type PendingFollower = TypeOf<typeof pendingFollower>
export const followerRows = message(pendingFollower, { refuse: invalid })

/** The real mode of a read-only directory that was made writable. */
export const unlockedRows = message(row('row', { path: text('path', unlimited), mode: count('mode') }), {
  refuse: invalid,
})
/** The inode of the stub that iCloud has left in place of an evicted file. */
export const stubRows = message(row('row', { path: text('path', unlimited), inode: fileId }), { refuse: invalid })
export const latestStubRows = message(row('row', { latestStubMs: numberAsText }), { refuse: invalid })

/**
 * `only`: the selected paths. `tracked` adds deselected paths whose files are still here. `hasUntrackedRows`: index
 * entries outside `tracked` remain to be deleted.
 */
const selection = row('row', { only: paths, tracked: paths, hasUntrackedRows: flag })
export const selectionRows = message(selection, { refuse: invalid })

/** The total size of the folder's files. The row exists only while the store may lack copies of them. */
export const leanRows = message(row('row', { bytes: count('size') }), { refuse: invalid })

const ruleFile = row('ignore file', { cid: cid('CID'), content: bytes('content', unlimited) })
export const ruleFilesRows = message(list('list of ignore files', ruleFile, unlimited), { refuse: invalid })

export type SavedRuleFile = TypeOf<typeof ruleFile>
export type StoredSelection = TypeOf<typeof selection>
export type LastWrite = TypeOf<typeof lastWrite>
export type RehashProgress = TypeOf<typeof rehash>

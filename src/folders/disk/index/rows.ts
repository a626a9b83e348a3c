// The stored form of what a disk remembers of its folder. Rows are positional: a new field goes to the end and is optional, so that
// the rows of earlier releases stay readable.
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
import type { Seen } from '../fs/user-files.ts'

const any = Number.POSITIVE_INFINITY
/** Text, since it has fractions. */
const time: Shape<number> = { pack: String, read: Number }
const seen = row('look', {
  kind: word<Seen['kind']>('kind', ['file', 'link', 'folder', 'other']),
  sizeBytes: count('size'),
  mode: count('mode'),
  mtimeMs: integer('time'),
  mark: text('mark', any),
  changedMs: time,
  device: time,
  inode: maybe(time),
  journal: maybe(text('mark', any)),
}) as Shape<Seen>

const losses = list('list of losses', word<Loss>('loss', [...unsentKinds, ...unappliedKinds]), any)

/** What lay at a path. */
export interface Known {
  path: string
  /** What it is to the folder; undefined if the folder has let it go and it could not be removed. */
  tag: string | undefined
  item: Item
  seen: Seen
  /** True for a folder on which another disk was mounted. */
  isMount: boolean
  /** When this program wrote it; undefined for a user's own file. */
  receivedAtMs?: number | undefined
  losses?: readonly Loss[] | undefined
  /** It was open for writing, or had just changed, when it was last read. */
  mayChangeUnseen?: boolean | undefined
}

/** A file that was moved out of the way: it is the only one of its kind if somebody was writing to it just then. */
const aside = row('replaced file', {
  file: text('name', any),
  path: text('path', any),
  tag: maybe(text('tag', any)),
  seen,
  /** The folder's state when it was replaced. */
  root: text('state', any),
  atMs: count('time'),
  /** Of what the folder had there; undefined if a version before this field wrote it. */
  cid: maybe(cid('CID')),
  /** Its time in the folder, which a rename keeps. */
  mtimeMs: maybe(integer('time')),
})
export type Aside = TypeOf<typeof aside>

export const knownRows = message(
  row('row', {
    path: text('path', any),
    tag: maybe(text('tag', any)),
    item,
    seen,
    isMount: flag,
    receivedAtMs: maybe(time),
    losses: maybe(losses),
    mayChangeUnseen: maybe(flag),
  }) as Shape<Known>,
  { refuse: invalid },
)
export const wantedRows = message(
  row('row', { path: text('path', any), tag: maybe(text('tag', any)), item: maybe(item) }),
  {
    refuse: invalid,
  },
)
/** What was at a held path: without `seen`, nothing. `cid` is that of a file or link, if it has been read. */
const hold = row('held file', {
  path: text('path', any),
  reason: word<HoldReason>('reason', [...holdReasons]),
  seen: maybe(seen),
  cid: maybe(cid('CID')),
})
export type Hold = TypeOf<typeof hold>
const directoryTime = row('directory', { path: text('path', any), mark: text('mark', any), changedMs: time })
export type DirectoryTime = TypeOf<typeof directoryTime>
export const directoryTimesRows = message(list('list of directories', directoryTime, any), { refuse: invalid })
export const holdRows = message(hold, { refuse: invalid })
export const asideRows = message(aside, { refuse: invalid })
const opening = row('row', { device: time, mark: text('mark', any) })
/** The folder's root as it was seen last. */
export type Opening = TypeOf<typeof opening>
export const openingRows = message(opening, { refuse: invalid })
export const rulesRows = message(row('row', { rules: text('rules', any) }), { refuse: invalid })
const paths = maybe(list('list of paths', text('path', any), any))
/** `directories`: where the recent writes went; undefined for anywhere. `mount`: the instance on which it was closed. */
const lastWrite = row('row', { atMs: time, isClosed: flag, directories: paths, mount: maybe(text('mount', any)) })
export const lastWriteRows = message(lastWrite, { refuse: invalid })
const rehash = row('row', { after: maybe(text('path', any)), doneAtMs: maybe(time) })
export const rehashRows = message(rehash, { refuse: invalid })
const directoryMove = row('row', { from: text('path', any), to: text('path', any) })
/** A directory that is about to be renamed, or has been and is not recorded yet. */
export type DirectoryMove = TypeOf<typeof directoryMove>
export const movingRows = message(directoryMove, { refuse: invalid })
export const unlockedRows = message(row('row', { path: text('path', any), mode: count('mode') }), { refuse: invalid })

/** `tracked` also has deselected paths whose files are still here. `hasUntrackedRows`: forgetting those has begun and not ended. */
const selection = row('row', { only: paths, tracked: paths, hasUntrackedRows: flag })
export const selectionRows = message(selection, { refuse: invalid })

/** Present while the store may have no copies of the files; their total size. */
export const leanRows = message(row('row', { bytes: count('size') }), { refuse: invalid })
const ruleFile = row('ignore file', { cid: cid('CID'), content: bytes('content', any) })
export const ruleFilesRows = message(list('list of ignore files', ruleFile, any), { refuse: invalid })

export type SavedRuleFile = TypeOf<typeof ruleFile>
export type StoredSelection = TypeOf<typeof selection>
export type LastWrite = TypeOf<typeof lastWrite>
export type RehashProgress = TypeOf<typeof rehash>

// What a folder's shared state and its copy on a disk say to each other. The state knows all versions and what other machines
// did; the disk knows what lies below a path of this machine. Shapes only; nothing here decides or does anything.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { Activity } from '../base/activity.ts'
import type { Worker } from '../base/worker.ts'
import type { BlockReader, BlockWriter, DagOptions } from '../core/ports.ts'
import type { Capabilities } from '../content/files/system/capabilities.ts'
import type { PassedTime } from '../content/pins/time/proven-time.ts'
import type { StoreRoom } from './space/headroom.ts'

/** What can be at a path of a folder. */
export type Item =
  | {
      type: 'file'
      cid: CID
      /** Bytes of content, and of all blocks, those that are in it several times counted each time. */
      sizeBytes: number
      dagBytes: number
      /** Permission bits. */
      mode: number
      /** Whole milliseconds since 1970; negative before. */
      mtimeMs: number
    }
  /** A symbolic link; its target is in its UnixFS node. */
  | { type: 'link'; cid: CID; sizeBytes: number; dagBytes: number }
  | { type: 'folder'; mode: number }

/** What shall be at a path. */
export interface Wanted {
  /** Below the folder's root, levels separated by `/`. */
  path: string
  /** Undefined: nothing. A folder with anything in it stays. */
  item: Item | undefined
  /** Names what stands there, for a later edit of it; opaque. The same tag at the same path means the same item. */
  tag: string | undefined
}

/** What somebody did to a path on this disk. */
export interface Edit {
  path: string
  /** The tag of what was on this disk at that path before: only that is replaced. Undefined: nothing of the folder's was. */
  before: string | undefined
  now: Item | undefined
  /** Marks `now` as a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  /** `now` may be damaged: it is kept as a version that was never current, and nothing else changes. */
  isSuspect?: boolean | undefined
  /** `now` was renamed from there. Another edit, in this batch or an earlier one, removes or replaces it at that path. */
  from?: { path: string; tag: string } | undefined
}

/** What a disk has to do. */
export interface Changes {
  /** The state to which it leads. */
  root: string
  /** `wanted` is all that shall be there: whatever else of the folder is on the disk shall go. */
  isAll: boolean
  /**
   * Paths at which something else may have to be than there is: first what goes, the deepest first, then what comes, folders
   * before what is in them.
   */
  wanted: AsyncIterable<Wanted>
}

export interface ChangesOptions extends Abortable {
  isAll?: boolean
  /** False for a directory whose contents the caller does not need. They may be listed all the same. */
  enters?: ((directory: string) => boolean) | undefined
}

/** A folder's shared state, as its disk sees it. */
export interface FolderState {
  /** Names the present state; opaque. */
  readonly root: string
  /** The last root that was `written`; undefined if there is none. */
  readonly done: string | undefined
  /** What has changed since the root `done`; `isAll`: all there is. */
  changes(options?: ChangesOptions): Changes
  /** The disk has all of a state: what is missing there from now on has been deleted. Durable when it resolves. */
  written(root: string): Promise<void>
  /**
   * Takes in what was done on this disk. The blocks of new content must be durable in the store, under a lease, until it
   * resolves; then they are kept. Gives the tags of what is at these paths now, in order; undefined where nothing is.
   */
  edit(edits: readonly Edit[], options?: EditOptions): Promise<(string | undefined)[]>
  /** Makes the state able to store dates before 1970; false while a member's release would drop them. */
  admitEarlyDates?(options: Abortable): Promise<boolean>
  /** True if that is known to succeed. */
  mayUpgrade?(): boolean
  /** Makes the state able to store these paths. Returns those that it cannot store now, with the reasons. */
  admitPaths?(paths: readonly string[], options: Abortable): Promise<ReadonlyMap<string, Error>>
  /** Gives blocks of content from the store, or from others. Throws what fetching throws. */
  readonly reader: BlockReader
  /** Fetches all blocks of content that is not here. Throws what fetching throws. */
  bring(cid: CID, options?: Abortable): Promise<void>
  /** The same for many, which travel together: one that nobody has makes all of them fail. */
  bringAll(cids: readonly CID[], options?: DagOptions): Promise<void>
  /** True if as many other machines as were asked for have proven that they have all of this state, or of a later one. */
  isSafe(root: string): Promise<boolean>
  /** Calls back after every change of `root`; the returned function stops that. */
  onChange(listener: () => void): () => void
}

/** An ignore file in the shared state, or a conflict copy of one. */
export interface SharedRuleFile {
  name: string
  /** The machine that wrote it. */
  machine: string
  cid: CID
  content: Uint8Array | Error
}

/** Something that is or was at a path. */
export interface PathVersion {
  item: Item
  tag: string
  isCurrent: boolean
  /** Who replaced or deleted it, if that is known. */
  ended?: { machine: string; atMs: number } | undefined
}

/** What a disk looks up in the shared state before it reports anything. */
export interface SharedLookup {
  readonly folderId: string
  /** Throws FOLDER_PAUSED until the state and these files have arrived. `saved` gives content that need not be read. */
  ruleFiles(options: Abortable & { saved?: (cid: CID) => Uint8Array | undefined }): Promise<SharedRuleFile[]>
  /** Resolves when the states that can be reached are merged, and the machine that shares the folder has listed its files. */
  untilListed(options: Abortable): Promise<void>
  /** The retained versions of some names in a directory, newest first. */
  versionsIn(directory: string, names: readonly string[]): Promise<Map<string, PathVersion[]>>
  /** The edits that delete the S3 markers of these directories. No disk has those, and they would bring a directory back. */
  markerDeletions(directories: readonly string[]): Promise<Edit[]>
  /** True if the state includes the writes that a tag names, even if they were replaced since. */
  hasSeen(tag: string): boolean
}

/** What a partial disk needs to follow renames of its selected paths. */
export interface SelectionKeeper {
  /** The new paths of those that were renamed since a state; by default the one that the disk has. */
  renamed(paths: readonly string[], since?: CID): Promise<string[]>
  /** Durable when it resolves. */
  keep(only: readonly string[]): Promise<void>
}

/** `send`: nothing is written to this disk. `receive`: what is done on this disk is not told to others. */
export type FolderMode = 'both' | 'send' | 'receive'

export interface DiskOptions {
  /** It is better to fail than to wait for a disk that may hang. */
  isTriedAgain?: boolean
  /** Names what is known of this disk: random, and another one each time that a folder is opened at a path. */
  id: string
  /** The folder on this machine; absolute. */
  path: string
  mode: FolderMode
  /** The subpaths that this disk has, with `/` between levels and none at the ends. Undefined: all of the folder. */
  only?: readonly string[] | undefined
  /** The store refers to the user's files and keeps no copy of them. */
  lean?: boolean | undefined
  /** Without it only local ignore files apply, and all existing files count as new. */
  shared?: SharedLookup | undefined
  /** Is told of changes in the directory. Without it scans never pause. */
  activity?: Activity | undefined
  scansAlways?: boolean | undefined
  /** Without it the selection does not follow renames. */
  keeper?: SelectionKeeper | undefined
  /** Without it the store takes content until its disk is full. */
  room?: StoreRoom | undefined
  /** The time by which replaced files expire. */
  passed: Pick<PassedTime, 'expiredBeforeMs'>
}

/** How a disk is doing. */
export interface DiskStatus {
  /** `paused`: it neither reads nor writes, and `why` says what for. */
  state: 'scanning' | 'writing' | 'watching' | 'paused'
  why?: string | undefined
  /** Why what people do on this disk does not get into the folder now. */
  failure?: string | undefined
  /** True while something is to be written or removed that has not failed, or is being tried again. */
  isWriting?: boolean
  /** Why the writer's last step failed as a whole, as with a full home. */
  writeError?: unknown
  /** What is not written out yet, with the commonest reason if there is one. */
  missing: { files: number; bytes: number; why?: string | undefined; cause?: 'full' | 'other' | undefined }
  /** Bytes of files that others have replaced, and that are kept for a while. */
  extraBytes: number
  /** Of a lean or partial disk: the size of its files, to which the store refers. */
  referencedBytes?: number | undefined
  /** What is on this disk and cannot be shared. */
  problems: readonly Problem[]
  warnings?: readonly Warning[]
  /** Local changes that have been noticed and are not in the folder yet. */
  pending?: number
  /** Of a receive-only disk. */
  localChanges?: readonly LocalChange[]
  held?: Held | undefined
  comparison?: Comparison
  /** When every file was last checked by `stat`, and by its hash. */
  scannedAtMs?: number | undefined
  rehashedAtMs?: number | undefined
  volumes?: readonly Volume[]
  /** Set while files that are no longer selected are still on this disk. */
  deselecting?: Deselecting | undefined
}

export interface Deselecting {
  files: number
  bytes: number
  /**
   * `scan`: local changes are being looked for or read. `copies`: other machines have not proven enough copies yet. `removal`: the
   * files are being removed; `missing.why` names one that cannot be.
   */
  waitingFor: 'scan' | 'copies' | 'removal'
}

/** A file system of a folder; `path` is its mount point in the folder, and empty for that of the root. */
export interface Volume extends Capabilities {
  path: string
}

/** What a local file has and other machines do not get. */
export const unsentKinds = ['early date', 'special mode', 'hard links', 'local attributes'] as const
/** What a received file could not be given. `journal`: it belongs to a database and was not written at all. */
export const unappliedKinds = ['date', 'mode', 'owner', 'group', 'extended attributes', 'journal'] as const
export type Loss = (typeof unsentKinds)[number] | (typeof unappliedKinds)[number]

export interface Warning {
  path: string
  /** `syncthing rules`: it is an ignore file that applies on this disk only. */
  losses: readonly (Loss | 'syncthing rules')[]
}

export interface LocalChange {
  path: string
  change: 'added' | 'changed' | 'deleted'
}

export const holdReasons = ['deleted', 'outdated', 'different', 'suspect', 'rolledBack'] as const
export type HoldReason = (typeof holdReasons)[number]

/** Paths that wait for the user's decision. `paths` has the first of them. */
export interface Held {
  files: number
  reasons: { reason: HoldReason; files: number }[]
  paths: { path: string; reason: HoldReason }[]
}

/** Of the files that were in the directory before the folder was opened there. */
export interface Comparison {
  isPending: boolean
  /** Made since the peer started. */
  conflictCopies: number
}

/** `paths`: only at or below these. */
export type Choice = Abortable & { paths?: readonly string[] | undefined }

export interface Reverted {
  files: number
  /** The directories that hold the local content now: one for each disk. */
  savedIn: string[]
  skipped: Problem[]
}

export interface Problem {
  path: string
  why: string
}

/** A folder on a disk. Its workers run only when something runs them. */
export interface FolderDisk extends AsyncDisposable {
  readonly workers: readonly Worker[]
  /** True while it is fetching files to write them out, or about to. */
  readonly isFetching?: boolean
  status(): DiskStatus
  /** What precedes every scan: loads the ignore rules and reports changes to them. Throws FOLDER_PAUSED. */
  prepare?(options?: Abortable): Promise<void>
  /** Looks at everything now; resolves when what was done before the call has been told to the state. */
  scan(options?: Abortable & { rehash?: boolean }): Promise<void>
  /** Resolves when every file of the state is on the disk or has failed to get there, or when the disk cannot be used. */
  untilWritten?(options?: Abortable): Promise<void>
  /** Why a selected file of the state is not in the directory; undefined if it is. */
  whyUnwritten?(path: string): string | undefined
  /** Shares held files as they are on this disk. Returns how many there were. */
  accept?(options?: Choice): Promise<number>
  /** Undoes held files, and the local changes of a receive-only disk. */
  revert?(options?: Choice): Promise<Reverted>
  /** True if anything is at this path in the directory, or that cannot be told. */
  has?(path: string): Promise<boolean>
  /** True if the directory is the one that has been synchronized. */
  hasRoot?(): Promise<boolean>
  /** True if the folder itself has been deleted, and is not merely on a disk that is away. */
  wasRemoved?(): Promise<boolean>
  /** After it was closed: nothing is known any more of what lies there. The files stay. */
  forget(): Promise<void>
}

export interface EditOptions extends Abortable {
  /** Has content of the edits. It is flushed with the new state, if there is one. */
  unflushed?: BlockWriter | undefined
}

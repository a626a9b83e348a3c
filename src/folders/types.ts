// The interface between a folder's shared state, which has all versions from all machines, and its disk, which manages
// the local directory. A disk is *lean* if the store refers to its files instead of copying them, and *partial* if it
// has only selected paths.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { Activity } from '../base/activity.ts'
import type { Worker } from '../base/worker.ts'
import type { Capabilities } from '../content/files/system/capabilities.ts'
import type { PassedTime } from '../content/pins/retention.ts'
import type { BlockReader, BlockWriter, DagOptions, Shareable } from '../core/ports.ts'
import type { StoreRoom } from './space/headroom.ts'

/** A file, link or directory in a folder. */
export type Item =
  | {
      type: 'file'
      cid: CID
      /** The size of the content. `dagBytes` is the size of all its blocks, counting a repeated block each time. */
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

/** The item that the state requires at a path. */
export interface Wanted {
  /** Below the folder's root, levels separated by `/`. */
  path: string
  /** Undefined if the path is to be removed. A directory that is not empty stays. */
  item: Item | undefined
  /**
   * An opaque ID of this version, which a later `Edit` gives as `before`. The same tag at the same path means the same
   * item.
   */
  tag: string | undefined
}

/** A path with the version that a disk has there. */
export interface TaggedPath {
  path: string
  tag: string
}

/** A local change to a path. */
export interface Edit {
  path: string
  /** The tag of the version that this disk had; only that version is replaced. Undefined if it had none. */
  before: string | undefined
  now: Item | undefined
  /** Marks `now` as a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  /** `now` may be damaged: it is kept as a version that was never current, and nothing else changes. */
  isSuspect?: boolean | undefined
  /**
   * For a rename, the old path and version of `now`. Another edit, in this batch or an earlier one, removes or replaces
   * the entry at that path.
   */
  from?: TaggedPath | undefined
  /** If this disk has merged directories whose names differ only in Unicode form: their other old paths. */
  alsoFrom?: readonly TaggedPath[] | undefined
  /**
   * Reports a rename late. The new path was shared as an addition before the scan noticed that `from` is gone, so this
   * edit writes the same item again, with its origin. Nothing happens if `before` is no longer the current version.
   */
  isLate?: boolean | undefined
  /**
   * The path now has a different file or directory, as after `mv a old; mkdir a`. `now` is then written even if it
   * equals the item that it replaces. Also set for the deletion of a file whose directory was moved and replaced.
   */
  isDistinct?: boolean | undefined
  /**
   * The old item may have left before `now` took its name. It is recorded as deleted, so that its links end. Unlike
   * with `isDistinct`, concurrent changes and conflict copies are treated as for an edit.
   */
  isRecreated?: boolean | undefined
  /** Set for a new path: the nearest directory above it that has a version on this disk. */
  within?: TaggedPath | undefined
}

/** The changes that a disk has to apply. */
export interface Changes {
  /** The ID of the state that the changes lead to. */
  root: string
  /** `wanted` is the complete list: any other synchronized entry on the disk must be removed. */
  isAll: boolean
  /** Paths that may need a change: removals first, deepest first; then additions, directories before their contents. */
  wanted: AsyncIterable<Wanted>
}

export interface ChangesOptions extends Abortable {
  isAll?: boolean
  /** False for a directory whose contents the caller does not need. They may be listed all the same. */
  enters?: ((directory: string) => boolean) | undefined
}

/** Finds where directories have been moved. The examples suppose that `a` was renamed to `b`. */
interface MovedDirectories {
  /** By path alone: maps `a` to `b`, `a/sub` to `b/sub`, and an existing directory to itself. Omits unknown paths. */
  locateDirectories?(paths: readonly string[]): Promise<ReadonlyMap<string, string>>
  /** Maps `a` to `b`. The tag says which directory is meant if several have had the path `a`. */
  locateDeparted?(directories: readonly TaggedPath[]): Promise<ReadonlyMap<string, string>>
  /** Maps `a` to `b` only if a new directory has taken the path `a`. */
  locateReplaced?(directories: readonly TaggedPath[]): Promise<ReadonlyMap<string, string>>
  /** Lists every directory that has been moved away from `a`, each with its present path. */
  traceDirectories?(paths: readonly string[]): Promise<{ from: string; to: string }[]>
}

/** A folder's shared state, as its disk sees it. */
export interface FolderState extends MovedDirectories {
  /** An opaque ID of the current state. */
  readonly root: string
  /** The last root that was `written`; undefined if there is none. */
  readonly done: string | undefined
  /** The changes since the root `done`, or every entry with `isAll`. */
  changes(options?: ChangesOptions): Changes
  /** The current items and tags of those paths that have any. */
  currentAt(paths: readonly string[]): Promise<Map<string, { item: Item; tag: string }>>
  /** Records that a state is fully applied, so a file that is missing later was deleted. Durable when it resolves. */
  written(root: string): Promise<void>
  /**
   * Records local changes. The blocks of new content must be durable and leased until it resolves; then the state keeps
   * them. Returns the new tag of each path, in order; undefined for a path that has no entry.
   */
  edit(edits: readonly Edit[], options?: EditOptions): Promise<(string | undefined)[]>
  /** Makes the state able to store dates before 1970. */
  admitEarlyDates?(options: Abortable): Promise<void>
  /** Makes the state able to store these paths. Returns those that it cannot store, with the reasons. */
  admitPaths?(paths: readonly string[], options: Abortable): Promise<ReadonlyMap<string, Error>>
  /** Reads content from the store or from other machines. Throws what fetching throws. */
  readonly reader: BlockReader
  /** Fetches all blocks of content that is not here. Throws what fetching throws. */
  fetchDag(cid: CID, options?: Abortable): Promise<void>
  /** Fetches several contents in one batch, which fails if any is unavailable. */
  fetchAll(cids: readonly CID[], options?: DagOptions): Promise<void>
  /** True if the required number of other machines have proven complete copies of this state or a later one. */
  isSafe(root: string): Promise<boolean>
  /** Calls back after every change of `root`; the returned function stops that. */
  onChange(listener: () => void): () => void
}

/** An ignore file in the shared state, or a conflict copy of one. */
export interface SharedRuleFile {
  /** Its path in the folder. */
  name: string
  /** The machine that wrote it. */
  machine: string
  cid: CID
  content: Uint8Array | Error
}

/** A current or earlier version of a path. */
export interface PathVersion {
  item: Item
  tag: string
  isCurrent: boolean
  /** The machine that replaced or deleted this version, and when, if that is known. */
  ended?: { machine: string; atMs: number } | undefined
}

export interface RuleFilesOptions extends Abortable {
  /** Returns the caller's copy of a file's content, which then need not be read. */
  saved?: (cid: CID) => Uint8Array | undefined
  /** Whether the caller needs the ignore files of a subdirectory. Default: true. */
  appliesIn?: (directory: string) => boolean
}

/** What a disk looks up in the shared state before it reports local changes. */
export interface SharedLookup {
  readonly folderId: string
  /** Reads the shared ignore files. Throws FOLDER_PAUSED until the state and those files have arrived. */
  ruleFiles(options: RuleFilesOptions): Promise<SharedRuleFile[]>
  /** The paths that the state has, although a nested ignore file among these rules names them. */
  stoppedPaths(rulesText: string): Promise<IteratorObject<string>>
  /** Resolves when the reachable states are merged, and the machine that shares the folder has listed its files. */
  untilListed(options: Abortable): Promise<void>
  /** The retained versions of some names in a directory, newest first. */
  versionsIn(directory: string, names: readonly string[]): Promise<Map<string, PathVersion[]>>
  /**
   * The edits that delete these directories' markers, the objects such as `photos/` that S3 clients create. Markers are
   * never written to a disk, so a scan cannot report their deletion, and one that remained would restore its directory.
   */
  markerDeletions(directories: readonly string[]): Promise<Edit[]>
  /** True if the state includes the writes that a tag names, even if they were replaced since. */
  hasSeen(tag: string): boolean
}

/** What a partial disk (one with only selected paths) needs to follow renames of its selected paths. */
export interface SelectionKeeper {
  /**
   * The new paths of those `paths` that were renamed since a state, by default the last one that the disk has applied.
   */
  renamed(paths: readonly string[], since?: CID): Promise<string[]>
  /** Stores a new selection. Durable when it resolves. */
  keep(only: readonly string[]): Promise<void>
}

/** `send`: nothing is written to this disk. `receive`: local changes are not shared. */
export type FolderMode = 'both' | 'send' | 'receive'

export interface DiskOptions {
  /** The caller retries, so opening should fail rather than wait for a disk that may hang. */
  isTriedAgain?: boolean
  /** This machine's writer ID, under which the disk's index is stored. New each time a folder is opened at a path. */
  writer: string
  /** The absolute path of the folder's directory on this machine. */
  path: string
  mode: FolderMode
  /** The subpaths that this disk has, with `/` between levels and none at the ends. Undefined: all of the folder. */
  only?: readonly string[] | undefined
  /** The store refers to the user's files and keeps no copy of them. */
  lean?: boolean | undefined
  /** Queries the shared state. Without it only local ignore files apply, and all existing files count as new. */
  shared?: SharedLookup | undefined
  /** Tracks whether the directory is idle, and is notified of its changes. Without it, periodic scans never pause. */
  activity?: Activity | undefined
  /** The watcher can lose events without notice, so scans never pause. */
  scansAlways?: boolean | undefined
  /**
   * Ignores system files such as `.DS_Store`. Unset for a folder that has been open here since potluck 0.4 or earlier.
   */
  skipsSystemFiles?: boolean | undefined
  /** Updates `only` when selected paths are renamed. Without it the selection does not follow renames. */
  keeper?: SelectionKeeper | undefined
  /** Reserves space in the store. Without it the store takes content until its disk is full. */
  room?: StoreRoom | undefined
  /** The measure of elapsed time by which replaced files expire. */
  passed: Pick<PassedTime, 'expiredBeforeMs'>
}

/** The status of a folder's local directory. */
export interface DiskStatus {
  /** `paused`: it neither reads nor writes, and `why` gives the reason. */
  state: 'scanning' | 'writing' | 'watching' | 'paused'
  why?: string | undefined
  /** Why local changes cannot be recorded now. */
  failure?: string | undefined
  /** True while files remain to be written or removed. A file that has failed counts only while it is being retried. */
  isWriting?: boolean
  /** Why the last step of writing files failed as a whole, for example because the store's disk is full. */
  writeError?: unknown
  /** Files that are not written yet, with the most common reason, if any. */
  missing: { files: number; bytes: number; why?: string | undefined; cause?: 'full' | 'other' | undefined }
  /** Bytes of files that others have replaced, and that are kept for a while. */
  extraBytes: number
  /** For a lean or partial disk: the size of its files, to which the store refers. */
  referencedBytes?: number | undefined
  /** Local entries that cannot be shared. */
  problems: readonly Problem[]
  warnings?: readonly Warning[]
  /** The patterns of the system files that are left out. */
  systemFiles?: readonly string[] | undefined
  /** Local changes that have been noticed and are not in the folder yet. */
  pending?: number
  /** Some pending changes are deletions, which are shared once the deleting has stopped. */
  isDeleting?: boolean
  /** The unshared changes of a receive-only disk. */
  localChanges?: readonly LocalChange[]
  held?: Held | undefined
  comparison?: Comparison
  /** When all files were last checked with `stat`. `rehashedAtMs` is when their hashes were last checked. */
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
   * `scan`: local changes are being looked for or read. `copies`: other machines have not proven enough copies yet.
   * `removal`: the files are being removed; `missing.why` names one that cannot be.
   */
  waitingFor: 'scan' | 'copies' | 'removal'
}

/**
 * A file system within a folder's directory. `path` is its mount point in the folder, or empty for the file system that
 * has the folder's root.
 */
export interface Volume extends Capabilities {
  path: string
}

/** Properties of a local file that are not sent to other machines. */
export const unsentKinds = ['early date', 'special mode', 'hard links', 'local attributes'] as const
/**
 * Properties that could not be applied to a received file. `journal`: the file is a database's journal and was not
 * written at all.
 */
export const unappliedKinds = ['date', 'mode', 'owner', 'group', 'extended attributes', 'journal'] as const
export type Loss = (typeof unsentKinds)[number] | (typeof unappliedKinds)[number]

export interface Warning {
  path: string
  /**
   * Besides a `Loss`:
   * - `syncthing rules`: the path is an ignore file that applies on this disk only.
   * - `evicted`: the folder is lean, and a cloud service has replaced the file with a placeholder.
   * - `left behind`: the path is ignored, and has not moved with its directory.
   * - `ignored before`: the path is not shared, because an ignore rule for another directory may be meant for it. That
   *   happens after its directory was moved, or after the rule was edited.
   * - `stopped`: the folder has the path, but a nested ignore file names it.
   */
  losses: readonly (Loss | 'syncthing rules' | 'evicted' | 'left behind' | 'ignored before' | 'stopped')[]
}

export interface LocalChange {
  path: string
  change: 'added' | 'changed' | 'deleted'
}

export const holdReasons = ['deleted', 'outdated', 'different', 'suspect', 'rolledBack'] as const
export type HoldReason = (typeof holdReasons)[number]

/** Paths that wait for the user's decision. `paths` lists only the first few. */
export interface Held {
  files: number
  reasons: { reason: HoldReason; files: number }[]
  paths: { path: string; reason: HoldReason }[]
}

/** The comparison of the files that were in the directory before the folder was opened there. */
export interface Comparison {
  isPending: boolean
  /** The conflict copies made since the peer started. */
  conflictCopies: number
}

/** `paths`: limits an operation to the files at or below these paths. */
export type Choice = Abortable & { paths?: readonly string[] | undefined }

export interface Reverted {
  files: number
  /** The directories that hold the local content now: one for each file system. */
  savedIn: string[]
  skipped: Problem[]
}

export interface Problem {
  path: string
  why: string
}

/** A folder on a disk. The caller must run its workers. */
export interface FolderDisk extends AsyncDisposable {
  readonly workers: readonly Worker[]
  /** True while it is fetching files to write them out, or about to. */
  readonly isFetching?: boolean
  status(): DiskStatus
  /** Runs before every scan: loads the ignore rules and reports changes to them. Throws FOLDER_PAUSED. */
  prepare?(options?: Abortable): Promise<void>
  /** Scans everything now. Resolves when all changes made before the call are in the state. */
  scan(options?: Abortable & { rehash?: boolean }): Promise<void>
  /** Resolves when the deletions that have been noticed are in the state. Throws FOLDER_PAUSED. */
  shareDeletions?(options?: Abortable & { confirms?: boolean }): Promise<void>
  /** Resolves when every file of the state is on the disk or has failed to get there, or the disk cannot be used. */
  untilWritten?(options?: Abortable): Promise<void>
  /** Why a selected file of the state is not in the directory; undefined if it is. */
  whyUnwritten?(path: string): string | undefined
  /** Shares held files as they are on this disk. Returns how many there were. */
  accept?(options?: Choice): Promise<number>
  /** Resets held files, and the local changes of a receive-only disk, to the folder's state. */
  revert?(options?: Choice): Promise<Reverted>
  /** True if the path exists in the directory, or if that cannot be determined. */
  has?(path: string): Promise<boolean>
  /** True if the file index shows that the directory has this content at the path. It reads no content. */
  hasContent?(path: string, item: Item): Promise<boolean>
  /** True if an ignore rule keeps the path from being written here. */
  ignores?(path: string, isFolder: boolean): boolean
  /** True if the disk refuses the length of the path, or of a name in it. */
  isTooLong?(path: string): Promise<boolean>
  /** True if the directory is the one that has been synchronized. */
  hasRoot?(): Promise<boolean>
  /** True if the folder's directory has been deleted, and is not merely on an unmounted disk. */
  wasRemoved?(): Promise<boolean>
  /** Drops the index of a closed disk. The files stay. */
  forget(): Promise<void>
}

export interface EditOptions extends Abortable {
  /** True for a stored path that the editing disk has yet to write. It follows a directory that the edits replace. */
  isUnwritten?: ((path: string) => boolean) | undefined
  /** A `BlockWriter` that still buffers content of the edits. It is flushed with the new state, if there is one. */
  unflushed?: BlockWriter | undefined
  /**
   * Called only if the edits lead to a new state, with their tags. It must pass `commitWith` to one write of a table of
   * the store, which then stores that state too.
   */
  commit?: ((tags: readonly (string | undefined)[], commitWith: Shareable['commitWith']) => Promise<void>) | undefined
}

// The calls between a peer and a mount's process. Both come from one installation, so the protocol is not versioned.
// Paths start at the top of the folder, with `/` between levels; the top is the empty path.
import type { Extent } from './extents.ts'

/** Content that is in the folder's store, or can be fetched. */
export interface Stored {
  cid: string
  sizeBytes: number
  dagBytes: number
}

export interface Attributes {
  type: 'file' | 'link' | 'folder'
  mode: number
  mtimeMs: number
}

export interface Entry extends Attributes {
  /** When the entry, or anything below it, was last written. */
  changedMs: number
  /** Identifies the version, so that a change replaces only the version that it is based on. */
  tag: string
  /** The machine that wrote the entry. */
  writer?: string | undefined
  stored?: Stored | undefined
  /** Set if the entry is read-only in this mount. */
  isFrozen?: true | undefined
  /** A directory that exists only while it has contents. */
  isImplied?: true | undefined
  /** Marks a conflict copy of content that was written at this time. */
  copyOfMs?: number | undefined
  /** Set for a file or link that only this machine has. Its `tag` is then empty. */
  local?: { sizeBytes: number; target?: string | undefined } | undefined
}

export type NamedEntry = [name: string, entry: Entry]

/** The bytes of a file, or the target of a symbolic link. */
export type Unstored = { sizeBytes: number; extents: readonly Extent[] } | { target: string }

export interface Change {
  path: string
  /** The tag of the version that this change replaces; null if there is none. */
  before: string | null
  /** Absent for a deletion. */
  now?: (Attributes & Pick<Entry, 'stored' | 'copyOfMs'>) | undefined
  from?: { path: string; tag: string } | undefined
  /** A different file or directory has taken over the path; see `Edit.isDistinct`. */
  isDistinct?: boolean | undefined
  /** See `Edit.isRecreated`. */
  isRecreated?: boolean | undefined
  /** The writer has not seen the folder's entry at this path. If the two differ, this becomes a conflict copy. */
  isBeside?: true | undefined
}

/** Changes that are staged on this machine and not in the folder yet. */
export interface Pending {
  paths: number
  /** How many of `paths` are files that a program has yet to close. */
  open: number
  /** Why the last attempt to share some of them failed. */
  why?: string | undefined
  /** Set if some files are only on this machine. The lists are those of `MountInfo`, up to `pathsNamed` long. */
  local?: { stranded: string[]; heldBack?: string[] } | undefined
}

/** The peer's response to a mount that is short of disk space. */
export interface Room {
  /** An added disk that can take staged files: its directory of blocks, and its free space. */
  disk?: { directory: string; freeBytes: number; totalBytes: number } | undefined
  /** The total bytes that the peer has sent. Set only while other machines are copying content written here. */
  sentBytes?: number | undefined
}

export interface KnownDirectory {
  path: string
  /** The tag that the mount last saw: empty if the folder lacked the directory, and undefined if it is unknown. */
  tag: string | undefined
}

export interface Locations {
  /** The directories that have been moved, in the order of the request. */
  moves: [path: string, now: string][]
  /** The tags of the requested paths, and of the new paths and their ancestors, from the same state as `moves`. */
  tags: [path: string, tag: string][]
}

/** What the mount asks of the peer. */
export interface PeerCalls {
  /** Looks up one path. If `isAll` is true, `entries` is the complete listing of its parent directory. */
  lookup(path: string): Promise<{ entries: NamedEntry[]; isAll: boolean }>
  /** Returns one page of a directory. The caller must continue until no cursor is returned. */
  list(page: { path: string; cursor?: number | undefined }): Promise<{ entries: NamedEntry[]; cursor?: number }>
  /**
   * While the peer is still fetching the content, `readLink` and `read` reject with one of the `interim` codes
   * (read-limits.ts). The mount must then repeat the call.
   */
  readLink(cid: string): Promise<string>
  read(range: { cid: string; offset: number; length: number }): Promise<Uint8Array>
  /** Adds contents to the store. They are protected from garbage collection until the next `store` or `commit` ends. */
  store(contents: Unstored[]): Promise<(Stored | { why: string })[]>
  /** Commits the changes durably, as one. Returns each path's new tag, or null for a deletion or a conflict copy. */
  commit(changes: Change[]): Promise<(string | null)[]>
  /** Frees disk space by garbage collection, and by shrinking the cache if necessary. */
  makeRoom(): Promise<void>
  room(): Promise<Room>
  /** The parsed ignore files of the folder. Throws if one cannot be read. */
  rules(): Promise<string[]>
  /** Finds where these directories have been moved, even if others have taken their paths. */
  locate(directories: KnownDirectory[]): Promise<Locations>
  /**
   * Has the peer rename a path in the mounted directory, so that the kernel sees the rename. The mount's process must
   * not do this itself, because it could not be killed while it waits for its own file system.
   */
  rename(paths: { from: string; to: string }): Promise<void>
  report(pending: Pending): Promise<void>
  /** Logs and counts a failure that no caller receives. */
  failed(failure: { task: string; code: string | undefined; message: string }): Promise<void>
}

/** What the peer asks of the mount. */
export interface MountCalls {
  /** Must be called first. Takes over the changes that an earlier process staged here, and begins to share them. */
  open(stagingDirectory: string): Promise<Pending>
  /** Throws with the codes of fuse-napi, such as EFUSEDEVICE. */
  mount(options: { path: string; name: string; isReadOnly: boolean }): Promise<void>
  /** Reports that the folder has changed. */
  changed(): Promise<void>
  /** Shares the changes of closed files now. Returns what remains. */
  flush(): Promise<Pending>
  /** Reports that the peer has added local files. Shares those that no rule excludes, and returns what remains. */
  takeIn(): Promise<Pending>
  /** Refuses further changes, treats open files as closed, and makes all staged changes durable. */
  finish(): Promise<void>
}

// What a peer and the process of one of its mounts say to each other. Both come from one installation, so it has no versions.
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
  /** When it, or anything below it, was last written. */
  changedMs: number
  /** Names the version, so that a change replaces only what it has seen. */
  tag: string
  /** The machine that wrote it. */
  writer?: string | undefined
  stored?: Stored | undefined
  /** It cannot be changed through this mount. */
  isFrozen?: true | undefined
  /** A directory that exists only while it has contents. */
  isImplied?: true | undefined
  /** Of a conflict copy. */
  copyOfMs?: number | undefined
  /** Of a file or link that only this machine has. Its `tag` is empty. */
  local?: { sizeBytes: number; target?: string | undefined } | undefined
}

export type NamedEntry = [name: string, entry: Entry]

/** The bytes of a file, or the target of a link. */
export type Unstored = { sizeBytes: number; extents: readonly Extent[] } | { target: string }

export interface Change {
  path: string
  /** The tag of what it replaces. */
  before: string | null
  /** Absent for a deletion. */
  now?: (Attributes & Pick<Entry, 'stored' | 'copyOfMs'>) | undefined
  from?: { path: string; tag: string } | undefined
  /** Its writer has not seen what the folder has at the path. If that is something else, this becomes a conflict copy. */
  isBeside?: true | undefined
}

/** Changes that are staged on this machine and not in the folder yet. */
export interface Pending {
  paths: number
  /** Of those, files that wait for a program to close them. */
  open: number
  /** Why the last attempt to share some of them failed. */
  why?: string | undefined
  /** Set if some files are only on this machine. `stranded`: the first of those that no rule excludes. */
  local?: { stranded: string[] } | undefined
}

/** Where a mount that lacks room can get some. */
export interface Room {
  /** An added disk that can take staged files: its directory of blocks, and its free space. */
  disk?: { directory: string; freeBytes: number; totalBytes: number } | undefined
  /** While other machines are taking copies of what was written here: the bytes that this peer has sent. */
  sentBytes?: number | undefined
}

/** What the mount asks of the peer. */
export interface PeerCalls {
  /** With `isAll`, the entries are the whole directory of the path. */
  lookup(path: string): Promise<{ entries: NamedEntry[]; isAll: boolean }>
  /** One page of a directory. The caller must ask for all. */
  list(page: { path: string; cursor?: number | undefined }): Promise<{ entries: NamedEntry[]; cursor?: number }>
  /** This and `read` reject with the codes of `interim` (read-limits.ts) while they continue, and must then be repeated. */
  readLink(cid: string): Promise<string>
  read(range: { cid: string; offset: number; length: number }): Promise<Uint8Array>
  /** The results are protected from garbage collection until the next `store` or `commit` ends. */
  store(contents: Unstored[]): Promise<(Stored | { why: string })[]>
  /** Makes one durable change of the folder. Returns the new tags, in order. */
  commit(changes: Change[]): Promise<(string | null)[]>
  /** Frees what the store need not keep. */
  makeRoom(): Promise<void>
  room(): Promise<Room>
  /** The parsed ignore files of the folder. Throws if one cannot be read. */
  rules(): Promise<string[]>
  /** Renames through the kernel. A process that called its own mount could not be killed meanwhile. */
  rename(paths: { from: string; to: string }): Promise<void>
  report(pending: Pending): Promise<void>
}

/** What the peer asks of the mount. */
export interface MountCalls {
  /** Comes first. Takes over the changes that an earlier process left in this directory, and begins to share them. */
  open(stagingDirectory: string): Promise<Pending>
  /** Throws with the codes of fuse-napi, such as EFUSEDEVICE. */
  mount(options: { path: string; name: string; isReadOnly: boolean }): Promise<void>
  /** The folder has another state. */
  changed(): Promise<void>
  /** Shares the changes of closed files now. Returns what remains. */
  flush(): Promise<Pending>
  /** Files were put among the local ones. Shares those that no rule excludes, and returns what remains. */
  takeIn(): Promise<Pending>
  /** Refuses further changes, treats open files as closed, and makes all staged changes durable. */
  finish(): Promise<void>
}

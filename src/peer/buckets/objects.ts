// A folder as a bucket of objects: flat keys in byte order, and reads and writes that are linearizable across all
// members, unless `onMinorityRead` allows stale reads. This file has only the types. buckets.ts implements them.
import type { CID } from 'multiformats/cid'
import type { Block } from '../../core/block.ts'
import type { BucketSettings, LifecycleRule, Tags } from '../../folders/bucket/formats.ts'
import type { Annotations } from '../../folders/bucket/lock-rules.ts'
import type { Consistency } from '../../folders/commits/minority-reads.ts'
import type { ListQuery } from '../../folders/objects/listing.ts'
import type { DeleteMarker, ObjectInfo as FileInfo } from '../../folders/objects/rows.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Grant } from '../access-keys/record.ts'

export type { Annotations, BucketSettings, Consistency, DeleteMarker, LifecycleRule, ListQuery, Tags }

/** Once a bucket has had versioning, `versionId` can be the text 'null', as in S3. `list` gives no annotations. */
export type ObjectInfo = FileInfo & Annotations

/** Content in the store that no folder refers to yet. Garbage collection spares it until it is disposed of. */
export interface Ingested extends AsyncDisposable {
  readonly cid: CID
  readonly sizeBytes: number
  readonly dagBytes: number
  /** Small content as one block that is still only in memory. The change that adds it to a folder stores it. */
  readonly block?: Block | undefined
}

export type Use = 'read' | 'write'

export type ObjectVersion = (ObjectInfo | DeleteMarker) & { readonly isLatest: boolean }

export interface Page<T> {
  items: T[]
  prefixes: string[]
  /** Where the next page begins; undefined at the end. */
  next: { after: string; afterVersion?: string } | undefined
}

export interface ObjectWrite {
  /** Any text of 1 to 1,024 bytes in UTF-8. */
  key: string
  /** Undefined deletes the key. `extension` is opaque metadata of at most 4 KiB. */
  object: { content: Ingested; mtimeMs: number; extension: Uint8Array; annotations?: Annotations } | undefined
  /** Called with the key's current object at commit time, perhaps several times. Throwing rejects the write. */
  check?: (current: ObjectInfo | undefined) => void
  /**
   * Identifies the client's call across its retries. If a recent write had the same ID, this one succeeds without a
   * check and without effect. The `extension` of an object must then be unique to the call as well.
   */
  callId?: Uint8Array | undefined
}

export interface VersionWrite {
  key: string
  versionId: string | undefined
  /** The request asks to bypass governance mode. That counts only with an admin's key. */
  bypasses: boolean
}

/** `lifecycle` is encoded with `lifecycleRules`. The others are opaque. */
export type DocumentName = 'cors' | 'lifecycle' | 'tagging'

/** A handle for one request, valid until its signal aborts. Methods throw QUORUM_UNAVAILABLE without a majority. */
export interface Bucket {
  /** For `ServedFolders.ingest` and `ServedFolders.read`. */
  readonly folder: OpenFolder
  head(key: string, versionId?: string): Promise<ObjectInfo | DeleteMarker | undefined>
  /** The newest of a key's latest versions that matches. */
  findRecent(key: string, matches: (object: ObjectInfo) => boolean): Promise<ObjectInfo | undefined>
  list(query: ListQuery): Promise<Page<ObjectInfo>>
  /** Newest first within a key. With `afterVersion`, the page begins within the key `after`. */
  versions(query: ListQuery & { afterVersion?: string | undefined }): Promise<Page<ObjectVersion>>
  /**
   * Resolves once the write is durable on a majority and visible through every member. Concurrent calls share commits.
   * Throws COPIES_UNAVAILABLE or NO_ROOM, after which nothing was written, and QUORUM_UNAVAILABLE, after which it may
   * have been.
   */
  write(write: ObjectWrite): Promise<ObjectInfo | DeleteMarker | undefined>
  /**
   * Returns what it deleted, or undefined if there is no such version. `check` gets that version. Throws LOCKED. A
   * bucket that has never had versioning can delete only its current version, and throws BUCKET_STATE for any other.
   */
  deleteVersion(
    write: VersionWrite & Pick<ObjectWrite, 'check' | 'callId'>,
  ): Promise<ObjectInfo | DeleteMarker | undefined>
  /**
   * Changes the given annotations (tags, retention or legal hold), and returns the version as `head` would. Throws
   * LOCKED, and the errors of `requireLockable`.
   */
  annotate(write: VersionWrite & Annotations): Promise<ObjectInfo | DeleteMarker | undefined>
  /**
   * Throws REQUEST_INVALID for a lock in a bucket without Object Lock, and LOCK_INVALID for a date in the past or
   * beyond the longest allowed lock.
   */
  requireLockable(annotations: Annotations): Promise<void>

  /** `settings`, `document` and `expiryOf` need no network round trip once this handle has read or written anything. */
  settings(): Promise<BucketSettings>
  document(name: DocumentName): Promise<Uint8Array | undefined>
  /** When a lifecycle rule will delete a current object. */
  expiryOf(object: ObjectInfo): Promise<{ atMs: number; ruleId: string } | undefined>
  /**
   * Changes the given settings. Throws BUCKET_STATE if Object Lock would be without versioning, and LOCK_INVALID for a
   * retention beyond the longest allowed lock.
   */
  configure(change: Partial<BucketSettings>): Promise<void>
  /**
   * Stores a document, or removes it if `content` is undefined. Throws REQUEST_INVALID above
   * `bucketLimits.documentBytesMax`.
   */
  setDocument(name: DocumentName, content: Uint8Array | undefined): Promise<void>
}

export interface BucketOptions {
  signal: AbortSignal
  /**
   * Allows reads without a majority, and is called before each one is answered. Their results may be stale, so no write
   * may be based on them.
   */
  onMinorityRead?: ((consistency: Exclude<Consistency, 'linearizable'>) => void) | undefined
}

export interface Buckets {
  /** Throws as `ServedFolders.open` does. Call it inside `ServedFolders.run`. */
  open(grant: Grant, name: string, use: Use, options: BucketOptions): Promise<Bucket>
}

// Limits of the WebDAV adapter. docs/reference/webdav.md lists those that users can meet.

import { KiB } from '../../base/quantities.ts'

export const davLimits = {
  /** Real request bodies have a few hundred bytes. */
  xml: { bytesMax: 64 * KiB, depthMax: 32, elementsMax: 1_000 },
  /** Bounds the size of a response, which repeats for each element a namespace that the request declares only once. */
  namespaceCharactersMax: 512,
  /** The most conditions in one If header. Each may require looking up a resource. */
  conditionsMax: 128,
  /** The maximum total size of one resource's client-set ("dead") properties. */
  propertyBytesMax: 16 * KiB,
  /** The maximum total size of the dead properties in one folder. */
  folderPropertyBytesMax: 32 * KiB * KiB,
  /** The maximum depth of a path that has dead properties. Each level takes 12 bytes of its table key. */
  propertyLevelsMax: 64,
  locksMax: 10_000,
  locksOfKeyMax: 1_000,
  locksOfPathMax: 32,
  lockOwnerBytesMax: 2 * KiB,
  /** The longest lock timeout, and so the longest that a crashed client can block others. */
  lockSecondsMax: 3_600,
  /** The most files and directories in one COPY or MOVE, because the list of them is held in memory. */
  transferItemsMax: 100_000,
  /** Entries written in one change when copying to another folder. Each file holds a lease until that change. */
  transferBatchItems: 200,
  /** A listing is sent in pieces of about this size. */
  listingChunkCharacters: 64 * KiB,
  /** How long the members' free space is cached. */
  spaceCachedMs: 10_000,
} as const

// Limits of the WebDAV adapter. docs/reference/webdav.md lists those that users can meet.
const KiB = 1024

export const davLimits = {
  /** Real request bodies have a few hundred bytes. */
  xml: { bytesMax: 64 * KiB, depthMax: 32, elementsMax: 1_000 },
  /** A namespace is declared once in a request, but repeated for each element in the answer. */
  namespaceCharactersMax: 512,
  /** Each condition of an If header may cost a look-up. */
  conditionsMax: 128,
  /** The total size of the client-set ("dead") properties of one resource, and of one folder. */
  propertyBytesMax: 16 * KiB,
  folderPropertyBytesMax: 32 * KiB * KiB,
  /** Levels of a path with dead properties: each takes 12 bytes of a table key. */
  propertyLevelsMax: 64,
  locksMax: 10_000,
  locksOfKeyMax: 1_000,
  locksOfPathMax: 32,
  lockOwnerBytesMax: 2 * KiB,
  /** The longest lock timeout, and so the longest that a crashed client can block others. */
  lockSecondsMax: 3_600,
  /** Files and directories of one COPY or MOVE, whose plan is held in memory. */
  transferItemsMax: 100_000,
  /** Entries written in one change when copying to another folder. Each file holds a lease until that change. */
  transferBatchItems: 200,
  /** A listing is sent in pieces of about this size. */
  listingChunkCharacters: 64 * KiB,
  /** How long the members' free space is cached. */
  spaceCachedMs: 10_000,
} as const

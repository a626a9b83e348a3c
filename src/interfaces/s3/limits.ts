// Limits of the S3 server. Those without a comment are mostly Amazon's, on which clients rely.

export const s3Limits = {
  keyBytesMax: 1_024,
  pageItemsMax: 1_000,
  deletesMax: 1_000,
  partsMax: 10_000,
  partBytesMin: 5 * 1024 * 1024,
  userMetadataBytesMax: 2_048,
  bucketTagsMax: 50,
  ruleIdCharactersMax: 255,
  retentionMax: { Days: 36_500, Years: 100 },
  corsRulesMax: 100,
  corsBytesMax: 64 * 1024,
  clockSkewMs: 15 * 60_000,
  presignedMsMax: 7 * 24 * 3_600_000,
  /** The size of the ID by which a retry is recognized (repeats.ts). */
  callIdBytes: 16,
  /** The size limit of the metadata that a folder stores with a file's entry. */
  extensionBytesMax: 4_096,
  /** The encoded size of an object's stored headers. The rest of `extensionBytesMax` is for digests and part sizes. */
  headerBytesMax: 3_584,
  /**
   * The size limit of an XML request body. A list of 10,000 parts with SHA-256 checksums takes 2 MB, and so does a list
   * of 1,000 keys of the greatest length with some escapes.
   */
  xmlBytesMax: 4 * 1024 * 1024,
  xmlDepthMax: 8,
  xmlElementsMax: 60_000,
  /** The size limit of a chunk header or trailer line. The longest that real clients send has 100 bytes. */
  chunkLineBytesMax: 512,
  trailersMax: 8,
  /**
   * The most origins or headers in one CORS rule or preflight. It bounds the cost of comparing every header of a
   * preflight with every header of a rule.
   */
  corsValuesMax: 100,
  /** The size limit of a POST form's fields, which are read before authentication. Amazon allows 20 KB. */
  formBytesMax: 32 * 1024,
  /**
   * Many clients read the reply only after sending their whole body, so this much of a refused body is discarded before
   * hanging up.
   */
  discardedBytesMax: 64 * 1024 * 1024,
  /** The interval of keep-alive bytes during a slow operation. Clients give up after 30 to 60 s of silence. */
  keepAliveMs: 10_000,
  /** How many of this server's host names are remembered, in order to recognize `BUCKET.HOST`. */
  endpointsKept: 64,
  /**
   * For requests that are relayed to the member that stores an upload. A frame is large enough for a listing of 1,000
   * parts. `silenceMs` is less than `keepAliveMs`, so that a member that does not answer results in status 503 before
   * status 200 has been sent.
   */
  relay: { frameBytesMax: 1024 * 1024, heartbeatMs: 1_000, silenceMs: 8_000 },
} as const

// Limits of the S3 server. Those without a reason are Amazon's, on which clients rely.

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
  /** What a folder stores beside a file. */
  extensionBytesMax: 4_096,
  /** All stored headers of an object, encoded. The rest of the extension is for its digests and parts. */
  headerBytesMax: 3_584,
  /** 10,000 parts with SHA-256 checksums take 2 MB, and so do 1,000 keys of the greatest length with some escapes. */
  xmlBytesMax: 4 * 1024 * 1024,
  xmlDepthMax: 8,
  xmlElementsMax: 60_000,
  /** A chunk's header or a trailer; the longest real one has 100 bytes. */
  chunkLineBytesMax: 512,
  trailersMax: 8,
  /** Origins or headers in one CORS rule or preflight; matching costs their product. */
  corsValuesMax: 100,
  /** The fields of a POST form, which are read before their sender is known. Amazon allows 20 KB. */
  formBytesMax: 32 * 1024,
  /** Many clients read the reply only after sending their whole body, so this much of a refused one is discarded before hanging up. */
  discardedBytesMax: 64 * 1024 * 1024,
  /** Clients give up on a silent connection after 30 to 60 s. */
  keepAliveMs: 10_000,
  /** Host names of this server that are remembered to recognize `BUCKET.HOST`. */
  endpointsKept: 64,
} as const

// Limits and durations for DHT announcements, IPNS names and queries to hubs. Shared ones are in src/core.
// A "root" is a CID that this peer announces, by storing a "provider record" on DHT servers. A "region" is a part of
// the DHT's keyspace with a common bit prefix. A "hub" is a reachable peer that answers queries for providers over
// HTTP.

import { KiB, MiB } from '../../base/quantities.ts'

export const routingLimits = {
  /** Cached DHT servers (about 500 bytes each), to which new roots can be announced without a lookup. */
  serversKnownMax: 10_000,
  /** Members that store each provider record of a cluster. Hubs store all of them. */
  clusterReplicas: 3,
  /** A member with more roots announces them only to hubs. Each root would cost the members six provider records. */
  clusterRootsMax: 1_024,
  /** New roots queued to be announced individually, with one lookup each. People share only a few things at a time. */
  newRootsMax: 8,
  /** Roots announced at a time to the servers of one region of the keyspace: some 600 KB for each server. */
  sweepRootsMax: 4_096,
  /** Servers to which the roots of a region are announced concurrently. */
  sweepServersInFlight: 8,
  /** Lookups for one region. With honest servers, two to four are enough. */
  exploreLookupsMax: 32,
  /**
   * The longest bit prefix of a region, enough for a DHT of 1,300,000 servers. Finding a key with such a prefix takes
   * 2^16 hashes, or 60 ms.
   */
  exploreBitsMax: 16,
  /** Publishers whose newest record is remembered, so that a lookup does not return an older record. */
  ipnsRemembered: 1_024,
  /** IPNS records whose signature is not checked again. Each has at most 10 KiB. */
  ipnsVerifiedRemembered: 256,
  /** Concurrent DHT queries of an announcer of IPNS names. */
  ipnsPutsMax: 8,
  /** A hub's response: enough for 100 peers with `limits.addressesPerPeerMax` addresses each. */
  hubAnswerBytesMax: 1 * MiB,
  /** Maximum length of one record in a hub's response: twice the length of the largest accepted address list. */
  hubRecordCharactersMax: 16 * KiB,
  /** Records and addresses that are examined in one response, whether they are usable or not. */
  hubItemsMax: 10_000,
  /** How often one search asks a hub that is busy for a moment. */
  hubAttempts: 3,
  /** Connected hubs whose port is cached, and hubs whose last failure is remembered. */
  hubsRemembered: 256,
} as const

export const routingTimes = {
  /**
   * Hubs are queried this much later than members, connected peers and the DHT, unless those finish earlier without a
   * result. Hubs thus do not learn about content that the cluster finds and fetches quickly by itself.
   */
  hubHeadStartMs: 300,
  /** The timeout of a request to potluck's own hub, whose search ends sooner. */
  hubMs: 10_000,
  /** The same for a configured hub in the open network, which may be any router. Those search for up to 30 s. */
  routerMs: 35_000,
  /** A hub that failed is skipped for this long, so that a dead one does not delay every search. */
  hubRestMs: 15_000,
  /** The renewal interval of provider records: half of their 48 h lifetime, less slack for a machine that sleeps. */
  announceEveryMs: 22 * 3_600_000,
  /** The time allowed for announcing a new root individually. After that it is announced with its region. */
  newRootMs: 30_000,
  /** The pause between a member's batches of new roots. */
  batchPause: { firstMs: 250, mostMs: 8_000 },
  /** Delay before a root that too few servers accepted is announced again. Doubled each time. */
  announceRetryFirstMs: 30_000,
  /** Longest wait before a failed announcement is retried. */
  announceRetryMostMs: 3_600_000,
  /** The timeout for announcing a region's roots to one server, allowing for a slow link. */
  announceServerMs: 90_000,
  /** How long the servers of a region are cached, so that a long list of roots needs only one exploration. */
  regionFreshMs: 600_000,
  /** How often to check for a first DHT server while announcements are waiting. */
  serversPollMs: 500,
  /**
   * The announcer checks its due times at least this often, because the wall clock may jump, and timers stand still
   * while a machine sleeps.
   */
  announcePollMs: 60_000,
  /** An IPNS record is signed and published again after this long, or a third of its life. Kubo's figure. */
  ipnsEveryMs: 4 * 3_600_000,
  /** The shortest time between two steps of an announcer of IPNS names, which turns a burst of events into few puts. */
  ipnsRestMs: 1_000,
  /** Lookups of this peer's own name share a signed record for this long, which is a small part of any lifetime. */
  ipnsSignedMs: 1_000,
  /** How long an IPNS record is valid unless its publisher says otherwise: as long as servers of the DHT keep it. */
  ipnsLifetimeMs: 48 * 3_600_000,
  /** The minimum lifetime of an IPNS record. It allows for clock skew. */
  ipnsLifetimeMinMs: 60_000,
  /** The maximum lifetime of an IPNS record. The specification's test records are valid this long. */
  ipnsLifetimeMostMs: 100 * 365 * 24 * 3_600_000,
} as const

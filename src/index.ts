// potluck as a library: the same peer that `potluck start` runs, in your own process.
// The peer itself is loaded on first use; src/interfaces/library/runtime-check.ts says why.

import './interfaces/library/runtime-check.ts'
import { snapshotOf } from './interfaces/library/options.ts'
import type { CreatePeerOptions, Listener, Peer, ServeOptions } from './interfaces/library/types.ts'

export type { AlertsTested, ProblemInfo, ProblemKind } from './api/alerts.ts'
export type { ContentView, ViewEntry } from './api/browse.ts'
export type { Joined, MemberInfo, PeerConnection, Rotated } from './api/cluster.ts'
export type {
  Added,
  AddOptions,
  CatOptions,
  Difference,
  Entry,
  Found,
  GetOptions,
  Got,
  Imported,
  ImportOptions,
  KeepOptions,
  Stat,
  StatOptions,
} from './api/content.ts'
export type { DagPutOptions, DagStored, DagStoredAll } from './api/dag.ts'
export type { DenyChange, DenyEntry } from './api/deny.ts'
export type { DirEdited, DirEditOptions, DirPutOptions } from './api/dir.ts'
export type { DiskInfo, RemovedDisk } from './api/disks.ts'
export type { IpnsKeyInfo } from './api/ipns.ts'
export type { KeyInfo } from './api/keys.ts'
export type { KitChecked, KitCreated, KitInfo, KitRestored } from './api/kits.ts'
export type { KuboImported } from './api/kubo-import.ts'
export type { LinkInfo } from './api/links.ts'
export type { MountInfo, RemovedMount } from './api/mounts.ts'
export type { NameInfo, NameReadOptions, NameWriteOptions, PastValue } from './api/names.ts'
export type { PeerNames } from './api/operations.ts'
export type { CheckResult, PreviewOptions, RefStatus, Status, StopCheck } from './api/peer.ts'
export type { Collected, PinInfo, PinOptions, PinsSet, PlaceInfo, PreviewInfo, Verified } from './api/pins.ts'
export type { Provided, Published, PublishOutcome } from './api/publishing.ts'
export type { SetupOptions, SetupResult } from './api/setup.ts'
export type { FollowInfo, Sent, Uploaded } from './api/tickets.ts'
export type { Settled, WaitOptions, WaitReason } from './api/wait.ts'
export { parseMoment } from './core/input/moment.ts'
export type { Progress } from './core/progress.ts'
export { parseSize, parseTime as parseDuration } from './core/units.ts'
export { describeError, type ErrorCode, PotluckError } from './interfaces/library/errors.ts'
export type {
  AddAllOptions,
  CidLike,
  Content,
  CreatePeerOptions,
  DirChange,
  Listener,
  Peer,
  ProtocolStream,
  ServeOptions,
  SubscriberChange,
  TopicMessage,
  TopicOptions,
} from './interfaces/library/types.ts'
export { exitCodes } from './peer/home/errors.ts'
export { version } from './peer/home/version.ts'

/**
 * Opens a peer and connects it. Settings in `options` override config.json in the home directory. Close the peer with
 * `await using` or `close()`.
 *
 * Throws ALREADY_RUNNING, HOME_BUSY, HOME_INVALID, CONFIG_INVALID, PORT_IN_USE and others.
 */
export async function createPeer(options: CreatePeerOptions = {}): Promise<Peer> {
  // Copy the options first, since the caller may change them while the peer is loading.
  const given = snapshotOf(options)
  return await (await import('./interfaces/library/open.ts')).open(given)
}

/** Serves the folders of a peer as S3 buckets. Throws CONFIG_INVALID and API_FAILED. */
export async function serveS3(peer: Peer, options: ServeOptions): Promise<Listener> {
  const given = snapshotOf(options)
  return await (await import('./interfaces/library/open.ts')).serve('s3', peer, given)
}

/** Serves the folders of a peer over WebDAV. Throws CONFIG_INVALID and API_FAILED. */
export async function serveWebdav(peer: Peer, options: ServeOptions): Promise<Listener> {
  const given = snapshotOf(options)
  return await (await import('./interfaces/library/open.ts')).serve('webdav', peer, given)
}

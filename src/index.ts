// potluck as a library: the same peer that `potluck start` runs, in your own process.

import type { Peer as Operations } from './api/operations.ts'
import { type Log, silentLog } from './base/log.ts'
import { type Config, parseSetting } from './home/config.ts'
import { settingWarning } from './home/config-warnings.ts'
import { Home, homePath } from './home/home.ts'
import { serveDevices } from './http/devices/serve.ts'
import type { LocalPeer } from './operations/local-peer.ts'
import { openPeer } from './operations/open.ts'

export type { AlertsTested, ProblemInfo, ProblemKind } from './api/alerts.ts'
export type { Joined, MemberInfo, PeerConnection, Rotated } from './api/cluster.ts'
export type {
  Added,
  AddOptions,
  CatOptions,
  Entry,
  Found,
  GetOptions,
  Got,
  Imported,
  ImportOptions,
  KeepOptions,
} from './api/content.ts'
export type { DiskInfo, RemovedDisk } from './api/disks.ts'
export type { KeyInfo } from './api/keys.ts'
export type { KitChecked, KitCreated, KitInfo, KitRestored } from './api/kits.ts'
export type { LinkInfo } from './api/links.ts'
export type { MountInfo, RemovedMount } from './api/mounts.ts'
export type { NameInfo, NameReadOptions, NameWriteOptions, PastValue } from './api/names.ts'
export type { PeerNames } from './api/operations.ts'
export type { CheckResult, PreviewOptions, Status } from './api/peer.ts'
export type { Collected, PinInfo, PinOptions, PlaceInfo, PreviewInfo, Verified } from './api/pins.ts'
export type { SetupOptions, SetupResult } from './api/setup.ts'
export type { Settled, WaitOptions, WaitReason } from './api/wait.ts'
export { parseMoment } from './core/input/moment.ts'
export type { Progress } from './core/progress.ts'
export { parseSize, parseTime as parseDuration } from './core/units.ts'
export { describeError, exitCodes } from './home/errors.ts'
export { version } from './home/version.ts'

/** The operations of a peer, with the type of each setting. */
export interface Peer extends Operations {
  config(
    ...given: Parameters<Operations['config']>
  ): Promise<Partial<Config> & Awaited<ReturnType<Operations['config']>>>
}

export interface CreatePeerOptions extends Partial<Config> {
  /** The folder of the peer; made if missing. Default: `$POTLUCK_HOME`, else `~/.potluck`. */
  home?: string
  /** Gets a line per event worth knowing. Default: none. */
  log?: Log
  signal?: AbortSignal
}

/**
 * Opens a peer and connects it. Settings go before the home's config.json. Close it with `await using`, or by calling
 * `peer[Symbol.asyncDispose]()`.
 *
 * Throws errors with a `code`: ALREADY_RUNNING, HOME_BUSY, HOME_INVALID, CONFIG_INVALID, PORT_IN_USE and others.
 */
export async function createPeer({ home, log, signal, ...settings }: CreatePeerOptions = {}): Promise<LocalPeer> {
  const opened = new Home(homePath(home, process.env))
  const entries = Object.entries(settings).filter(([, value]) => value !== undefined)
  const flags = Object.fromEntries(entries.map(([key, value]) => [key, parseSetting(key, value, 'createPeer')]))
  for (const warning of entries.flatMap(([key, value]) => settingWarning(key, value) ?? [])) log?.warn(warning)
  // A program that embeds a peer has to ask for notifications.
  const given = { flags, hasDesktop: flags['alerts.desktop'] === true, ...(log && { log }), signal }
  const peer = await openPeer({ home: opened, online: true, doing: 'start', ...given })
  await serveDevices(peer)
  return peer
}

export interface ServeOptions {
  /** HOST:PORT; port 0 picks a free one. Beyond loopback the peer needs the settings `tls.cert` and `tls.key`, or `insecure`. */
  address: string
  /** Gets internal errors. Default: none. */
  log?: Log
}

/** A listener. Close it before its peer. */
export interface Listener extends AsyncDisposable {
  /** Its URL. */
  readonly address: string
}

/** Serves the folders of a peer as S3 buckets. Throws CONFIG_INVALID and API_FAILED. */
export async function serveS3(peer: LocalPeer, { address, log = silentLog }: ServeOptions): Promise<Listener> {
  const { openS3 } = await import('./s3/server.ts')
  return await openS3(peer, { address: parseSetting('s3', address, 'serveS3') as string, log })
}

/** Serves the folders of a peer over WebDAV. Throws CONFIG_INVALID and API_FAILED. */
export async function serveWebdav(peer: LocalPeer, { address, log = silentLog }: ServeOptions): Promise<Listener> {
  const { openWebdav } = await import('./webdav/server.ts')
  return await openWebdav(peer, { address: parseSetting('webdav', address, 'serveWebdav') as string, log })
}

// The user's settings. `configKeys` has each key's default, explanation and parser. Command-line flags override the
// file, which overrides the defaults; the result is frozen. `config.json` holds only the keys that were set.

import { hostname } from 'node:os'
import * as commands from '../../advice/commands.ts'
import { type LogLevel, logLevels } from '../../base/log.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { storeLimits } from '../../content/store/limits.ts'
import { parseEditedJson } from '../../core/input/edited-json.ts'
import { isLabel } from '../../core/input/names.ts'
import { requireClearRetention } from '../../core/input/retention.ts'
import { similarNames } from '../../core/input/similar.ts'
import { limits } from '../../core/limits.ts'
import { exactSize, parseRate, parseSize } from '../../core/units.ts'
import { isBootstrapAllowed, requireBootstrapAllowed } from './bootstrap.ts'
import { requireReadable } from './certificate.ts'
import { type AlertsConfig, alertKeys } from './config-alerts.ts'
import { type HubConfig, hubKeys } from './config-hub.ts'
import { type LockConfig, lockKeys } from './config-locks.ts'
import {
  absolutePath,
  amount,
  countTo,
  domainName,
  flag,
  hostPort,
  httpsOrigin,
  hubUrls,
  invalid,
  listener,
  loopbackListener,
  loopbackPort,
  oneOf,
  textList,
  transferRate,
} from './config-parsers.ts'
import { type PresenceConfig, presenceKeys } from './config-presence.ts'
import { type PublicConfig, publicKeys } from './config-public.ts'
import { type RendezvousConfig, rendezvousKeys } from './config-rendezvous.ts'
import { requireSeparateOrigins, type WebConfig, webKeys } from './config-web.ts'
import { type ZoneConfig, zoneKeys } from './config-zones.ts'
import { dnslinksIn } from './dnslinks.ts'
import { NodeError } from './errors.ts'
import type { Home } from './home.ts'
import { homeLimits } from './limits.ts'

export interface Config
  extends WebConfig,
    PresenceConfig,
    AlertsConfig,
    ZoneConfig,
    RendezvousConfig,
    LockConfig,
    PublicConfig,
    HubConfig {
  /** This machine's display name. */
  readonly name: string
  readonly listen: readonly string[]
  readonly api: string
  readonly 'api.published': boolean
  /** HOST:PORT, or empty if the listener is off. */
  readonly 'api.remote': string
  /** HOST:PORT, or empty if the listener is off. */
  readonly 'api.kubo': string
  readonly gateway: string
  /** HOST:PORT, or empty if the listener is off. */
  readonly s3: string
  readonly 's3.domain': string
  /** HOST:PORT, or empty if the listener is off. */
  readonly webdav: string
  /** HOST:PORT, or empty if the listener is off. */
  readonly devices: string
  readonly 'devices.url': string
  readonly 'tls.cert': string
  readonly 'tls.key': string
  readonly insecure: boolean
  readonly 'pins.origins': boolean
  /** DNS names with their content paths, each as `NAME=PATH`. */
  readonly dnslinks: readonly string[]
  readonly bootstrap: readonly string[]
  /** 0 if it is not set. */
  readonly 'cluster.expect': number
  readonly network: 'private' | 'open'
  readonly hub: boolean
  readonly routing: string
  readonly hubs: readonly string[]
  readonly mdns: boolean
  readonly upnp: boolean
  /** Multiaddrs to announce ahead of the detected ones, or in the open network instead of them. */
  readonly announce: readonly string[]
  /** Bytes per second that this machine relays for others; 0 is no limit. */
  readonly 'relay.rate': number
  readonly profile: string
  readonly capacity: number
  readonly 'cache.size': number
  readonly 'cache.fetched': number
  readonly copies: number
  /** Bytes per second; 0 is no limit. */
  readonly 'repair.rate': number
  readonly 'repair.concurrency': number
  readonly priority: 'low' | 'normal'
  /** Bytes per second of all block traffic; 0 is no limit. */
  readonly 'limit.upload': number
  readonly 'limit.download': number
  readonly 'log.level': LogLevel
}

export type ConfigKey = keyof Config

interface KeyDoc<T> {
  fallback: T
  explain: string
  /** A running peer applies a change immediately. Other settings take effect at the next start. */
  atOnce?: true
  /** It says how long data is kept, so `6m` and `90` are refused as input. */
  isRetention?: true
  /** The allowed values, if they are a fixed set. */
  choices?: readonly string[]
  /** Formats the value as a user would type it. Omitted if it needs no formatting. */
  show?: (value: T) => string
  /** Throws an error that describes valid values. Values come from the command line as text, from the file as JSON. */
  parse(value: unknown): T
}

type KeyDocs = { [K in ConfigKey]: KeyDoc<Config[K]> }

/** Allows letters, digits and some punctuation, because people read and type these names. */
export function isMachineName(name: string): boolean {
  return isLabel(name) && Buffer.byteLength(name) <= limits.machineNameBytesMax
}

/** The first label of the host name, or 'unnamed' if that is not a valid machine name. */
function hostName(): string {
  const [name = ''] = hostname().split('.')
  return isMachineName(name) ? name : 'unnamed'
}

export const configKeys: KeyDocs = {
  name: {
    atOnce: true,
    fallback: hostName(),
    explain: 'name of this machine, shown on all members',
    parse: (value) => {
      if (typeof value === 'string' && isMachineName(value)) return value
      throw invalid(
        `letters, digits, spaces and punctuation such as . _ - ' ( ) after the first character, at most ${limits.machineNameBytesMax} bytes`,
      )
    },
  },
  listen: {
    fallback: ['/ip4/0.0.0.0/tcp/4101', '/ip6/::/tcp/4101'],
    explain:
      'multiaddrs to listen on for other peers, for WebSocket with /ws or /tls/ws; port 0 picks a free port; with /p2p-circuit alone, others connect only through relays',
    parse: (value) => textList(value).filter((address) => address !== '/p2p-circuit'),
  },
  api: { fallback: '127.0.0.1:5101', explain: 'HOST:PORT of the HTTP API, loopback only', parse: loopbackPort },
  'api.published': {
    fallback: false,
    explain:
      "in a container: the API listens on all addresses, so that its port can be published on the host's 127.0.0.1; it still requires the token and a loopback host name",
    parse: flag,
  },
  'api.remote': {
    fallback: '',
    explain: 'HOST:PORT for probes, and for metrics and applications with an `--api` access key; empty: off',
    parse: listener(5102),
  },
  'api.kubo': {
    fallback: '',
    explain:
      "HOST:PORT on loopback for Kubo's RPC without a login; every user of this machine can then read and remove pins; empty: off",
    parse: loopbackListener,
  },
  gateway: {
    fallback: '127.0.0.1:8101',
    explain:
      'HOST:PORT at which browsers and IPFS programs read content; in a private network, other machines can only open links',
    parse: hostPort('127.0.0.1:8101'),
  },
  s3: {
    fallback: '',
    explain: 'HOST:PORT at which folders are served as S3 buckets; empty: off',
    parse: listener(9000),
  },
  's3.domain': {
    atOnce: true,
    fallback: '',
    explain: 'host name of the S3 server, such as s3.example.org, for addressing buckets as BUCKET.s3.example.org',
    parse: domainName,
  },
  webdav: {
    fallback: '',
    explain: 'HOST:PORT at which folders are served over WebDAV; empty: off',
    parse: listener(8080),
  },
  devices: {
    atOnce: true,
    fallback: '0.0.0.0:0',
    explain:
      'HOST:PORT for paired devices, open only while a device is paired or being paired; port 0 picks a port and keeps it; `off` refuses all devices',
    parse: listener(8443),
  },
  'devices.url': {
    atOnce: true,
    fallback: '',
    explain:
      'URL at which paired devices reach this machine, such as https://nas.lan:8443; empty: an address of this machine',
    parse: httpsOrigin,
  },
  'tls.cert': {
    fallback: '',
    explain: 'PEM file with the certificate chain for S3, WebDAV, `api.remote`, WebSocket and paired devices',
    parse: absolutePath,
  },
  'tls.key': { fallback: '', explain: 'PEM file with the private key for `tls.cert`', parse: absolutePath },
  insecure: {
    fallback: false,
    explain: 'allow S3, WebDAV and `api.remote` without TLS on addresses other than loopback',
    parse: flag,
  },
  'pins.origins': {
    atOnce: true,
    fallback: false,
    explain: 'in a private cluster, let the Pinning Service API fetch from the origins that a request names',
    parse: flag,
  },
  ...webKeys,
  dnslinks: {
    atOnce: true,
    fallback: [],
    explain:
      'DNS names and the content served for them: NAME=/ipfs/CID or NAME=/ipns/KEY, such as site.example=/ipfs/bafy…',
    parse: (value) => {
      const texts = textList(value)
      if (dnslinksIn(texts)) return texts
      throw invalid('a list of NAME=/ipfs/CID')
    },
  },
  bootstrap: {
    fallback: [],
    explain: `multiaddrs of peers through which to discover others, such as /dns4/HOST/tcp/4101, optionally with /p2p/PEERID; \`${commands.join()}\` adds to it, and remembered hubs are listed too; in the open network, \`public\` selects the well-known IPFS peers`,
    parse: textList,
  },
  'cluster.expect': {
    fallback: 0,
    explain:
      'members that this machine must once have met, itself included, before it is ready and takes quorum or strict operations; use more than half of the planned members; 0: an invited machine waits for one other',
    parse: (value) => (value === 0 || value === '0' ? 0 : countTo(limits.membersMax)(value)),
  },
  network: {
    fallback: 'private',
    explain:
      '`private`: only peers with the cluster secret connect; `open`: join the public IPFS network, where all content is public',
    ...oneOf(['private', 'open']),
  },
  hub: {
    fallback: false,
    explain: 'act as a hub: relay connections and answer provider queries over HTTP',
    parse: flag,
  },
  routing: {
    fallback: '0.0.0.0:8102',
    explain: "HOST:PORT of a hub's HTTP routing API; port 0 picks a free port",
    parse: hostPort('0.0.0.0:8102'),
  },
  hubs: {
    atOnce: true,
    fallback: [],
    explain:
      'URLs of hubs to query for providers, in addition to connected hubs; in a private network, requests include a token that proves membership',
    parse: hubUrls,
  },
  mdns: { fallback: true, explain: 'find peers on the local network by multicast DNS', parse: flag },
  upnp: { fallback: true, explain: 'ask the router to map a port to this machine (UPnP)', parse: flag },
  announce: {
    atOnce: true,
    fallback: [],
    explain:
      'multiaddrs to advertise ahead of the listening addresses (in the open network: instead of them), such as /dns4/home.example/tcp/4101',
    parse: textList,
  },
  ...rendezvousKeys,
  'relay.rate': {
    atOnce: true,
    fallback: 16e6,
    explain:
      'bytes per second that this machine relays between peers that cannot dial each other, such as 16MB; 0 is no limit',
    show: exactSize,
    parse: amount(parseRate, Number.MAX_SAFE_INTEGER, 'a size per second such as 16MB, or 0 for no limit'),
  },
  ...hubKeys,
  ...publicKeys,
  profile: {
    atOnce: true,
    fallback: 'unixfs-v1-2025',
    explain: 'how `add` builds files: `unixfs-v1-2025`, or `unixfs-v0-2015` for the CIDs of older Kubo',
    ...oneOf(['unixfs-v1-2025', 'unixfs-v0-2015']),
  },
  ...zoneKeys,
  capacity: {
    atOnce: true,
    fallback: 100e9,
    explain:
      'storage that this machine offers to the cluster, such as 500GB; with 0, a member stores nothing for others; unless set, it follows the size of added disks. On an open peer it limits new pins, and 0 or unset means no limit',
    show: exactSize,
    parse: amount(parseSize, Number.MAX_SAFE_INTEGER, 'a size such as 500GB'),
  },
  'cache.size': {
    atOnce: true,
    fallback: storeLimits.recentBytes,
    explain: 'disk space for content that was read through mounts, such as 10GB; 0 caches nothing',
    show: exactSize,
    parse: amount(parseSize, Number.MAX_SAFE_INTEGER, 'a size such as 10GB'),
  },
  'cache.fetched': {
    atOnce: true,
    fallback: storeLimits.fetchedBytes,
    explain: 'disk space for content that `cat`, `ls`, the gateway or a link has fetched; 0 caches nothing',
    show: exactSize,
    parse: amount(parseSize, Number.MAX_SAFE_INTEGER, 'a size such as 10GB'),
  },
  copies: {
    atOnce: true,
    fallback: 3,
    explain:
      'number of machines that store each folder and record, and the default for pins; a smaller cluster keeps as many copies as it can',
    parse: countTo(limits.copiesMax),
  },
  ...presenceKeys,
  ...alertKeys,
  ...lockKeys,
  'repair.rate': {
    atOnce: true,
    fallback: 0,
    explain:
      'bytes per second at which this machine downloads the copies that it stores for the cluster, such as 20MB; 0 is no limit',
    show: exactSize,
    parse: amount(parseRate, Number.MAX_SAFE_INTEGER, 'a size per second such as 20MB, or 0 for no limit'),
  },
  priority: {
    fallback: 'low',
    explain: `CPU priority of \`${commands.start()}\`: \`low\` yields to other programs; a peer inside an application ignores this`,
    ...oneOf(['low', 'normal']),
  },
  'repair.concurrency': {
    atOnce: true,
    fallback: 3,
    explain: 'number of pins, batches of small pins or groups of blocks that this machine replicates at a time',
    parse: countTo(homeLimits.repairConcurrencyMax),
  },
  'limit.upload': {
    atOnce: true,
    fallback: 0,
    explain: 'bytes per second of content that this machine sends to other peers, such as 2MB; 0 is no limit',
    show: exactSize,
    parse: transferRate,
  },
  'limit.download': {
    atOnce: true,
    fallback: 0,
    explain: 'bytes per second of content that this machine receives from other peers, such as 10MB; 0 is no limit',
    show: exactSize,
    parse: transferRate,
  },
  'log.level': {
    atOnce: true,
    fallback: 'info',
    explain: 'least severe messages that are logged: `error`, `warn`, `info` or `debug`',
    ...oneOf(logLevels),
  },
}

const fileVersion = 1

/** Reads config.json. Throws CONFIG_INVALID naming the file and the key. */
export async function readSettings(home: Home): Promise<Partial<Config>> {
  const text = await home.readConfig()
  if (text === undefined) return {}

  const where = home.at('config.json')
  const { version, ...settings } = parseObject(text, where)
  if (typeof version === 'number' && version > fileVersion)
    throw new NodeError('HOME_INVALID', `${where} was written by a newer potluck; update potluck on this machine`)

  const parsed = Object.entries(settings).map(([key, value]) => [key, parseStored(key, value, where)])
  return Object.fromEntries(parsed) as Partial<Config>
}

function parseObject(text: string, where: string): Record<string, unknown> {
  let file: unknown
  try {
    file = parseEditedJson(text)
  } catch (error) {
    const reason = text.trim() === '' ? 'it is empty' : (error as Error).message.replace(/\s+/g, ' ')
    throw new NodeError(
      'CONFIG_INVALID',
      `${where} is not JSON: ${reason}; correct it, or move it away to use the defaults`,
    )
  }

  if (typeof file !== 'object' || file === null || Array.isArray(file))
    throw new NodeError('CONFIG_INVALID', `${where} must hold a JSON object`)
  return file as Record<string, unknown>
}

export async function writeSettings(home: Home, settings: Partial<Config>): Promise<void> {
  await home.make()
  await home.writeConfig(settingsText(settings))
}

/** Serializes settings for config.json. */
export function settingsText(settings: Partial<Config>): string {
  return `${JSON.stringify({ version: fileVersion, ...settings }, null, 2)}\n`
}

/**
 * Saves the flags of a start to config.json if their keys are not set there yet. Returns the keys of the other flags
 * that differ from the file, which apply to this start only. The caller must hold the home directory's lock.
 */
export async function keepFlags(home: Home, flags: Partial<Config>): Promise<ConfigKey[]> {
  const settings = await readSettings(home)

  // If the network is open for this start only, saving `bootstrap: public` would make the next start fail.
  const { bootstrap: _, ...withoutBootstrap } = flags
  const flagsToSave = isBootstrapAllowed(mergeConfig(settings, flags)) ? flags : withoutBootstrap

  const isNew = (key: string) => Object.hasOwn(flagsToSave, key) && !Object.hasOwn(settings, key)
  if (Object.keys(flags).some(isNew)) await writeSettings(home, { ...flagsToSave, ...settings })

  const keys = Object.keys(flags) as ConfigKey[]
  return keys.filter((key) => !isNew(key) && JSON.stringify(flags[key]) !== JSON.stringify(settings[key]))
}

/** Formats a setting as a user would type it. */
export function showSetting<K extends ConfigKey>(key: K, value: Config[K]): string {
  const { show } = configKeys[key]
  if (show) return show(value)
  if (!Array.isArray(value)) return String(value)

  return value.join(' ') || '(none)'
}

/** Returns all settings, or only `key`. With `value`, it first saves that setting. Throws CONFIG_INVALID. */
export async function configure(home: Home, key?: string, value?: string): Promise<Partial<Config>> {
  const settings = await readSettings(home)
  if (key === undefined) return mergeConfig({}, settings)

  requireKnownKey(key, 'config')
  const { fallback } = configKeys[key]
  if (value === undefined) return { [key]: settings[key] ?? fallback }

  const parsed = parseSetting(key, value)
  const changed = { ...settings, [key]: parsed }
  if (key === 'bootstrap' || key === 'network') requireBootstrapAllowed(mergeConfig({}, changed))
  if (Object.hasOwn(webKeys, key)) requireSeparateOrigins(mergeConfig({}, changed))
  if ((key === 'tls.cert' || key === 'tls.key') && parsed) await requireReadable(key, String(parsed))

  await writeSettings(home, changed)
  return { [key]: parsed }
}

function requireKnownKey(key: string, where: string): asserts key is ConfigKey {
  if (Object.hasOwn(configKeys, key)) return

  // A caller in JavaScript may pass anything as the key.
  const typed = String(key)
  throw new NodeError('CONFIG_INVALID', advise`${where}: there is no key '${typed}'; ${unknownKeyAdvice(typed)}`)
}

/** Suggests the keys that `typed` may stand for, written with `spell`, or else says where all keys are listed. */
export function unknownKeyAdvice(typed: string, spell = (key: string): string => key): Sentence {
  const keys = Object.keys(configKeys)
  const similar = similarNames(typed, keys)

  // `grace` and `repair` are both parts of `repair.grace`.
  const hasPart = (key: string): boolean => similarNames(typed, key.split('.')).length > 0
  const meant = similar.length > 0 ? similar : keys.filter(hasPart)
  if (meant.length === 0) return advise`'${commands.config()}' lists all settings`

  return `did you mean ${meant.map((key) => `'${spell(key)}'`).join(' or ')}?`
}

/** Parses one setting from text or JSON. Throws CONFIG_INVALID. */
export function parseSetting(key: string, value: unknown, where = 'config'): Config[ConfigKey] {
  requireKnownKey(key, where)

  try {
    if (configKeys[key].isRetention && typeof value === 'string') requireClearRetention(value)
  } catch (error) {
    throw new NodeError('CONFIG_INVALID', `${where}: '${key}': ${(error as Error).message}`)
  }
  return parseStored(key, value, where)
}

/** Also accepts what only earlier releases took as input, so that their files open. */
function parseStored(key: string, value: unknown, where: string): Config[ConfigKey] {
  requireKnownKey(key, where)

  // Pasted text may contain other kinds of spaces, such as non-breaking ones.
  const trimmed = typeof value === 'string' ? value.replace(/\p{Zs}/gu, ' ').trim() : value
  try {
    return configKeys[key].parse(trimmed)
  } catch (error) {
    throw new NodeError('CONFIG_INVALID', `${where}: '${key}' must be ${(error as Error).message}`)
  }
}

/** Builds the complete settings: flags override the file, which overrides the defaults. */
export function mergeConfig(flags: Partial<Config>, settings: Partial<Config>): Config {
  const keys = Object.keys(configKeys) as ConfigKey[]
  const merged = keys.map((key) => [key, flags[key] ?? settings[key] ?? configKeys[key].fallback])
  return Object.freeze(Object.fromEntries(merged)) as Config
}

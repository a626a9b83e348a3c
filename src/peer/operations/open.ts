// Opens a peer on this machine: locks its home directory, reads the settings, and opens the store and, for an online
// peer, the network. The real implementations of the ports are chosen here.

import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import type { Peer } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { countingLog, logged } from '../../base/failures.ts'
import { type AdjustableLog, type Log, silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { trySyncWithOneFlush } from '../../content/files/system/many-files.ts'
import { isChunkOf } from '../../content/files/unixfs/chunk-links.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import { openStore } from '../../content/store/open.ts'
import { shrinkCatalog } from '../../content/store/shrink-catalog.ts'
import { Autostart } from '../autostart/autostart.ts'
import { realAlertPorts } from '../health/alerts/delivery.ts'
import { adviceOn, suggestPresence } from '../health/presence/advice.ts'
import { presenceFacts } from '../health/presence/facts.ts'
import { finishChange } from '../home/change.ts'
import { type Config, mergeConfig, readSettings } from '../home/config.ts'
import { withDiskDefaults } from '../home/config-disks.ts'
import { settingWarning } from '../home/config-warnings.ts'
import { noteNewCatalog } from '../home/copied.ts'
import { type Home, outsideStores } from '../home/home.ts'
import { lockHome } from '../home/lock.ts'
import { makeReserve, withReserve } from '../home/reserve.ts'
import { runningPeerOf } from '../http-client/running-peer.ts'
import { plainLinks } from '../links/plain-links.ts'
import { realEnvironment } from '../node/environment.ts'
import { awaitFirstMember } from '../node/first-contact.ts'
import type { PeerPorts } from './assembly/base.ts'
import { followingRenames } from './folders/follow-rename.ts'
import { createLocalPeer, type LocalPeer } from './local-peer.ts'
import { adoptSecret, readSecretFile } from './secret-file.ts'
import type { OpenHome } from './setup/second-home.ts'

export interface OpenOptions extends Abortable {
  home: Home
  /** False opens only the store, for a short command. */
  online: boolean
  /** The command that locks the home directory. It is shown to other processes that want the lock. */
  doing: string
  /** Settings that override config.json. */
  flags?: Partial<Config>
  /** Those of `flags` that come from environment variables. */
  fromEnvironment?: Partial<Config>
  /** A file with the secret for a home directory that has no cluster yet. */
  secretFile?: string | undefined
  /** An adjustable log follows `log.level`, and keeps its own level while that is not set. */
  log?: Log & Partial<AdjustableLog>
  /** Alerts may appear on the desktop. Default: no. */
  hasDesktop?: boolean
}

/** How long to wait for the home directory's lock: enough for a short command to finish, without seeming to hang. */
const lockWaitMs = 10_000

/** Throws ALREADY_RUNNING, HOME_BUSY, HOME_INVALID, CONFIG_INVALID, and what store and network throw. */
export async function openPeer(options: OpenOptions): Promise<LocalPeer> {
  const { home, online, doing, flags = {}, secretFile, signal } = options
  const output: Log & Partial<AdjustableLog> = options.log ?? silentLog
  const clock = systemClock
  const random = systemRandom
  const secrets = secretFile === undefined ? undefined : await readSecretFile(home, secretFile, flags)

  // Lock the home directory.
  await using scope = new Scope()
  const log = countingLog(output, clock)
  const deps = { home, clock, random, log, linksOf }
  await home.make()
  scope.defer(await withReserve(home, () => lockHome(deps, { doing, waitMs: lockWaitMs, signal })))

  // Open the store, and finish what an earlier run left undone.
  const wasUsed = showsEarlierUse(home)
  await makeReserve({ home, random })
  const oldCatalog = await shrinkCatalog({ log, space: () => home.space() }, home.path)
  const storeDeps = { ...deps, isChunkOf, trySyncWithOneFlush }
  const store = scope.use(await withReserve(home, () => openStore(storeDeps, { directory: home.path, wasUsed })))

  scope.defer(home.guard(() => store.requireHome()))
  if (oldCatalog) await noteNewCatalog({ home, store }, oldCatalog).catch(logged(log, 'note the new catalog'))
  await finishChange({ home, store })
  await rm(home.at(outsideStores), { recursive: true, force: true }).catch(logged(log, 'delete unfinished fetches'))

  const config = await readConfig({ home, store, log, output }, flags)
  if (secrets) await adoptSecret({ home, store }, secrets, config)

  const pieces = new WrittenPieces({ table: store.table('pieces'), references: store.references, clock, random, log })
  // Only log a failure. The peer must open even on a full disk, so that 'potluck gc' can run.
  await pieces.migrate().catch((error) => log.warn(`cannot upgrade the list of fetched files: ${sentenceOf(error)}`))

  const peer = createLocalPeer(realPorts({ store, pieces, log }, config, options), config, scope.move())
  if (!online) return peer

  // The scope closes the peer if it fails to go online.
  scope.use(peer)
  await goOnline(peer, { store, log, config }, { doing, signal })

  // The peer is open, so take it out of the scope, which would close it.
  scope.move()
  return peer
}

/** Merges config.json with the flags, and applies the log level. */
async function readConfig(
  { home, store, log, output }: Pick<PeerPorts, 'home' | 'store' | 'log'> & { output: Partial<AdjustableLog> },
  flags: Partial<Config>,
): Promise<Config> {
  const settings = await readSettings(home)
  const logLevel = flags['log.level'] ?? settings['log.level']
  if (logLevel) output.setLevel?.(logLevel)

  warnOfSettings(log, settings, flags)
  return mergeConfig(flags, withDiskDefaults(settings, store.disks))
}

async function goOnline(
  peer: LocalPeer,
  { store, log, config }: Pick<PeerPorts, 'store' | 'log'> & { config: Config },
  { doing, signal }: Pick<OpenOptions, 'doing' | 'signal'>,
): Promise<void> {
  await peer.goOnline()

  // Without `cluster.expect`, give the peer a moment to reach a known member before it serves requests.
  if (config['cluster.expect'] === 0)
    await awaitFirstMember({ ...peer.rpc.deps.needOnline(), clock: systemClock }, config.bootstrap, { signal })

  const isPresenceUndecided = doing === 'start' && config.presence === '' && config.network === 'private'
  const suggestion = isPresenceUndecided && suggestPresence(await presenceFacts(store))
  if (suggestion) log.info(adviceOn(suggestion))
}

/** An identity key alone does not prove earlier use: the user may have copied it into a new home directory. */
function showsEarlierUse(home: Home): boolean {
  const has = (name: string): boolean => existsSync(home.at(name))
  return has('identity.key') && (has('blocks') || has('reserve'))
}

/** Warns of doubtful values in config.json, unless a flag overrides them. */
function warnOfSettings(log: Log, settings: Partial<Config>, flags: Partial<Config>): void {
  for (const [key, value] of Object.entries(settings)) {
    const warning = !Object.hasOwn(flags, key) && settingWarning(key, value)
    if (warning) log.warn(`config.json: ${warning}`)
  }
}

function realPorts(
  { store, pieces, log }: Pick<PeerPorts, 'store' | 'pieces' | 'log'>,
  config: Config,
  { home, flags = {}, fromEnvironment = {}, log: output, hasDesktop = false }: OpenOptions,
): PeerPorts {
  const clock = systemClock
  const random = systemRandom

  const environment = {
    ...realEnvironment(home, random),
    alerts: realAlertPorts({ hasDesktop }),
    checkService: () => new Autostart({ home, random }).check(),
  }

  // Pass these settings on to a second peer that `setup` opens, because flags may have turned them off without changing
  // config.json.
  const inheritedFlags = { mdns: config.mdns, upnp: config.upnp }
  const openOther: OpenHome = (other, options) => reachHome(other, { ...options, flags: inheritedFlags })

  return {
    home,
    store,
    readable: store.readable,
    pieces,
    linksOf,
    environment,
    hubPort: { port: undefined },
    beforeFolderRename: followingRenames(store),
    plainLinks: () => plainLinks({ store, clock }),
    openOther,
    flags,
    fromEnvironment,
    setLogLevel: output?.setLevel,
    clock,
    random,
    log,
  }
}

/** For `setup`: the running peer of a home directory, or else a new peer in this process. */
export async function reachHome(home: Home, options: Pick<OpenOptions, 'online' | 'flags' | 'signal'>): Promise<Peer> {
  return (await runningPeerOf(home, options)) ?? (await openPeer({ home, doing: 'setup', ...options }))
}

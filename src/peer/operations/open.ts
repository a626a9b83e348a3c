// Opens a peer on this machine: locks its home directory, reads the settings, and opens the store and, for an online
// peer, the network. The real implementations of the ports are chosen here.

import type { Peer } from '../../api/operations.ts'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { systemRandom } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import { Autostart } from '../autostart/autostart.ts'
import { type LockedHomeOptions, openLockedHome } from '../ground/locked-home.ts'
import { realAlertPorts } from '../health/alerts/delivery.ts'
import { adviceOn, suggestPresence } from '../health/presence/advice.ts'
import { presenceFacts } from '../health/presence/facts.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { runningPeerOf } from '../http-client/running-peer.ts'
import { realEnvironment } from '../node/environment.ts'
import { awaitFirstMember } from '../node/first-contact.ts'
import { plainLinks } from '../sharing/links/plain-links.ts'
import type { PeerPorts } from './assembly/base.ts'
import { followingRenames } from './folders/follow-rename.ts'
import { createLocalPeer, type LocalPeer } from './local-peer.ts'
import type { OpenHome } from './setup/second-home.ts'

export interface OpenOptions extends LockedHomeOptions {
  /** False opens only the store, for a short command. */
  online: boolean
  /** Those of `flags` that come from environment variables. */
  fromEnvironment?: Partial<Config>
  /** Alerts may appear on the desktop. Default: no. */
  hasDesktop?: boolean
  /** Resolves when the caller has finished its start, which costly upkeep waits for. Default: when the peer is open. */
  started?: Promise<void>
}

/** Throws ALREADY_RUNNING, HOME_BUSY, HOME_INVALID, CONFIG_INVALID, and what store and network throw. */
export async function openPeer(options: OpenOptions): Promise<LocalPeer> {
  const { online, doing, signal } = options
  const clock = systemClock
  const random = systemRandom

  await using scope = new Scope()
  const { store, outside, log, config } = await openLockedHome(scope, options)

  const pieces = new WrittenPieces({ table: store.table('pieces'), references: store.references, clock, random, log })
  // Only log a failure. The peer must open even on a full disk, so that 'potluck gc' can run.
  await pieces.migrate().catch((error) => log.warn(`cannot upgrade the list of fetched files: ${sentenceOf(error)}`))

  const opened = Promise.withResolvers<void>()
  const ports = realPorts({ store, outside, pieces, log }, config, options)
  const peer = createLocalPeer({ ...ports, started: options.started ?? opened.promise }, config, scope.move())
  if (!online) return peer

  // The scope closes the peer if it fails to go online.
  scope.use(peer)
  await goOnline(peer, { store, log, config }, { doing, signal })
  opened.resolve()

  // The peer is open, so take it out of the scope, which would close it.
  scope.move()
  return peer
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

function realPorts(
  { store, outside, pieces, log }: Pick<PeerPorts, 'store' | 'outside' | 'pieces' | 'log'>,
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
    outside,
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
  const running = await runningPeerOf(home, options)
  await running?.requireSupported(options)
  return running ?? (await openPeer({ home, doing: 'setup', ...options }))
}

// Opens a peer on this machine: takes the lock of its home, reads what the user set, opens the store and, for an online
// peer, the network. This is where the real ports come from.

import { existsSync } from 'node:fs'
import type { Peer } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { type Log, silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { WrittenPieces } from '../../content/files/write/written-pieces.ts'
import { finishChange } from '../home/change.ts'
import { type Config, mergeConfig, readSettings } from '../home/config.ts'
import { withDiskDefaults } from '../home/config-disks.ts'
import { settingWarning } from '../home/config-warnings.ts'
import type { Home } from '../home/home.ts'
import { lockHome } from '../home/lock.ts'
import { makeReserve, withReserve } from '../home/reserve.ts'
import { realEnvironment } from '../node/environment.ts'
import { openStore } from '../../content/store/open.ts'
import { realAlertPorts } from '../health/alerts/delivery.ts'
import { Autostart } from '../autostart/autostart.ts'
import { followingRenames } from './folders/follow-rename.ts'
import { plainLinks } from '../links/plain-links.ts'
import { LocalPeer } from './local-peer.ts'
import { adviceOn, suggestPresence } from '../health/presence/advice.ts'
import { presenceFacts } from '../health/presence/facts.ts'
import { runningPeerOf } from '../http-client/running-peer.ts'
import type { OpenHome } from './setup/second-home.ts'

export interface OpenOptions extends Abortable {
  home: Home
  /** False: only the store, for a moment. */
  online: boolean
  /** Which command holds the home, for others that want it. */
  doing: string
  /** Settings that go before config.json. */
  flags?: Partial<Config>
  log?: Log
  /** Alerts may appear on the desktop. Default: no. */
  hasDesktop?: boolean
}

/** A command holds the home for moments, a second one can wait for it; a peer that starts should not hang for long. */
const lockWaitMs = 10_000

/** Throws ALREADY_RUNNING, HOME_BUSY, HOME_INVALID, CONFIG_INVALID, and what store and network throw. */
export async function openPeer({
  home,
  online,
  doing,
  flags = {},
  log = silentLog,
  hasDesktop = false,
  signal,
}: OpenOptions): Promise<LocalPeer> {
  await using scope = new Scope()
  await home.make()
  const deps = { home, clock: systemClock, random: systemRandom, log, linksOf, hubPort: { port: undefined } }
  scope.defer(await withReserve(home, () => lockHome(deps, { doing, waitMs: lockWaitMs, signal })))
  // Keys alone may have been put into a new home by hand.
  const wasUsed = existsSync(home.at('identity.key')) && ['blocks', 'reserve'].some((name) => existsSync(home.at(name)))
  await makeReserve(deps)
  const store = scope.use(await withReserve(home, () => openStore(deps, { directory: home.path, wasUsed })))
  scope.defer(home.guard(() => store.requireHome()))
  await finishChange({ home, store })
  const settings = await readSettings(home)
  for (const [key, value] of Object.entries(settings)) {
    const warning = !Object.hasOwn(flags, key) && settingWarning(key, value)
    if (warning) log.warn(`config.json: ${warning}`)
  }
  const config = mergeConfig(flags, withDiskDefaults(settings, store.disks))
  const pieces = new WrittenPieces({ ...deps, table: store.table('pieces'), references: store.references })
  // On a full disk the home must still open, so that 'potluck gc' can run.
  await pieces.migrate().catch((error) => log.warn(`cannot upgrade the list of fetched files: ${sentenceOf(error)}`))
  const environment = {
    ...realEnvironment(home, systemRandom),
    alerts: realAlertPorts({ hasDesktop }),
    checkService: () => new Autostart(deps).check(),
  }
  const parts = { environment, store, pieces, readable: store.readable, beforeFolderRename: followingRenames(store) }
  const links = { plainLinks: () => plainLinks({ ...deps, store }) }
  // A program may have switched these off without saving that.
  const local = { mdns: config.mdns, upnp: config.upnp }
  const openOther: OpenHome = (home, options) => reachHome(home, { ...options, flags: local })
  const peer = new LocalPeer({ ...deps, ...parts, ...links, flags, openOther }, config, scope.move())
  if (!online) return peer
  scope.use(peer)
  await peer.goOnline()
  const isUndecided = doing === 'start' && config.presence === '' && config.network === 'private'
  const suggestion = isUndecided && suggestPresence(await presenceFacts(store))
  if (suggestion) log.info(adviceOn(suggestion))
  scope.move()
  return peer
}

/** For `setup`: the running peer of a home, or else one in this process. */
export async function reachHome(home: Home, options: Pick<OpenOptions, 'online' | 'flags' | 'signal'>): Promise<Peer> {
  return (await runningPeerOf(home, options)) ?? (await openPeer({ home, doing: 'setup', ...options }))
}

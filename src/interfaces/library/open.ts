// Opens and closes a peer inside an application, with the listeners that the application's options ask for. Listeners
// that are set only in config.json are opened by `potluck start`, and not here.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stayAwake } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { type AdjustableLog, adjustableLog, type Log, type LogLevel } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import { type Config, configKeys, parseSetting } from '../../peer/home/config.ts'
import { settingWarning } from '../../peer/home/config-warnings.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { Home, homePath } from '../../peer/home/home.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { openProtocol, openProtocols } from '../servers/protocols.ts'
import { openHubIndex, openServers, type ServersDeps } from '../servers/servers.ts'
import { Calls, onAbort, signalFrom } from './calls.ts'
import { wrongArgument } from './errors.ts'
import type { Options } from './options.ts'
import { publicPeer } from './peer.ts'
import type { Listener, Peer } from './types.ts'

const freePort = '127.0.0.1:0'
const temporarySettings = { listen: ['/ip4/127.0.0.1/tcp/0'], routing: freePort, mdns: false, upnp: false }
const ownOptions = new Set(['home', 'temporary', 'log', 'signal'])

interface Opened {
  local: LocalPeer
  calls: Calls
  scope: Scope
}

/** Keyed by the peer's `identity` function, so that a proxy or a shallow copy of the peer is found too. */
const openedPeers = new WeakMap<Peer['identity'], Opened>()

export async function open(options: Options): Promise<Peer> {
  const log = logFrom(options.log)
  const givenSettings = settingsFrom(options, log)
  const callerSignal = signalFrom(options.signal)

  // The caller's signal applies only while the peer opens.
  const controller = new AbortController()
  const { signal } = controller
  await using opening = new Scope()
  opening.defer(stayAwake())
  if (callerSignal) opening.defer(onAbort(callerSignal, (error) => controller.abort(error)))
  signal.throwIfAborted()

  // What is opened in `resources` closes again if opening fails. On success, `move` hands it to the peer.
  await using resources = new Scope()
  const home = await homeFrom(options, resources)
  const flags = options.temporary ? { ...temporarySettings, ...givenSettings } : givenSettings
  // A program that embeds a peer gets desktop notifications only if it passes `alerts.desktop`.
  const hasDesktop = flags['alerts.desktop'] === true

  const local = resources.use(await openPeer({ home, online: true, doing: 'start', flags, hasDesktop, log, signal }))
  await openListeners({ peer: local, home, log, scope: resources }, givenSettings)
  signal.throwIfAborted()

  return handOver({ local, calls: new Calls(), scope: resources.move() }, log)
}

/** Builds the application's peer object, and connects every way in which the peer can end to `close`. */
function handOver(parts: Opened, log: Log): Peer {
  const { local, calls, scope } = parts

  const close = (): Promise<void> => {
    calls.close(new NodeError('STOPPING', 'the peer is closed', { retryable: true }))

    // Keep the process running until everything has closed.
    const closed = scope.close()
    const allowExit = stayAwake()
    return closed.finally(allowExit)
  }

  const peer = publicPeer(local, calls, close)
  const warn = (error: unknown): void => log.warn(`the peer did not close cleanly: ${sentenceOf(error)}`)

  local.shutDown = async () => {
    // Not awaited: the HTTP response to `stop` must be sent before the listener closes.
    Promise.try(peer.shutDown).catch(warn)
  }
  void local.rpc.deps.store.homeGone.then((why) => calls.close(why))
  local.ended.then(close).catch(warn)

  openedPeers.set(peer.identity, parts)
  return peer
}

/** Throws REQUEST_INVALID. */
export function partsOf(peer: unknown): Opened {
  const identity = (peer as Peer | undefined)?.identity
  const parts = identity && openedPeers.get(identity)
  if (!parts) throw wrongArgument('peer', 'the result of createPeer', peer)
  return parts
}

export async function serve(protocol: 's3' | 'webdav', peer: unknown, options: Options): Promise<Listener> {
  const { local, calls, scope } = partsOf(peer)
  calls.requireOpen()

  const caller = protocol === 's3' ? 'serveS3' : 'serveWebdav'
  const address = parseSetting(protocol, options.address, caller) as string

  // Reuse a listener that `createPeer` opened at this address. In earlier potluck versions the setting opened none, so
  // a program may pass the same address to both functions.
  const isConfigured = address === local.settings[protocol] && !address.endsWith(':0')
  const existing = isConfigured && local.page.protocols[protocol]
  if (existing) return { address: existing, [Symbol.asyncDispose]: async () => {} }

  await using opening = new Scope()
  const listener = opening.use(await openProtocol(protocol, local, { address, log: logFrom(options.log) }))
  calls.requireOpen()

  const listenerScope = scope.use(opening.move())
  return { address: listener.address, [Symbol.asyncDispose]: () => listenerScope.close() }
}

async function openListeners(deps: ServersDeps, givenSettings: Partial<Config>): Promise<void> {
  // Each of the application's settings counts as a flag, so a listener that cannot be opened is an error.
  const flags = givenSettings
  await openProtocols(deps, givenSettings, flags)

  const wantsHubIndex = deps.peer.settings.hub && (givenSettings.hub || givenSettings.routing)
  if (wantsHubIndex) {
    await openHubIndex(deps).catch((error: unknown) => {
      // If no address was given, only warn: another hub on this machine may have the default port, and this one can
      // still relay without the routing API.
      if (givenSettings.routing) throw error
      deps.log.warn(sentenceOf(error))
    })
  }

  // The gateway serves links, so `links.home` needs one.
  const defaults = givenSettings['links.home'] ? { gateway: freePort } : {}
  await openServers(deps, { ...defaults, ...givenSettings })
}

const isGiven = (option: unknown): boolean => option !== undefined && option !== null

async function homeFrom({ home, temporary }: Options, scope: Scope): Promise<Home> {
  if (isGiven(temporary) && typeof temporary !== 'boolean') throw wrongArgument('temporary', 'a boolean', temporary)
  if (isGiven(home) && typeof home !== 'string') throw wrongArgument('home', 'a path', home)

  if (!temporary) return new Home(homePath(home as string | undefined, process.env))
  if (typeof home === 'string')
    throw new NodeError(
      'CONFIG_INVALID',
      "a temporary peer deletes its home directory, so the option 'home' is not allowed",
    )

  const path = await mkdtemp(join(tmpdir(), 'potluck-')).catch((cause: unknown) => {
    throw new NodeError('HOME_INVALID', `cannot create a temporary home directory: ${sentenceOf(cause)}`, { cause })
  })
  scope.defer(() => rm(path, { recursive: true, force: true, maxRetries: 5 }))

  return new Home(path)
}

/** Extracts and validates the settings in `options`, including inherited ones and getters. Throws CONFIG_INVALID. */
function settingsFrom(options: Options, log: Log): Partial<Config> {
  const settings: Options = {}
  const keys = new Set([...Object.keys(options), ...Object.keys(configKeys)]).difference(ownOptions)

  for (const key of keys) {
    const value = options[key]
    if (value === undefined) continue

    settings[key] = parseSetting(key, value, 'createPeer')
    const warning = settingWarning(key, value)
    if (warning) log.warn(warning)
  }

  return settings
}

/**
 * Wraps the application's logger, which may lack levels, need its `this`, or throw. None of that may break the peer's
 * background work. It gets every level unless `log.level` is set, since most loggers have a filter of their own.
 */
function logFrom(log: unknown): AdjustableLog {
  const isObject = typeof log === 'object' || typeof log === 'function'
  if (log && !isObject) throw wrongArgument('log', 'an object such as console', log)

  const logAt = (level: LogLevel) => (sentence: string) => {
    // There is nowhere left to report a failure of the log.
    if (log) Promise.try(() => (log as Partial<Log>)[level]?.(sentence)).catch(() => {})
  }

  return adjustableLog(
    { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') },
    'debug',
  )
}

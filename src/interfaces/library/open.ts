// Opens and closes a peer inside an application, with the listeners that the application's options ask for. Listeners
// that are set only in config.json are opened by `potluck start`, and not here.

import { stayAwake, systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { keepProgramLocks } from '../../base/program-locks.ts'
import { Scope } from '../../base/scope.ts'
import { type Config, parseSetting } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { Drain } from '../http/drain.ts'
import { openProtocol, openProtocols } from '../servers/protocols.ts'
import { openHubIndex, openServers, type ServersDeps } from '../servers/servers.ts'
import { Calls, forLibrary, onAbort, signalFrom } from './calls.ts'
import { wrongArgument } from './errors.ts'
import { homeFrom, logFrom, settingsFrom, yesFrom } from './open-options.ts'
import type { Options } from './options.ts'
import { publicPeer } from './peer.ts'
import type { Listener, Peer } from './types.ts'

const freePort = '127.0.0.1:0'
const temporarySettings = { listen: ['/ip4/127.0.0.1/tcp/0'], routing: freePort, mdns: false, upnp: false }

interface Opened {
  local: LocalPeer
  calls: Calls
  scope: Scope
  drain: Drain
}

/** Keyed by the peer's `identity` function, so that a proxy or a shallow copy of the peer is found too. */
const openedPeers = new WeakMap<Peer['identity'], Opened>()

const rethrow = (error: unknown): Promise<never> => Promise.reject(forLibrary(error))

export function open(options: Options): Promise<Peer> {
  return openWith(options).catch(rethrow)
}

async function openWith(options: Options): Promise<Peer> {
  keepProgramLocks()

  const log = logFrom(options.log)
  const givenSettings = settingsFrom(options, log)
  const callerSignal = signalFrom(options.signal)
  const yes = yesFrom(options)

  // The caller's signal applies only while the peer opens.
  const controller = new AbortController()
  const { signal } = controller
  await using whileOpening = new Scope()
  whileOpening.defer(stayAwake())
  if (callerSignal) whileOpening.defer(onAbort(callerSignal, (error) => controller.abort(error)))
  signal.throwIfAborted()

  // What is opened in `resources` closes again if opening fails. On success, `move` hands it to the peer.
  await using resources = new Scope()
  const home = await homeFrom(options, resources)
  const flags = options.temporary ? { ...temporarySettings, ...givenSettings } : givenSettings
  // A program that embeds a peer gets desktop notifications only if it passes `alerts.desktop`.
  const hasDesktop = flags['alerts.desktop'] === true

  const local = resources.use(
    await openPeer({ home, online: true, doing: 'start', flags, yes, hasDesktop, log, signal }),
  )
  const drain = new Drain(systemClock)
  await openListeners({ peer: local, home, log, scope: resources, drain }, givenSettings)
  signal.throwIfAborted()

  return handOver({ local, calls: new Calls(), scope: resources.move(), drain }, log)
}

/** Builds the application's peer object, and connects every way in which the peer can end to `close`. */
function handOver(parts: Opened, log: Log): Peer {
  const { local, calls, scope, drain } = parts

  const close = (): Promise<void> => {
    calls.close(new NodeError('STOPPING', 'the peer is closed', { retryable: true }))

    // Keep the process running until everything has closed.
    const closed = drain.finish().then(() => scope.close())
    const allowExit = stayAwake()
    return closed.finally(allowExit)
  }

  const peer = publicPeer(local, calls, close)
  const warn = (error: unknown): void => log.warn(`the peer did not close cleanly: ${sentenceOf(error)}`)

  // A `stop` request closes the peer. This is not awaited: the HTTP response must be sent before the listener closes.
  local.shutDown = async () => {
    Promise.try(close).catch(warn)
  }

  // If the home directory disappears, the application's calls fail with that reason.
  void local.rpc.deps.store.homeGone.then((why) => calls.close(why))

  // If the peer ends by itself, close its listeners and everything else too.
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

export function serve(protocol: 's3' | 'webdav', peer: unknown, options: Options): Promise<Listener> {
  return openListener(protocol, peer, options).catch(rethrow)
}

async function openListener(protocol: 's3' | 'webdav', peer: unknown, options: Options): Promise<Listener> {
  const { local, calls, scope, drain } = partsOf(peer)
  calls.requireOpen()

  const caller = protocol === 's3' ? 'serveS3' : 'serveWebdav'
  const address = parseSetting(protocol, options.address, caller) as string

  // A program may pass the same address to both functions, so reuse a listener that `createPeer` has opened there.
  const isConfigured = address === local.settings[protocol] && !address.endsWith(':0')
  const existing = isConfigured && local.page.protocols[protocol]
  if (existing) return { address: existing, [Symbol.asyncDispose]: async () => {} }

  // The listener closes again if the peer was closed meanwhile. Otherwise it closes with the peer, or when disposed of.
  await using resources = new Scope()
  const listener = resources.use(await openProtocol(protocol, local, { address, log: logFrom(options.log), drain }))
  calls.requireOpen()

  const listenerScope = scope.use(resources.move())
  return { address: listener.address, [Symbol.asyncDispose]: () => listenerScope.close() }
}

async function openListeners(deps: ServersDeps, givenSettings: Partial<Config>): Promise<void> {
  // A listener that is required makes opening fail if it cannot be opened. All that the application asks for are.
  const required = givenSettings
  await openProtocols(deps, givenSettings, required)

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

// Opens the HTTP listeners of a peer: the API with its page, the routing API of a *hub* (a reachable peer through which
// others connect), the gateway and links. `potluck start` opens all that apply to the peer, and the library only those
// that the application asks for. Each is loaded when it is opened.

import { hkdfSync } from 'node:crypto'
import { systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import type { Scope } from '../../base/scope.ts'
import { Proxies } from '../../network/p2p/proxies.ts'
import type { Config } from '../../peer/home/config.ts'
import type { Home } from '../../peer/home/home.ts'
import { version } from '../../peer/home/version.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import type { Gateway, GatewayOptions } from '../gateway/server.ts'
import { serveDevices } from '../http/devices/serve.ts'
import type { Drain } from '../http/drain.ts'
import { hasProxy } from '../http/hosts.ts'
import type { ApiServer } from '../http/server.ts'
import { gatewayProxies } from './gateway-proxies.ts'
import { answerVisits, forwardVisits, offerLinks } from './web-links.ts'

export interface ServersDeps {
  peer: LocalPeer
  home: Home
  log: Log
  /** Closes the listeners. */
  scope: Scope
  /** Counts the listeners' requests. Finish it before closing `scope`. */
  drain: Drain
}

type Wanted = Partial<Pick<Config, 'api' | 'api.published' | 'gateway' | 'links.home'>>

/**
 * Throws API_FAILED. If only the gateway or the listener for links fails, the peer warns and keeps running, because
 * other members depend on its copies.
 */
export async function openServers(
  deps: ServersDeps,
  wanted: Wanted,
): Promise<{ api: ApiServer | undefined; gateway: Gateway | undefined }> {
  const { peer, home, log, scope } = deps
  const token = Buffer.from(systemRandom.bytes(32)).toString('base64url')
  const api = wanted.api ? await openApi(deps, wanted.api, token, wanted['api.published'] === true) : undefined

  const gateway = wanted.gateway ? await openGateway(deps, wanted.gateway, token) : undefined
  if (gateway) {
    api?.serveLinks(gateway.answerLink)
    // The listener that serves links to the local network.
    const homeListener = scope.use(peer.opening.home)
    await homeListener
      .start(gateway.listenAtHome, wanted['links.home'] ?? '')
      .catch((error) => log.warn(sentenceOf(error)))
  }

  scope.defer(answerVisits(peer))
  await serveDevices(peer, deps.drain)

  if (api) {
    await home.writeApi({ address: api.address, token, pid: process.pid, version })
    scope.defer(() => home.removeApi({ token }))
  }

  return { api, gateway }
}

/**
 * Serves a hub's routing API and web links, announces its port to connected peers, and returns its URL. Throws
 * API_FAILED.
 */
export async function openHubIndex({ peer, log, scope, drain }: ServersDeps): Promise<string> {
  const { openRoutingServer } = await import('../http/routing-server.ts')
  const index = peer.routing
  const { routing, proxies } = peer.settings
  const server = scope.use(
    await openRoutingServer(
      { index, clock: systemClock, forwardVisit: forwardVisits(peer), drain },
      { ...hostPort(routing), proxies: new Proxies(proxies, log) },
    ),
  )

  // Do not announce the port behind a proxy, where other peers cannot reach it.
  const isBehindProxy = proxies.length > 0
  if (!isBehindProxy) index.servedAt(server.port)
  scope.defer(offerLinks(peer, isBehindProxy ? 0 : server.port))

  return server.address
}

async function openApi(
  { peer, home, scope, drain }: ServersDeps,
  address: string,
  token: string,
  published: boolean,
): Promise<ApiServer> {
  const { openApiServer } = await import('../http/server.ts')
  const { Sessions } = await import('../http/sessions.ts')

  // Browsers stay logged in across restarts, because the session key is derived from the peer's identity key.
  const identity = (await home.readSecret('identity.key')) ?? systemRandom.bytes(32)
  const sessionKey = new Uint8Array(hkdfSync('sha256', identity, '', 'potluck page', 32))
  // If the salt of the last logout is unreadable, no earlier session may count.
  const salt = await home.readSecret('page.key').catch(() => systemRandom.bytes(32))
  const sessions = new Sessions(sessionKey, systemClock, salt)

  const options = {
    ...hostPort(address),
    published,
    token,
    version,
    index: peer.routing,
    page: { links: peer.page, sessions },
    rpc: peer.rpc,
    ready: () => peer.ready(),
    drain,
    hosts: () => peer.settings,
  }
  const server = scope.use(await openApiServer(peer, options))

  peer.page.address = server.address
  return server
}

async function openGateway(
  { peer, log, scope, drain }: ServersDeps,
  address: string,
  token: string,
): Promise<Gateway | undefined> {
  const { openGateway } = await import('../gateway/server.ts')
  const { reading, routing, links, thumbnails } = peer

  try {
    const options: GatewayOptions = {
      ...hostPort(address),
      token,
      proxies: gatewayProxies(peer.settings, log),
      // These are read for each request: an open peer becomes private when it joins a cluster.
      mayServe: (cid) => peer.rpc.deps.needOnline().components.servedContent.isOffered(cid),
      get network() {
        return peer.settings.network
      },
      get hasProxy() {
        return hasProxy(peer.settings)
      },
    }
    const gateway = scope.use(
      await openGateway({ reading, routing, links, thumbnails, drain, clock: systemClock }, options),
    )

    scope.defer(peer.page.showTraffic('ordinary', gateway.traffic))
    // Tell the links at which address they open.
    peer.opening.servedAt(gateway.address)
    // If the gateway listens on all addresses, give the page its loopback address.
    peer.page.gateway = gateway.address.replace('//0.0.0.0:', '//127.0.0.1:')
    return gateway
  } catch (error) {
    log.warn(`there is no gateway for browsers: ${sentenceOf(error)}`)
    return undefined
  }
}

function hostPort(text: string): { host: string; port: number } {
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port = ''] = text.split(/:(?=\d+$)/)
  return { host, port: Number(port) }
}

// Opens the optional listeners that the settings ask for: S3, WebDAV, the remote API, Kubo's RPC and the public gateway.
// Each adapter is loaded only if it is needed.

import * as commands from '../../advice/commands.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Scope } from '../../base/scope.ts'
import type { Config } from '../../peer/home/config.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import type { Drain } from '../http/drain.ts'
import { gatewayProxies } from './gateway-proxies.ts'

const adapters = {
  s3: { what: 'S3', load: async () => (await import('../s3/server.ts')).openS3 },
  webdav: { what: 'WebDAV', load: async () => (await import('../webdav/server.ts')).openWebdav },
  remoteApi: { what: 'remote API', load: async () => (await import('../http/remote/server.ts')).openRemoteApi },
  kuboApi: { what: "Kubo's RPC", load: async () => (await import('../http/kubo/open-listener.ts')).openKuboApi },
  publicGateway: {
    what: 'public gateway',
    load: async () => (await import('../gateway/public-gateway.ts')).openPublicGateway,
  },
}

export type Protocol = keyof typeof adapters
type Addresses = {
  s3: string | null
  webdav: string | null
  remoteApi?: string
  kuboApi?: string
  publicGateway?: string
}

function addressIn(settings: Partial<Config>, protocol: Protocol): string | undefined {
  if (protocol === 'remoteApi') return settings['api.remote']
  if (protocol === 'kuboApi') return settings['api.kubo']
  if (protocol === 'publicGateway') return settings['public.gateway']

  return settings[protocol]
}

function howToLogIn(protocol: Protocol, { isOpen }: { isOpen: boolean }): string {
  if (protocol === 'kuboApi') return 'it needs no login, so every user of this machine can read and remove pins'
  if (protocol === 'publicGateway') return `it serves ${isOpen ? 'pinned' : 'published'} content to everybody`

  const keyCreate = protocol === 'remoteApi' ? commands.keyCreateForApi : commands.keyCreate
  return `'${keyCreate('NAME')}' makes the credentials`
}

export async function openProtocol(
  protocol: Protocol,
  peer: LocalPeer,
  options: { address: string; log: Log; drain: Drain },
): Promise<{ address: string } & AsyncDisposable> {
  const open = await adapters[protocol].load()
  const withProxies = { ...options, proxies: gatewayProxies(peer.settings, options.log) }
  return await open(peer, withProxies)
}

/**
 * Throws if a listener requested by a flag or the environment cannot be opened. If one from the saved settings fails,
 * the peer only warns and keeps running, because other members depend on its copies.
 */
export async function openProtocols(
  { peer, log, scope, drain }: { peer: LocalPeer; log: Log; scope: Scope; drain: Drain },
  wanted: Partial<Config>,
  flags: Partial<Config>,
): Promise<{ addresses: Addresses; lines: string[] }> {
  const addresses: Addresses = { s3: null, webdav: null }
  const lines: string[] = []
  const isOpen = peer.settings.network === 'open'

  for (const protocol of Object.keys(adapters) as Protocol[]) {
    const { what } = adapters[protocol]
    const address = addressIn(wanted, protocol)
    if (!address) continue

    try {
      const listener = scope.use(await openProtocol(protocol, peer, { address, log, drain }))
      addresses[protocol] = listener.address
      lines.push(`${what} at ${listener.address}; ${howToLogIn(protocol, { isOpen })}`)
    } catch (error) {
      if (addressIn(flags, protocol)) throw error
      log.warn(`${what} is not served: ${sentenceOf(error)}`)
    }
  }

  peer.page.protocols = { s3: addresses.s3 ?? undefined, webdav: addresses.webdav ?? undefined }
  if (addresses.remoteApi) peer.page.protocols.remoteApi = addresses.remoteApi
  if (addresses.kuboApi) peer.page.protocols.kuboApi = addresses.kuboApi
  if (addresses.publicGateway) peer.page.protocols.publicGateway = addresses.publicGateway
  return { addresses, lines }
}

// The listener of the setting `public.gateway`: a second gateway, which serves published content, or the pins of an open
// peer, to everybody. Its reader has nothing else, and it has no links, names or token.
import * as commands from '../../advice/commands.ts'
import { systemClock } from '../../base/clock.ts'
import { lazy } from '../../base/lazy.ts'
import type { Log } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import type { Drain } from '../http/drain.ts'
import type { TrustedProxies } from '../http/request-rate.ts'
import { Refused } from './reply.ts'
import { type GatewayDeps, type GatewayOptions, openGateway } from './server.ts'

/** Throws API_FAILED. */
export async function openPublicGateway(
  peer: LocalPeer,
  { address, log, drain, proxies }: { address: string; log: Log; drain: Drain; proxies: TrustedProxies },
): Promise<{ address: string } & AsyncDisposable> {
  const { publicGateway } = peer
  const { reading } = publicGateway
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port] = address.split(/:(?=\d+$)/)
  const options: GatewayOptions = {
    host,
    port: Number(port),
    network: 'open',
    token: undefined,
    proxies,
    naming: { what: 'the public gateway', flag: commands.config('public.gateway') },
    get domain() {
      return peer.settings['public.domain']
    },
  }

  const scope = new Scope()
  const gateway = scope.use(await openGateway({ reading, ...routingOf(reading), drain, clock: systemClock }, options))
  scope.defer(publicGateway.listensAt(gateway.address))
  scope.defer(peer.page.showTraffic('public', gateway.traffic))

  const obstacle = publicGateway.whyEmpty()
  if (obstacle) log.warn(`the public gateway serves nothing: ${obstacle}`)

  return { address: gateway.address, [Symbol.asyncDispose]: () => scope.close() }
}

/** The lookups of `?format=ipns-record` and of `/routing/v1`. */
function routingOf(
  source: Pick<RoutingIndex, 'ipns' | 'providers' | 'peer'>,
): Pick<GatewayDeps, 'routing' | 'answerRouting'> {
  const handler = lazy(async () => {
    const { routingHandler } = await import('../http/routing-server.ts')
    return await routingHandler({ index: source, clock: systemClock })
  })

  const ipns: RoutingIndex['ipns'] = async (name, options) => {
    const record = await source.ipns(name, options)
    // No lookup has failed, so this is not the status of an ordinary gateway.
    if (!record) throw new Refused(404, 'this gateway serves only published content')
    return record
  }

  return { routing: { ipns }, answerRouting: async (request, response) => (await handler())(request, response) }
}

// The listener of the setting `public.gateway`: a second gateway, which serves published content to everybody. Its
// reader has nothing else, and it has no links, names or token.
import * as commands from '../../advice/commands.ts'
import { systemClock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import type { Drain } from '../http/drain.ts'
import { openGateway } from './server.ts'

/** Throws API_FAILED. */
export async function openPublicGateway(
  { publicGateway }: LocalPeer,
  { address, log, drain }: { address: string; log: Log; drain: Drain },
): Promise<{ address: string } & AsyncDisposable> {
  const { reading } = publicGateway
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port] = address.split(/:(?=\d+$)/)
  const naming = { what: 'the public gateway', flag: commands.config('public.gateway') }

  const scope = new Scope()
  const gateway = scope.use(
    await openGateway(
      { reading, routing: reading, drain, clock: systemClock },
      { host, port: Number(port), network: 'open', token: undefined, naming },
    ),
  )
  scope.defer(publicGateway.listensAt(gateway.address))

  const obstacle = publicGateway.whyEmpty()
  if (obstacle) log.warn(`the public gateway serves nothing: ${obstacle}`)

  return { address: gateway.address, [Symbol.asyncDispose]: () => scope.close() }
}

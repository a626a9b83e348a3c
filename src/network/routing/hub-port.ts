// The protocol by which a connected hub reports the port on which it answers HTTP queries for the providers of a CID.
// The host is taken from the connection, so a hub cannot direct a peer's queries to a third machine. Only hubs serve
// this protocol.
import ipaddr from 'ipaddr.js'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { ByteReader, varintBytes } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Connected, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { garbage } from './hub-records.ts'

export const hubProtocol = '/potluck/hub/1.0.0'

/** The port of a hub's index. It is set once the hub listens, and is kept when the peer joins another cluster. */
export interface HubPort {
  port: number | undefined
}

const portMax = 65_535

/** Sends the port to any peer that asks, or 0 while there is none. Returns a function that stops serving. */
export function serveHubPort(network: Pick<Network, 'handle'>, hubPort: HubPort): Promise<() => Promise<void>> {
  return network.handle(hubProtocol, { streamsMax: limits.hubStreamsMax }, async (channel) => {
    await channel.write([varintBytes(hubPort.port ?? 0)])
    await channel.close()
  })
}

/** The port of a connected hub's index; undefined if it serves none. */
export async function askHubPort(
  { network, clock }: { network: Pick<Network, 'open'>; clock: Clock },
  peer: PeerId,
  options: Abortable = {},
): Promise<number | undefined> {
  const ask = async (signal: AbortSignal) => {
    const channel = await network.open(peer, [hubProtocol], { signal })
    try {
      const reader = new ByteReader((readOptions) => channel.read(readOptions))
      return await reader.varint({ signal })
    } finally {
      channel.abort(new Error('the query for the port has ended'))
    }
  }

  const port = await withDeadline(clock, times.askMs, `asking ${peer} for its HTTP port`, ask, options)
  if (port > portMax) throw garbage(`it says that its port is ${port}`)
  return port === 0 ? undefined : port
}

/**
 * The URL of a connected hub's index. Plain HTTP exposes the queries and the token, so in a private network this is
 * undefined unless the hub is on this machine or the local network. A remote hub must be configured with an https URL,
 * as must a hub reached over WebSocket, whose other ports may be closed.
 */
export function hubUrl({ remote }: Pick<Connected, 'remote'>, port: number, network: 'private' | 'open') {
  const [, family, host = ''] = /^\/(ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/\d+$/.exec(remote) ?? []
  if (family === undefined) return undefined
  if (network === 'private' && !isOnLocalNetwork(host)) return undefined

  const hostInUrl = family === 'ip6' ? `[${host}]` : host
  return `http://${hostInUrl}:${port}`
}

/** Unlike `isLocalIp`, this leaves out carrier-grade NAT, where the traffic crosses a provider's network. */
function isOnLocalNetwork(host: string): boolean {
  return ipaddr.isValid(host) && localRanges.includes(ipaddr.parse(host).range())
}

const localRanges: readonly string[] = ['loopback', 'private', 'uniqueLocal', 'linkLocal']

// Starts and stops the libp2p node of a host, and explains why it cannot listen on an address.
import type { Libp2p } from '@libp2p/interface'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { times } from '../../core/times.ts'
import { parseAddress } from './addresses.ts'
import { NetError } from './errors.ts'
import { listenFailure } from './failures.ts'
import type { Node } from './libp2p/node.ts'

/**
 * Starts the node. Throws unless it listens on every address, except plain TCP over IPv6, which the default settings
 * include and a machine may lack.
 */
export async function startNode({ node, components, webSocket }: Node, listen: string[]): Promise<void> {
  requireTransportsFor(listen, components)

  const sharedPort = sharedPortIn(listen)
  if (sharedPort)
    throw new NetError('LISTEN_FAILED', `could not listen twice on ${sharedPort}: give WebSocket a port of its own`)

  try {
    await node.start()
    if (webSocket.failure) throw webSocket.failure.error
  } catch (error) {
    const { failure } = webSocket
    throw failure ? listenFailure(failure.error, [failure.address]) : listenFailure(error, listen)
  }
}

function requireTransportsFor(listen: readonly string[], { transportManager }: Node['components']): void {
  const transports = transportManager.getTransports()
  const hasTransport = (text: string): boolean =>
    transports.some((transport) => transport.listenFilter([parseAddress(text)]).length > 0)

  const unserved = listen.find((text) => !hasTransport(text))
  if (unserved)
    throw new NetError(
      'LISTEN_FAILED',
      `could not listen on ${unserved}: potluck listens only on IP addresses with TCP ports, optionally with /ws or /tls/ws`,
    )
}

/** The first host and fixed TCP port that two different addresses have in common. */
function sharedPortIn(addresses: readonly string[]): string | undefined {
  const addressByPort = new Map<string, string>()

  for (const address of addresses) {
    // Everything up to and including the TCP port, unless that is 0, which takes any free port.
    const port = /^.*\/tcp\/[1-9]\d*/.exec(address)?.[0]
    if (!port) continue

    const earlier = addressByPort.get(port)
    if (earlier !== undefined && earlier !== address) return port
    addressByPort.set(port, address)
  }
  return undefined
}

/** The network's part of the time in which the whole peer must stop. Running requests get most of that time. */
const stopTimeShare = 0.2

// libp2p closes every connection and waits for the other side; those that take too long are aborted.
export async function stopNode(node: Libp2p, clock: Clock, log: Log): Promise<void> {
  const limit = new AbortController()
  const stopping = node.stop()

  const timeout = sleep(clock, times.stopMs * stopTimeShare, limit.signal).catch(waitCancelled)
  await Promise.race([stopping, timeout]).catch((error) =>
    log.debug(`could not stop the network cleanly: ${sentenceOf(error)}`),
  )

  limit.abort()
  for (const connection of node.getConnections()) connection.abort(new Error('this peer is stopping'))
}

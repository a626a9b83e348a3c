// AutoNAT, by which peers of the open network ask each other whether they can be dialed. We dial the requester on a new
// connection, and only at the IP address that the request came from. libp2p's own service mistakes the existing
// connection for the new one and closes it, which disconnects the requester. Peers that do this to us are not asked
// again.

import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { equals } from 'uint8arrays/equals'
import { Lru } from '../../../base/lru.ts'
import type { PeerId } from '../../../core/peer.ts'
import { bareAddress, ipOfAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { isLocalIp } from '../ip.ts'
import { networkLimits } from '../limits.ts'
import { remotePeerOf } from '../peer-id.ts'
import {
  autonatProtocol,
  autonatStatus,
  type DialResult,
  decodeQuestion,
  decodeResult,
  encodeQuestion,
  encodeResult,
} from './autonat-messages.ts'
import {
  type DialBackAnswer,
  type DialBackDeps,
  DialBackLimiter,
  isReachableAt,
  ownAddresses,
  trustedAddresses,
} from './dial-back.ts'
import { sendRequest, serveRequests } from './request.ts'

/** The server side; the returned function stops it. */
export function serveAutonat(deps: DialBackDeps): Promise<() => Promise<void>> {
  const limiter = new DialBackLimiter(deps.clock)
  return serveRequests(deps, autonatProtocol, async (request, connection, signal) =>
    encodeResult(await resultOf(deps, limiter, { request, connection, signal })),
  )
}

async function resultOf(
  deps: DialBackDeps,
  limiter: DialBackLimiter,
  { request, connection, signal }: { request: Uint8Array; connection: Connection; signal: AbortSignal },
): Promise<DialResult> {
  const { peer, addresses } = decodeQuestion(request)
  if (!equals(peer, connection.remotePeer.toMultihash().bytes)) return { status: autonatStatus.badRequest }

  const observed = connection.direct ? ipOfAddress(connection.remoteAddr) : undefined
  // A dial from the same local network proves nothing about reachability from the internet.
  if (observed === undefined || isLocalIp(observed)) return { status: autonatStatus.dialRefused }

  const addressesToTry = ownAddresses(addresses.flatMap(parsedAddress), observed, [])
  if (addressesToTry.length === 0) return { status: autonatStatus.dialRefused }

  using turn = limiter.tryTake(remotePeerOf(connection))
  if (!turn) return { status: autonatStatus.dialRefused }

  const dials = addressesToTry.map((address) => isReachableAt(deps, remotePeerOf(connection), address, { signal }))
  const results = await Promise.all(dials)
  const worked = addressesToTry.find((_, index) => results[index])
  if (worked === undefined) return { status: autonatStatus.dialError }

  return { status: autonatStatus.ok, address: multiaddr(worked).bytes }
}

/** The client side. */
export class Autonat {
  readonly #self: Uint8Array
  readonly #speaks: (peer: PeerId, protocol: string) => boolean
  /** The peers that closed the connection when they were asked. */
  readonly #hungUp = new Lru<PeerId, true>(networkLimits.dialBackPeersMax)

  /** `self` is this peer's id as a multihash. */
  constructor(self: Uint8Array, speaks: (peer: PeerId, protocol: string) => boolean) {
    this.#self = self
    this.#speaks = speaks
  }

  canDialBack(peer: PeerId): boolean {
    return this.#speaks(peer, autonatProtocol) && !this.#hungUp.get(peer)
  }

  /** Asks the peer at the other end to try these addresses of ours. Throws STREAM_BROKEN and what libp2p throws. */
  async ask(connection: Connection, asked: readonly string[], signal: AbortSignal): Promise<DialBackAnswer> {
    const addresses = asked.slice(0, networkLimits.dialBackAddressesMax)
    const request = encodeQuestion({ peer: this.#self, addresses: addresses.map((each) => multiaddr(each).bytes) })

    try {
      const response = await sendRequest(connection, autonatProtocol, request, signal)
      const { status, address } = decodeResult(response)
      const found = address && parsedAddress(address)[0]
      return answerOf({ status, found }, addresses)
    } finally {
      if (connection.status !== 'open') this.#hungUp.set(remotePeerOf(connection), true)
    }
  }
}

function answerOf({ status, found }: { status: number; found: string | undefined }, asked: string[]): DialBackAnswer {
  if (status === autonatStatus.dialError) return { observed: '', worked: [] }

  const observed = found && ipOfAddress(multiaddr(found))
  if (status !== autonatStatus.ok || !found || !observed)
    throw new NetError('STREAM_BROKEN', 'the remote peer did not try to dial back')

  const worked = trustedAddresses([found], observed, asked)
  if (worked.length === 0)
    throw new NetError('STREAM_BROKEN', 'the remote peer names an address that does not belong to this peer')

  return { observed, worked }
}

/** The address as text without its `/p2p/` tail, or an empty list if it is invalid. */
function parsedAddress(bytes: Uint8Array): string[] {
  try {
    return [bareAddress(multiaddr(bytes))]
  } catch {
    return []
  }
}

// Asks a relay for a reservation: its promise to pass connections on to this peer. The addresses and times that the
// relay claims are accepted only within limits.
import type { Connection } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { bareAddress, isLocalAddress, peerOfAddress, relayOfAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { isWebSocket } from '../websocket/address.ts'
import { circuitStream } from './message-stream.ts'
import { circuitStatus, hopProtocol, hopTypes, type ReservationReply, statusName } from './messages.ts'
import type { Reservation } from './transport.ts'

export type Grant = ReservationReply & { isLimited?: boolean }

/** Requests a reservation on a direct connection. Throws CIRCUIT_FAILED and what libp2p throws. */
export async function requestReservation(connection: Connection, signal: AbortSignal): Promise<Grant> {
  const stream = await connection.newStream([hopProtocol], { signal, maxOutboundStreams: limits.circuitsMax })

  try {
    const hop = circuitStream(stream, 'hop')
    await hop.write({ type: hopTypes.reserve }, { signal })

    const { status, reservation, limits: circuitLimits } = await hop.read({ signal })
    if (status !== circuitStatus.ok) throw new NetError('CIRCUIT_FAILED', statusName(status), { retryable: true })
    if (!reservation) throw new NetError('CIRCUIT_FAILED', 'it granted a reservation but sent no details')

    await stream.close({ signal })
    return { ...reservation, isLimited: circuitLimits !== undefined }
  } catch (error) {
    stream.abort(error as Error)
    throw error
  }
}

/** Checks what a relay granted. Throws CIRCUIT_FAILED if it expires too soon or names no usable address. */
export function acceptReservation(
  { expires, addresses, isLimited = false }: Grant,
  {
    relay,
    connection,
    clock,
  }: { relay: PeerId; connection: Pick<Connection, 'id' | 'remoteAddr' | 'direction'>; clock: Clock },
): Reservation {
  const lifeMs = Math.min(expires * 1000 - clock.nowMs(), networkTimes.reservationMostMs)
  if (lifeMs <= 0) throw new NetError('CIRCUIT_FAILED', 'its reservation has already expired; is its clock right?')
  if (lifeMs < networkTimes.reservationLeastMs)
    throw new NetError('CIRCUIT_FAILED', 'the reservation that it granted is too short')

  const usableAddresses = relayAddresses(addresses, { relay, connection })
  if (usableAddresses.length === 0)
    throw new NetError('CIRCUIT_FAILED', 'it named no address at which it could be reached')

  const nowMs = clock.monotonicMs()
  // Renew halfway, which leaves time for retries if the relay is briefly unavailable.
  const renewMs = nowMs + lifeMs / 2
  return { relay, connection: connection.id, addresses: usableAddresses, renewMs, endMs: nowMs + lifeMs, isLimited }
}

/**
 * The relay's addresses to announce: the one that this peer dialed, and those that the relay claims. A claimed address
 * is dropped if it names another peer, leads through another relay, or is private although we reached the relay at a
 * public one. Overlong addresses are dropped too: they would make our announcements so large that others reject them.
 */
function relayAddresses(
  claimed: Uint8Array[],
  { relay, connection }: { relay: PeerId; connection: Pick<Connection, 'remoteAddr' | 'direction'> },
): Multiaddr[] {
  const connected = multiaddr(`${bareAddress(connection.remoteAddr)}/p2p/${relay}`)
  const isRelayLocal = isLocalAddress(connected)

  const found = new Map<string, Multiaddr>()
  if (connection.direction === 'outbound') found.set(connected.toString(), connected)
  for (const bytes of claimed) {
    const address = usableAddress(bytes, { relay, isRelayLocal })
    if (address) found.set(address.toString(), address)
  }

  // The address of this connection comes first, then public ones.
  const rank = (address: Multiaddr): number => {
    if (address.equals(connected)) return 0
    return isLocalAddress(address) ? 2 : 1
  }
  const sorted = [...found.values()].sort((a, b) => rank(a) - rank(b))

  // Keep one of each kind: browsers can dial only WebSocket, and some programs only TCP.
  const byKind = Map.groupBy(sorted, isWebSocket)
  const firstOfEachKind = Array.from(byKind.values(), ([first]) => first!)
  const others = sorted.filter((address) => !firstOfEachKind.includes(address))
  return [...firstOfEachKind, ...others].slice(0, networkLimits.relayAddressesMax)
}

/** An address that a relay claims, with the relay's `/p2p/` tail. Undefined if it is invalid or to be dropped. */
function usableAddress(
  bytes: Uint8Array,
  { relay, isRelayLocal }: { relay: PeerId; isRelayLocal: boolean },
): Multiaddr | undefined {
  try {
    const address = multiaddr(bytes)

    const named = peerOfAddress(address)
    if (named !== undefined && named !== relay) return undefined
    if (relayOfAddress(address) !== undefined) return undefined

    const isTcp = address.getComponents().some(({ name }) => name === 'tcp')
    if (!isTcp) return undefined
    if (isLocalAddress(address) && !isRelayLocal) return undefined

    const fullAddress = multiaddr(`${bareAddress(address)}/p2p/${relay}`)
    return fullAddress.toString().length <= limits.addressCharactersMax ? fullAddress : undefined
  } catch {
    return undefined
  }
}

// Adapts libp2p's identify protocol, in which connected peers report their addresses, to the open network. An address
// that cannot be read does not void a report, and strangers are told no private address.
import type { Connection } from '@libp2p/interface'
import { PeerRecord, RecordEnvelope } from '@libp2p/peer-record'
import { debounce } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { isLocalAddress, relayOfAddress } from '../addresses.ts'
import type { Neighborhood } from '../neighborhood.ts'
import { type IdentifyServices, identifyWith, type Reporter } from './internals.ts'

/** Changes of addresses within this time are reported together. libp2p's figure. */
const pushDelayMs = 1_000

/** Ignores a signed record or an observed address that libp2p cannot parse. The report also lists the addresses singly. */
export function skipUnreadableAddresses({
  identify,
  identifyPush,
}: Omit<IdentifyServices, 'identifyPush'> & Partial<IdentifyServices>): void {
  const request = identify._identify.bind(identify)
  identify._identify = async (connection, options) => {
    const report = await request(connection, options)
    const signedPeerRecord = ifReadable(report.signedPeerRecord, parseSignedRecord)
    return { ...report, signedPeerRecord, observedAddr: ifReadable(report.observedAddr, multiaddr) }
  }
  if (!identifyPush) return

  // A pushed report cannot be corrected before libp2p parses it, so request it again.
  const receive = identifyPush.handleProtocol
  identifyPush.handleProtocol = async (stream, connection) => {
    try {
      await receive(stream, connection)
    } catch {
      await identify.identify(connection)
    }
  }
}

function parseSignedRecord(bytes: Uint8Array): PeerRecord {
  return PeerRecord.createFromProtobuf(RecordEnvelope.createFromProtobuf(bytes).payload)
}

function ifReadable(bytes: Uint8Array | undefined, parse: (bytes: Uint8Array) => unknown): Uint8Array | undefined {
  try {
    if (bytes) parse(bytes)
    return bytes
  } catch {
    return undefined
  }
}

/**
 * Reports only public addresses on direct connections from outside the local network, which includes all servers of the
 * public DHT. A peer behind a relay gets all of them, since it may share this peer's router.
 */
export function hidePrivateAddresses({ identify, identifyPush }: IdentifyServices, neighborhood: Neighborhood): void {
  const isStranger = ({ remoteAddr }: Connection): boolean =>
    relayOfAddress(remoteAddr) === undefined && !neighborhood.isLan(remoteAddr)
  const isPublic = (address: Multiaddr): boolean => !isLocalAddress(address)
  const forStrangers = (service: Reporter): Reporter => identifyWith(service, { tells: isPublic, reaches: isStranger })

  const answer = identify.handleProtocol
  const answerStranger = forStrangers(identify)
  identify.handleProtocol = (stream, connection) =>
    isStranger(connection) ? answerStranger.handleProtocol(stream, connection) : answer(stream, connection)

  const audiences = [
    forStrangers(identifyPush),
    identifyWith(identifyPush, { tells: () => true, reaches: (connection) => !isStranger(connection) }),
  ]
  identifyPush._push = debounce(async () => {
    await Promise.all(audiences.map((audience) => audience.sendPushMessage()))
  }, pushDelayMs)
}

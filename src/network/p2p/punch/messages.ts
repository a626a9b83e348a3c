// The two messages of DCUtR (libp2p specs, relay/DCUtR.md), by which two peers behind NATs agree when to dial each
// other and where. Decoding limits the number of addresses and drops invalid ones.
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { frameOf } from '../../../base/frames.ts'
import { bytesField, fields, varintField } from '../../../base/protobuf.ts'
import { NetError } from '../errors.ts'
import { networkLimits } from '../limits.ts'

/** CONNECT carries the sender's external addresses. SYNC tells the receiver to dial now. */
export type PunchMessage = { type: 'connect'; addresses: Multiaddr[] } | { type: 'sync' }

const field = { type: 1, address: 2 } as const
const types = { connect: 100, sync: 300 } as const

/** The message with its length in front. */
export function encodePunch(message: PunchMessage): Uint8Array {
  const addresses = message.type === 'connect' ? message.addresses : []
  return frameOf([
    ...varintField(field.type, types[message.type]),
    ...addresses.flatMap(({ bytes }) => bytesField(field.address, bytes)),
  ])
}

/**
 * Decodes a message without its length prefix. Drops invalid addresses and those beyond
 * `networkLimits.punchAddressesMax`. Throws STREAM_BROKEN for an unknown message type, and PROTOBUF_INVALID.
 */
export function decodePunch(bytes: Uint8Array): PunchMessage {
  let type = 0
  const addresses: Multiaddr[] = []

  for (const { number, value, bytes: addressBytes } of fields(bytes)) {
    if (number === field.type) type = value
    if (number === field.address && addresses.length < networkLimits.punchAddressesMax)
      addresses.push(...addressIn(addressBytes))
  }

  if (type === types.connect) return { type: 'connect', addresses }
  if (type === types.sync) return { type: 'sync' }
  throw new NetError('STREAM_BROKEN', 'the other peer sent an invalid hole punching message')
}

/** The address in a list of one, or an empty list if it is invalid. */
function addressIn(bytes: Uint8Array): Multiaddr[] {
  try {
    const address = multiaddr(bytes)
    // Multiaddrs are parsed lazily. Force it, so that an invalid one throws here.
    address.getComponents()
    return [address]
  } catch {
    return []
  }
}

// The messages of AutoNAT v1: "dial me at these addresses", and the result. Anything malformed is an error, unknown
// fields are ignored. Source: https://github.com/libp2p/specs/blob/master/autonat/autonat-v1.md
import { bytesField, fields, firstField, varintField } from '../../../base/protobuf.ts'
import { NetError } from '../errors.ts'
import { networkLimits } from '../limits.ts'

export const autonatProtocol = '/libp2p/autonat/1.0.0'

export const autonatStatus = { ok: 0, dialError: 100, dialRefused: 101, badRequest: 200 } as const

export interface DialQuestion {
  /** Multihash of the PeerId. */
  peer: Uint8Array
  /** Binary multiaddrs. */
  addresses: Uint8Array[]
}

export interface DialResult {
  status: number
  /** The binary multiaddr at which the dial succeeded. */
  address?: Uint8Array | undefined
}

const types = { dial: 0, result: 1 }

// The protobuf field numbers, by message.
const messageField = { type: 1, dial: 2, result: 3 }
const dialField = { peer: 1 }
const peerField = { id: 1, address: 2 }
const resultField = { status: 1, address: 3 }

export function encodeQuestion({ peer, addresses }: DialQuestion): Uint8Array {
  const peerInfo = bytesField(peerField.id, peer)
  const addressFields = addresses.flatMap((address) => bytesField(peerField.address, address))
  const dial = bytesField(dialField.peer, ...peerInfo, ...addressFields)

  return concatenate([...varintField(messageField.type, types.dial), ...bytesField(messageField.dial, ...dial)])
}

export function encodeResult({ status, address }: DialResult): Uint8Array {
  const result = [...varintField(resultField.status, status)]
  if (address) result.push(...bytesField(resultField.address, address))

  return concatenate([...varintField(messageField.type, types.result), ...bytesField(messageField.result, ...result)])
}

/** Throws STREAM_BROKEN for a malformed message. */
export function decodeQuestion(bytes: Uint8Array): DialQuestion {
  return decodeOrThrow(() => {
    const dial = requiredField(bytes, messageField.dial)
    const peerInfo = requiredField(dial, dialField.peer)

    const addresses: Uint8Array[] = []
    for (const { number, bytes: address } of fields(peerInfo)) {
      const hasRoom = addresses.length < networkLimits.dialBackAddressesMax
      if (number === peerField.address && hasRoom) addresses.push(address)
    }

    return { peer: requiredField(peerInfo, peerField.id), addresses }
  })
}

/** Throws STREAM_BROKEN for a malformed message. */
export function decodeResult(bytes: Uint8Array): DialResult {
  return decodeOrThrow(() => {
    const result: DialResult = { status: autonatStatus.ok }
    for (const { number, value, bytes: address } of fields(requiredField(bytes, messageField.result))) {
      if (number === resultField.status) result.status = value
      if (number === resultField.address) result.address = address
    }
    return result
  })
}

function requiredField(message: Uint8Array, number: number): Uint8Array {
  const bytes = firstField(message, number)
  if (!bytes) throw new TypeError(`there is no field ${number}`)
  return bytes
}

function decodeOrThrow<T>(read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new NetError('STREAM_BROKEN', 'received an invalid AutoNAT message', { cause })
  }
}

function concatenate(parts: Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}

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

export function encodeQuestion({ peer, addresses }: DialQuestion): Uint8Array {
  const entry = [...bytesField(1, peer), ...addresses.flatMap((address) => bytesField(2, address))]
  return whole([...varintField(1, types.dial), ...bytesField(2, ...bytesField(1, ...entry))])
}

export function encodeResult({ status, address }: DialResult): Uint8Array {
  const parts = [...varintField(1, status), ...(address ? bytesField(3, address) : [])]
  return whole([...varintField(1, types.result), ...bytesField(3, ...parts)])
}

/** Throws STREAM_BROKEN for a malformed message. */
export function decodeQuestion(bytes: Uint8Array): DialQuestion {
  return reading(() => {
    const peer = inner(inner(bytes, 2), 1)
    const addresses: Uint8Array[] = []
    for (const { number, bytes: address } of fields(peer))
      if (number === 2 && addresses.length < networkLimits.dialBackAddressesMax) addresses.push(address)
    return { peer: inner(peer, 1), addresses }
  })
}

/** Throws STREAM_BROKEN for a malformed message. */
export function decodeResult(bytes: Uint8Array): DialResult {
  return reading(() => {
    const result: DialResult = { status: autonatStatus.ok }
    for (const { number, value, bytes: address } of fields(inner(bytes, 3))) {
      if (number === 1) result.status = value
      if (number === 3) result.address = address
    }
    return result
  })
}

function inner(message: Uint8Array, number: number): Uint8Array {
  const bytes = firstField(message, number)
  if (!bytes) throw new TypeError(`there is no field ${number}`)
  return bytes
}

function reading<T>(read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new NetError('STREAM_BROKEN', 'received an invalid AutoNAT message', { cause })
  }
}

function whole(parts: Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}

// The messages of circuit relay v2: HOP between a peer and its relay, STOP between a relay and the peer that it
// connects to. Anything malformed is an error, unknown fields are ignored. Reservation vouchers are optional in the
// specification, and are neither sent nor checked. Source:
// https://github.com/libp2p/specs/blob/master/relay/circuit-v2.md
import { bytesField, fields, firstField, varintField } from '../../../base/protobuf.ts'
import { limits } from '../../../core/limits.ts'
import { NetError } from '../errors.ts'

export const hopProtocol = '/libp2p/circuit/relay/0.2.0/hop'
export const stopProtocol = '/libp2p/circuit/relay/0.2.0/stop'

export const circuitStatus = {
  ok: 100,
  reservationRefused: 200,
  resourceLimitExceeded: 201,
  permissionDenied: 202,
  connectionFailed: 203,
  noReservation: 204,
  malformedMessage: 400,
  unexpectedMessage: 401,
} as const

export const hopTypes = { reserve: 0, connect: 1, status: 2 } as const
export const stopTypes = { connect: 0, status: 1 } as const

/** A relay's limits for one circuit. A missing field means no limit. */
export interface CircuitLimits {
  seconds?: number
  /** In each direction. */
  bytes?: number
}

export interface ReservationReply {
  /** Unix time, seconds. */
  expires: number
  /** Binary multiaddrs of the relay. */
  addresses: Uint8Array[]
}

export interface CircuitMessage {
  type: number | undefined
  /** The multihash of a PeerId: the destination in HOP, the source in STOP. */
  peer?: Uint8Array | undefined
  reservation?: ReservationReply | undefined
  limits?: CircuitLimits | undefined
  status?: number | undefined
}

// The two protocols number the same fields differently. STOP has no reservation field, and -1 matches none.
const fieldNumbers = {
  hop: { type: 1, peer: 2, reservation: 3, limits: 4, status: 5 },
  stop: { type: 1, peer: 2, reservation: -1, limits: 3, status: 4 },
}
const peerField = { id: 1 }
const reservationField = { expires: 1, address: 2 }
const limitField = { seconds: 1, bytes: 2 }

/** Describes a status code for error messages. */
export function statusName(status: number | undefined): string {
  const names: Record<number, string> = {
    [circuitStatus.reservationRefused]: 'it takes no more reservations',
    [circuitStatus.resourceLimitExceeded]: 'it has reached its relay limit',
    [circuitStatus.permissionDenied]: 'it does not relay for this peer',
    [circuitStatus.connectionFailed]: 'it could not reach that peer',
    [circuitStatus.noReservation]: 'that peer has no reservation there',
    [circuitStatus.malformedMessage]: 'it reported a malformed message',
    [circuitStatus.unexpectedMessage]: 'it reported an unexpected message',
  }

  if (status === undefined) return 'it answered without a known status'
  return names[status] ?? `it answered status ${status}`
}

export function encodeCircuit(kind: 'hop' | 'stop', message: CircuitMessage): Uint8Array {
  const { type, peer, reservation, limits: circuitLimits, status } = message
  const numbers = fieldNumbers[kind]

  const pieces: Uint8Array[] = []
  if (type !== undefined) pieces.push(...varintField(numbers.type, type))
  if (peer) pieces.push(...bytesField(numbers.peer, ...bytesField(peerField.id, peer)))
  if (reservation) pieces.push(...bytesField(numbers.reservation, ...encodeReservation(reservation)))
  if (circuitLimits) pieces.push(...bytesField(numbers.limits, ...encodeLimits(circuitLimits)))
  if (status !== undefined) pieces.push(...varintField(numbers.status, status))

  return new Uint8Array(Buffer.concat(pieces))
}

function encodeReservation({ expires, addresses }: ReservationReply): Uint8Array[] {
  const addressFields = addresses.flatMap((address) => bytesField(reservationField.address, address))
  return [...varintField(reservationField.expires, expires), ...addressFields]
}

function encodeLimits({ seconds, bytes }: CircuitLimits): Uint8Array[] {
  const pieces: Uint8Array[] = []
  if (seconds !== undefined) pieces.push(...varintField(limitField.seconds, seconds))
  if (bytes !== undefined) pieces.push(...varintField(limitField.bytes, bytes))
  return pieces
}

/** Throws CIRCUIT_FAILED for a malformed message. */
export function decodeCircuit(kind: 'hop' | 'stop', bytes: Uint8Array): CircuitMessage {
  const numbers = fieldNumbers[kind]
  const message: CircuitMessage = { type: undefined }

  try {
    for (const { number, value, bytes: inner } of fields(bytes)) {
      if (number === numbers.type) message.type = value
      else if (number === numbers.peer) message.peer = firstField(inner, peerField.id)
      else if (number === numbers.reservation) message.reservation = decodeReservation(inner)
      else if (number === numbers.limits) message.limits = decodeLimits(inner)
      else if (number === numbers.status) message.status = value
    }
  } catch (cause) {
    throw new NetError('CIRCUIT_FAILED', 'received an invalid relay message', { cause })
  }

  return message
}

function decodeReservation(message: Uint8Array): ReservationReply {
  const reservation: ReservationReply = { expires: 0, addresses: [] }
  for (const { number, value, bytes } of fields(message)) {
    const hasRoom = reservation.addresses.length < limits.addressesPerPeerMax
    if (number === reservationField.expires) reservation.expires = value
    if (number === reservationField.address && hasRoom) reservation.addresses.push(bytes)
  }
  return reservation
}

// A relay without a limit omits the field or sends 0.
function decodeLimits(message: Uint8Array): CircuitLimits | undefined {
  const circuitLimits: CircuitLimits = {}
  for (const { number, value } of fields(message)) {
    if (number === limitField.seconds && value > 0) circuitLimits.seconds = value
    if (number === limitField.bytes && value > 0) circuitLimits.bytes = value
  }

  const isUnlimited = circuitLimits.seconds === undefined && circuitLimits.bytes === undefined
  return isUnlimited ? undefined : circuitLimits
}

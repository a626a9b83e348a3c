// The error codes of the network layer. libp2p's errors from dialing, listening and streams are translated into these
// where they are caught.
import { CodedError } from '../../base/errors.ts'

export type NetErrorCode =
  | 'ADDRESS_INVALID'
  | 'CIRCUIT_FAILED'
  | 'DIAL_FAILED'
  | 'GOSSIP_TOO_LARGE'
  | 'IDENTITY_INVALID'
  | 'INVITE_INVALID'
  | 'TICKET_INVALID'
  | 'LIBP2P_CHANGED'
  | 'LISTEN_FAILED'
  | 'NO_DHT_SERVERS'
  | 'NOT_A_MEMBER'
  | 'HUNG_UP'
  | 'OTHER_NETWORK'
  | 'PORT_IN_USE'
  | 'PROTOCOL_UNSUPPORTED'
  | 'RENDEZVOUS_UNAVAILABLE'
  | 'ROTATION_REFUSED'
  | 'SECRET_INVALID'
  | 'STREAM_BROKEN'
  | 'VALUE_REFUSED'

export class NetError extends CodedError<NetErrorCode> {}

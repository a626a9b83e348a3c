// Errors of the simulated network and disk. They use the same codes as the real errors, since callers branch on the
// code.
import { CodedError } from '../../base/errors.ts'

export type SimErrorCode =
  'DIAL_FAILED' | 'GOSSIP_TOO_LARGE' | 'NOT_TAKEN' | 'PROTOCOL_UNSUPPORTED' | 'STORE_FULL' | 'STREAM_BROKEN'

export class SimError extends CodedError<SimErrorCode> {}

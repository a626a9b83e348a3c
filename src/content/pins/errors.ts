// What can go wrong with pins, as people hear it. A copy that is late is no error: it is a status. These are for what was
// asked and cannot be.
import { CodedError } from '../../base/errors.ts'

export type PinsErrorCode =
  | 'COPIES_INVALID'
  | 'COPIES_UNAVAILABLE'
  | 'NOT_KEPT'
  | 'NOT_MEMBER'
  | 'NO_ROOM'
  | 'PIN_INVALID'
  | 'PINS_UNREACHED'
  | 'UPGRADE_NEEDED'

export class PinsError extends CodedError<PinsErrorCode> {}

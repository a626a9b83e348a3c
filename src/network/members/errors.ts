// The errors of the members component. Invalid input from other peers raises one of these and changes no state: a
// forged claim, a malformed message or a non-member costs at most a signature check.
import { CodedError } from '../../base/errors.ts'

export type MembersErrorCode =
  | 'CAPACITY_INVALID'
  | 'CLAIM_INVALID'
  | 'FORGET_SELF'
  | 'MEMBER_UNKNOWN'
  | 'MESSAGE_INVALID'
  | 'NOT_JOINED'
  | 'NOT_PROVEN'
  | 'ZONE_INVALID'

export class MembersError extends CodedError<MembersErrorCode> {}

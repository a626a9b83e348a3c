// The errors of the members component. A forged claim, a malformed message or a request from a non-member raises one of
// these, and leaves the member list unchanged.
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

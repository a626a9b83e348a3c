// The errors of pin operations, for requests that cannot be fulfilled. A copy that is late is not an error; it appears
// in the pin's status.
import * as memberAdvice from '../../advice/members.ts'
import { CodedError } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'

export type PinsErrorCode =
  | 'COPIES_INVALID'
  | 'COPIES_UNAVAILABLE'
  | 'NOT_KEPT'
  | 'NOT_MEMBER'
  | 'NO_ROOM'
  | 'PIN_INVALID'
  | 'PINS_UNREACHED'
  | 'STILL_NAMED'
  | 'UPGRADE_NEEDED'

export class PinsError extends CodedError<PinsErrorCode> {}

export function upgradeText(feature: string, pending: readonly PeerId[]): string {
  const { what, mend } = upgradeTrouble(feature, pending)
  return `${what}: ${mend}`
}

export function upgradeTrouble(feature: string, pending: readonly PeerId[]): { what: string; mend: string } {
  const mend = memberAdvice.upgradeOrForget(pending.length)
  return { what: `${feature} needs a newer potluck on ${pending.join(', ')}`, mend }
}

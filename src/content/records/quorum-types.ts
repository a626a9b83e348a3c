// The dependencies and results that coordinator.ts shares with the files that carry out its reads and writes.
// An *owner* is a member that stores a key.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { Audience } from './audience.ts'
import type { BatchedPuts } from './batched-puts.ts'
import type { Answer } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import type { Ticker } from './quorum-call.ts'
import type { Readiness } from './readiness.ts'
import type { IssueOptions, Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import type { Rules } from './rules.ts'
import type { SearchDeps } from './search.ts'
import type { SilenceJudge } from './silence.ts'
import type { MachineLabels } from './strict/voting.ts'
import type { Found, GetResult } from './types.ts'
import type { Verifier } from './verifier.ts'
import type { SiblingSet, Write } from './version.ts'

export interface CoordinatorDeps extends SearchDeps {
  membership: Membership
  rings: Rings
  labels: MachineLabels
  silence: SilenceJudge
  readiness: Readiness
  replica: Replica
  peers: RecordsClient
  batchedPuts: BatchedPuts
  verifier: Verifier
  rules: Rules
  clock: Clock
  ticker: Ticker
  /** Issues a write on this peer, which owns its key. */
  issueHere: (write: Write, options: IssueOptions) => Promise<Answer>
  audience: Audience
  /** Gossips a write that `issueHere` has issued. */
  announce: (key: string, recipients: readonly PeerId[]) => void
  log: Log
}

/** Owners that were asked to store a value along with their vote. Each function resolves to whether the owner did. */
export interface EarlyCopies {
  readonly epoch: string
  readonly stored: ReadonlyMap<PeerId, () => Promise<boolean>>
}

/** The result of a read or write. */
export interface Outcome extends Omit<GetResult, keyof Found> {
  set: SiblingSet
  /** True if the current owners, and during a hand-off the earlier ones too, gave the required number of answers. */
  isEnough: boolean
  /** Set if a read has found no value, but members that did not answer may have one. */
  doubt?: Error | undefined
}

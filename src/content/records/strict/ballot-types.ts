// The state and the dependencies that the rounds of a ballot share. compare-and-set.ts describes the protocol.
import type { QuorumCoordinator } from '../coordinator.ts'
import type { Rings } from '../rings.ts'
import type { Rules } from '../rules.ts'
import type { Verifier } from '../verifier.ts'
import type { SiblingSet } from '../version.ts'
import type { Change } from './change.ts'
import type { Ballot } from './layout.ts'
import type { LayoutStore } from './layout-store.ts'
import type { VoteDeps } from './vote.ts'
import type { MachineLabels } from './voting.ts'

export interface RoundDeps extends VoteDeps {
  layouts: LayoutStore
  rings: Rings
  labels: MachineLabels
  coordinator: QuorumCoordinator
  verifier: Verifier
  rules: Rules
}

/** One read or write, across all its attempts. */
export interface Operation {
  readonly key: string
  readonly change: Change | undefined
  readonly signal: AbortSignal | undefined
  readonly deadlineMs: number
  /** Every owner must accept the value, which replaces any vote that has lost. */
  readonly isUnanimous: boolean
  /** The value is accepted under a new ballot even if it is chosen already, which defeats every earlier proposal. */
  readonly isFencing: boolean
  /** The highest round that this operation has used or has to outrank. */
  round: number
  /** Set once a prepared ballot was rejected by so many voters that its proposal can never be chosen. */
  defeated?: Prepared
}

/** A ballot that the voters promised when they accepted `value`. */
export interface Prepared {
  /** Identifies the layout in which the promise was made. */
  stamp: string
  ballot: Ballot
  value: SiblingSet
  atMs: number
}

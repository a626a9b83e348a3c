// The types and constants of retention that both holders and folder code use: locks, the folder states in custody, and
// the time by which both expire. locks/, custody/ and time/ enforce them.

import type { CID } from 'multiformats/cid'
import type { TypeOf } from '../../core/shapes.ts'
import type { snapshot } from './custody/formats.ts'

/** An admin can release a `governance` lock or a legal `hold`, but not a `compliance` lock. */
export const lockModes = ['compliance', 'governance', 'hold'] as const

/** A lock ends when `forMs` has passed and the date `untilMs` has too, so no single wrong clock shortens it. */
export interface Term {
  readonly mode: (typeof lockModes)[number]
  readonly forMs: number
  readonly untilMs: number
}

export const isReleasableMode = ({ mode }: Pick<Term, 'mode'>): boolean => mode !== 'compliance'

export interface Now {
  /** This machine's proven time. */
  elapsedMs: number
  wallMs: number
  /** The setting `lock.max`. */
  maxMs: number
}

export interface LockedState {
  /** The key of the state's group. */
  key: string
  subject: CID
  name: string | undefined
  seenMs: number
}

/** Begins the name of each garbage collection root that a lock keeps. */
export const lockRootPrefix = 'lock/'

/** Who has reported a folder state, the most trustworthy first. `members`: a member, confirmed by another machine. */
export const sources = ['admin', 'storage', 'members', 'member'] as const

export type Source = (typeof sources)[number]

/** A folder state that a holder has seen, as it reports it to an admin. */
export type Snapshot = TypeOf<typeof snapshot>

export interface PassedTime {
  /** Milliseconds that have demonstrably passed since some start. Survives restarts. */
  readonly elapsedMs: number
  /**
   * `elapsedMs` plus any gap (a stop or sleep) that other clocks have yet to confirm. Stamp events with this, so that
   * the gap is not added to their age.
   */
  readonly elapsedAtMostMs: number
  /**
   * A cutoff: anything that this machine timestamped before it is at least `periodMs` old, even if the clock has
   * jumped.
   */
  expiredBeforeMs(periodMs: number): number
}

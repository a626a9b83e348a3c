// The decisions that a folder's state delegates to the open folder: when the map may be upgraded to a later form
// (format revision), and what a merge accepts.

import type { Abortable } from '../../base/abort.ts'
import type { State } from '../map/types.ts'
import type { ExpiryChecks } from './remote-states.ts'

export interface StatePolicy {
  /** Whether edits concurrent with a rename are moved to the new name. The move counts as this machine's write. */
  readonly followsRenames: boolean
  /** True while every member can read form 2 of the map. */
  readonly mayUpgrade: () => boolean
  /** Throws UPGRADE_NEEDED unless every member can read form 3. */
  readonly requireUpgraded: (feature: string, options: Abortable) => Promise<void>
  /** Returns an UPGRADE_NEEDED error, or undefined if every member can read form 4, which long names need. */
  readonly longNamesRefusal: (options: Abortable) => Promise<Error | undefined>
  /** The retention period. */
  readonly keepMs: () => number
  /** The checks that keep a merge from expiring versions early. Undefined if this state affects no other machine. */
  readonly expiry: () => ExpiryChecks | undefined
  /** Returns the part of another machine's state that is merged. */
  readonly admit: (other: State) => State
}

/** For a state that belongs to no open folder. */
export const standalonePolicy: StatePolicy = {
  followsRenames: true,
  mayUpgrade: () => false,
  requireUpgraded: async () => {},
  longNamesRefusal: async () => undefined,
  keepMs: () => 0,
  expiry: () => undefined,
  admit: (other) => other,
}

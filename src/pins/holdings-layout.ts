// Where the copies on this peer are recorded: the names of their rows and roots, and the stores that have them.
// holdings.ts reads and writes them.
import type { PeerId } from '../core/peer.ts'
import type { Table } from '../core/ports.ts'
import type { Custody } from './custody/custody.ts'
import type { Locks } from './locks/locks.ts'
import type { NamedRoots, Roots } from './ports.ts'

export const heldPrefix = 'held/'
export const ownPrefix = 'kept/'
export const recheckRow = 'doubted'
/** The code point after the slash. */
export const after = (prefix: string): string => `${prefix.slice(0, -1)}0`

/** A group's key names the root of its last complete revision. With this suffix, any key names a partly fetched root. */
export const partialSuffix = '/partial'

export interface HoldingsDeps {
  table: Table
  roots: Roots
  named: NamedRoots
  self: PeerId
  custody?: Custody | undefined
  locks?: Locks | undefined
}

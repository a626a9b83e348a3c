// Words the note that tells a user why a new pin has fewer copies than requested. The cause may be a problem
// with this machine's membership, a pin that is too large, holders that are full or offline, or too few members.

import type { PinInfo } from '../../../api/pins.ts'
import type { PeerId } from '../../../core/peer.ts'
import { formatSize } from '../../../core/units.ts'
import { sentenceOfTrouble } from '../../../network/members/problems.ts'
import type { Components } from '../../node/assemble.ts'
import { fewMembersNote } from './pin-notes.ts'

interface ClusterFacts {
  /** Undefined without a running peer. */
  members: Components['members'] | undefined
  /** Counts the members that can hold copies, other than `except`. */
  countHolders: (except: PeerId | undefined) => number
}

// Explains why a pin lacks copies. Too few members are mentioned only if the caller asked for a number of copies,
// because the default adapts to the size of the cluster.
export function missingCopiesNote(
  cluster: ClusterFacts,
  { copies, offload }: { copies?: number | undefined; offload?: boolean | undefined },
  status: PinInfo,
): string | undefined {
  const { held, places, why } = status
  const { self, trouble } = cluster.members ?? {}

  if (trouble) {
    const prefix = held === 1 ? 'only this machine keeps it: ' : ''
    return `${prefix}${sentenceOfTrouble(trouble)}`
  }

  const sizeBytes = status.size ?? 0
  const roomBytes = largestRoom(cluster)
  if (sizeBytes > roomBytes && status.groups === undefined) return tooLargeNote(sizeBytes, roomBytes)

  const possibleHolders = cluster.countHolders(offload ? self : undefined)
  const isHindered = places.some(({ state }) => state === 'full' || state === 'away' || state === 'failing')
  const lacksCopies = held < Math.min(status.copies, possibleHolders)
  if (why !== undefined && isHindered && lacksCopies)
    return `${held} of ${status.copies} copies are made, and no more can be made for now: ${why}`

  if (copies === undefined || copies <= possibleHolders) return undefined
  return fewMembersNote(possibleHolders, { offload })
}

function tooLargeNote(sizeBytes: number, roomBytes: number): string {
  return `only this machine keeps it: it has ${formatSize(sizeBytes)}, and no member offers more than ${formatSize(roomBytes)}; raise 'capacity' on some machines`
}

/** The largest capacity of any member. */
function largestRoom(cluster: ClusterFacts): number {
  const members = cluster.members?.members().filter(({ state }) => state === 'joined') ?? []
  return members.reduce((most, { capacity }) => Math.max(most, capacity), 0)
}

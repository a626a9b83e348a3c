// What a holder stores about locks, and the record with which an admin ends governance locks and legal holds.
// Shapes and keys only; rules.ts has the decisions. A *notice* in a group's record asks the holders to keep the group's
// present *manifest* (list of blocks) for a period.
import { limits } from '../../../core/limits.ts'
import { count, flag, list, maybe, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { releasePrefix } from '../custody/formats.ts'
import { PinsError } from '../errors.ts'
import { notice } from './notices.ts'

const refuse = (what: string): PinsError =>
  new PinsError('PIN_INVALID', `invalid lock from a peer or the disk: ${what}`)
const time = count('time')
const name = maybe(text('name', limits.pinLabelCharactersMax))

/** A notice that this machine has received. `sinceMs`: the proven time of its arrival. */
const seen = row('notice', { notice, sinceMs: time })
export type Seen = TypeOf<typeof seen>

const kept = row('manifest', {
  notice,
  sinceMs: time,
  root: text('CID', limits.cidCharactersMax),
  sizeBytes: count('size'),
  /** True if the manifest's blocks count against this machine's capacity. */
  isHeld: flag,
  /** The most by which merging manifests has lengthened the lock of any listed block. */
  extraMs: time,
})
export type Kept = TypeOf<typeof kept>

const lockedGroup = row('group', {
  /** The name of the group's folder, as it was first seen. */
  name,
  seen: list('list of notices', seen, Number.POSITIVE_INFINITY),
  /** Oldest first. */
  kept: list('list of manifests', kept, Number.POSITIVE_INFINITY),
})
export type LockedGroup = TypeOf<typeof lockedGroup>
export const lockedGroups = message(lockedGroup, { refuse })

/** A state in a kept manifest, with its folder's name and this machine's wall time when it arrived. */
export const lockedStates = message(row('state', { name, seenMs: time }), { refuse })

/** Ends governance locks and holds up to a serial. `isReplaced`: a later notice covers the locks that remain. */
const lockRelease = row('release', { serial: count('serial'), isReplaced: flag })
export type LockRelease = TypeOf<typeof lockRelease>
export const lockReleases = message(lockRelease, { bytesMax: limits.recordValueBytesMax, refuse })
export const lockReleasePrefix = `${releasePrefix}lock/`

/** The last state whose locks this machine has announced. `hasLost`: a releasable lock has left the folder. */
export const announcedStates = message(
  row('state', { root: text('CID', limits.cidCharactersMax), atMs: time, hasLost: flag }),
  { refuse },
)
export const announcedRow = (set: string): string => `announced/${set}`

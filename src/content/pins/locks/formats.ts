// What a holder stores about locks, and the record with which an admin ends governance locks and legal holds.
// Shapes and keys only; rules.ts has the decisions.
//
// A folder's blocks are divided into *groups*, and a *manifest* lists the blocks of one group. A *notice* in a group's
// record asks the holders to keep the group's present manifest for a period. Later notices have higher *serials*.
import { limits } from '../../../core/limits.ts'
import { count, flag, list, maybe, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { releasePrefix } from '../custody/formats.ts'
import { PinsError } from '../errors.ts'
import { notice } from './notices.ts'

const refuse = (what: string): PinsError =>
  new PinsError('PIN_INVALID', `invalid lock from a peer or the disk: ${what}`)
const time = count('time')
const name = maybe(text('name', limits.pinLabelCharactersMax))

/**
 * A notice that this machine has received. `sinceMs` is the time of its arrival, on this machine's count of elapsed
 * time (`PassedTime`), which a wrong wall clock cannot advance.
 */
const seenNotice = row('notice', { notice, sinceMs: time })
export type Seen = TypeOf<typeof seenNotice>

/** A manifest that this machine keeps because of a notice. */
const keptManifest = row('manifest', {
  notice,
  sinceMs: time,
  root: text('CID', limits.cidCharactersMax),
  sizeBytes: count('size'),
  /** True if the manifest's blocks count against this machine's capacity. */
  isHeld: flag,
  /** Merging two manifests prolongs the shorter lock. This is the most that any listed block has gained that way. */
  extraMs: time,
})
export type Kept = TypeOf<typeof keptManifest>

const lockedGroup = row('group', {
  /** The name of the group's folder, as it was first seen. */
  name,
  seen: list('list of notices', seenNotice, Number.POSITIVE_INFINITY),
  /** Oldest first. */
  kept: list('list of manifests', keptManifest, Number.POSITIVE_INFINITY),
})
export type LockedGroup = TypeOf<typeof lockedGroup>
export const lockedGroups = message(lockedGroup, { refuse })

/** A folder's state in a kept manifest, with the folder's name and this machine's wall time when it arrived. */
export const lockedStates = message(row('state', { name, seenMs: time }), { refuse })

const lockRelease = row('release', {
  /** Governance locks and legal holds end if their notice has at most this serial. */
  serial: count('serial'),
  /** Some locks remain, and a later notice covers them. */
  isReplaced: flag,
})
export type LockRelease = TypeOf<typeof lockRelease>
export const lockReleases = message(lockRelease, { bytesMax: limits.recordValueBytesMax, refuse })
export const lockReleasePrefix = `${releasePrefix}lock/`

/** The last state of a folder for whose locks this machine has published notices. */
const announcedState = row('state', {
  root: text('CID', limits.cidCharactersMax),
  atMs: time,
  /** A governance lock or legal hold may have been lifted in the folder, so its notices may have to be released. */
  hasLost: flag,
})
export const announcedStates = message(announcedState, { refuse })

/** The table key of that state. `set` is the folder's ID. */
export const announcedRow = (set: string): string => `announced/${set}`

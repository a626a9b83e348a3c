// How the copies of one open folder stand, from the verdict of the safety model and what its disk reports.
// list.ts turns that into findings.
import type { LostFiles, Replication } from '../../../api/pins.ts'
import type { DiskStatus } from '../../../folders/types.ts'

export interface FolderCopies {
  name: string
  /** Proven copies of its least-replicated block; a machine that sleeps has what it had proven. */
  copies: number
  /**
   * `awaited`: what is new has one copy, until a machine is back that has the folder open. `alone`: nobody is expected to make a second.
   * `blocked`: members are full, failing or silent. `lost`: some files cannot be had. `unknown`: no machine that is here reports on its copies.
   */
  is: 'safe' | 'copying' | 'awaited' | 'alone' | 'blocked' | 'lost' | 'unknown'
  why?: string | undefined
  cause?: Replication['cause']
  isPrivate?: boolean
  /** Another machine has made it private, and this one cannot share its changes before it has the keys. */
  awaitsKeys?: boolean
  lost?: LostFiles | undefined
  /** Earlier versions that no machine that is here has. */
  lostVersions?: number | undefined
  /** This machine keeps no copy that counts: the folder is lean or partial here, or has no directory. */
  isSparse?: boolean
  hasDirectory?: boolean
  /** It is plain, and all other machines with space are storage machines. */
  hasOnlyStorage?: boolean
  /** What does not get from this disk into the folder has no copies at all. */
  disk?: Pick<DiskStatus, 'state' | 'why' | 'failure' | 'problems' | 'pending' | 'localChanges' | 'held'>
}

/** Pure. `isExpected`: a machine that has the folder open is away, and not for long yet. */
export function copiesOfFolder(
  name: string,
  replication: Replication,
  { isExpected }: { isExpected: boolean },
): FolderCopies {
  const { state, cause, why, lost, copiesWithAway: copies } = replication
  if (state === 'unavailable') return { name, copies, is: 'lost', lost }
  if (state === 'safe' || state === 'copying' || state === 'unknown')
    return { name, copies, is: state, ...(why !== undefined && { why }) }
  if (cause === 'room' || cause === 'failing') return { name, copies, is: 'blocked', why, cause }
  return { name, copies, is: copies > 1 ? 'safe' : isExpected ? 'awaited' : 'alone' }
}

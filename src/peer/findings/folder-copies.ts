// Classifies the copies of one open folder, from its replication status. list.ts turns the result into findings.
import type { LostFiles, Replication } from '../../api/pins.ts'
import type { DiskStatus } from '../../folders/types.ts'

export interface FolderCopies {
  name: string
  /** Proven copies of its least-replicated block. A sleeping machine counts with the copies that it last proved. */
  copies: number
  /**
   * `awaited`: new content has one copy until a machine that has the folder open returns. `alone`: no machine is
   * expected to make a second copy. `blocked`: members are full, failing or unresponsive. `lost`: some files cannot be
   * read. `unknown`: no online machine reports on the folder's copies.
   */
  is: 'safe' | 'copying' | 'awaited' | 'alone' | 'blocked' | 'lost' | 'unknown'
  why?: string | undefined
  cause?: Replication['cause']
  isPrivate?: boolean
  /** Another machine has made the folder private, and this machine cannot share changes until it gets the keys. */
  awaitsKeys?: boolean
  lost?: LostFiles | undefined
  /** The number of earlier versions that no online machine has. */
  lostVersions?: number | undefined
  /** This machine keeps no copy that counts: the folder is lean or partial here, or has no directory. */
  isSparse?: boolean
  hasDirectory?: boolean
  /** The folder is plain, and of the several machines that offer space, at most one is not a storage machine. */
  hasOnlyStorage?: boolean
  /** The status of the folder's directory. Files there that have not been added to the folder have no copies. */
  disk?: Pick<DiskStatus, 'state' | 'why' | 'failure' | 'problems' | 'pending' | 'localChanges' | 'held'>
}

/** Pure. `isExpected`: a machine that has the folder open went offline recently, and is expected to return. */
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

  if (copies > 1) return { name, copies, is: 'safe' }
  return { name, copies, is: isExpected ? 'awaited' : 'alone' }
}

// What a machine needs to serve the recovery of private folders (recovery-server.ts).
// The *ledger* is the signed history of a cluster's readers and keys.

import type { Records } from '../../content/records/records.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import type { PrivateFolders } from './private-folders.ts'
import type { UngroupedDeps } from './ungrouped.ts'

export interface RecoveryServerDeps extends Omit<UngroupedDeps, 'folders'> {
  folders: PrivateFolders | undefined
  /** The ledgers of the clusters that this machine was in before, newest first. */
  formerLedgers: readonly Ledger[]
  /**
   * False if this machine is not in the ledger's cluster. It then has no records and learns of no revocation, so it
   * serves only the data that it keeps under a lock.
   */
  isMember: boolean
  /**
   * Set on a storage machine that is leaving or contributes no space. It still serves its blocks, but a drill (a test
   * of the kit) must not count them.
   */
  isLettingGo?: boolean
  records: Records
  /**
   * The setting `lock.rescue`: serve locked folders even to a revoked key. Only this machine's user can tell whether
   * the key was revoked by its rightful user or by an attacker.
   */
  rescues: boolean
}

/** The folders of the ledger that this machine keeps under a lock. */
export function lockedFolderIds({ pins, ledger }: RecoveryServerDeps): string[] {
  const ids = pins.pool.locks.sets().map(({ set }) => set)
  return ids.filter((id) => ledger.state.folders.has(id))
}

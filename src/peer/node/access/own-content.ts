// Refuses a join if this peer would lose access to content by joining another cluster, or by becoming a storage
// machine. The checks read the store directly, so that they work without a running peer.

import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { indexRow } from '../../../content/records/rows.ts'
import type { Store } from '../../../content/store/open.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { openRows } from '../../../folders/registry/open-rows.ts'
import type { Ledger } from '../../../network/rights/ledger.ts'
import { NodeError } from '../../home/errors.ts'
import { clusterTables } from '../../home/tables.ts'
import { countSoleReads } from './role-checks.ts'

/** A storage machine can neither read nor replicate plain content. Throws IN_CLUSTER if this peer has any. */
export function requireNoReadableContent(store: Pick<Store, 'table' | 'pins'>): void {
  const records = store.table(clusterTables.records)
  // `0` is the character after `/`, so this range covers exactly the keys that begin with `kind/`.
  const hasRecords = (kind: string): boolean =>
    [...records.range({ from: indexRow(`${kind}/`), to: indexRow(`${kind}0`), limit: 1 })].length > 0

  const contentKinds: string[] = []
  if (store.pins.count > 0 || hasRecords('pin')) contentKinds.push('pins')
  if (openRows(store.table('folders')).length > 0 || hasRecords('folder')) contentKinds.push('folders')
  if (hasRecords('name')) contentKinds.push('names')
  if (contentKinds.length === 0) return

  throw new NodeError(
    'IN_CLUSTER',
    advise`this invite is for a storage machine, which could no longer read the ${contentKinds.join(' and ')} in this home directory; join with a new directory as ${option('home')}`,
  )
}

export interface OwnLedger {
  ledger: Ledger
  self: PeerId
  /** Undefined without a running peer. */
  folders: AllFolders | undefined
}

/** Throws IN_CLUSTER if only this machine reads some private folder: its keys stay in the old cluster's ledger. */
export async function requireNoPrivateFolders(own: OwnLedger | undefined, options: Abortable): Promise<void> {
  if (!own || (await countSoleReads(own, own.self, options)) === 0) return

  throw new NodeError(
    'IN_CLUSTER',
    advise`this machine is the only reader of a private folder, which cannot move to another cluster; invite the other machine from here, or join with a new directory as ${option('home')}`,
  )
}

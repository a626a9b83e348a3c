// Handles the content that a machine brings into another cluster: lists it for `join`, and withdraws its folders so
// that they do not merge with the cluster's. Both read the store directly, so that they work without a running peer.
import * as commands from '../../advice/commands.ts'
import type { Visible } from '../../api/cluster.ts'
import { advise } from '../../base/suggestions.ts'
import { publicationPrefix } from '../../content/pins/pin.ts'
import { deleteLocalRecords, localRecords } from '../../content/records/local-records.ts'
import type { Store } from '../../content/store/open.ts'
import { ipnsKeyPrefix, removedIpnsKeyPrefix } from '../../core/ipns-name.ts'
import { locallyDefined, withdrawFolders, withdrawnFolders } from '../../folders/registry/withdrawn.ts'
import type { Change } from '../home/change.ts'
import { NodeError } from '../home/errors.ts'
import { clusterTables } from '../home/tables.ts'
import { keepOwnRules, ownRulesDue } from './deny/own-rules.ts'
import { denyPrefix } from './deny/record.ts'

type Tables = Pick<Store, 'table'>

const arrivalTable = 'arrival'
const dueRow = 'due'

/**
 * Written as part of joining another cluster, so that `prepareArrival` runs when the peer next goes online. Only the
 * row's presence matters; its value is the byte 1 in base64.
 */
export const arrivalDue: Change['tables'] = { [arrivalTable]: [[dueRow, 'AQ==']], ...ownRulesDue }

/**
 * Withdraws folder definitions, publications and IPNS keys after a join. After a leave too, it makes the takedowns this
 * machine's own. Call it before the records are opened.
 */
export async function prepareArrival(store: Pick<Store, 'table' | 'pins'>): Promise<void> {
  await keepOwnRules(store)
  if (!store.table(arrivalTable).get(dueRow)) return

  const records = store.table(clusterTables.records)
  await withdrawFolders({ records, folders: store.table('folders') })

  // The new cluster's admins decide what it publishes, and its members would refuse the records of anybody else.
  for (const prefix of [publicationPrefix, ipnsKeyPrefix, removedIpnsKeyPrefix, denyPrefix]) {
    for (const { key } of localRecords(records, prefix)) await deleteLocalRecords(records, key)
  }

  await store.table(arrivalTable).write([{ delete: dueRow }])
}

/** Throws REQUEST_INVALID if `prepareArrival` would delete an IPNS key. */
export function requireNoIpnsKeys(store: Tables): void {
  const keys = localRecords(store.table(clusterTables.records), ipnsKeyPrefix)
  const hasKeys = keys.some(({ siblings }) => siblings.length > 0 && siblings.every(({ value }) => value))
  if (!hasKeys) return

  const advice = advise`save each with '${commands.ipnsExport('NAME')}', remove it with '${commands.ipnsRm('NAME')}', and import it on an admin after joining`
  throw new NodeError(
    'REQUEST_INVALID',
    advise`this machine has IPNS keys, which cannot move to another cluster: ${advice}`,
  )
}

export function visibleAfterJoin(store: Pick<Store, 'table' | 'pins'>): Visible {
  const records = store.table(clusterTables.records)
  const countOf = (prefix: string): number =>
    localRecords(records, prefix).filter(({ siblings }) => siblings.some(({ value }) => value)).length

  const folders = [...locallyDefined(records), ...withdrawnFolders(store.table('folders'))].map(({ name }) => name)

  return {
    folders: [...new Set(folders)].sort(),
    // A pin that was made without a running peer has no record yet.
    pins: Math.max(countOf('pin/'), store.pins.count),
    names: countOf('name/'),
    keys: countOf('key/'),
  }
}

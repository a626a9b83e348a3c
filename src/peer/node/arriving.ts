// What a machine brings along into another cluster: the list that `join` shows, and the step that keeps its folders apart from
// those that are there. Both read the home directly, so that they work without a running peer.
import type { Visible } from '../../api/cluster.ts'
import { locallyDefined, withdrawFolders, withdrawnFolders } from '../../folders/registry/withdrawn.ts'
import type { Change } from '../home/change.ts'
import { clusterTables } from '../home/tables.ts'
import { localRecords } from '../../content/records/local-records.ts'
import type { Store } from '../../content/store/open.ts'

type Tables = Pick<Store, 'table'>

const arrivalTable = 'arrival'
const dueRow = 'due'

/** Part of the change that joins another cluster. */
export const arrivalDue: Change['tables'] = { [arrivalTable]: [[dueRow, 'AQ==']] }

/** Before the records are opened. */
export async function prepareArrival(store: Tables): Promise<void> {
  if (!store.table(arrivalTable).get(dueRow)) return
  await withdrawFolders({ records: store.table(clusterTables.records), folders: store.table('folders') })
  await store.table(arrivalTable).write([{ delete: dueRow }])
}

export function visibleAfterJoin(store: Tables): Visible {
  const records = store.table(clusterTables.records)
  const countOf = (prefix: string): number =>
    localRecords(records, prefix).filter(({ siblings }) => siblings.some(({ value }) => value)).length
  const folders = [...locallyDefined(records), ...withdrawnFolders(store.table('folders'))].map(({ name }) => name)
  return {
    folders: [...new Set(folders)].sort(),
    pins: countOf('pin/'),
    names: countOf('name/'),
    keys: countOf('key/'),
  }
}

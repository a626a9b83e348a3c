// The rules that a machine keeps when it joins or leaves a cluster, since its links go on working. They are stored with
// the cluster's entries, under the IDs `own/GROUP/ID`, and have no records. Each change of cluster makes a new group.
import { chunksOf } from '../../../base/parallel.ts'
import type { Store } from '../../../content/store/open.ts'
import { limits } from '../../../core/limits.ts'
import type { TableOperation } from '../../../core/ports.ts'
import type { Change } from '../../home/change.ts'

export const entriesTable = 'deny-entries'
/** Begins the names of the garbage collection roots of lists. */
export const listRootPrefix = 'deny/'

const dueTable = 'deny-keeping'
const dueRow = 'due'
const groupRow = 'group'

/** Written as part of a join or leave. Only the row's presence matters; its value is the byte 1 in base64. */
export const ownRulesDue: Change['tables'] = { [dueTable]: [[dueRow, 'AQ==']] }

/** What precedes the ID that an entry had in its cluster. It is empty for an entry of the present cluster. */
export function groupOf(id: string): string {
  return id.slice(0, id.lastIndexOf('/') + 1)
}

/** After a join or leave, makes the former cluster's entries this machine's own. It can be repeated after a crash. */
export async function keepOwnRules(store: Pick<Store, 'table' | 'pins'>): Promise<void> {
  const due = store.table(dueTable)
  if (!due.get(dueRow)) return

  const table = store.table(entriesTable)
  const rows = Array.from(table.range({}), ([id, value]) => ({ id, value: Uint8Array.from(value) }))

  const begun = due.get(groupRow)
  const group = begun ? Buffer.from(begun).toString() : unusedGroup(new Set(rows.map(({ id }) => groupOf(id))))
  await due.write([{ put: groupRow, value: Buffer.from(group) }])

  const former = rows.filter(({ id }) => groupOf(id) === '')
  for (const { id } of former) {
    const list = store.pins.kept(listRootPrefix + id)
    if (list) await store.pins.keep(listRootPrefix + group + id, list)
  }

  const moves = former.flatMap(({ id, value }): TableOperation[] => [{ put: group + id, value }, { delete: id }])
  for (const batch of chunksOf(moves, limits.tableBatchMax)) await table.write(batch)

  await due.write([{ delete: dueRow }, { delete: groupRow }])
}

function unusedGroup(used: ReadonlySet<string>): string {
  let number = 1
  while (used.has(`own/${number}/`)) number++
  return `own/${number}/`
}

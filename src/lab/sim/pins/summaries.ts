// Checks that a machine's stored summaries (counts over the rows of a table) equal a fresh count of those rows. It runs
// at each start, and so after every power cut.
import type { Clock } from '../../../base/clock.ts'
import { silentLog } from '../../../base/log.ts'
import { copyRules } from '../../../content/pins/holder/copy-rows.ts'
import { pinFacts } from '../../../content/pins/summary.ts'
import { summaryRules } from '../../../content/records/digests.ts'
import type { Store } from '../../../content/store/open.ts'
import type { Table } from '../../../core/ports.ts'
import { SummarizedTable } from '../../../core/summary/summarized-table.ts'
import { clusterTables } from '../../../peer/home/tables.ts'
import type { Judged } from '../judged.ts'

const tables = [
  { name: clusterTables.records, rules: summaryRules(pinFacts) },
  { name: clusterTables.pins, rules: copyRules },
]

export async function checkSummaries(
  machine: string,
  { store, clock }: { store: Store; clock: Clock },
  judged: Judged,
): Promise<void> {
  for (const { name, rules } of tables) {
    const open = (table: Table) =>
      SummarizedTable.open({ table, clock, log: silentLog }, { ...rules, storedFrom: Number.POSITIVE_INFINITY })

    // Hide the stored summary by making `get` find nothing. Opening such a table counts its rows instead.
    const table = store.table(name)
    const withoutSummary: Table = {
      get: () => undefined,
      range: (bounds) => table.range(bounds),
      write: async () => {},
    }
    const [stored, counted] = await Promise.all([open(table), open(withoutSummary)])
    if (!stored.isStored) continue

    // Subtract the stored counts from the fresh ones. Nothing remains if they are equal.
    counted.tally.addAll(stored.tally, -1)
    const what = `the summary of ${rules.subject} on ${machine} is wrong for '${counted.tally.kinds()}'`
    judged.check('summaries equal their rows', counted.tally.size === 0, what)
  }
}

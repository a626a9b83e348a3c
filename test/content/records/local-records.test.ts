// Deleting a record from this machine's table while no peer runs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteLocalRecords } from '../../../src/content/records/local-records.ts'
import { indexRow, kinds, rowOf } from '../../../src/content/records/rows.ts'
import { partitionOf } from '../../../src/core/keyspace.ts'
import { MemoryTable } from '../../twins/table.ts'

test('deleting a local tombstone leaves none of its rows, and all rows of other records', async () => {
  const tombstoneKinds = [kinds.owned, kinds.past, kinds.removed]
  const rowsOf = (key) => [indexRow(key), ...tombstoneKinds.map((kind) => rowOf(kind, partitionOf(key), key))]
  const deleted = rowsOf('name/a')
  const others = rowsOf('name/b')
  const table = new MemoryTable()
  await table.write([...deleted, ...others].map((row) => ({ put: row, value: Uint8Array.of(1) })))

  await deleteLocalRecords(table, 'name/a')

  const remaining = [...deleted, ...others].filter((row) => table.get(row))
  assert.deepEqual(remaining, others)
})

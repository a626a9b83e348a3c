// A transaction with a rollback journal is a pending change at first, and a problem only if it stands still.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { pair } from './pair.ts'

const databaseOf = (filler) => 'SQLite format 3\0'.padEnd(4_096, filler)

test('a database in a transaction is pending, then reported, and shared only after the commit', async (context) => {
  const { anna, ben, files, clock, rest, sync } = await pair(context, { db: databaseOf('a') })
  const counts = ({ pending, problems } = anna.disk.status()) => [pending, problems.length]
  anna.save('db-journal', Buffer.concat([Buffer.from('d9d505f920a163d7', 'hex')], 512))
  anna.save('db', databaseOf('b'))
  await rest()
  assert.deepEqual(counts(), [1, 0])
  await clock.advance(diskLimits.databaseLockWaitMs)
  await sync()
  assert.deepEqual([counts(), ben.tree], [[0, 1], { db: databaseOf('a') }])
  files.delete('/anna/db-journal')
  await sync()
  assert.deepEqual([counts(), ben.tree], [[0, 0], { db: databaseOf('b') }])
})

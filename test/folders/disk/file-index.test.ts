// The queue of remote changes: its order, and the migration of rows from earlier releases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FileIndex, parentOf } from '../../../src/folders/disk/index/file-index.ts'
import { MemoryTable } from '../../twins/table.ts'
import { fileOf } from '../machines.ts'

const all = Array.from({ length: 1_200 }, (_, at) => ({ path: `${at % 7}/${at}`, item: fileOf('a'), tag: `${at}` }))

async function listed() {
  const table = new MemoryTable()
  await new FileIndex(table, 'id').write(all.map((wanted) => ({ wanted })))
  return table
}

test('files of one directory are adjacent in the queue', async () => {
  const folders = Array.from(new FileIndex(await listed(), 'id').queuedWrites(), ({ path }) => parentOf(path))
  assert.equal(folders.filter((folder, at) => folder !== folders[at - 1]).length, 7)
})

test('queue rows with old keys are found and can be completed', async () => {
  const table = await listed()
  const earlier = (key: string) => key.split('/').toSpliced(-2, 1).join('/')
  await table.write([...table.range({})].flatMap(([key, value]) => [{ delete: key }, { put: earlier(key), value }]))
  const index = new FileIndex(table, 'id')
  await index.migrate()
  assert.deepEqual(
    all.map(({ path }) => index.wanted(path)),
    all,
  )
  await index.write(all.map(({ path }) => ({ done: path })))
  assert.deepEqual([table.size, index.missing], [0, { files: 0, bytes: 0, others: 0 }])
})

// The list of what a disk still has to do: in which order it comes, and that one of an earlier program can be finished.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { folderOf, Memory } from '../../../src/folders/disk/index/file-index.ts'
import { MemoryTable } from '../../twins/table.ts'
import { fileOf } from '../machines.ts'

const all = Array.from({ length: 1_200 }, (_, at) => ({ path: `${at % 7}/${at}`, item: fileOf('a'), tag: `${at}` }))

async function listed() {
  const table = new MemoryTable()
  await new Memory(table, 'id').write(all.map((wanted) => ({ wanted })))
  return table
}

test('files of one folder come one after another', async () => {
  const folders = Array.from(new Memory(await listed(), 'id').allComing(), ({ path }) => folderOf(path))
  assert.equal(folders.filter((folder, at) => folder !== folders[at - 1]).length, 7)
})

test('what is on the list under keys without a folder is found, and can be done', async () => {
  const table = await listed()
  const earlier = (key: string) => key.split('/').toSpliced(-2, 1).join('/')
  await table.write([...table.range({})].flatMap(([key, value]) => [{ delete: key }, { put: earlier(key), value }]))
  const memory = new Memory(table, 'id')
  await memory.migrate()
  assert.deepEqual(
    all.map(({ path }) => memory.wanted(path)),
    all,
  )
  await memory.write(all.map(({ path }) => ({ done: path })))
  assert.deepEqual([table.size, memory.missing], [0, { files: 0, bytes: 0, others: 0 }])
})

// A home directory is detected as a copy if a backup was restored to another path or over its own files. Reopening it
// is not mistaken for that, whatever was written to its catalog.
import assert from 'node:assert/strict'
import { appendFile, copyFile, cp, mkdir, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { storeRow } from '../../../src/content/records/rows.ts'
import { noticeCopy } from '../../../src/peer/home/copied.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'

test('a home directory that was copied or restored over its own files gets a new writer ID', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'potluck-test-'))
  try {
    const [path, copy] = [join(folder, 'home'), join(folder, 'copy')]
    await mkdir(join(path, 'catalog'), { recursive: true })
    for (const name of ['catalog/data.mdb', 'identity.key']) await writeFile(join(path, name), name)
    const tables = new Map(
      ['home', 'records', 'folders', 'replicas', 'members'].map((name) => [name, new MemoryTable()]),
    )
    const store = { table: (name: string) => tables.get(name)! }
    const records = store.table('records')
    const isCopy = async (at: string) => {
      await records.write([{ put: storeRow, value: Buffer.from('store') }])
      await store.table('members').write([{ put: `vault/records/${storeRow}`, value: Buffer.from('store') }])
      await noticeCopy({ home: new Home(at), store, random: seededRandom(1), log: silentLog })
      assert.deepEqual(store.table('members').get(`vault/records/${storeRow}`), records.get(storeRow))
      return records.get(storeRow) === undefined
    }
    assert.equal(await isCopy(path), false, 'the first time')
    await appendFile(join(path, 'catalog/data.mdb'), 'more')
    assert.equal(await isCopy(path), false, 'again')
    await cp(path, copy, { recursive: true, preserveTimestamps: true })
    assert.equal(await isCopy(copy), true, 'elsewhere')
    assert.equal(await isCopy(copy), false, 'elsewhere, again')
    const identity = async () => (await stat(join(copy, 'identity.key'), { bigint: true })).ctimeNs
    const before = await identity()
    await until('the clock of the disk has moved on', async () => {
      for (const name of ['catalog/data.mdb', 'identity.key']) await copyFile(join(path, name), join(copy, name))
      return (await identity()) !== before
    })
    assert.equal(await isCopy(copy), true, 'written over in place')
    assert.equal(await isCopy(copy), false, 'and again')
  } finally {
    await rm(folder, { recursive: true })
  }
})

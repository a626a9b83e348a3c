// Real SQLite databases: the shared file equals SQLite's own checkpoint, and journals are distinguished from files with similar names.
import assert from 'node:assert/strict'
import { copyFileSync, existsSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { discardingWriter } from '../../../src/content/files/add/add.ts'
import { AddRun } from '../../../src/content/files/add/add-run.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { Root } from '../../../src/folders/disk/fs/root.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { FileIndex } from '../../../src/folders/disk/index/file-index.ts'
import { Databases, noJournals, withJournal } from '../../../src/folders/disk/sqlite/databases.ts'
import { temporaryFolder } from '../../content/files/trees.ts'
import { MemoryTable } from '../../twins/table.ts'

const files = userFiles({ random: seededRandom(1) })
const run = () => new AddRun(discardingWriter, { profile: defaultProfile })

async function parentOf(context) {
  const [folder, index] = [await temporaryFolder(context), new FileIndex(new MemoryTable(), 'id')]
  const databases = new Databases({ files, index, root: new Root({ files, index }, folder), writer: 'id' })
  return { databases, at: (name) => join(folder, name) }
}

test('a snapshot equals a checkpoint, also of a log that is reused, torn or ends in an open transaction', async (context) => {
  const statement = fc.constantFrom(
    "insert into t values (printf('%.3000c', 'a'))",
    "insert into t values (printf('%.700000c', 'b'))",
    'delete from t where rowid % 2',
    'vacuum',
    'pragma wal_checkpoint(passive)',
  )
  const holds = async (pageBytes, statements, tornBytes) => {
    const { databases, at } = await parentOf(context)
    using live = new DatabaseSync(at('live'))
    live.exec(`pragma page_size=${pageBytes}; pragma synchronous=off; pragma journal_mode=wal; create table t(a)`)
    live.exec(
      [
        ...statements,
        'insert into t values (1)',
        'pragma cache_size=1',
        'begin',
        'insert into t values (zeroblob(300000))',
      ].join(';'),
    )
    copyFileSync(at('live'), at('db'))
    const wal = readFileSync(at('live-wal'))
    writeFileSync(at('db-wal'), wal.subarray(0, wal.byteLength - tornBytes))
    const journals = (await databases.journalsOf(['db'])).get('db') ?? noJournals
    const snapshot = await databases.add(run(), 'db', withJournal(await files.stat(at('db')), journals))
    {
      using copy = new DatabaseSync(at('db'))
      copy.exec('pragma synchronous=off; pragma wal_checkpoint(truncate)')
    }
    assert.equal(`${snapshot.cid}`, `${(await files.add(run(), at('db'))).cid}`)
  }
  await fc.assert(
    fc.property(fc.constantFrom(512, 4_096, 65_536), fc.array(statement, { maxLength: 6 }), fc.nat(500), holds),
    { seed: 1, numRuns: 15 },
  )
})

for (const [pragmas, afterCommit] of [
  ['journal_mode=memory', false],
  ['journal_mode=off', false],
  ['journal_mode=persist; create table old(a); pragma journal_mode=memory', false],
  ['locking_mode=exclusive; pragma journal_mode=memory', true],
])
  test(`the lock shows a transaction with ${pragmas}`, { skip: process.platform !== 'linux' }, async (context) => {
    const { databases, at } = await parentOf(context)
    const isLocked = async () =>
      (await databases.inTransaction([{ path: 'db', diskStat: await files.stat(at('db')) }])).has('db')
    using database = new DatabaseSync(at('db'), { defensive: false })
    database.exec(`pragma synchronous=off; pragma ${pragmas}; pragma cache_size=1; create table t(a)`)
    if (existsSync(at('db-journal'))) utimesSync(at('db-journal'), 1, 1)
    database.exec('begin; insert into t values (zeroblob(300000))')
    assert.equal(await isLocked(), true)
    database.exec('commit')
    assert.equal(await isLocked(), afterCommit)
  })

for (const mode of ['wal', 'delete', 'truncate', 'persist'])
  test(`a lock that outlasts its transactions does not hold up a database with journal_mode=${mode}`, async (context) => {
    const { databases, at } = await parentOf(context)
    using database = new DatabaseSync(at('db'))
    database.exec(`pragma synchronous=off; pragma locking_mode=exclusive; pragma journal_mode=${mode}`)
    database.exec('create table t(a); insert into t values (1)')
    assert.equal((await databases.inTransaction([{ path: 'db', diskStat: await files.stat(at('db')) }])).size, 0)
  })

test('journals are recognized by content, and an open transaction by its journal', async (context) => {
  const { databases, at } = await parentOf(context)
  using database = new DatabaseSync(at('db'))
  database.exec(
    'pragma journal_mode=persist; pragma cache_size=1; create table t(a); begin; insert into t values (zeroblob(300000))',
  )
  const isHot = async () => (await databases.journalsOf(['db'])).get('db').isHot
  assert.equal(await isHot(), true)
  database.exec('commit')
  assert.equal(await isHot(), false)
  for (const name of ['travel', 'travel-journal', 'stone-wal']) writeFileSync(at(name), 'x'.repeat(512))
  const verdicts = await Promise.all(
    ['db-journal', 'travel-journal', 'stone-wal'].map((name) => databases.isJournal(name)),
  )
  assert.deepEqual(verdicts, [true, false, false])
})

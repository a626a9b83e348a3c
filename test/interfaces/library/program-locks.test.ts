// An embedded peer reads a database of its own program without releasing the program's locks on it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { linkSync, mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { temporary } from './peers.ts'

const skip = process.platform === 'win32' && 'a lock belongs to its handle'

function canWrite(file: string): boolean {
  const script = "new (require('node:sqlite').DatabaseSync)(process.argv[1]).exec('begin immediate')"
  const { status, stderr } = spawnSync(process.execPath, ['-e', script, file], { encoding: 'utf8' })

  if (status !== 0) assert.match(stderr, /database is locked/)
  return status === 0
}

const ways = {
  'adding the file': (peer, { file }) => peer.add(file),
  'adding its directory': (peer, { data }) => peer.add(data),
  'adding a hard link': (peer, { file }) => {
    linkSync(file, `${file}.link`)
    return peer.add(`${file}.link`)
  },
  'reading a reference': async (peer, { file }) => buffer(peer.cat((await peer.add(file, { reference: true })).cid)),
  'scanning a folder': async (peer, { data }) => {
    await peer.folders.share(data)
    await peer.folders.scan('data', { rehash: true })
  },
}

for (const [mode, rowBytes] of [
  ['wal', 1],
  ['delete', 1],
  ['delete', 2_000_000],
]) {
  test(`a database with journal_mode ${mode} and a row of ${rowBytes} bytes stays locked`, { skip }, async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-locks-'))
    const data = join(directory.path, 'data')
    const file = join(data, 'app.db')
    mkdirSync(data)
    for (let number = 0; number < 40; number++) writeFileSync(join(data, `${number}.txt`), `${number}`)

    using database = new DatabaseSync(file)
    database.exec(`pragma journal_mode=${mode}; create table t as select randomblob(${rowBytes}); begin immediate`)
    await using peer = await temporary()

    for (const [way, read] of Object.entries(ways)) {
      await read(peer, { data, file })
      assert.equal(canWrite(file), false, way)
    }

    database.exec('commit')
    assert.equal(canWrite(file), true)
  })
}

test('repeated reads of an open database share a descriptor', { skip }, async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-locks-'))
  const file = join(directory.path, 'app.db')
  using database = new DatabaseSync(file)
  database.exec('create table t (a)')
  await using peer = await temporary()

  await peer.add(file)
  const before = readdirSync('/dev/fd').length
  for (let round = 0; round < 30; round++) await peer.add(file)
  assert.ok(readdirSync('/dev/fd').length < before + 15)
})

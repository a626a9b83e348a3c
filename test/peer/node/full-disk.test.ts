// A really full disk: the tests mount a small one, which needs root. Commands that need only the store still run, and
// `gc` uses the reserved space to free what it can.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { systemRandom } from '../../../src/base/random.ts'
import { StoreError, writeError } from '../../../src/content/store/errors.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { reserves } from '../../../src/core/reserves.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { makeReserve, removable, withReserve } from '../../../src/peer/home/reserve.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { Program } from '../../twins/program.ts'
import { needsRoot, withSmallDisk } from '../../twins/small-disk.ts'

const fill = (path: string) => assert.rejects(writeFile(path, randomBytes(64 << 20)), { code: 'ENOSPC' })

test('commands still run on a completely full disk, and gc frees space', needsRoot, (t) =>
  withSmallDisk(t, '48m', async (disk) => {
    const home = new Home(join(disk, 'home'))
    const offline = (doing: string) => openPeer({ home, online: false, doing })
    const reserve = home.at('reserve')
    let kept: string
    {
      await using peer = await offline('add')
      kept = (await peer.add(Readable.from([randomBytes(3 << 20)]))).cid
      await peer.add(Readable.from([randomBytes(12 << 20)]), { pin: false })
      assert.equal((await stat(reserve)).size, reserves.homeFileBytes)
    }
    await fill(join(disk, 'other'))
    {
      await using peer = await offline('status')
      assert.equal(((await peer.status()) as { running: boolean }).running, false)
      assert.equal(existsSync(reserve), false, 'the lock needed its room')
      await fill(join(disk, 'another'))
      await assert.rejects(peer.add(Readable.from([randomBytes(1 << 20)])), { code: 'STORE_FULL' })
      await rm(join(disk, 'another'))
    }
    {
      await using peer = await offline('gc')
      const { bytes } = await peer.gc()
      assert.ok(bytes >= 12 << 20)
      assert.equal((await stat(reserve)).size, reserves.homeFileBytes, 'made again')
      // The same while a peer runs: here it is the commit that finds no room.
      await peer.add(Readable.from([randomBytes(2 << 20)]), { pin: false })
      await fill(join(disk, 'third'))
      assert.ok((await peer.gc()).bytes >= 2 << 20)
      assert.deepEqual((await peer.verify()).problems, [])
      assert.equal(
        (await Array.fromAsync(peer.cat(kept))).reduce((sum, { byteLength }) => sum + byteLength, 0),
        3 << 20,
      )
    }
  }),
)

test('a partial write is reported as a full disk, not a broken one', needsRoot, (t) =>
  withSmallDisk(t, '1m', async (disk) => {
    const error = new Error('Input/output error')
    assert.equal(writeError(error, disk).code, 'STORE_FAILED')
    await fill(join(disk, 'other'))
    assert.equal(writeError(error, disk).code, 'STORE_FULL')
  }),
)

test('a root can be released by using the reserved space', async () => {
  const home = new Home(await mkdtemp(join(tmpdir(), 'potluck-reserve-')))
  const { cid } = Block.of(codecs.raw, randomBytes(9))
  const kept = new Set([cid])
  const remove = async (root: CID) => {
    if (existsSync(home.at('reserve'))) throw new StoreError('STORE_FULL', 'the disk is full')
    return kept.delete(root)
  }
  const roots = { has: () => true, list: () => kept, add: async () => {}, remove }
  await makeReserve({ home, random: systemRandom })
  await assert.rejects(remove(cid))
  assert.equal(await removable(roots, { withReserve: (work) => withReserve(home, work) }).remove(cid), true)
  assert.equal(kept.size, 0)
  await rm(home.path, { recursive: true })
})

test("a command on a full disk prints its own error, and not the database library's", needsRoot, (t) =>
  withSmallDisk(t, '48m', async (disk) => {
    await using program = await Program.open()
    const home = join(disk, 'home')
    await (await program.start(home)).end('SIGTERM')
    const peer = await program.start('owner')
    await writeFile(program.path('large'), randomBytes(3 << 20))
    const { lines } = await peer.run('link', program.path('large'), '--ticket')

    // The library prints only if the room ends exactly between two of its writes.
    await fill(join(disk, 'other'))
    const { size } = await stat(join(disk, 'other'))
    for (const freeKiB of [40, 44, 48]) {
      await rm(join(home, 'received'), { recursive: true, force: true })
      await truncate(join(disk, 'other'), size - (freeKiB << 10))

      const get = ['get', String(lines[0]!.ticket), '-o', program.path(`got-${freeKiB}`)]
      assert.match((await program.run(home, get, new Uint8Array())).stderr, /^\{"error".*full/)
    }
  }),
)

test('every line of a JSON log is JSON, also while commits fail', needsRoot, (t) =>
  withSmallDisk(t, '48m', async (disk) => {
    await using program = await Program.open()
    const peer = await program.start(join(disk, 'home'), '--log', 'json')
    await peer.run('config', 'log.level', 'debug')
    await fill(join(disk, 'other'))
    for (let at = 0; at < 5; at++) await peer.run('name', 'set', `name${at}`, randomBytes(20_000).toString('hex'))
    await peer.end('SIGTERM')

    const lines = (await peer.stderr).trimEnd().split('\n')
    const sentences = lines.map((line) => JSON.parse(line).sentence)
    assert.ok(sentences.some((sentence) => sentence.startsWith('the database library says: Write error')))
    assert.ok(sentences.includes('stopping'))
  }),
)

test('unpinned writes make room for a pin', needsRoot, (t) =>
  withSmallDisk(t, '96m', async (disk) => {
    await using peer = await openPeer({ home: new Home(join(disk, 'home')), online: false, doing: 'add' })
    await peer.add(Readable.from([randomBytes(60 << 20)]), { pin: false })

    const { cid } = await peer.add(Readable.from([randomBytes(60 << 20)]))
    assert.equal((await peer.status(cid)).held, 1)
  }),
)

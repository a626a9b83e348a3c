// What `folder recover` has done when it returns, with real peers.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { bytesOf, Cluster, MiB, proven } from '../../twins/cluster.ts'
import { open, refusal } from './readers.ts'

describe('a recovery', () => {
  const machines = new Cluster()
  const names = Array.from({ length: 200 }, (_, at) => `note-${at}.txt`)
  const photo = bytesOf(2 * MiB, 1)
  let [holder, fresh, key, from] = []

  before(async () => {
    const anna = await machines.start('anna')
    holder = await machines.invite(anna, 'holder', { role: 'storage' })
    for (const name of names) anna.write(`diary/${name}`, name)
    anna.write('diary/photo.jpg', photo)
    await anna.peer.folders.share(anna.at('diary'), { private: true })
    await proven(anna, 'diary', 2, names.length + 1)
    ;({ key } = await anna.peer.folders.key('diary'))
    await anna.stop()
    fresh = await machines.start('fresh')
    ;[from] = (await holder.peer.status()).addresses
  })
  after(() => machines[Symbol.asyncDispose]())

  test('has written every file, also into a directory that is not empty', async () => {
    fresh.write('whole/mine.txt', 'mine')
    const got = await fresh.peer.folders.recover(key, fresh.at('whole'), { from, name: 'whole' })
    assert.deepEqual(readdirSync(fresh.at('whole')).sort(), ['mine.txt', ...names, 'photo.jpg'].sort())
    assert.ok(fresh.read('whole/photo.jpg').equals(photo))
    assert.deepEqual([got.files, got.lostFiles, got.unwritten], [names.length + 2, 0, undefined])
  })

  test('leaves no folder if the directory cannot be created', async () => {
    await assert.rejects(fresh.peer.folders.recover(key, fresh.write('taken', 'a file'), { from }))
    assert.deepEqual(await Array.fromAsync(fresh.peer.folders.list(), ({ name }) => name), ['whole'])
  })

  test('that was interrupted does not keep the machine from joining a cluster', async () => {
    const other = await machines.start('other')
    const stop = new AbortController()
    const options = { from, signal: stop.signal, onProgress: () => stop.abort() }
    await assert.rejects(other.peer.folders.recover(key, other.at('diary'), options))
    const host = await machines.start('host')
    await other.peer.join((await host.peer.invite()).line)
  })

  test('has written the other files if one is lost', async () => {
    for (const path of holder.blockFiles().filter((path) => statSync(path).size >= MiB)) {
      const altered = readFileSync(path).fill(0, 100, 200)
      rmSync(path)
      writeFileSync(path, altered)
    }
    const got = await fresh.peer.folders.recover(key, fresh.at('damaged'), { from, name: 'damaged' })
    assert.deepEqual(
      readdirSync(fresh.at('damaged'))
        .filter((name) => !name.startsWith('.'))
        .sort(),
      names.toSorted(),
    )
    assert.deepEqual([got.lostFiles, got.unwritten], [1, undefined])
  })
})

test('the key of an excluded machine fails once there are changes that it does not open', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const holder = await machines.invite(laptop, 'holder', { role: 'storage' })
  const nas = await machines.invite(laptop, 'nas', { role: 'admin' })
  laptop.write('diary/old.txt', 'before')
  await laptop.peer.folders.share(laptop.at('diary'), { private: true })
  await laptop.peer.folders.grant('diary', nas.id)
  await open(nas, 'diary', { 'old.txt': 'before' })
  await proven(laptop, 'diary', 3, 1)
  const { key } = await laptop.peer.folders.key('diary')
  await laptop.stop()
  await nas.peer.rotate({ exclude: [laptop.id] })
  const fresh = await machines.start('fresh')
  const from = `127.0.0.1:${/tcp\/(\d+)/.exec((await holder.peer.status()).addresses[0])[1]}`
  const recover = (key) => fresh.peer.folders.recover(key, fresh.at('diary'), { from })
  assert.equal((await recover(key)).files, 1)

  nas.write('diary/new.txt', 'after')
  await proven(nas, 'diary', 2, 2)
  await assert.rejects(recover(key), refusal('RECOVERY_INCOMPLETE', /older state.*does not open/))
  assert.deepEqual(fresh.readAll('diary'), { 'old.txt': 'before' })

  assert.equal((await recover((await nas.peer.folders.key('diary')).key)).name, 'diary')
  assert.deepEqual(fresh.readAll('diary'), { 'old.txt': 'before', 'new.txt': 'after' })
})

// A private folder on storage machines, with real peers: what they learn, what they do alone, and what a bad writer cannot destroy.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { lineLog } from '../../../src/base/log.ts'
import { bytesOf, Cluster, digest, eventually, MiB, meet, proven, settle } from '../../twins/cluster.ts'
import { formsOf, leaksIn, open, refusal } from './readers.ts'

describe('storage machines', () => {
  const photo = bytesOf(3 * MiB, 1)
  const machines = new Cluster()
  const logged = []
  // As many copies as there will be machines, so that any one of them has everything.
  const settings = { 'repair.grace': 1_000, copies: 5 }
  let [anna, ben, stores, key] = []
  const addStore = (name) =>
    machines.invite(
      anna,
      name,
      { role: 'storage' },
      { ...settings, log: lineLog('debug', (line) => logged.push(line)) },
    )
  const holds = (store) => eventually(`${store.settings.name} holds it`, () => store.blockBytes() > photo.length)

  before(async () => {
    anna = await machines.start('anna', settings)
    stores = [await addStore('s0'), await addStore('s1'), await addStore('s2')]
  })
  after(() => machines[Symbol.asyncDispose]())

  test('hold a private folder, and have no name, content or CID of anything', async () => {
    anna.write('diary/holiday/beach-secret.jpg', photo)
    anna.write('diary/notes-secret.txt', 'the first confidential note')
    anna.write('recipes/soup-secret.txt', 'a confidential recipe')
    await anna.peer.folders.share(anna.at('diary'), { private: true })
    await anna.peer.folders.share(anna.at('recipes'))
    const pinned = await anna.peer.add(anna.write('pinned-secret', bytesOf(MiB, 2)), { name: 'name-secret' })
    ;({ key } = await anna.peer.folders.key('diary'))
    const status = await proven(anna, 'diary', 4, 2)
    const plain = await proven(anna, 'recipes', 1, 1)
    assert.equal(plain.replication.copies, 1)
    const cids = [status, plain].flatMap(({ cid, changes }) => [cid, ...changes.map((one) => one.cid)])
    const contents = [photo, bytesOf(MiB, 2)].map((bytes) => bytes.subarray(4096, 4112))
    const secrets = ['diary', 'recipes', '-secret', 'confidential', ...contents]
    secrets.push(...[...cids, String(pinned.cid)].flatMap(formsOf))
    for (const store of stores) {
      const { peer } = store
      const lists = [peer.members(), peer.machines(), peer.doctor(), peer.folders.list(), peer.overview.activity()]
      const answers = [await peer.status(), await peer.overview.space(), await peer.verify()]
      for (const list of lists) answers.push(await Array.fromAsync(await list))
      store.write('home/answers.json', JSON.stringify([answers, logged]))
      assert.deepEqual(leaksIn(store.at('home'), secrets), [])
    }
    assert.ok(logged.length > 0)
    assert.deepEqual(
      logged.filter((line) => /level of this member/.test(line)),
      [],
    )
    assert.ok(leaksIn(anna.at('home'), secrets).length > 10)
  })

  test('repair a third while all readers are off', async () => {
    await anna.stop()
    const [, , damaged] = stores
    const files = damaged.blockFiles().map((path) => [path, readFileSync(path)])
    const [[altered, bytes], ...others] = files
    rmSync(altered)
    writeFileSync(altered, Buffer.from(bytes).fill(0, 100, 200))
    for (const [path] of others) rmSync(path)
    assert.ok(files.length >= 3)
    // An audit may have found some of the damage first, so `verify` need not report all of it.
    await damaged.peer.verify()
    await eventually('it is repaired', () => {
      const repaired = damaged.blockFiles().map((path) => digest(damaged.read(relative(damaged.at(), path)) ?? ''))
      return files.every(([, content]) => repaired.includes(digest(content)))
    })
  })

  test('keep what a member destroys, until an admin restores it', async () => {
    await anna.start()
    for (const store of stores) await meet(anna, store)
    ben = await machines.invite(anna, 'ben', { role: 'member' }, settings)
    await anna.peer.folders.grant('diary', 'ben')
    await open(ben, 'diary', { 'holiday/beach-secret.jpg': photo, 'notes-secret.txt': 'the first confidential note' })
    const atMs = Date.now()
    ben.write('diary/notes-secret.txt', 'pay the ransom')
    rmSync(ben.at('diary/holiday'), { recursive: true })
    await settle([ben, anna], { folder: 'diary' })
    assert.deepEqual(anna.readAll('diary'), { 'notes-secret.txt': 'pay the ransom' })
    const { folders } = ben.peer
    for (const attempt of [
      () => folders.purge('diary', 'holiday'),
      () => folders.set('diary', { keepMs: 0 }),
      () => folders.remove('diary', { yes: true }),
    ])
      await assert.rejects(attempt, refusal('ROLE_REFUSED', /admin/))
    await anna.peer.folders.revoke('diary', 'ben')
    await anna.peer.folders.restore('diary', atMs)
    await proven(anna, 'diary', 5, 2)
    assert.ok(anna.read('diary/holiday/beach-secret.jpg').equals(photo))
    assert.equal(String(anna.read('diary/notes-secret.txt')), 'the first confidential note')
  })

  test('give the folder back for its key after a rotation, and nothing else', async () => {
    anna.write('other/a.txt', 'another private folder')
    await anna.peer.folders.share(anna.at('other'), { private: true })
    await anna.peer.rotate()
    await Promise.all(stores.map(holds))
    await Promise.all([anna, ben, stores[0], stores[1]].map((machine) => machine.stop()))
    const fresh = await machines.start('fresh')
    const [from] = (await stores[2].peer.status()).addresses
    const got = await fresh.peer.folders.recover(key, fresh.at('diary'), { from })
    assert.deepEqual([got.files, got.lostFiles, got.lostVersions], [2, 0, 0])
    assert.ok(fresh.read('diary/holiday/beach-secret.jpg').equals(photo))
    const versions = await Array.fromAsync(fresh.peer.folders.versions('diary', 'notes-secret.txt'))
    assert.equal(String(await fresh.cat(versions[1].cid)), 'pay the ransom')
    assert.deepEqual(await Array.fromAsync(fresh.peer.folders.list(), ({ name }) => name), ['diary'])
    assert.deepEqual(await Array.fromAsync(fresh.peer.peers()), [])
  })
})

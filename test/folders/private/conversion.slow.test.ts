// Making a plain folder private, with real peers. The simulator's preset `conversion` interrupts it at every step.
import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { FilesError } from '../../../src/content/files/errors.ts'
import { Headroom } from '../../../src/folders/space/headroom.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { bytesOf, Cluster, eventually, MiB, offline, settle, synced } from '../../twins/cluster.ts'
import { formsOf, has, leaksIn, open, refusal } from './readers.ts'

const dayMs = 86_400_000
const film = bytesOf(3 * MiB, 1)

const isConverted = (machine) =>
  eventually(`${machine.settings.name} has converted the folder`, async () => {
    const status = await machine.folder('photos').catch(() => undefined)
    return status?.private && !status.converting
  })

/** Leaves the machine stopped. */
async function storesPlain(machine, cid) {
  await machine.peer.gc()
  await machine.stop()
  await using alone = await offline(machine)
  return alone.reading.isHere(CID.parse(cid))
}

test('a folder becomes private in place, with its history and the edits of an absent machine', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const [ben, lean] = [await machines.invite(anna, 'ben', { role: 'member' }), await machines.invite(anna, 'lean')]
  const friend = await machines.invite(anna, 'friend', { role: 'storage' })
  const { folders } = anna.peer
  anna.writeAll('photos', { 'd/letter.txt': 'the first letter', 'gone.txt': 'deleted later', film })
  await folders.share(anna.at('photos'))
  await folders.set('photos', { keepMs: 90 * dayMs, keepYearly: 3, historyMax: 100 * MiB, reads: 'available' })
  await folders.snapshot('photos', 'spring')
  await folders.snapshot('photos', 'mistake')
  await open(ben, 'photos', { film })
  await lean.peer.folders.open('photos', lean.at('photos'), { lean: true })
  await synced([anna, ben, lean], 'photos')
  await ben.stop()
  await folders.removeSnapshot('photos', 'mistake')
  anna.write('photos/d/letter.txt', 'the second letter')
  await folders.scan('photos')
  ben.writeAll('photos', { 'away.txt': 'written while away', 'gone.txt': null })
  const [history, { ino }] = [await anna.history('photos'), statSync(anna.at('photos/film'))]
  const { cid } = await folders.stat('photos', 'film')

  const { conversion } = await folders.set('photos', { private: true })
  assert.deepEqual(conversion.readers.toSorted(), [anna.id, ben.id, lean.id].sort())
  assert.deepEqual([conversion.changed, conversion.unasked], [true, [ben.id]])
  assert.deepEqual(await anna.history('photos'), history)
  const status = await anna.folder('photos')
  assert.deepEqual(
    [status.private, status.path, status.keepMs, status.keepYearly, status.historyMax, status.reads],
    [true, anna.at('photos'), 90 * dayMs, 3, 100 * MiB, 'available'],
  )
  assert.equal((await Array.fromAsync(folders.list())).length, 1)

  await ben.start()
  await has(anna, 'photos/away.txt', 'written while away')
  for (const machine of [anna, ben, lean]) await isConverted(machine)
  await synced([anna, ben, lean], 'photos')
  for (const machine of [anna, ben, lean]) {
    const { film: _, ...texts } = machine.readAll('photos')
    assert.deepEqual(texts, { 'd/letter.txt': 'the second letter', 'away.txt': 'written while away' })
  }
  assert.equal(statSync(anna.at('photos/film')).ino, ino)
  const snapshots = await Array.fromAsync(ben.peer.folders.snapshots('photos'))
  assert.deepEqual(
    snapshots.flatMap(({ label }) => (label.startsWith('yearly') ? [] : label)),
    ['spring'],
  )
  await eventually('the lean machine serves its files again', async () => {
    await lean.peer.gc()
    return lean.blockBytes() < MiB
  })
  assert.equal((await folders.set('photos', { private: true })).conversion.changed, false)
  await eventually('each machine stores the film once', async () => {
    await Promise.all([anna, ben].map(({ peer }) => peer.gc()))
    return [anna, ben].every((machine) => machine.blockBytes() < 4 * MiB)
  })

  // The film's root is in the index group, which each holder releases separately, and is too small to count above.
  for (const { peer, settings } of [anna, ben, lean])
    await eventually(`${settings.name} has released the plain index`, async () => {
      await peer.gc()
      return !peer.reading.isHere(CID.parse(cid))
    })

  const { key } = await folders.key('photos')
  for (const machine of [anna, ben, lean]) assert.equal(await storesPlain(machine, cid), false)
  assert.deepEqual(leaksIn(friend.at('home'), ['the first letter', 'letter.txt', ...formsOf(cid)]), [])
  const fresh = await machines.start('fresh')
  await fresh.peer.folders.recover(key, fresh.at('photos'), { from: (await friend.peer.status()).addresses[0] })
  assert.ok(fresh.read('photos/film').equals(film))
  await fresh.peer.folders.restore('photos', undefined, { snapshot: 'spring', output: fresh.at('then') })
  assert.equal(fresh.readAll('then')['d/letter.txt'], 'the first letter')
})

test('keys and links are confirmed first, and a full disk changes nothing', async (t) => {
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const ben = await machines.invite(anna, 'ben', {}, { gateway: '127.0.0.1:0' })
  const { folders, keys } = anna.peer
  for (const name of ['photos', 'other']) await folders.create(name)
  for (const name of ['photos', 'other']) await folders.put(name, 'a.txt', new Blob([name]).stream())
  await settle(machines)
  const { secret } = await keys.create('backup', { folders: ['photos'] })
  await keys.create('everything')
  await keys.create('unrelated', { folders: ['other'] })
  const { cid } = await folders.stat('photos', 'a.txt')
  t.mock.method(ben.peer.opening, 'base', async () => ({ url: 'http://127.0.0.1:1', opens: 'here' }))
  for (const ref of ['photos/a.txt', cid, 'other']) await ben.peer.links.create(ref)
  await ben.peer.links.create('photos/inbox', { upload: true })

  const { conversion } = await folders.set('photos', { private: true, dryRun: true })
  assert.deepEqual(
    conversion.affected.map(({ kind, name, peerId }) => [kind, name, peerId]),
    [
      ['key', 'backup', undefined],
      ['key', 'everything', undefined],
      ['link', 'photos/a.txt', ben.id],
      ['link', cid, ben.id],
      ['upload link', 'photos/inbox', ben.id],
    ],
  )
  await assert.rejects(folders.set('photos', { private: true }), refusal('CONFIRMATION_NEEDED', /the key 'backup'/))
  for (const bad of [
    { private: false },
    { private: 'yes' },
    { dryRun: true, keepMs: 1 },
    { private: true, keepMs: -1 },
  ])
    await assert.rejects(folders.set('photos', { yes: true, ...bad }), refusal('REQUEST_INVALID'))
  await assert.rejects(folders.set('nothing', { private: true }), refusal('FOLDER_UNKNOWN'))
  let claims = 0
  const full = t.mock.method(Headroom.prototype, 'roomOf', () => ({
    claim: async () => (++claims > 2 ? Promise.reject(new FilesError('DISK_FULL', 'full')) : undefined),
  }))
  await assert.rejects(folders.set('photos', { private: true, yes: true }), refusal('DISK_FULL', /unchanged/))
  full.mock.restore()
  const { private: isPrivate, converting } = await anna.folder('photos')
  assert.deepEqual([isPrivate, converting], [undefined, undefined])

  await folders.set('photos', { private: true, yes: true })
  await settle(machines)
  await isConverted(anna)
  assert.equal(`${await ben.cat('photos/a.txt')}`, 'photos')
  const grant = await keys.bySecret(secret)
  const { signal } = new AbortController()
  await assert.rejects(anna.peer.served.open(grant, 'photos', 'read', { signal }), refusal('ROLE_REFUSED'))
  const later = await machines.invite(anna, 'later')
  assert.deepEqual(
    (await Array.fromAsync(later.peer.folders.list())).map(({ name }) => name),
    ['other'],
  )
})

test('a write that is under way during the conversion is refused, and can be repeated', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const { folders } = anna.peer
  await folders.create('photos')
  async function* content() {
    yield Buffer.from('sand')
    await folders.set('photos', { private: true })
  }
  await assert.rejects(folders.put('photos', 'a.txt', content()), refusal('FOLDER_PAUSED', /during this write/))
  await folders.put('photos', 'a.txt', new Blob(['sand']).stream())
  assert.equal(`${await anna.cat('photos/a.txt')}`, 'sand')
})

test('an S3 write that is under way during the conversion is not acknowledged', async () => {
  await using machines = new Cluster()
  const anna = machines.create('anna')
  const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  anna.peer = await openPeer({ home: new Home(anna.at('home')), online: true, doing: 'start', flags })
  const { folders, served } = anna.peer
  const grant = { id: '', name: 'backup', secret: '', isReadOnly: false }
  await served.run({}, (signal) => served.create(grant, 'photos', { signal }))
  const write = (meanwhile) =>
    served.run({}, async (signal) => {
      const bucket = await served.buckets.open(grant, 'photos', 'write', { signal })
      await using content = await served.ingest(bucket.folder, new Blob(['sand']).stream(), { signal })
      await meanwhile?.()
      await bucket.write({ key: 'a.txt', object: { content, mtimeMs: 0, extension: new Uint8Array() } })
    })
  await assert.rejects(
    write(() => folders.set('photos', { private: true })),
    refusal('FOLDER_PAUSED', /being made private/),
  )
  await folders.put('photos', 'a.txt', new Blob(['sand']).stream())
  await anna.peer.gc()
  assert.equal(`${await anna.cat('photos/a.txt')}`, 'sand')
})

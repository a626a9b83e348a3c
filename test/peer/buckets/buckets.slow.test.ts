// Linearizable objects on three real peers: visibility, order, conditions, and what survives the loss of a machine.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { Committer } from '../../../src/folders/commits/committer.ts'
import { leaksIn } from '../../folders/private/readers.ts'
import { bytesOf, Cluster, clusterOf, eventually, MiB, settle } from '../../twins/cluster.ts'
import { client, grant } from './buckets.ts'

describe('a bucket on three members', () => {
  let [cluster, a, b, c] = []
  before(async () => {
    cluster = await clusterOf([{}, {}, {}])
    await cluster[0].peer.folders.create('bucket')
    ;[a, b, c] = cluster.map((machine) => client(machine, 'bucket'))
  })
  after(() => cluster[Symbol.asyncDispose]())

  test('counts the copies of a write as soon as it is acknowledged', async () => {
    await cluster[0].peer.folders.create('counted')
    for (const size of [10, 2 * MiB, 20, 30]) {
      await client(cluster[0], 'counted').put(`key ${size}`, bytesOf(size, size))
      const { replication } = await cluster[0].folder('counted')
      assert.ok(replication.copies >= 2, JSON.stringify(replication))
    }
  })

  test('shows each write through every member at once, and the later of two wins', async () => {
    const all = [a, b, c]
    for (let round = 0; round < 6; round++) {
      await all[round % 3].put('key', `value ${round}`)
      assert.equal(await all[(round + 1) % 3].text('key'), `value ${round}`)
      assert.deepEqual(await all[(round + 2) % 3].keys(), ['key'])
    }
    await b.delete('key')
    assert.deepEqual([await c.text('key'), await a.keys()], [undefined, []])
    const [marker, last, ...earlier] = (await c.versions()).items
    assert.deepEqual([marker.isDeleteMarker, marker.isLatest, earlier.length], [true, true, 5])
    assert.equal(await a.text('key', last.versionId), 'value 5')
    const rest = await a.versions({ ...(await a.versions({ limit: 2 })).next })
    assert.deepEqual(rest.items, earlier)
  })

  test('releases what it staged once groups have it', async () => {
    for (const member of [a, b, c])
      await eventually('nothing is staged', async () => (await member.staged()).length === 0)
  })

  test('loses no increment of a counter that all members change conditionally, beside other writes', async () => {
    const increment = async (member) => {
      for (let attempt = 0; attempt < 100; attempt++) {
        const seen = await member.get('counter')
        const check = (current) => assert.equal(current?.versionId, seen?.versionId)
        const failure = await member.put('counter', String(Number(seen?.bytes ?? 0) + 1), check).then(
          () => {},
          (error) => error,
        )
        if (!failure) return
        assert.equal(failure.code, 'ERR_ASSERTION', failure.stack)
      }
      assert.fail('it never won')
    }
    const work = async (member, at) => {
      for (let round = 0; round < 3; round++)
        await Promise.all([increment(member), member.put(`own/${at}/${round}`, 'x')])
    }
    await Promise.all([a, b, c, a].map(work))
    assert.equal(await b.text('counter'), '12')
    assert.equal((await c.keys({ prefix: 'own/' })).length, 12)
    assert.deepEqual((await cluster[2].folder('bucket')).conflicts, [])
  })

  test('stores odd keys faithfully, and shows objects and files on both sides', async () => {
    const keys = ['../x', '/a', 'a', 'a//b', 'a/b', 'd/', `long/${'é'.repeat(400)}`, 'nul\0']
    await Promise.all(keys.map((key) => a.put(key, key)))
    for (const key of keys) assert.equal(await b.text(key), key)
    assert.deepEqual(
      (await c.keys()).filter((key) => !/^(own|counter)/.test(key)),
      keys,
    )
    const [, , laptop] = cluster
    await laptop.peer.folders.open('bucket', laptop.at('disk/bucket'))
    await settle(cluster)
    assert.deepEqual(
      ['a/b', '=s3=../x'].map((path) => String(laptop.read(`disk/bucket/${path}`))),
      ['a/b', '../x'],
    )
    assert.deepEqual(readdirSync(laptop.at('disk')), ['bucket'])
    laptop.write('disk/bucket/from disk.txt', 'typed')
    await eventually('the file is an object', async () => (await a.text('from disk.txt')) === 'typed')
    assert.deepEqual([...(await a.head('a/b')).extension], [1], 'the scan has not rewritten it')
  })

  test('keeps the loser of a conflict out of the bucket, also after the winner is deleted', async () => {
    const [, , laptop] = cluster
    await laptop.peer.folders.pause('bucket')
    laptop.write('disk/bucket/both', 'from the disk')
    await a.put('both', 'from S3')
    await laptop.peer.folders.resume('bucket')
    await settle(cluster)
    assert.match(JSON.stringify((await cluster[0].folder('bucket')).conflicts), /both/)
    assert.deepEqual(await a.keys({ prefix: 'both' }), ['both'])
    await a.delete('both')
    assert.deepEqual(await b.keys({ prefix: 'both' }), [])
    const files = await Array.fromAsync(cluster[1].peer.folders.files('bucket'), ({ name }) => name)
    assert.equal(files.filter((name) => name.startsWith('both (conflict')).length, 1)
  })

  test('has an acknowledged write after its member is lost, and refuses everything without a majority', async () => {
    const large = bytesOf(3 * MiB, 1)
    await Promise.all([a.put('large', large), a.put('small', 'last words')])
    await cluster[0].stop()
    await Promise.all(cluster.slice(1).map(({ peer }) => peer.gc()))
    assert.ok((await b.get('large')).bytes.equals(large))
    assert.equal(await c.text('small'), 'last words')
    await b.put('small', 'with two members')
    assert.equal(await c.text('small'), 'with two members')
    await cluster[2].stop()
    await assert.rejects(b.put('small', 'alone'), { code: 'QUORUM_UNAVAILABLE' })
    await assert.rejects(b.text('small'), { code: 'QUORUM_UNAVAILABLE' })
    await assert.rejects(cluster[1].peer.served.create(grant, 'alone', {}), { code: 'QUORUM_UNAVAILABLE' })
    assert.ok(!(await cluster[1].peer.served.names(grant, {})).includes('alone'))
    await cluster[0].start()
    await eventually('a majority is back', async () => (await a.text('small').catch(() => {})) === 'with two members')
  })
})

test('a full cluster refuses an object and stores nothing of it, and still deletes', async () => {
  await using cluster = await clusterOf([{ capacity: 4 * MiB }])
  await cluster[0].peer.folders.create('bucket')
  const bucket = client(cluster[0], 'bucket')
  await bucket.put('fits', bytesOf(MiB, 1))
  await assert.rejects(bucket.put('too large', bytesOf(4 * MiB, 2)), { code: 'NO_ROOM' })
  assert.deepEqual(await bucket.keys(), ['fits'])
  await bucket.delete('fits')
  assert.deepEqual(await bucket.keys(), [])
})

test('a private bucket counts storage machines, and reveals nothing to the machines that stage its writes', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna', { copies: 4 })
  const ben = await machines.invite(anna, 'ben', { role: 'member' }, { copies: 4 })
  const store = await machines.invite(anna, 'store', { role: 'storage' }, { copies: 4 })
  const other = await machines.invite(anna, 'other', { role: 'storage' }, { copies: 4 })
  await anna.peer.folders.create('diary', { private: true })
  await assert.rejects(client(anna, 'diary').keys(), { code: 'ROLE_REFUSED' })
  const key = await anna.peer.keys.bySecret((await anna.peer.keys.create('s3', { folders: ['diary'] })).secret)
  const content = 'confidential'.repeat(40_000)
  await client(anna, 'diary', key).put('name-secret', content)
  const { replication } = await anna.folder('diary')
  assert.ok(replication.copies >= 3, JSON.stringify(replication))
  // Three of four is a majority, so one storage machine has it already.
  const stores = await Promise.all([store, other].map(async ({ peer }) => (await peer.status()).store))
  assert.ok(
    stores.some(({ fileBytes }) => fileBytes >= content.length),
    JSON.stringify(stores),
  )
  for (const machine of [ben, store])
    assert.deepEqual(leaksIn(machine.at('home'), ['-secret', 'confidential', key.secret]), [])
  await anna.peer.folders.grant('diary', 'ben')
  await eventually('the key works there', () => ben.peer.keys.byId(key.id))
  await settle([anna, ben])
  assert.deepEqual(await client(ben, 'diary', key).keys(), ['name-secret'])
  await client(ben, 'diary', key).put('name-secret', 'from ben')
  assert.equal(await client(anna, 'diary', key).text('name-secret'), 'from ben')
  await anna.peer.folders.revoke('diary', 'ben')
  assert.equal(await anna.peer.keys.byId(key.id), undefined)
})

test('a write that waits for storage machines returns when another member has settled it', async (t) => {
  await using machines = new Cluster()
  const anna = await machines.start('anna', { copies: 4 })
  const ben = await machines.invite(anna, 'ben', { role: 'member' }, { copies: 4 })
  for (const name of ['store', 'other']) await machines.invite(anna, name, { role: 'storage' }, { copies: 4 })
  await anna.peer.folders.create('diary', { private: true })
  await anna.peer.folders.grant('diary', 'ben')
  const key = await anna.peer.keys.bySecret((await anna.peer.keys.create('s3', { folders: ['diary'] })).secret)
  const commits = t.mock.method(Committer.prototype, 'commit')
  await client(anna, 'diary', key).put('first', 'from anna')
  await settle(machines)
  const annas = commits.mock.calls[0].this
  const original = Committer.prototype.settle
  t.mock.method(Committer.prototype, 'settle', async function (signal) {
    if (this !== annas) await eventually('anna has settled it', async () => !(await original.call(annas, signal)))
    return await original.call(this, signal)
  })
  await client(ben, 'diary', key).put('second', 'from ben')
  assert.equal(await client(anna, 'diary', key).text('second'), 'from ben')
})

// Recovery kits with real peers: one household through a theft, a confirmation and a fire.
import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { pageOf } from '../../../src/cli/commands/kits.ts'
import { parseKitKey } from '../../../src/folders/private/kit-key.ts'
import { Cluster, clusterOf, eventually, MiB, proven } from '../../twins/cluster.ts'
import { leaksIn, open, refusal } from './readers.ts'

const kitsOn = async ({ peer }) =>
  Object.fromEntries(await Array.fromAsync(peer.kits.list(), (one) => [one.id, one.state]))
const kitProblems = async ({ peer }) => (await peer.status()).problems.filter(({ kind }) => kind === 'kit')
const portOf = async ({ peer }) => /tcp\/(\d+)/.exec((await peer.status()).addresses[0])[1]

describe('a kit', () => {
  const machines = new Cluster()
  const alerts = []
  const server = createServer(async (request, response) => {
    alerts.push(JSON.parse(await text(request)))
    response.end()
  })
  let [laptop, nas, friend, stale, fresh, kit, thief] = []

  before(async () => {
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
    laptop = await machines.start('laptop', { copies: 4 })
    friend = await machines.invite(laptop, 'friend', { role: 'storage' })
    stale = await machines.invite(laptop, 'stale', { role: 'storage' })
    const url = `http://127.0.0.1:${server.address().port}/`
    nas = await machines.invite(laptop, 'nas', { role: 'admin' }, { copies: 4, 'alerts.url': url })
    fresh = await machines.start('fresh')
    laptop.write('diary/note.txt', 'the first note')
    await laptop.peer.folders.share(laptop.at('diary'), { private: true })
    await laptop.peer.folders.grant('diary', nas.id)
    await open(nas, 'diary', { 'note.txt': 'the first note' })
    kit = await laptop.peer.kits.create()
  })
  after(async () => {
    server.close()
    await machines[Symbol.asyncDispose]()
  })

  test('raises an alert on other machines, and no machine keeps its secret', async () => {
    assert.deepEqual([kit.state, kit.folders, kit.unreached], ['active', ['diary'], []])
    await eventually('the alert arrives', () => alerts.some(({ kind }) => kind === 'kit'))
    assert.match(alerts.find(({ kind }) => kind === 'kit').title, new RegExp(`${kit.id} was made on laptop`))
    assert.match((await nas.peer.status()).notices[0], /was made on laptop.*no action is needed if/)
    assert.equal((await laptop.peer.status()).notices, undefined)
    assert.deepEqual(await kitProblems(nas), [])
    assert.deepEqual(parseKitKey(pageOf(kit)), parseKitKey(kit.key))
    const secrets = [Buffer.from(parseKitKey(kit.key).secret), kit.key.slice(0, 40)]
    for (const machine of [laptop, nas, friend]) assert.deepEqual(leaksIn(machine.at('home'), secrets), [])
  })

  test('opens later folders of its maker, and none of another machine', async () => {
    laptop.write('later/a.txt', 'later')
    await laptop.peer.folders.share(laptop.at('later'), { private: true })
    await laptop.peer.folders.create('empty', { private: true })
    await laptop.peer.folders.create('removed', { private: true })
    await laptop.peer.folders.remove('removed', { yes: true })
    nas.write('own/b.txt', 'only for the NAS')
    await nas.peer.folders.share(nas.at('own'), { private: true })
    await Promise.all([proven(laptop, 'later', 4, 1), proven(laptop, 'diary', 4, 1), proven(nas, 'own', 4, 1)])
    const { folders, others } = await fresh.peer.kits.check(kit.key)
    assert.deepEqual([folders.map(({ name }) => name), others], [['diary', 'later', 'empty'], 1])
    assert.ok(folders[0].holders.includes(friend.id))
    assert.deepEqual(await Array.fromAsync(fresh.peer.folders.list()), [])
    await nas.peer.folders.create('plain')
    assert.deepEqual((await nas.peer.kits.check(kit.key.replace('.', ' '))).uncovered, [
      { name: 'plain', private: false },
      { name: 'own', private: true },
    ])
  })

  test('gets no new keys once its maker is excluded, and a restore then fails', async () => {
    thief = await laptop.peer.kits.create()
    await laptop.stop()
    const { folders, kits } = await nas.peer.rotate({ exclude: [laptop.id] })
    assert.deepEqual(kits, [kit.id, thief.id])
    const { recoveryKeys, readers } = folders.find(({ name }) => name === 'diary')
    assert.deepEqual([recoveryKeys, readers], [[laptop.id], [nas.id]])
    assert.match((await kitProblems(nas))[0].mend, new RegExp(`potluck kit confirm ${kit.id}`))
    nas.write('diary/note.txt', 'the second note')
    await nas.peer.folders.set('diary', { keepMs: 90 * 86_400_000, historyMax: 50 * MiB, reads: 'available' })
    await proven(nas, 'diary', 3, 1)
    await assert.rejects(
      fresh.peer.kits.check(kit.key),
      refusal('RECOVERY_INCOMPLETE', /diary: .*not open.*no answer at .*confirm/),
    )
    const restoring = fresh.peer.kits.restore(thief.key, fresh.at('stolen'))
    await assert.rejects(restoring, refusal('RECOVERY_INCOMPLETE', /diary: .*does not open.*no answer at/))
    assert.deepEqual(fresh.readAll('stolen'), { 'diary/note.txt': 'the first note', 'later/a.txt': 'later' })
  })

  test('is refused when revoked or foreign, before anything is written', async () => {
    assert.equal((await nas.peer.kits.confirm(kit.id.toUpperCase())).changed, true)
    await nas.peer.kits.revoke(thief.id)
    assert.deepEqual(await kitsOn(nas), { [kit.id]: 'active', [thief.id]: 'revoked' })
    assert.deepEqual(await kitProblems(nas), [])
    const { notices } = await nas.peer.status()
    assert.deepEqual(
      notices.map((text) => /was (\w+)/.exec(text)[1]),
      ['confirmed', 'revoked'],
    )
    assert.doesNotMatch(notices.join(), new RegExp(`stolen|revoke ${thief.id}`))
    await assert.rejects(nas.peer.kits.confirm(thief.id), refusal('ROLE_REFUSED', /revoked/))
    const [path, from] = [fresh.at('nothing'), `localhost:${await portOf(friend)}`]
    await assert.rejects(fresh.peer.kits.restore(thief.key, path), refusal('RECOVERY_REFUSED', /revoked/))
    const [foreign] = (await fresh.peer.kits.create()).key.split('.')
    await assert.rejects(
      fresh.peer.kits.restore(foreign, path, { from }),
      refusal('RECOVERY_REFUSED', /another cluster/),
    )
    await assert.rejects(fresh.peer.kits.restore(foreign, path), refusal('REQUEST_INVALID', /option 'from'/))
    assert.equal(existsSync(path), false)
  })

  test('restores files, versions and settings after a fire, although it is told of an old holder first', async () => {
    await stale.stop()
    await nas.peer.rotate({ exclude: [stale.id] })
    nas.write('diary/last.txt', 'the last note')
    await proven(nas, 'diary', 2, 2)
    await nas.stop()
    await stale.start()
    const home = await machines.start('new home')
    const from = `127.0.0.1:${await portOf(stale)}`
    home.write('back/later', 'a file in the way')
    const blocked = home.peer.kits.restore(kit.key, home.at('back'), { from })
    await assert.rejects(blocked, refusal('RECOVERY_INCOMPLETE', /later: .*Restored: 2 files/))
    home.writeAll('back', { later: null })
    const { folders } = await home.peer.kits.restore(kit.key, home.at('back'), { from })
    assert.deepEqual(folders.map(({ name }) => name).sort(), ['diary', 'empty', 'later', 'own'])
    assert.deepEqual(readdirSync(home.at('back')).sort(), ['diary', 'empty', 'later', 'own'])
    assert.deepEqual(home.readAll('back/diary'), { 'note.txt': 'the second note', 'last.txt': 'the last note' })
    const versions = await Array.fromAsync(home.peer.folders.versions('diary', 'note.txt'))
    assert.equal(String(await home.cat(versions.at(-1).cid)), 'the first note')
    const { keepMs, historyMax, reads } = await home.folder('diary')
    assert.deepEqual([keepMs, historyMax, reads], [90 * 86_400_000, 50 * MiB, 'available'])
  })
})

test('without roles, a kit also waits for a confirmation once its maker is excluded', async () => {
  await using machines = await clusterOf([{}, {}])
  const [maker, other] = machines
  const { id, key } = await maker.peer.kits.create()
  await maker.peer.folders.create('diary', { private: true })
  await maker.peer.folders.grant('diary', other.id)
  await maker.stop()
  assert.deepEqual((await other.peer.rotate({ exclude: [maker.id] })).kits, [id])
  await other.peer.folders.put('diary', 'new.txt', Readable.from([Buffer.from('new')]))
  await other.peer.wait({ folder: 'diary' })
  const fresh = await machines.start('fresh')
  await assert.rejects(fresh.peer.kits.check(key), refusal('RECOVERY_INCOMPLETE'))
  await other.peer.kits.confirm(id)
  assert.equal((await fresh.peer.kits.check(key)).state, 'active')
})

test('the drill fails for a kit that opens none of the private folders', async () => {
  await using machines = await clusterOf([{}, {}])
  const [maker, other] = machines
  const { key } = await maker.peer.kits.create()
  assert.deepEqual((await maker.peer.kits.check(key)).folders, [])
  other.write('diary/note.txt', 'a note')
  await other.peer.folders.share(other.at('diary'), { private: true })
  await proven(other, 'diary', 2, 1)
  await assert.rejects(maker.peer.kits.check(key), refusal('RECOVERY_INCOMPLETE', /opens none/))
})

test('a kit reaches a holder that listens nowhere through the rendezvous, unless that is set to off', async () => {
  await using dht = await (await import('../../twins/rendezvous-nodes.ts')).startNodes()
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const friend = await machines.invite(anna, 'friend', { role: 'storage' }, { listen: [], rendezvous: dht.setting })
  anna.write('diary/note.txt', 'a note')
  await anna.peer.folders.share(anna.at('diary'), { private: true })
  await proven(anna, 'diary', 2, 1)
  const { key, localOnly } = await anna.peer.kits.create()
  assert.equal(localOnly, false)
  await anna.stop()
  const fresh = await machines.start('fresh')
  const { holders } = await fresh.peer.kits.restore(key, fresh.at('back'))
  assert.deepEqual([holders[0].peerId, fresh.readAll('back')], [friend.id, { 'diary/note.txt': 'a note' }])
  await fresh.peer.config('rendezvous', 'off')
  await assert.rejects(fresh.peer.kits.check(key), refusal('DIAL_FAILED', /rendezvous, which is off here/))
})

test('a laptop that has slept since before the first private folder does not hold up a kit', async () => {
  await using cluster = await clusterOf([{ presence: 'always' }, { presence: 'sometimes' }])
  const [desk, laptop] = cluster
  await laptop.stop()
  await cluster.invite(desk, 'friend', { role: 'storage' })
  await desk.peer.folders.create('diary', { private: true })
  const { id } = await desk.peer.kits.create()
  assert.deepEqual(await kitsOn(desk), { [id]: 'active' })
})

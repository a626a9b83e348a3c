// A machine that joins a cluster with private folders: invites that grant them, and folders that duplicate a hidden name.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { decodeInvite, encodeRoleInvite } from '../../../src/network/p2p/secrets/invite.ts'
import { Cluster, eventually } from '../../twins/cluster.ts'
import { has, refusal } from './readers.ts'

const listOf = ({ peer }) => Array.fromAsync(peer.folders.list())
const namesOn = async (machine) => (await listOf(machine)).map(({ name }) => name).sort()
const setUp = (machine, invite?) => machine.peer.setup({ service: false, invite, share: [machine.at('photos')] })

async function firstLaptop(cluster) {
  const first = await cluster.start('first')
  first.write('photos/a', 'a photo')
  await first.peer.folders.share(first.at('photos'), { private: true })
  await first.peer.folders.create('diary', { private: true })
  return first
}

test('one invite and one setup give one machine the chosen folders, once', async () => {
  await using cluster = new Cluster()
  const [first, second, third] = [
    await firstLaptop(cluster),
    await cluster.start('second'),
    await cluster.start('third'),
  ]
  const { line, grants, expires } = await first.peer.invite({ folders: ['photos'] })
  assert.deepEqual(grants, ['photos'])
  assert.equal(Math.round((Date.parse(expires) - Date.now()) / 86_400_000), 2)
  const fields = Object.entries(decodeInvite(line)).flatMap(([name, value]) => (value ? name : []))
  assert.deepEqual(fields.sort(), ['addresses', 'grants', 'role', 'token'])
  const everything = (await listOf(first)).map(({ id }) => id.slice(-6))
  await setUp(second, encodeRoleInvite({ ...decodeInvite(line), grants: everything }))
  await has(second, 'photos/a', 'a photo')
  second.write('photos/b', 'another')
  await has(first, 'photos/b', 'another')
  assert.deepEqual(await namesOn(second), ['photos'])
  assert.deepEqual(await setUp(second, line), { home: second.at('home'), second: false, changed: [] })
  await assert.rejects(third.peer.join(line), refusal('INVITE_REFUSED', /has been used/))
  await first.peer.folders.revoke('photos', 'second')
  await second.peer.join(line)
  const [{ readers }] = await Array.fromAsync(first.peer.folders.status('photos'))
  assert.equal(readers.length, 1, 'a retry restores no grant')
})

test('an invite grants only what its issuer writes, and nothing to storage machines or hubs', async () => {
  await using cluster = new Cluster()
  const first = await firstLaptop(cluster)
  await first.peer.folders.create('music')
  const wrong = [{ hub: true }, { role: 'storage' }, { friend: 'cabin' }, { once: false }]
  for (const terms of [...wrong, ...['photos', [''], ['music'], 7].map((folders) => ({ folders }))])
    await assert.rejects(first.peer.invite({ folders: 'all', ...terms }), refusal('REQUEST_INVALID'))
  await assert.rejects(first.peer.invite({ folders: ['typo'] }), refusal('FOLDER_UNKNOWN'))
  assert.deepEqual((await first.peer.invite({ folders: null })).grants ?? [], [])
  const second = await cluster.invite(first, 'second', { folders: 'all' })
  const friend = await cluster.invite(first, 'friend', { role: 'storage' })
  const { line } = await second.peer.invite({ folders: 'all', role: 'member' })
  await assert.rejects(friend.peer.setup({ service: false, invite: line }), refusal('INVITE_REFUSED', /storage/))
  await first.peer.folders.grant('diary', 'second', { readOnly: true })
  await assert.rejects(second.peer.invite({ folders: ['diary'] }), refusal('ROLE_REFUSED'))
  assert.deepEqual((await second.peer.invite({ folders: 'all' })).grants, ['photos'])
  await second.peer.folders.create('later', { private: true })
  const third = await cluster.start('third')
  await third.peer.join(line)
  assert.deepEqual(await namesOn(third), ['music', 'photos'])
})

test('a hidden folder is not duplicated unasked, and a member gets it with a further invite', async () => {
  await using cluster = new Cluster()
  const [first, second] = [await firstLaptop(cluster), await cluster.start('second')]
  const { folders } = second.peer
  const needsGrant = refusal('CONFIRMATION_NEEDED', /folders\.grant\("photos", MACHINE\)' on first/)
  await assert.rejects(setUp(second, (await first.peer.invite()).line), needsGrant)
  mkdirSync(second.at('photos'))
  for (const options of [{}, { private: true }])
    await assert.rejects(folders.share(second.at('photos'), options), needsGrant)
  assert.deepEqual(await namesOn(second), [])
  await first.peer.folders.create('letters')
  await first.peer.folders.set('letters', { private: true })
  const third = await cluster.invite(first, 'third', { role: 'admin' })
  for (const name of ['videos', 'letters']) third.write(`${name}/a`, 'text')
  const share = (name) => third.peer.setup({ service: false, share: [third.at(name)] })
  assert.match((await share('videos')).changed[0].why, /may have the same name/)
  await assert.rejects(share('letters'), refusal('CONFIRMATION_NEEDED'))
  assert.deepEqual(await third.peer.folders.create('backups'), { name: 'backups' })
  assert.match((await folders.create('music')).note, /may have the same name/)
  await first.peer.folders.remove('diary', { yes: true })
  assert.deepEqual(await folders.create('diary'), { name: 'diary' })
  await setUp(second, (await first.peer.invite({ folders: 'all' })).line)
  await has(second, 'photos/a', 'a photo')
  assert.deepEqual(await Array.fromAsync(folders.hidden()), [])
})

test('the advice about a plain duplicate without an off-site copy names it by its ID', async () => {
  await using cluster = new Cluster()
  const first = await firstLaptop(cluster)
  await cluster.invite(first, 'cabin', { role: 'storage', zone: 'cabin' })
  const second = await cluster.invite(first, 'second', { role: 'admin' })
  second.write('photos/b', 'stray')
  await second.peer.folders.share(second.at('photos'), { yes: true })
  const advised = async () => /folder rm (plain-[\w-]+)/.exec(JSON.stringify((await first.peer.status()).findings))?.[1]
  await eventually('it is named', advised)
  await first.peer.folders.remove(await advised(), { yes: true })
  await eventually('the finding ends', async () => !(await advised()))
  assert.equal((await first.folder('photos')).private, true)
})

for (const isPrivate of [false, true])
  test(`a ${isPrivate ? 'private' : 'plain'} duplicate is named by its ID, and the advice repairs it`, async () => {
    await using cluster = new Cluster()
    const first = await firstLaptop(cluster)
    const second = await cluster.invite(first, 'second', { role: 'admin' })
    const { folders } = first.peer
    second.write('photos/b', 'stray')
    await second.peer.folders.share(second.at('photos'), { yes: true, private: isPrivate })
    await second.peer.wait({ folder: 'photos' })
    if (isPrivate) await second.peer.folders.grant('photos', 'first')
    await folders.create('music')
    const both = (await listOf(first)).filter(({ name }) => name === 'photos')
    const [real, stray] = [both.find(({ path }) => path).id, both.find(({ path }) => !path).id]
    for (const call of [
      () => folders.remove('photos', { yes: true }),
      () => folders.merge('photos', 'music'),
      () => folders.merge('music', './photos/'),
      () => folders.purge('photos', 'a'),
      () => folders.restore('photos', Date.now()),
      () => folders.restore('photos', Date.now(), { output: first.at('copy') }),
      () => folders.restore('photos', Date.now(), { output: first.at('copy'), locked: true }),
    ])
      await assert.rejects(call, refusal('FOLDER_EXISTS', new RegExp(`${real} \\(at .*${stray} \\(no dir`)))
    await assert.rejects(folders.open(stray, first.at('other')), refusal('FOLDER_EXISTS', /folders\.close/))
    await folders.purge(stray, 'b')
    await folders.restore(real, Date.now())
    assert.deepEqual(await Array.fromAsync(folders.files('photos'), ({ name }) => name), ['a'])
    await folders.grant('photos', 'second')
    const advice = refusal('FOLDER_EXISTS', new RegExp(`folders.${isPrivate ? 'close' : 'remove'}\\("${stray}"`))
    await assert.rejects(second.peer.folders.open('photos', second.at('photos')), advice)
    if (!isPrivate) await assert.rejects(setUp(second), advice)
    await folders.remove(stray, { yes: true })
    await eventually('it is closed', async () => (await listOf(second)).every(({ path }) => !path))
    await second.peer.folders.open('photos', second.at('photos'))
    await Promise.all([has(first, 'photos/b', 'stray'), has(second, 'photos/a', 'a photo')])
    if (isPrivate) return
    await folders.remove('photos', { yes: true })
    await assert.rejects(first.peer.pinRestore('photos'), refusal('FOLDER_EXISTS'))
    for (const id of [real, stray]) await first.peer.pinRestore(id)
    await folders.merge(stray, 'music')
    assert.deepEqual(await Array.fromAsync(folders.files('music'), ({ name }) => name), ['b'])
  })

test('a name and its links stay with a plain folder when a private one of that name is opened', async (t) => {
  await using cluster = new Cluster()
  const first = await firstLaptop(cluster)
  const { peer } = await cluster.invite(first, 'second', { role: 'admin' })
  t.mock.method(peer.opening, 'base', async () => ({ url: 'http://127.0.0.1', opens: 'machine' }))
  const link = async (ref) => peer.links.find(/[a-z2-7]{26}/.exec((await peer.links.create(ref)).url)[0])
  for (const name of ['photos', 'letters']) {
    await peer.folders.create(name)
    await peer.folders.makeDirectory(name, 'plain')
  }
  const [stray, converted] = [await link('photos'), await link('letters')]
  await first.peer.folders.grant('photos', 'second')
  const both = (await listOf({ peer })).filter(({ name }) => name === 'photos')
  await peer.folders.makeDirectory(both.find((one) => one.private).id, 'private')
  assert.deepEqual(await Array.fromAsync(peer.folders.files('photos'), ({ name }) => name), ['plain'])
  await peer.folders.remove(both.find((one) => !one.private).id, { yes: true })
  await peer.links.step(t.signal)
  await assert.rejects(peer.links.shownBy(stray, {}), refusal('REF_NOT_FOUND'))
  await peer.folders.set('letters', { private: true, yes: true })
  for (const own of [converted, await link('photos')]) {
    await peer.folders.makeDirectory(own.ref, 'later')
    assert.ok(!own.shown.equals(await peer.links.shownBy(own, {})))
  }
})

// `setup` and a friend's invite with real peers and without a service manager, and machines that their cluster no longer knows.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Cluster, clusterOf, eventually, memberAt, offline } from '../../twins/cluster.ts'
import { reservedPort } from '../../twins/ports.ts'
import { Shell } from '../../twins/shell.ts'

const setUp = ({ peer }, answers) => peer.setup({ service: false, ...answers })

test('setup receives into an empty directory, merges nothing and never leaves a cluster', async () => {
  await using cluster = new Cluster()
  const [desk, laptop, other] = [
    await cluster.start('desk'),
    await cluster.start('laptop'),
    await cluster.start('other'),
  ]
  for (const path of ['photos/a', 'docs/a']) desk.write(path, 'from desk')
  laptop.write('docs/b', 'from laptop')
  await setUp(desk, { share: [desk.at('photos'), desk.at('docs')] })
  const answers = { invite: (await desk.peer.invite()).line, presence: 'sometimes', share: [laptop.at('photos')] }
  assert.deepEqual(
    (await setUp(laptop, answers)).changed.map(({ what }) => what),
    ['presence', 'open'],
  )
  await eventually('the file arrives', () => laptop.read('photos/a') !== undefined)
  await assert.rejects(setUp(laptop, { share: [laptop.at('docs')] }), /has a folder docs already/)
  await assert.rejects(setUp(laptop, { name: 'new', invite: (await other.peer.invite()).line }), { code: 'IN_CLUSTER' })
  await desk.peer.rotate()
  const secret = laptop.read('home/cluster.key')
  assert.deepEqual(await setUp(laptop, answers), { home: laptop.at('home'), second: false, changed: [] })
  assert.deepEqual([laptop.read('home/cluster.key'), laptop.peer.settings.name], [secret, 'laptop'])
})

test('without a terminal nothing is asked, and only flags make folders private', async () => {
  await using shell = await Shell.open()
  for (const name of ['desk', 'friend']) await shell.machine(name, { 'photos/a': name, 'films/a': name })
  const said = async (machine, line, wanted = 0) => {
    const { code, stdout, stderr } = await shell.type(machine, `potluck ${line}`)
    assert.equal(code, wanted, stderr)
    return stdout + stderr
  }
  for (const flags of [
    '--share typo',
    "--share ''",
    '--disk photos/a',
    '--presence often',
    '--alerts nowhere',
    '--invite hello',
  ])
    await said('desk', `--home unmade setup --no-service ${flags}`, 2)
  assert.ok(!existsSync(`${shell.home('desk')}/unmade`))
  for (const name of ['desk', 'friend']) await said(name, 'setup --no-service --share photos')
  await shell.leaveRunning('desk', 'potluck start', /is ready/)
  await said('desk', 'key create restic')
  for (const flags of ['--convert', '--friend cabin --role admin', '--friend cabin --convert --rendezvous nowhere'])
    await said('desk', `invite ${flags}`, 2)
  assert.match(
    await said('desk', 'invite --friend cabin'),
    /^potluck2-.*"restic" stops working.*IP address.*photos stays unencrypted/s,
  )
  assert.match(await said('desk', '--json config rendezvous'), /"off"/)
  const [roleInvite] = (await said('desk', 'invite --friend cabin --convert')).split('\n')
  const own = () =>
    ['cluster.key', 'config.json'].map((name) => readFileSync(`${shell.home('friend')}/.potluck/${name}`))
  const before = own()
  assert.match(await said('friend', `setup --no-service --name cabin --invite ${roleInvite}`), /second home/)
  assert.deepEqual(own(), before)
  await shell.leaveRunning('friend', 'potluck --home .potluck-friend start', /is ready/)
  await said('desk', 'setup --no-service --share films')
  await eventually('a kit is asked for', async () => /NOT SAFE.*films.*kit create/s.test(await said('desk', 'status')))
})

for (const isInviterLate of [false, true])
  test(`a forgotten machine needs one join${isInviterLate ? ', also if the inviter starts after it' : ''}`, async () => {
    await using cluster = await clusterOf([{ listen: [`/ip4/127.0.0.1/tcp/${await reservedPort()}`] }, {}])
    const [desk, laptop] = cluster
    const former = laptop.id
    await laptop.stop()
    await eventually('it is missed', async () => (await memberAt(desk, former)).liveness !== 'alive')
    await desk.peer.forget(former)
    {
      await using home = await offline(laptop)
      await home.join((await desk.peer.invite()).line)
    }
    if (isInviterLate) await desk.stop()
    await laptop.start()
    if (isInviterLate) await desk.start()
    await eventually('it is a member again', async () => (await desk.peer.status()).membersAlive === 2)
    assert.notEqual((await laptop.peer.status()).peerId, former)
  })

test('a machine that is not admitted asks no member for its status', async () => {
  await using cluster = new Cluster()
  const laptop = await cluster.invite(await cluster.start('desk'), 'laptop', { role: 'member' })
  await laptop.stop()
  rmSync(laptop.at('home/identity.key'))
  await laptop.start()
  const { safety, waiting } = await laptop.peer.status()
  assert.match(safety.message, /not admitted/)
  assert.deepEqual(waiting.unreached, [])
})

test('a second home is neither made in a shared folder nor shared later', async () => {
  await using cluster = new Cluster()
  const [desk, friend] = [await cluster.start('desk'), await cluster.start('friend')]
  for (const path of ['letter', '.potluck-friend/cluster.key']) friend.write(path, 'text')
  await friend.peer.folders.share(friend.at())
  await friend.peer.folders.scan('friend')
  assert.deepEqual(await Array.fromAsync(friend.peer.folders.files('friend'), ({ name }) => name), ['letter'])
  const { line } = await desk.peer.invite({ friend: 'cabin' })
  await assert.rejects(setUp(friend, { invite: line }), /is in the shared folder/)
})

test('a role invite from any machine of the household finds its second home, running or not', async () => {
  await using cluster = await clusterOf([{}])
  await using shell = await Shell.open()
  await shell.machine('friend', {})
  const [desk, friend] = [cluster[0], await cluster.start('friend')]
  const accept = async ({ peer }, answers) =>
    await setUp(friend, { invite: (await peer.invite({ friend: 'cabin' })).line, ...answers })
  await setUp(friend, {})
  const local = {
    listen: ['/ip4/127.0.0.1/tcp/0'],
    api: '127.0.0.1:0',
    gateway: '127.0.0.1:0',
    mdns: false,
    upnp: false,
  }
  for (const name of ['home-friend', 'home-friend2']) friend.write(`${name}/config.json`, JSON.stringify(local))
  const { home } = await accept(desk)
  await shell.leaveRunning('friend', `potluck --home ${home} start`, /is ready/)
  const laptop = await cluster.invite(desk, 'laptop', { role: 'admin' })
  const run = async (line) => (await shell.type('friend', `potluck --home ${home} ${line}`)).stdout
  await eventually('it knows the laptop', async () => (await run('--json members')).includes(laptop.id))
  assert.deepEqual(await accept(laptop, { name: 'shed' }), {
    home,
    second: true,
    changed: [{ what: 'name', value: 'shed' }],
  })
  await run('stop')
  const unknown = await cluster.invite(desk, 'unknown', { role: 'admin' })
  assert.partialDeepStrictEqual(await accept(unknown), { home })
  rmSync(`${home}/config.json`)
  writeFileSync(`${home}/catalog/data.mdb`, 'damaged')
  assert.equal((await accept(await cluster.start('other'))).home, `${home}2`)
})

test("advice to a forgotten friend names neither an admin's invite nor the friend's own home", async () => {
  const listen = [`/ip4/127.0.0.1/tcp/${await reservedPort()}`]
  await using cluster = await clusterOf([{}, { listen }])
  await using shell = await Shell.open()
  await shell.machine('friend', {})
  const [desk, laptop] = cluster
  const run = async (line) => (await shell.type('friend', `potluck ${line}`)).stdout
  const status = () => run('--home .potluck-friend status')
  await run('setup --no-service')
  await run(`setup --no-service --invite ${(await desk.peer.invite({ friend: 'cabin' })).line}`)
  const start = () => shell.leaveRunning('friend', 'potluck --home .potluck-friend start', /is ready/)
  const stop = await start()
  await eventually('all have met', async () => /3 (of 3 )?machines are online/.test(await status()))
  const { peerId } = JSON.parse(await run('--json --home .potluck-friend status'))
  await Promise.all([stop(), laptop.stop()])
  await eventually('it is missed', async () => (await memberAt(desk, peerId)).liveness !== 'alive')
  await desk.peer.forget(peerId)
  await cluster.start('stranger', { listen })
  await start()
  await eventually('it is told', async () => /forgotten.*-friend join INVITE/s.test(await status()))
  assert.doesNotMatch(await status(), /'potluck (invite'|join)/)
})

test('setup brings back a machine that slept while roles began and it was forgotten', async () => {
  await using cluster = await clusterOf([{}, {}])
  const [desk, laptop] = cluster
  laptop.write('photos/a', 'text')
  await setUp(laptop, { presence: 'sometimes', share: [laptop.at('photos')] })
  await laptop.peer.wait()
  await laptop.stop()
  await eventually('it is missed', async () => (await memberAt(desk, laptop.id)).liveness === 'dead')
  assert.deepEqual((await desk.peer.invite({ friend: 'cabin', convert: true })).folders, [
    { name: 'photos', private: true },
  ])
  await desk.peer.kits.create()
  await desk.peer.forget(laptop.id)
  await laptop.start()
  await eventually('it is told', async () => /forgotten/.test((await laptop.peer.status()).safety.message))
  const invite = (await desk.peer.invite()).line
  assert.ok((await setUp(laptop, { invite })).joined)
  await eventually('it asks for access', async () => /folder grant/.test((await laptop.peer.status()).safety.message))
  await desk.stop()
  assert.deepEqual(await setUp(laptop, { invite }), {
    home: laptop.at('home'),
    second: false,
    changed: [],
    unconfirmed: true,
  })
})

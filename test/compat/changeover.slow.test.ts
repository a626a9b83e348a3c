// A cluster that 0.7.0 has made, without roles, changes over while a laptop and the hub are away. They are upgraded and
// return 60 days later.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeSecrets, keysOf } from '../../src/network/p2p/secrets/secrets.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { ok } from './peers.ts'

const commit = 'ef3b1aac'
const skip = (await lacksRelease(commit)) ?? false
const asHub = ['--hub', '--routing', '127.0.0.1:0']
const in60Days = '--import=data:text/javascript,{const%20now=Date.now;Date.now=()=>now()+60*864e5}'

function keyIdOf({ home }) {
  const { current } = decodeSecrets(Buffer.from(readFileSync(join(home, 'cluster.key'), 'utf8').trim(), 'base64url'))
  return keysOf(current).keyId
}

test('a laptop and a hub return 60 days after the changeover, and the old invites admit nobody', { skip }, async () => {
  await using release = await installRelease(commit)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const joined = async (name, line, ...flags) => {
    assert.equal((await old.run(old.path(name), ['join', line])).code, 0)
    return await old.start(name, ...flags)
  }

  let desk = await old.start('desk')
  const { line } = await ok(desk, 'invite')
  const { line: hubLine } = await ok(desk, 'invite', '--hub')
  const laptop = await joined('laptop', line)
  const hub = await joined('hub', hubLine, ...asHub)
  await ok(desk, 'connect', hub.addresses[0])
  await until('the laptop is a member', async () => (await desk.run('members')).lines.length === 2)
  for (const peer of [laptop, hub, desk]) await peer.end('SIGTERM')

  desk = await present.again(desk.home, desk)
  const invited = await desk.run('invite')
  assert.match(invited.stderr, /earlier invites no longer work/)
  await ok(desk, 'name', 'set', 'greeting', 'hello')
  assert.deepEqual((await ok(desk, 'status')).notChangedOver.toSorted(), [laptop.peerId, hub.peerId].toSorted())
  await desk.end('SIGTERM')

  process.env.NODE_OPTIONS = in60Days
  desk = await present.again(desk.home, desk)
  const stranger = await present.start('stranger')
  for (const earlier of [line, hubLine]) assert.equal((await stranger.run('join', earlier)).code, 4)
  assert.match((await stranger.run('join', invited.lines[0].line)).stderr, /expired/)
  await stranger.end('SIGTERM')

  const returned = await present.again(laptop.home, laptop)
  await present.start(hub.home, ...asHub, '--listen', hub.addresses[0].replace(/\/p2p\/.*/, ''))
  await until('both have changed over', async () => (await ok(desk, 'status')).notChangedOver === undefined)
  assert.deepEqual([laptop, hub].map(keyIdOf), [desk, desk].map(keyIdOf))
  await until(
    'the laptop reads',
    async () => (await returned.run('name', 'get', 'greeting')).lines[0]?.value === 'hello',
  )
})

test('forgetting the lost machine that invited the hub changes the hub over too', { skip }, async () => {
  await using release = await installRelease(commit)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()

  const desk = await old.start('desk')
  const { line } = await ok(desk, 'invite')
  const { line: hubLine } = await ok(desk, 'invite', '--hub')
  assert.equal((await old.run(old.path('hub'), ['join', hubLine])).code, 0)
  assert.equal((await old.run(old.path('laptop'), ['join', line])).code, 0)
  let hub = await old.start('hub', ...asHub)
  let laptop = await old.start('laptop')
  await ok(laptop, 'connect', hub.addresses[0])
  await until('the laptop is a member', async () => (await laptop.run('members')).lines.length === 2)
  for (const peer of [desk, laptop, hub]) await peer.end('SIGTERM')

  hub = await present.start(hub.home, ...asHub, '--listen', hub.addresses[0].replace(/\/p2p\/.*/, ''))
  laptop = await present.again(laptop.home, laptop)
  await ok(laptop, 'forget', desk.peerId)

  await until('the hub has changed over', async () => (await ok(laptop, 'status')).notChangedOver === undefined)
  assert.equal(keyIdOf(hub), keyIdOf(laptop))
  const stranger = await present.start('stranger')
  assert.equal((await stranger.run('join', hubLine)).code, 4)
})

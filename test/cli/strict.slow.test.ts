// Strict names, policies and quorum reads across lost members, with real processes.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { eachOf } from '../../src/base/parallel.ts'
import { ok } from '../compat/peers.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const succeeds = (peer, ...args) =>
  until(args.join(' '), async () => (await peer.run(...args)).code === 0, { everyMs: 200 })

async function allMeet(peers) {
  const alive = async (peer) => (await peer.run('members')).lines.filter(({ liveness }) => liveness === 'alive').length
  for (const peer of peers) await until('all members are seen', async () => (await alive(peer)) === peers.length)
}

async function fails(peer, code, message, ...args) {
  const ran = await peer.run(...args)
  assert.equal(ran.code, code, ran.stderr)
  assert.match(ran.stderr, message)
}

async function invited(program, by, name, ...flags) {
  await program.run(program.path(name), ['join', (await ok(by, 'invite')).line])
  return await program.start(name, ...flags)
}

async function post(peer, path, body) {
  const { token } = JSON.parse(await readFile(join(peer.home, 'api.json'), 'utf8'))
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', accept: 'application/json' }
  const response = await fetch(`${peer.api}/api/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
  return { status: response.status, body: await response.json() }
}

test('a lock is not granted twice by forgetting the majority', async () => {
  await using program = await Program.open()
  let [a, b, c] = await program.cluster(['a', 'b', 'c'])
  await allMeet([a, b, c])
  const { version } = await ok(a, 'name', 'set', 'lock', 'free', '--strict')
  await ok(b, 'name', 'policy', 'config/', 'strict')
  await ok(a, 'name', 'set', 'config/motd', 'hello')
  await fails(a, 2, /strict or available/, 'name', 'policy', 'x', 'strong')
  await a.end('SIGTERM')
  await ok(b, 'name', 'set', 'lock', 'b', '--if-version', version)
  await Promise.all([b.end('SIGTERM'), c.end('SIGTERM')])
  a = await program.again('a', a)
  for (const { peerId } of [b, c]) await succeeds(a, 'forget', peerId)
  await fails(a, 4, /recover --accept-loss/, 'name', 'set', 'lock', 'a', '--if-version', version)
  await fails(a, 4, /recover --accept-loss/, 'name', 'set', 'config/motd', 'bye')
  await fails(a, 4, /-r one/, 'name', 'get', 'config/motd')
  assert.equal((await ok(a, 'name', 'ls', 'config/', '-r', 'one')).stale, true)
  assert.equal((await ok(a, 'name', 'get', 'lock', '--strict')).stale, true)
  const { cid } = await ok(a, 'add', import.meta.filename)
  await ok(a, 'pin', 'rm', cid)
  assert.match((await a.run('doctor')).stdout, /strict operations and S3 writes fail, because too many/)
  await fails(a, 2, /prefix is missing/, 'name', 'policy', 'strict')
  await fails(a, 2, /may be lost/, 'recover')
  assert.deepEqual((await ok(a, 'recover', '--accept-loss')).lost.sort(), [b.peerId, c.peerId].sort())
  await ok(a, 'name', 'set', 'lock', 'a', '--if-version', version)
  assert.deepEqual(await ok(a, 'name', 'policy'), { prefix: 'config/', policy: 'strict' })
  assert.equal((await ok(a, 'name', 'get', 'config/motd')).value, 'hello')
})

test('a peer that used strict names alone joins another, which then leaves', async () => {
  await using program = await Program.open()
  const [a, b] = [await program.start('a'), await program.start('b')]
  await ok(b, 'name', 'set', 'own', '1', '--strict')
  await ok(a, 'name', 'policy', '', 'strict')
  const { version } = await ok(a, 'name', 'set', 'lock', 'free')
  await ok(b, 'join', (await ok(a, 'invite')).line)
  await allMeet([a, b])
  await ok(a, 'leave')
  await ok(b, 'name', 'set', 'lock', 'b', '--if-version', version)
  assert.equal((await ok(b, 'name', 'get', 'own')).value, '1')
  assert.deepEqual(await ok(b, 'name', 'policy', 'own'), { prefix: '', policy: 'strict' })
})

test('after two of six members are replaced, a quorum read gives the value or is unavailable', async () => {
  await using program = await Program.open()
  const peers = [await program.start('p0', '--zone', 'z0')]
  const add = (index) => invited(program, peers[0], `p${index}`, '--zone', `z${index % 3}`)
  peers.push(...(await Promise.all([1, 2, 3, 4, 5].map(add))))
  await allMeet(peers)
  const names = Array.from({ length: 360 }, (_, index) => `n/${index}`)
  await eachOf(names, 8, async (name) =>
    assert.equal((await post(peers[0], 'name/set', { name, value: name, w: 3 })).status, 200),
  )
  await Promise.all(peers.slice(4).map((peer) => peer.end('SIGKILL')))
  for (const { peerId } of peers.slice(4)) await succeeds(peers[0], 'forget', peerId)
  const readAll = async (peer, unread) => {
    await eachOf([...unread], 8, async (name) => {
      const { status, body } = await post(peer, 'name/get', { name, r: 'quorum' })
      if (status === 503) return
      assert.equal(body.value, name)
      unread.delete(name)
    })
    return unread.size === 0
  }
  await Promise.all(
    [7, 8].map(async (index) => {
      const peer = await add(index)
      const unread = new Set(names)
      await until('all names are read', () => readAll(peer, unread))
    }),
  )
})

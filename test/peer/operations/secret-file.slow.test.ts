// Real peers that start from a secret file or a stored invite: whom they admit, and what they refuse until then.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { encodeInvite, encodeRoleInvite } from '../../../src/network/p2p/secrets/invite.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { until } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-secret-'))
after(() => rm(directory, { recursive: true, force: true }))

const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const unavailable = { code: 'QUORUM_UNAVAILABLE' }
const newPath = () => join(directory, randomBytes(6).toString('hex'))
const newSecret = (kind = 'member') =>
  encodeInvite({ key: { kind, bytes: randomBytes(32) }, generation: 0, addresses: [] })
const nameOf = (peer) => `/dns4/localhost/tcp/${peer.identity().addresses[0].split('/')[4]}`

async function fileWith(content) {
  const path = newPath()
  await writeFile(path, content)
  return path
}

function start(secretFile, { home = new Home(newPath()), ...flags } = {}) {
  return openPeer({
    home,
    secretFile,
    online: true,
    doing: 'start',
    flags: { ...local, 'cluster.expect': 2, ...flags },
  })
}

test('a start that cannot use its secret file creates nothing', async () => {
  const home = new Home(newPath())
  const roleInvite = encodeRoleInvite({ token: randomBytes(16), role: 'admin', addresses: [] })
  const contents = [
    '',
    'password',
    newSecret().slice(0, -1),
    `${newSecret()}\n${newSecret()}`,
    newSecret('hub'),
    roleInvite,
  ]
  const files = [newPath(), directory, ...(await Promise.all(contents.map(fileWith)))]
  for (const file of files) await assert.rejects(start(file, { home }), { code: 'CONFIG_INVALID' })

  const file = await fileWith(newSecret())
  await assert.rejects(start(file, { home, 'cluster.expect': 0 }), /cluster\.expect/)
  await assert.rejects(start(file, { home, network: 'open' }), /private cluster/)
  assert.ok(await home.isMissing())
})

test('a server is ready from meeting its cluster until it leaves, whatever its later starts are given', async () => {
  const file = await fileWith(Buffer.from(`\ufeff${newSecret()}\r\n`, 'utf16le'))
  const home = new Home(newPath())
  await (await start(file, { home }))[Symbol.asyncDispose]()

  await using first = await start(newPath(), { home, 'cluster.expect': 0 })
  await using api = await openApiServer(first, { host: '127.0.0.1', port: 0, token: 'x', ready: () => first.ready() })
  const probe = async () => (await fetch(`${api.address}/ready?from=balancer`)).status
  assert.equal(await probe(), 503)

  const settings = { home: new Home(newPath()), bootstrap: [nameOf(first)] }
  {
    await using second = await start(file, settings)
    await until('both are ready', () => first.ready().ready && second.ready().ready)
    assert.equal(await probe(), 200)
    await second.leave()
  }

  await using drained = await start(file, settings)
  assert.deepEqual(drained.ready(), { ready: false, reason: 'left' })
  assert.equal((await drained.names.set('own', 'value', { strict: true })).acks, 1)
})

for (const [change, act] of [
  ['a rotation', (peer) => peer.rotate()],
  ['the first use of roles', (peer) => peer.invite({ role: 'member' })],
])
  test(`the secret file admits nobody after ${change}`, async () => {
    const file = await fileWith(newSecret())
    await using member = await start(file, { 'cluster.expect': 1 })
    await act(member)

    await using late = await start(file, { bootstrap: [nameOf(member)] })
    await until('it is refused', () => late.rpc.deps.needOnline().host.status().refusing.length > 0)

    assert.equal((await Array.fromAsync(member.members())).length, 1)
    await assert.rejects(late.names.set('name', 'value', { w: 'quorum' }), unavailable)
  })

test('an invite makes a lone machine wait, but a bootstrap address alone does not', async () => {
  await using stranger = await start(undefined)
  const settings = { 'cluster.expect': 0, bootstrap: [nameOf(stranger)] }
  await using founder = await start(undefined, settings)
  assert.deepEqual(await Array.fromAsync(founder.names.list()), [])

  const home = new Home(newPath())
  {
    await using stopped = await openPeer({ home, online: false, doing: 'join', flags: local })
    await stopped.join(newSecret())
  }
  {
    await using invited = await start(undefined, { home, ...settings })
    await assert.rejects(Array.fromAsync(invited.names.list()), unavailable)
    await assert.rejects(invited.names.set('name', 'value', { w: 'quorum' }), /cluster\.expect 1/)
  }

  await using alone = await start(undefined, { home, 'cluster.expect': 1 })
  assert.equal((await alone.names.set('name', 'value', { strict: true })).acks, 1)
})

test('the requests of a key end with a leave, before a watch can see the names vanish', async () => {
  const file = await fileWith(newSecret())
  await using staying = await start(file)
  await using leaving = await start(file, { bootstrap: [nameOf(staying)] })
  await until('both are ready', () => staying.ready().ready && leaving.ready().ready)
  const { id } = await staying.keys.create('app', { api: true })
  await staying.names.set('name', 'value', { w: 'all' })

  const request = new AbortController()
  using _revocation = leaving.keys.onRevoked(id, () => request.abort())
  const values = []
  const watch = leaving.names.watch('', { initial: true, signal: request.signal })
  const ended = assert.rejects(Array.fromAsync(watch, ({ value }) => values.push(value)))
  await until('the watch has begun', () => values.length > 0)

  await leaving.leave()
  await ended
  assert.deepEqual(values, ['value'])
})

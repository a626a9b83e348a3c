// The remote API on simulated members: what an access key can and cannot reach through it.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { silentLog } from '../../../src/base/log.ts'
import { narrowed, remoteRoutes } from '../../../src/interfaces/http/remote/allowlist.ts'
import { openRemoteApi } from '../../../src/interfaces/http/remote/server.ts'
import { hasAdminRights } from '../../../src/peer/access-keys/grant.ts'
import { keyPrefix, storedKeys } from '../../../src/peer/access-keys/record.ts'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { contentOf, simulatedCluster, textOf } from '../../peer/silence/cluster.ts'

/** The operations that stay local. The name of a group stands for all of its operations. */
const localOperations = [
  ...['folders', 'keys', 'kits', 'links', 'overview', 'service', 'alerts', 'disks', 'mounts', 'deny'],
  ...['get', 'gc', 'verify', 'pinOrphans', 'wait', 'events', 'doctor', 'config', 'stop', 'stopCheck', 'ui', 'setup'],
  ...['peers', 'connect', 'members', 'machines', 'invite', 'friendPreview', 'join', 'joinPreview', 'leave'],
  ...['browse', 'addFiles', 'addFilesPreview'],
  ...['forget', 'recover', 'role', 'rotate', 'names.policy'],
  ...['ipns.create', 'ipns.import', 'ipns.export', 'ipns.list', 'ipns.remove', 'ipns.restore'],
  ...['send', 'sendTo', 'follows', 'publish', 'publishAll', 'publishList', 'unpublish', 'provide', 'importKubo'],
]

/** The options of offered operations that stay local, each with a valid value. */
const localOptions = {
  cat: { password: 'secret' },
  add: {
    defaultLabel: 'a',
    reference: true,
    hidden: true,
    ignore: 'a',
    yes: true,
    preserveMode: true,
    preserveMtime: true,
  },
  'dir/put': { hidden: true, ignore: 'a', yes: true, preserveMode: true, preserveMtime: true },
  stat: { offline: true },
  find: { via: 'dht' },
  import: { more: true },
  'pin/add': { public: true, background: true, follow: true },
  'pin/set': { lower: true, label: 'a' },
  'pin/rm': { now: true },
  status: { preview: 'leave' },
}

const machines = await simulatedCluster(4)
const [{ peer, online }] = machines
const listening = { address: '127.0.0.1:0', log: silentLog }
const servers = await Promise.all(machines.map((machine) => openRemoteApi(machine.peer, listening)))
after(async () => {
  for (const server of servers) await server[Symbol.asyncDispose]()
  machines[Symbol.dispose]()
})

const key = await machines.call(peer.keys.create('app', { api: true }))
const clientOf = ({ secret }, at = 0) => remotePeer({ address: servers[at].address, token: secret })
const client = clientOf(key)

/** A test during which virtual time advances, in steps that leave the real sockets their turns. */
function scenario(name, work) {
  test(name, async () => {
    let isDone = false
    const working = work().finally(() => {
      isDone = true
    })
    const advance = async () => {
      for (let step = 0; !isDone; step++) {
        assert.ok(step < 200_000, 'the test is stuck')
        await machines.run(10)
        await new Promise(setImmediate)
      }
    }
    await Promise.all([working, advance()])
  })
}

async function send(path, { secret = key.secret, args, body } = {}) {
  const type = body ? 'application/octet-stream' : 'application/json'
  const headers = { authorization: `Bearer ${secret}`, accept: 'application/json', 'content-type': type }
  const query = body ? `?${new URLSearchParams(args)}` : ''
  const posted = args && { method: 'POST', body: body ?? JSON.stringify(args) }
  const response = await fetch(servers[0].address + path + query, { headers, ...posted })

  return { status: response.status, text: await response.text() }
}

const call = ({ path, body }, args, options) => send(`/api/v1/${path}`, { args, body: body && '{}', ...options })
function argumentsFor({ positional, body }, text) {
  const fields = Object.entries(positional.fields).filter(([name]) => name !== body)
  return Object.fromEntries(fields.map(([name, { type }]) => [name, type === 'array' ? [] : text]))
}

scenario('every operation and option is either offered or refused on purpose', async () => {
  for (const { name, operation } of listOperations(operations)) {
    const route = remoteRoutes.find((one) => one.operation === operation)
    const isLocal = localOperations.includes(name[0]) || localOperations.includes(name.join('.'))
    assert.equal(isLocal, !route, `list ${name.join('.')} either here or in remote/allowlist.ts`)
    if (!route) {
      assert.equal((await call(operation, {})).status, 403, operation.path)
      continue
    }

    const offered = narrowed(route).operation
    const local = localOptions[operation.path] ?? {}
    const decided = [...Object.keys(offered.options), ...Object.keys(local)]
    assert.deepEqual(decided.sort(), Object.keys(operation.options).sort(), `decide on each option of ${name}`)
    assert.notEqual(operation.allows, 'manage')
    assert.doesNotMatch(JSON.stringify([offered.positional, offered.options]), /absolute-path/)

    for (const [option, value] of Object.entries(local))
      assert.equal((await call(operation, { ...argumentsFor(operation, 'a'), [option]: value })).status, 403, option)
  }

  assert.equal((await send('/api/v1/add', { args: { path: '/files' } })).status, 403)
  assert.equal((await send('/api/v1/status', { args: {} })).status, 403)
  assert.equal((await send('/api/v1/cat', { args: { ref: 'a', isByKey: false } })).status, 400)
  for (const path of ['/', '/api/v1/events', '/file/a/b']) assert.equal((await send(path)).status, 403, path)
})

scenario('one key works with the client on every member', async () => {
  for (const at of machines.keys()) {
    const writer = clientOf(key, at)
    const reader = clientOf(key, (at + 1) % machines.length)

    const { cid } = await writer.add(contentOf(`through ${at}`), { wait: 3 })
    await writer.names.set('latest', cid, { strict: true })
    assert.equal(await textOf(reader.cat('latest')), `through ${at}`)
    assert.equal((await reader.status(cid)).copies, 3)

    const record = await writer.dag.put(contentOf(JSON.stringify({ at, file: { '/': cid } })), { wait: 2 })
    assert.equal(await textOf(reader.dag.get(`${record.cid}/at`)), String(at))
    assert.equal((await writer.importCar(reader.exportCar(cid)))[0].cid, cid)
  }

  assert.equal(await client.answers(), true)
})

scenario('probes need no key, and everything else needs one for the API', async () => {
  const ordinary = await peer.keys.create('ordinary')
  assert.equal((await send('/health?from=balancer', { secret: '' })).status, 200)

  for (const [path, args] of [['/metrics'], ['/api/v1/openapi.json'], ['/api/v1/name/ls', {}]]) {
    const statuses = []
    for (const secret of ['', 'undefined', ordinary.secret, key.secret])
      statuses.push((await send(path, { secret, args })).status)
    assert.deepEqual(statuses, [401, 401, 403, 200], path)
  }
})

scenario('a read-only key changes nothing', async () => {
  const { secret } = await peer.keys.create('reader', { api: true, readOnly: true })
  assert.equal((await call(operations.names.list, {}, { secret })).status, 200)

  for (const { operation } of remoteRoutes.filter(({ operation }) => operation.allows === 'write'))
    assert.equal((await call(operation, argumentsFor(operation, 'a'), { secret })).status, 403, operation.path)
})

scenario("a key for the API is never an admin's, even for a release that does not know the kind", async () => {
  for (const other of [{ folders: ['photos'] }, { appendOnly: true }, { admin: true }])
    await assert.rejects(peer.keys.create('both', { api: true, ...other }), /a key for the API cannot/)

  const { siblings } = await online.components.records.get(keyPrefix + key.id)
  const { isApi: _, ...known } = storedKeys.decode(siblings[0].value)
  assert.equal(hasAdminRights(online.components.ledger.state, { key: known, maker: key.maker, atMs: 0 }), false)
})

scenario('removing a key ends its watch on another member', async () => {
  const watcher = clientOf(await peer.keys.create('watcher', { api: true }), 2)
  await peer.names.set('watched', 'value')
  const changes = watcher.names.watch('watched', { initial: true })
  await changes.next()

  await Promise.all([assert.rejects(changes.next(), { code: 'TRUNCATED' }), peer.keys.remove('watcher')])
  await assert.rejects(watcher.names.get('watched'), { code: 'TOKEN_INVALID' })
})

scenario('a private folder is answered for like one that does not exist', async () => {
  await peer.folders.share('/files', { name: 'diary', private: true })
  await peer.folders.put('diary', 'monday', contentOf('dear diary'))
  const { cid } = await peer.stat('diary/monday')
  const absent = await peer.add(contentOf('stored nowhere'), { onlyHash: true })
  await client.names.set('alias', cid)
  await client.names.set('other', absent.cid)

  const outcomeOf = ({ status, text }) => [status, status === 200 ? text : JSON.parse(text).error.code]
  const pairs = { 'diary/monday': 'dairy/monday', [cid]: absent.cid, alias: 'other' }
  for (const { operation } of remoteRoutes.filter(({ operation }) => operation.positional.fields.ref))
    for (const pair of Object.entries(pairs)) {
      const [hidden, missing] = await Promise.all(
        pair.map((ref) => call(operation, { ...argumentsFor(operation, 'a'), ref }).then(outcomeOf)),
      )
      assert.deepEqual(hidden, missing, `${operation.path} ${pair}`)
    }

  const diff = (args) => call(operations.diff, { old: 'bafkqaaa', new: 'bafkqaaa', ...args }).then(outcomeOf)
  for (const side of ['old', 'new'])
    for (const [hidden, missing] of Object.entries(pairs))
      assert.deepEqual(await diff({ [side]: hidden }), await diff({ [side]: missing }), `diff ${side} ${hidden}`)

  const link = (target) => call(operations.dag.put, {}, { body: JSON.stringify([{ '/': target }]) }).then(outcomeOf)
  assert.deepEqual(await link(cid), await link(absent.cid))

  const empty = await peer.add({ directory: [] })
  const linkInto = (target) => call(operations.dir.edit, { ref: empty.cid, changes: [{ link: 'a', target }] })
  for (const [hidden, missing] of Object.entries(pairs))
    assert.deepEqual(outcomeOf(await linkInto(hidden)), outcomeOf(await linkInto(missing)))
  assert.equal((await send('/api/v1/dir/put', { args: { ref: empty.cid, source: '/files', to: 'a' } })).status, 403)

  const listings = [send('/metrics'), call(operations.pinList, {}), call(operations.names.list, {})]
  for (const { text } of await Promise.all(listings)) assert.doesNotMatch(text, /diary|\/files/)
})

scenario('a plain folder can be read, but no folder is listed in the trash or restored', async () => {
  for (const name of ['plain', 'sealed']) {
    await peer.folders.create(name, { private: name === 'sealed' })
    await peer.folders.put(name, 'file', contentOf(name))
    if (name === 'plain') assert.equal(await textOf(client.cat('plain/file')), name)

    await peer.folders.remove(name, { yes: true })
    await assert.rejects(client.pinRestore(name), { code: 'REF_NOT_FOUND' })
  }

  assert.equal((await Array.fromAsync(peer.pinList({ removed: true }))).length, 2)
  assert.deepEqual(await Array.fromAsync(client.pinList({ removed: true })), [])
})

scenario("unpinning on an admin's machine does not release the holders' custody", async () => {
  await peer.role(machines[3].sim.peer, 'member')
  const releases = async () => (await online.components.records.list('release/')).entries.length
  const before = await releases()
  const { cid } = await client.add(contentOf('in custody'), { wait: 3 })

  await client.pinRemove(cid)
  assert.equal(await releases(), before)

  await client.pinRestore(cid)
  await peer.pinRemove(cid)
  assert.equal(await releases(), before + 1)
})

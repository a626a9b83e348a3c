// Every message and record in every role, sent past the sender's own checks to a real peer. A new protocol needs a row here.

import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Scope } from '../../../src/base/scope.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { WrittenPieces } from '../../../src/content/files/write/written-pieces.ts'
import * as pins from '../../../src/content/pins/messages.ts'
import { encodeSet, signWrites } from '../../../src/content/records/encoding.ts'
import * as records from '../../../src/content/records/messages.ts'
import { emptySet } from '../../../src/content/records/version.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { openCalls } from '../../../src/core/calls/calls.ts'
import { roles } from '../../../src/core/rights.ts'
import { message, peerId } from '../../../src/core/shapes.ts'
import { blocksProtocol, encodeQuestion } from '../../../src/network/exchange/blocks-protocol.ts'
import { signNotice } from '../../../src/network/members/claim.ts'
import * as membership from '../../../src/network/members/messages.ts'
import { realAlertPorts } from '../../../src/peer/health/alerts/delivery.ts'
import { mergeConfig, readSettings } from '../../../src/peer/home/config.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { KeyUploads } from '../../../src/peer/kubo/deploy/uploads.ts'
import { realEnvironment } from '../../../src/peer/node/environment.ts'
import { ServedContent } from '../../../src/peer/node/served/served-content.ts'
import { isExposedAt } from '../../../src/peer/node/zone-risk.ts'
import { publishingProtocol } from '../../../src/peer/public/publishing/reports.ts'
import { bytesOf, Cluster, eventually, MiB, proven } from '../../twins/cluster.ts'
import { MemoryTable } from '../../twins/table.ts'

const scope = new Scope()
const ports = { clock: systemClock, random: systemRandom, log: silentLog }
const online = {}
let [plain, sealed] = []

/** Stands in for the buckets, and answers whoever gets this far. */
const served = {
  answerForwarded: async (bytes) => bytes,
  uploadHosts: {
    answerList: async (bytes) => bytes,
    async answerRelayed(channel) {
      await channel.read()
      await channel.write([new Uint8Array(1)])
      await channel.close()
    },
  },
}

/** Opens the home of a stopped machine without the operations, which would refuse on the sender's side. */
async function bare(machine) {
  const home = new Home(machine.at('home'))
  const deps = { ...ports, home, linksOf, hubPort: {} }
  const store = scope.use(await openStore(deps, { directory: home.path }))
  const pieces = new WrittenPieces({ ...deps, table: store.table('pieces'), references: store.references })
  const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  const config = mergeConfig(local, await readSettings(home))
  const environment = { ...realEnvironment(home, systemRandom), alerts: realAlertPorts({ hasDesktop: false }) }
  const servedContent = scope.use(new ServedContent({ ...deps, store }, { isOpen: false }))
  return scope.use(
    await environment.openOnline(
      { ...deps, environment, served, servedContent, store, pieces, readable: store.readable },
      config,
    ),
  )
}

before(async () => {
  const machines = scope.use(new Cluster())
  const all = { target: await machines.start('target') }
  for (const role of roles) all[role] = await machines.invite(all.target, role, { role })
  plain = CID.parse(String((await all.target.peer.add(all.target.write('plain', 'readable content'))).cid))
  all.target.write('diary/photo', bytesOf(MiB, 1))
  await all.target.peer.folders.share(all.target.at('diary'), { private: true })
  await proven(all.target, 'diary', 3, 1)
  for (const machine of Object.values(all)) await machine.stop()
  for (const [name, machine] of Object.entries(all)) online[name] = await bare(machine)
  const { host, components } = online.target
  for (const role of roles) await online[role].host.network.connect(host.network.addresses()[0])
  await eventually('all are proven', () => roles.every((role) => components.members.proven(idOf(role))))
  const { roots } = components.vault()
  sealed = roots.kept(roots.names('')[0])
})
after(() => scope.close())

const idOf = (name) => online[name].host.network.self

async function call(role, protocol, request) {
  const { network } = online[role].host
  const sending = { open: (...given) => network.open(...given), handle: async () => async () => {} }
  await using calls = await openCalls({ ...ports, network: sending }, { protocol, answer: assert.fail })
  return await calls.call(idOf('target'), request)
}

/** The roles for which an attempt is neither refused nor false. */
async function allowed(attempt) {
  const results = await Promise.all(roles.map((role) => attempt(role).catch(() => false)))
  return roles.filter((_, at) => results[at] !== false)
}

const [admins, members, all, nobody] = [['admin'], ['admin', 'member'], [...roles], []]
const instances = { '/potluck/': members, '/potluck/vault-': all }

const protocols = {
  'records/1.0.0': 'below',
  'replicas/1.0.0': 'below',
  'blocks/1.0.0': 'below',
  'crowd/1.0.0': 'below',
  'links/1.0.0': 'below',
  'staging/1': 'below',
  'problems/1.0.0': 'below',
  'link-list/1.0.0': 'below',
  'zone-risk/1': 'below',
  'takedowns/1': 'below',
  'key-uploads/1': 'below',
  'bucket-writes/1': 'below',
  'upload-lists/1': 'below',
  'upload-relay/1': 'below',
  'publishing/1.0.0': 'below',
  'link/1': 'test/peer/sharing/tickets: needs a ticket and no role',
  'forward-guest/1': 'test/peer/sharing/tickets: needs no role, and leads only to the door of an owner',
  'forwarded-guest/1': 'open to every role: a guest at the door, which asks for a ticket',
  'web-offer/1.0.0': "open to every role: carries a hub's URL alone",
  'web-visit/1.0.0': 'test/interfaces/gateway/web-links.slow.test.ts: only from hubs',
  'key-handover/1': 'test/peer/routine/leave-keys.slow.test.ts: only between admins',
  'release-handover/1': "test/peer/operations/named-content.slow.test.ts: a member's job gets no admin's rights",
  'known-invites/1': 'below',
  'kit/1': 'test/folders/private/kits.slow.test.ts: needs the key of a kit and no role',
  'forward/1': 'test/peer/node/access/rendezvous.slow.test.ts: needs no role, and leads only to the door of an issuer',
  'forwarded/1': 'open to every role: a visitor to the door, which asks for a role invite',
  'ledger/1': 'ledger.test.ts: each statement is checked, whoever delivers it',
  'members/1': 'below',
  'secret/1': 'test/network/p2p/secrets/rotation-roles.test.ts',
  'hub-key/1': 'test/network/p2p/secrets: gives out the network key alone',
  'ticket/1': 'test/peer/node/access/role-invites.slow.test.ts',
  'recovery/1': 'test/folders/private: needs the recovery key and no role',
  'kad/1.0.0': 'test/peer/node/access/operations.test.ts: a storage machine serves none',
  'dial-back/1.0.0': 'open to every role: carries addresses alone',
  'hub/1.0.0': 'open to every role: carries a port alone',
}

test('every protocol has a row', () => {
  const files = globSync('src/**/*.ts', { exclude: ['src/lab/bench/**', 'src/lab/sim/**'] })
  const found = files.flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/'\/potluck\/([\w-]+\/[\d.]+)'/g)])
  assert.deepEqual([...new Set(found.map(([, name]) => name))].sort(), Object.keys(protocols).sort())
})

test('problems, which name folders, are exchanged with no storage machine', async () => {
  assert.deepEqual(await allowed((role) => call(role, '/potluck/problems/1.0.0', new Uint8Array(1))), members)
})

test('only admins learn which invites a machine knows', async () => {
  const request = message(peerId, { refuse: Error }).encode(online.target.components.members.self)
  assert.deepEqual(await allowed((role) => call(role, '/potluck/known-invites/1', request)), ['admin'])
})

test('no storage machine learns what is published', async () => {
  await using _standIn = await online.target.components.openCalls({
    protocol: publishingProtocol,
    answer: async (bytes) => bytes,
  })
  assert.deepEqual(await allowed((role) => call(role, publishingProtocol, new Uint8Array(1))), members)
})

test('only an admin learns what links show, and no storage machine makes a member check its disks', async () => {
  assert.deepEqual(await allowed((role) => call(role, '/potluck/link-list/1.0.0', new Uint8Array(0))), admins)
  const ask = (role) => isExposedAt(online[role].zoneRisks, idOf('target'), 'home', { timeoutMs: 60_000 })
  assert.deepEqual(await allowed(async (role) => (await ask(role)) !== undefined), members)
})

test('only an admin has a member apply takedowns', async () => {
  const noIds = Uint8Array.of(0x80)
  assert.deepEqual(await allowed((role) => call(role, '/potluck/takedowns/1', noIds)), admins)
})

test('only an admin can ask what a deploy key has uploaded', async () => {
  const store = { table: () => new MemoryTable() }
  const peer = { follow: (attach) => attach(online.target) }
  const uploads = new KeyUploads({ ...ports, store, peer, needOnline: () => online.target })
  // This opens the protocol.
  await uploads.notElsewhere('key', [], new AbortController().signal)

  const question = encode({ keyId: 'key', cids: [] })
  assert.deepEqual(await allowed((role) => call(role, '/potluck/key-uploads/1', question)), admins)
})

test('no storage machine reaches the handlers of forwarded S3 requests', async () => {
  for (const name of ['bucket-writes', 'upload-lists']) {
    const send = (role) => call(role, `/potluck/${name}/1`, new Uint8Array(1))
    assert.deepEqual(await allowed(send), members, name)
  }

  const relay = async (role) => {
    const channel = await online[role].host.network.open(idOf('target'), ['/potluck/upload-relay/1'])
    await channel.write([new Uint8Array(1)])
    return (await channel.read()) !== undefined
  }
  assert.deepEqual(await allowed(relay), members)
})

const askRecords = async (role, prefix, request) => {
  const { components } = online.target
  const { epoch } = components.circles[prefix === '/potluck/' ? 'readable' : 'vault'].membership.view()
  const bytes = records.requests.encode({ epoch, claims: [], request })
  return records.answers.decode(await call(role, `${prefix}records/1.0.0`, bytes))
}

test('requests about records', async () => {
  const [key, stamp, none, ballot] = ['key', 'stamp', new Uint8Array(0), [0, 0, 'proposal']]
  const voter = { peer: idOf('target'), zone: '', capacity: 1, id: '', copies: 1 }
  const requests = {
    get: { key, strict: false },
    issue: { write: none, missing: [] },
    put: { records: [], missing: [], tells: false, known: false },
    list: { prefix: '', after: '', limit: 1 },
    past: { key },
    hashes: { ranges: [] },
    keys: { partition: 0, after: '' },
    fetch: { keys: [] },
    drop: { keys: [] },
    settled: {},
    watch: { watched: { run: '', revision: 0, prefixes: [''] }, added: [], withinMs: 0 },
    await: { key },
    status: {},
    adopt: { layout: { lineage: '', number: 0, voters: [voter], previous: null, older: [], policies: [] } },
    elect: { stamp, ballot, next: null },
    query: { stamp, key, ballot },
    propose: { stamp, key, ballot, set: none, isUnprepared: false },
    fill: { stamp },
    registers: { stamp, after: '' },
    announce: { key },
  }
  for (const [prefix, circle] of Object.entries(instances))
    for (const [type, fields] of Object.entries(requests))
      assert.deepEqual(await allowed((role) => askRecords(role, prefix, { type, ...fields })), circle, prefix + type)
})

test('records, whether their author or an admin delivers them', async () => {
  const value = Buffer.from('value')
  // A key for an author; its value; who may write it among the readable records, and in the vault.
  const rows = [
    [(id) => `name/${id}`, value, members, nobody],
    [(id) => `pin/${id}`, value, members, nobody],
    [(id) => `group/${id}`, value, members, all],
    [(id) => `period/${id}`, value, members, members],
    [(id) => `folder/${id}`, value, members, members],
    [(id) => `folder/removed-${id}`, undefined, admins, admins],
    [(id) => `folder-ended/${id}`, value, admins, admins],
    [(id) => `release/${id}`, value, admins, admins],
    [(id) => `folder-head/folder/${id}`, value, members, members],
    [(id) => `folder-head/${id}/${idOf('target')}`, value, nobody, nobody],
    [() => `machine/${idOf('target')}`, value, nobody, nobody],
    [() => `level/${idOf('target')}`, value, nobody, nobody],
  ]
  for (const [keyOf, value, ...writers] of rows)
    for (const [at, prefix] of Object.keys(instances).entries())
      for (const isRelayed of [true, false]) {
        const isKept = async (role) => {
          const [key, id] = [keyOf(idOf(role)), `${role}-${isRelayed}`]
          const parts = { key, value, id, atMs: Date.now(), context: { seen: new Map(), writes: [] } }
          const [write] = signWrites(online[role].host.signer, [parts])
          const set = encodeSet({
            ...emptySet,
            seen: new Map([[id, 1]]),
            siblings: [{ dots: [{ store: id, count: 1 }], write }],
          })
          const put = { type: 'put', records: [[key, set]], missing: [], tells: false, known: false }
          await (isRelayed
            ? askRecords('admin', prefix, put)
            : askRecords(role, prefix, { type: 'issue', write: write.bytes, missing: [] }))
          const kept = await askRecords('admin', prefix, { type: 'get', key, strict: false })
          return Buffer.from(kept.set ?? []).includes(write.bytes)
        }
        assert.deepEqual(await allowed(isKept), writers[at], `${prefix} ${keyOf('ID')}, relayed: ${isRelayed}`)
      }
})

const askPins = async (role, prefix, request) =>
  pins.answers.decode(await call(role, `${prefix}replicas/1.0.0`, pins.requests.encode(request)))

test('requests about replicas', async () => {
  const requests = {
    hold: [{ pins: [] }],
    release: [{ keys: [] }],
    report: [{ progress: [] }],
    tell: [{ keys: [], isDetailed: true }],
    audit: [{ blocks: [], nonce: new Uint8Array(16) }],
    used: [{}],
    waiting: [{}],
    has: [{ blocks: [] }],
    snapshots: [{ set: 'set', atMs: 0 }, admins],
    custody: [{ key: 'key' }, admins],
  }
  for (const [prefix, circle] of Object.entries(instances))
    for (const [kind, [fields, senders = circle]] of Object.entries(requests))
      assert.deepEqual(await allowed((role) => askPins(role, prefix, { kind, ...fields })), senders, prefix + kind)
  const { present } = await askPins('storage', '/potluck/vault-', { kind: 'has', blocks: [plain, sealed] })
  assert.deepEqual([...present], [0, 1])
})

test('blocks, Bitswap, links and gossip', async () => {
  const ask = async (role, protocol, bytes) => {
    const channel = await online[role].host.network.open(idOf('target'), [protocol])
    await channel.write([bytes])
    await channel.close()
    return (await channel.read())?.[0]
  }
  for (const question of ['want', 'have', 'share'])
    for (const [cid, readers] of [
      [plain, members],
      [sealed, all],
    ]) {
      const isServed = async (role) => (await ask(role, blocksProtocol, encodeQuestion(question, [cid])))[0] !== 0
      assert.deepEqual(await allowed(isServed), readers, `${question} ${cid}`)
    }
  for (const protocol of ['/ipfs/bitswap/1.2.0', '/potluck/crowd/1.0.0', '/potluck/links/1.0.0', '/potluck/staging/1'])
    assert.deepEqual(await allowed((role) => ask(role, protocol, new Uint8Array(0))), members, protocol)
  const heard = new Set()
  for (const role of roles) scope.defer(online[role].host.broadcast.subscribe('news', () => heard.add(role)))
  for (let round = 0; round < 3; round++) {
    for (const role of members) heard.delete(role)
    await eventually('the members have heard', async () => {
      await online.target.host.broadcast.publish('news', systemRandom.bytes(8))
      return members.every((role) => heard.has(role))
    })
  }
  assert.ok(!heard.has('storage'))
})

test('a notice that a member is forgotten counts from nobody, since only the ledger can say that', async () => {
  const notice = (role) => signNotice(online[role].host.signer, idOf(role === 'admin' ? 'member' : 'admin')).bytes
  const send = (role) =>
    call(
      role,
      membership.protocol,
      membership.requests.encode({ kind: 'exchange', entries: [notice(role)], wanted: [] }),
    )
  assert.deepEqual(await allowed(send), all)
  for (const role of roles) assert.equal(online.target.components.members.member(idOf(role))?.state, 'joined')
})

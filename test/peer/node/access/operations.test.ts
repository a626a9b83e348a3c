// Every operation in every role, on real peers. A new operation needs a row here.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import test from 'node:test'
import { libraryOperations } from '../../../../src/api/library.ts'
import { listOperations } from '../../../../src/api/operation.ts'
import { roles } from '../../../../src/core/rights.ts'
import { rawBlock } from '../../../interfaces/library/peers.ts'
import { Cluster, type Machine, offline } from '../../../twins/cluster.ts'

/** `listed`: as `members`, but a storage machine answers with an empty list. */
type Allowed = 'admins' | 'members' | 'listed' | 'all'

interface Context {
  machine: Machine
  /** Another machine, which is an admin. */
  founder: Machine
  /** Names things, so that the roles do not get in each other's way. */
  own: string
  cid: string
  /** The ID of the founder's kit. */
  kit: string
}

/** Who may call it, its arguments, and the error of a call that is allowed and would otherwise change the cluster. */
type Row = [Allowed, ((context: Context) => unknown[])?, string?]

async function* content(text: string) {
  yield Buffer.from(text)
}

const directory = ({ machine }: Context, name: string) => {
  mkdirSync(machine.at(name), { recursive: true })
  return machine.at(name)
}
const block = rawBlock('a block')
const cancelled = () => [{ signal: AbortSignal.abort({ code: 'CANCELLED' }) }]
const folder = ({ own }: Context) => [own]
const ref = ({ cid }: Context) => [cid]
const name = ({ own }: Context) => [`names/${own}`]

// In the order in which they are called. A key with a space is a second use of an operation.
const rows: Record<string, Row> = {
  add: ['members', ({ own }) => [content(own)]],
  get: ['members', ({ cid, machine }) => [cid, { output: machine.at('got') }]],
  addFiles: ['members', () => [content('')]],
  addFilesPreview: ['members', () => [content('')]],
  'browse.open': ['members', ref],
  'browse.stat': ['members', () => ['none'], 'REF_NOT_FOUND'],
  'browse.list': ['members', () => ['none'], 'REF_NOT_FOUND'],
  'browse.read': ['members', () => ['none'], 'REF_NOT_FOUND'],
  'browse.zip': ['members', () => ['none'], 'REF_NOT_FOUND'],
  'browse.providers': ['members', () => ['none'], 'REF_NOT_FOUND'],
  cat: ['members', ref],
  ls: ['members', ref, 'NOT_DIRECTORY'],
  diff: ['members', ({ cid }) => [cid, cid]],
  stat: ['members', ref],
  'dag.put': ['members', ({ own }) => [{ own }]],
  'dag.putAll': ['members', ({ own }) => [[{ own }]]],
  'dag.get': ['members', ref, 'CODEC_UNSUPPORTED'],
  'dir.edit': ['members', ({ cid }) => [cid, []], 'NOT_DIRECTORY'],
  'dir.put': ['members', ({ cid, own }) => [cid, content(own), own], 'NOT_DIRECTORY'],
  find: ['members', ref],
  exportCar: ['members', ref],
  importCar: ['members', () => [content('')], 'CAR_INVALID'],
  addAll: ['members', () => [[]]],
  'blockstore.put': ['members', () => [block.cid, block.bytes]],
  'blockstore.putMany': ['members', () => [[block]]],
  'blockstore.has': ['members', () => [block.cid]],
  'blockstore.get': ['members', () => [block.cid]],
  'blockstore.getMany': ['members', () => [[block.cid]]],
  'blockstore.getAll': ['members'],
  'blockstore.delete': ['members', () => [block.cid]],
  'blockstore.deleteMany': ['members', () => [[block.cid]]],
  'topics.publish': ['members', () => ['news', '']],
  'topics.subscribe': ['members', () => ['news']],
  'topics.subscribers': ['members', () => ['news']],
  'topics.watchSubscribers': ['members', () => ['news']],
  'protocols.dial': ['members', ({ founder }) => [founder.id, '/none'], 'PROTOCOL_UNSUPPORTED'],
  wait: ['all'],
  stopCheck: ['all'],
  pinAdd: ['members', ref],
  'status of a REF': ['members', ref],
  pinList: ['members'],
  pinSet: ['members', ({ cid }) => [cid, { copies: 4 }]],
  'pinSet to fewer copies': ['admins', ({ cid }) => [cid, { copies: 3, lower: true }]],
  pinRemove: ['members', ref],
  pinRestore: ['members', ref],
  pinOrphans: ['admins'],
  'pinRemove without the trash': ['admins', ({ cid }) => [cid, { now: true, force: true }]],
  'names.set': ['members', (context) => [...name(context), context.cid]],
  'names.get': ['members', name],
  'names.list': ['members', () => ['']],
  'names.watch': ['members', () => ['']],
  'names.history': ['members', name],
  'names.remove': ['members', name],
  'names.policy': ['members', ({ own }) => [`${own}/`, 'available']],
  'names.policies': ['members'],
  'names.publish': ['members', ref],
  'names.resolve': ['members', ({ machine }) => [machine.id]],
  'ipns.watch': ['members', ({ machine }) => [machine.id]],
  'ipns.create': ['admins', () => ['www']],
  'ipns.import': ['admins', () => ['other', content('no key')], 'IPNS_INVALID'],
  'ipns.export': ['admins', () => ['www']],
  'ipns.list': ['members'],
  'names.publish with a key': ['admins', ({ cid }) => [cid, { key: 'none' }], 'KEY_UNKNOWN'],
  'ipns.remove': ['admins', () => ['www']],
  'ipns.restore': ['admins', () => ['www']],
  'deny.add': ['admins', () => ['/ipns/site.example']],
  'deny.list': ['members'],
  'deny.remove': ['admins', () => ['/ipns/site.example']],
  'deny.import': ['admins', () => [content('no rule')], 'REQUEST_INVALID'],
  'folders.create': ['members', ({ own }) => [`${own}-bare`]],
  'folders.open': ['members', (context) => [`${context.own}-bare`, directory(context, 'opened')]],
  'folders.share': ['members', (context) => [directory(context, context.own)]],
  'folders.put': ['members', ({ own }) => [own, 'a', content('a')]],
  'folders.move': ['members', ({ own }) => [own, 'a', 'b']],
  'folders.files': ['members', ({ own }) => [own, '']],
  'folders.stat': ['members', ({ own }) => [own, 'b']],
  'folders.read': ['members', ({ own }) => [own, 'b']],
  'folders.zip': ['members', ({ own }) => [own, '']],
  'folders.thumbnail': ['members', ({ own }) => [own, 'b'], 'NO_THUMBNAIL'],
  'folders.browse': ['members', ({ own }) => [own, '']],
  'folders.makeDirectory': ['members', ({ own }) => [own, 'd']],
  'folders.moveMany': ['members', ({ own }) => [own, ['d'], 'e']],
  'folders.deleteMany': ['members', ({ own }) => [own, ['e']]],
  'folders.undelete': ['members', ({ own }) => [own, ['e']]],
  'folders.uploadCheck': ['members', ({ own, cid }) => [own, 'u', cid, 1]],
  'folders.uploadWrite': ['members', ({ own, cid }) => [own, 'u', cid, 1, 0, content('u')]],
  'folders.uploadCancel': ['members', ({ own, cid }) => [own, 'u', cid, 1]],
  'folders.uploadFinish': ['members', ({ own }) => [own, []]],
  'folders.settle': ['members', ({ own }) => [own, 'none', 'both'], 'FOLDER_PATH_UNKNOWN'],
  'folders.versions': ['members', ({ own }) => [own, 'b']],
  'folders.diff': ['members', ({ own }) => [own, 0]],
  'folders.snapshot': ['members', ({ own }) => [own, 'kept']],
  'folders.snapshots': ['members', folder],
  'folders.removeSnapshot': ['admins', ({ own }) => [own, 'kept']],
  'folders.locks': ['all', () => [undefined]],
  'folders.dismiss': ['members', folder],
  'folders.delete': ['members', ({ own }) => [own, 'b']],
  'folders.restore': ['members', ({ own }) => [own, Date.now()], 'FOLDER_PATH_UNKNOWN'],
  'folders.places': ['members', ({ machine }) => [machine.directory]],
  'folders.select': ['members', ({ own }) => [own, { only: [] }], 'SELECTION_INVALID'],
  'folders.pause': ['members', folder],
  'folders.resume': ['members', folder],
  'folders.set': ['members', ({ own }) => [own, { lean: false }]],
  'folders.scan': ['members', folder],
  'folders.merge': ['admins', ({ own }) => [own, own], 'REQUEST_INVALID'],
  'folders.accept': ['members', folder],
  'folders.revert': ['members', folder, 'REQUEST_INVALID'],
  'folders.list': ['listed'],
  'folders.hidden': ['listed'],
  'folders.status': ['listed', () => [undefined]],
  'folders.close': ['members', ({ own }) => [`${own}-bare`]],
  'folders.set to private': ['admins', ({ own }) => [`${own}-bare`, { private: true }]],
  'folders.purge': ['admins', ({ own }) => [own, 'b']],
  'folders.remove': ['admins', folder],
  'folders.share privately': ['members', (context) => [directory(context, 'secret'), { private: true }]],
  'folders.key': ['members', () => ['secret']],
  'kits.create': ['members'],
  'kits.list': ['members'],
  'kits.check': ['members', () => ['no key'], 'RECOVERY_KEY_INVALID'],
  'kits.restore': ['members', ({ machine }) => ['no key', machine.at('restored')], 'RECOVERY_KEY_INVALID'],
  'kits.confirm': ['members', ({ kit }) => [kit]],
  'kits.revoke': ['admins', ({ kit }) => [kit]],
  'kits.revoke an unknown one': ['members', () => ['none'], 'KIT_UNKNOWN'],
  'folders.grant': ['members', ({ founder }) => ['secret', founder.id]],
  'folders.revoke': ['members', ({ machine }) => ['secret', machine.id]],
  'folders.recover': [
    'members',
    ({ machine }) => ['no key', machine.at('found'), { from: '/ip4/127.0.0.1/tcp/1' }],
    'RECOVERY_KEY_INVALID',
  ],
  'keys.create': ['members', folder],
  'keys.list': ['members'],
  'keys.keep': ['admins', folder],
  'keys.remove': ['members', folder],
  'links.create': ['members', ref, 'API_FAILED'],
  'links.kinds': ['members'],
  'links.list': ['listed'],
  send: ['members', (context) => [directory(context, 'sent')]],
  sendTo: ['members', (context) => [directory(context, 'sent'), 'none'], 'TICKET_INVALID'],
  'follows.list': ['all'],
  'follows.remove': ['all', ({ machine }) => [machine.at('none')], 'REF_NOT_FOUND'],
  publish: ['admins', () => ['none'], 'REF_NOT_FOUND'],
  publishAll: ['admins', () => [['none']]],
  publishList: ['listed'],
  importKubo: ['members', () => ['none'], 'REQUEST_INVALID'],
  provide: ['members', ref, 'NOT_PROVIDED'],
  unpublish: ['admins', ref, 'REF_NOT_FOUND'],
  'links.remove': ['members', () => ['none'], 'REF_NOT_FOUND'],
  'overview.activity': ['listed'],
  'overview.content': ['members', () => []],
  'overview.search': ['members', () => ['a']],
  'overview.space': ['all'],
  'overview.usable': ['all'],
  'overview.settings': ['all'],
  'overview.risk': ['all'],
  'overview.setup': ['all'],
  'disks.add': ['all', ({ machine }) => [machine.at('no disk')], 'DISK_REFUSED'],
  'disks.list': ['all'],
  'disks.remove': ['all', ({ machine }) => [machine.at('no disk')], 'DISK_UNKNOWN'],
  'mounts.add': ['members', ({ machine }) => ['none', machine.at('no mount')], 'FOLDER_UNKNOWN'],
  'mounts.list': ['all'],
  'mounts.remove': ['all', ({ machine }) => [machine.at('no mount')], 'MOUNT_UNKNOWN'],
  'service.status': ['all'],
  // Cancelled beforehand, since they would change the machine that runs this test.
  'service.install': ['all', cancelled, 'CANCELLED'],
  'service.remove': ['all', cancelled, 'CANCELLED'],
  status: ['all'],
  doctor: ['all'],
  'alerts.test': ['all'],
  'alerts.dismiss': ['admins', () => ['none'], 'REQUEST_INVALID'],
  events: ['all'],
  config: ['all', () => ['zone', 'cellar']],
  ui: ['all', () => [], 'API_FAILED'],
  gc: ['all'],
  verify: ['all'],
  'wait for a folder': ['members', () => [{ folder: 'unknown' }], 'FOLDER_UNKNOWN'],
  peers: ['all'],
  connect: ['all', ({ founder }) => [founder.peer.identity().addresses[0]]],
  members: ['all'],
  machines: ['all'],
  invite: ['admins'],
  'invite a hub': ['admins', () => [{ hub: true }]],
  role: ['admins', ({ founder }) => [founder.id, 'admin']],
  forget: ['admins', ({ founder }) => [founder.id], 'REQUEST_INVALID'],
  rotate: ['admins'],
  recover: ['members'],
  'recover and accept loss': ['admins', () => [{ acceptLoss: true }]],
  friendPreview: ['admins'],
  setup: ['all', () => [{ service: false }]],
  joinPreview: ['all'],
  join: ['all', () => ['no invite'], 'INVITE_INVALID'],
  leave: ['all'],
  stop: ['all'],
}

const declared = new Map(listOperations(libraryOperations).map(({ name, operation }) => [name.join('.'), operation]))

/** 'done', 'empty' for a list without items, or the code of the error. */
async function outcomeOf(peer: object, key: string, given: unknown[]): Promise<string> {
  const name = key.split(' ')[0]!
  const [group, method] = name.includes('.') ? name.split('.') : [undefined, name]
  const owner = group ? peer[group] : peer
  const { gives } = declared.get(name)!
  const stop = new AbortController()
  try {
    const answer = owner[method](...given, ...(gives === 'watch' ? [{ signal: stop.signal }] : []))
    if (gives === 'one') return await answer.then(() => 'done')
    if (gives !== 'watch') return (await Array.fromAsync(answer)).length > 0 ? 'done' : 'empty'
    const first = answer[Symbol.asyncIterator]().next()
    setImmediate(() => stop.abort(Object.assign(new Error('enough'), { code: 'done' })))
    await first
    await answer.return()
    return 'done'
  } catch (error) {
    return error.code ?? String(error)
  }
}

function expectedOf([allowed, , failure = 'done']: Row, role: string): string {
  if (role === 'storage' && allowed === 'listed') return 'empty'
  const isAllowed = allowed === 'all' || role === 'admin' || (role === 'member' && allowed !== 'admins')
  return isAllowed ? failure : 'ROLE_REFUSED'
}

test('every operation has a row', () => {
  const keys = Object.keys(rows).filter((key) => !key.includes(' '))
  assert.deepEqual(keys.sort(), [...declared.keys()].sort())
})

for (const role of roles)
  test(`every operation as ${role}`, async () => {
    await using machines = new Cluster()
    const founder = await machines.start('founder')
    const { cid } = await founder.peer.add(content('for everybody'))
    const machine = await machines.invite(founder, role, { role })
    const { id: kit } = await founder.peer.kits.create()
    const [found, expected] = [{}, {}]
    for (const [key, row] of Object.entries(rows)) {
      const outcome = await outcomeOf(machine.peer, key, row[1]?.({ machine, founder, own: role, cid, kit }) ?? [])
      expected[key] = expectedOf(row, role)
      found[key] = outcome === 'empty' && expected[key] === 'done' ? 'done' : outcome
    }
    assert.deepEqual(found, expected)
  })

test('a storage machine serves no DHT and no gateway, and takes no content while its peer is stopped', async () => {
  await using machines = new Cluster()
  const founder = await machines.start('founder')
  const { cid } = await founder.peer.add(content('for members'))
  const storage = await machines.invite(founder, 'storage', { role: 'storage' })
  assert.equal((await founder.peer.status()).dhtServers, 0)
  const read = storage.peer.reading.run(cid, 'gateway', {}, async () => {})
  await assert.rejects(read, { code: 'ROLE_REFUSED' })
  await storage.stop()
  await using home = await offline(storage)
  await assert.rejects(home.add(content('plain')), { code: 'ROLE_REFUSED' })
  await assert.rejects(Array.fromAsync(home.pinList()), { code: 'ROLE_REFUSED' })
  await home.gc()
})

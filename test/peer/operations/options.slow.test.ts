// No option is accepted and ignored. Every declared option of the operations that add, pin or name content has a row,
// which observes its effect, its note or its refusal: on a member and on an open peer, in the library and over HTTP.

import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { pinning } from '../../../src/api/content.ts'
import { libraryOperations } from '../../../src/api/library.ts'
import { listOperations } from '../../../src/api/operation.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { carOf, exportCar } from '../../../src/content/files/read/car.ts'
import { generateIpnsKey } from '../../../src/core/ipns-key.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { packed } from '../../../src/interfaces/page/views/content/packing.js'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { listKeys } from '../../../src/peer/node/ipns/key-listing.ts'
import { chunks, idOf, invited, storeOf, temporary } from '../../interfaces/library/peers.ts'
import { until } from '../../twins/until.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'potluck-options-'))
const api = '127.0.0.1:0'
const member = await temporary({ api, copies: 2 })
const other = await invited(member)
const open = await temporary({ api, network: 'open' })
await until(
  'both are members',
  async () => (await member.add(randomBytes(8), { wait: 2 }).catch(() => {})) !== undefined,
)

/** A member of six, of which the others do not answer. */
const machines = await simulatedCluster(6)
const [{ peer: cutOff }] = machines
await machines.call(cutOff.add(contentOf('pinned')))
await machines.call(cutOff.names.set('kept', 'value', { w: 'all' }))
await machines.run(30_000)
machines.freeze(1, 2, 3, 4, 5)
await machines.run(60_000)

after(async () => {
  machines[Symbol.dispose]()
  for (const peer of [member, other, open]) await peer.close()
  rmSync(directory, { recursive: true })
})

const overHttp = async (peer) => remotePeer(await partsOf(peer).local.rpc.deps.home.readApi())
const clients = new Map([
  [member, await overHttp(member)],
  [open, await overHttp(open)],
])

const all = (items) => Array.fromAsync(items)
const text = () => Buffer.from(randomUUID().repeat(10))
const pinOf = async (peer, cid) => (await all(peer.pinList())).find((pin) => pin.cid === cid)
const codeOf = (promise) =>
  promise.then(
    () => 'done',
    ({ code }) => code,
  )
const isLocal = (peer, cid) =>
  peer.stat(cid, { offline: true }).then(
    ({ local }) => local,
    () => false,
  )

function tree() {
  const path = join(directory, randomUUID())
  mkdirSync(path)
  for (const name of ['file', '.dot']) writeFileSync(join(path, name), text())
  return path
}

/** Each stores about 360 bytes of new content, with the given options. */
const pinners = {
  add: ({ peer }, options) => peer.add(tree(), options),
  'add of a stream': ({ peer }, options) => peer.add(chunks(text()), options),
  addAll: ({ local }, options) => local.addAll([{ path: 'file', content: text() }], options),
  'dag.put': ({ peer, local }, options) =>
    peer.dag.put(peer === local ? `${text()}` : chunks(Buffer.from(`"${text()}"`)), options),
  'dag.putAll': ({ peer, local }, options) =>
    peer.dag.putAll(peer === local ? [`${text()}`] : chunks(Buffer.from(`"${text()}"`)), options),
  'dir.edit': async ({ peer, local }, options) =>
    peer.dir.edit((await local.addAll([])).cid, [{ put: 'file', content: `${text()}` }], options),
  'dir.put': async ({ peer, local }, options) =>
    peer.dir.put((await local.addAll([])).cid, join(tree(), 'file'), 'file', options),
  pinAdd: async ({ peer }, options) => peer.pinAdd((await peer.add(tree(), { pin: false })).cid, options),
  async importCar({ peer }, options) {
    const { cid } = await other.add(text(), { pin: false })
    const [imported] = await peer.importCar(chunks(await buffer(other.exportCar(cid))), options)
    return imported
  },
}

const refusedWithoutCluster = (pin, options) => assert.rejects(pin(options), { code: 'NO_MEMBER' })

/** The options that several methods share. `pin` stores new content with the method under test. */
const sharedRows = {
  async copies({ peer, pin, isOpen }) {
    assert.equal((await pinOf(peer, (await pin({ copies: 1 })).cid)).copies, 1)
    if (isOpen) return await refusedWithoutCluster(pin, { copies: 2 })
    assert.match((await pin({ copies: 3 })).note, /third copy/)
  },
  async wait({ peer, pin, isOpen }) {
    if (!isOpen) return assert.equal((await pin({ wait: 2 })).held, 2)
    assert.equal((await pinOf(peer, (await pin({ wait: 1 })).cid)).held, 1)
    await refusedWithoutCluster(pin, { wait: 2 })
  },
  async expiresMs({ peer, pin }) {
    const expiresMs = Date.UTC(2100, 5, 15)
    assert.match((await pinOf(peer, (await pin({ expiresMs })).cid)).expires, /^2100-06/)
  },
  async offload({ peer, pin, isOpen }) {
    if (isOpen) return await refusedWithoutCluster(pin, { offload: true })
    const { cid } = await pin({ offload: true })
    assert.deepEqual((await peer.status(cid)).holders, [idOf(other)])
  },
  async label({ peer, pin }) {
    const label = `label-${randomUUID()}`
    const { cid } = await pin({ label })
    assert.deepEqual([(await pinOf(peer, cid)).label, (await peer.stat(label)).cid], [label, cid])
  },
  async replaces({ peer, pin }) {
    const first = await pin({ label: 'inherited' })
    const second = await pin({ replaces: first.cid })
    assert.equal((await pinOf(peer, second.cid)).label, 'inherited')
    const third = await pin({ replaces: second.cid, label: 'renamed' })
    assert.equal((await pinOf(peer, third.cid)).label, 'renamed')
    await until(
      'the old pins have ended',
      async () => !(await pinOf(peer, first.cid)) && !(await pinOf(peer, second.cid)),
    )
  },
  async maxSize({ peer, pin }) {
    const label = `label-${randomUUID()}`
    await assert.rejects(pin({ maxSize: 300, label }), { code: 'DAG_TOO_LARGE' })
    assert.ok(!(await all(peer.pinList())).some((listed) => listed.label === label))
    assert.ok(await pinOf(peer, (await pin({ maxSize: 500 })).cid))
  },
  async pin({ peer, pin }) {
    const { cid, note } = await pin({ pin: false, label: 'lost' })
    assert.deepEqual([await pinOf(peer, cid), await isLocal(peer, cid)], [undefined, true])
    assert.match(note, /label was not stored/)
    await assert.rejects(pin({ pin: false, maxSize: 300 }), { code: 'DAG_TOO_LARGE' })
    for (const options of [{ copies: 1 }, { wait: 1 }, { offload: true }, { expiresMs: 4e12 }, { replaces: cid }])
      await assert.rejects(pin({ pin: false, ...options }), { code: 'REQUEST_INVALID' })
  },
  async onlyHash({ peer, pin }) {
    const { cid, note } = await pin({ onlyHash: true, label: 'lost' })
    assert.equal(await isLocal(peer, cid), false)
    assert.match(note, /label was not stored/)
  },
  async name({ peer, pin }) {
    const name = `n/${randomUUID()}`
    const first = await pin({ name })
    const second = await pin({ name })
    const { value, version } = await peer.names.get(name)
    assert.deepEqual([value, version], [second.cid, second.version])
    assert.equal((await pinOf(peer, second.cid)).label, `name ${name}`)
    await until('the first is released', async () => !(await pinOf(peer, first.cid)))
  },
  async ifVersion({ peer, pin }) {
    const { name, version } = await newName(peer)
    await assert.rejects(pin({ name, ifVersion: 'none' }), { code: 'VERSION_MISMATCH' })
    await assert.rejects(pin({ ifVersion: version }), { code: 'REQUEST_INVALID' })
    assert.equal((await pin({ name, ifVersion: version })).cid, (await peer.names.get(name)).value)
  },
  profile: async ({ pin }) => assert.match((await pin({ profile: 'unixfs-v0-2015' })).cid, /^Qm/),
}

async function notedForStream({ peer }, options) {
  const { note } = await peer.add(chunks(text()), options)
  assert.match(note, new RegExp(`'${Object.keys(options)}' had no effect`))
}

const changesCid = (options) => async (context) => {
  const path = tree()
  assert.notEqual((await context.peer.add(path, options)).cid, (await context.peer.add(path)).cid)
  await notedForStream(context, options)
}

/** For an option that matters when members are missing. An open peer misses nobody, so it answers either way. */
const whenCutOff =
  (ask, options, expected) =>
  async ({ peer, isOpen }) => {
    if (isOpen) {
      await peer.names.set('kept', 'value')
      return assert.equal(await codeOf(ask(peer, options)), 'done')
    }
    const codes = [await machines.call(codeOf(ask(cutOff, {}))), await machines.call(codeOf(ask(cutOff, options)))]
    assert.deepEqual(codes, expected)
  }
const needsMajority = ['done', 'QUORUM_UNAVAILABLE']
const acceptsFewer = ['QUORUM_UNAVAILABLE', 'done']
const listNames = (peer, options) => all(peer.names.list('', options))

async function newName(peer) {
  const name = `n/${randomUUID()}`
  return await peer.names.set(name, 'first', { w: 'all' })
}

const level =
  (option, call) =>
  async ({ peer, isOpen }) => {
    const wantedOf = async (value) => (await call(peer, (await newName(peer)).name, { [option]: value })).wanted
    assert.deepEqual([await wantedOf('one'), await wantedOf('all')], [1, isOpen ? 1 : 2])
    // More than there are must not pass for success.
    const beyond = await call(peer, (await newName(peer)).name, { [option]: 3 }).catch((error) => error)
    assert.ok(beyond.code || beyond.note || beyond.stale, JSON.stringify(beyond))
  }

const conditional =
  (write) =>
  async ({ peer }) => {
    const { name, version } = await newName(peer)
    await assert.rejects(write(peer, name, { ifVersion: 'none' }), { code: 'VERSION_MISMATCH' })
    assert.notEqual((await write(peer, name, { ifVersion: version })).value, 'first')
  }
const setName = (peer, name, options = {}) => peer.names.set(name, 'second', options)
const removeName = (peer, name, options) => peer.names.remove(name, options)

async function threeNames(peer) {
  const prefix = `${randomUUID()}/`
  for (const end of 'abc') await peer.names.set(prefix + end, end)
  return {
    prefix,
    valuesOf: async (options) => (await all(peer.names.list(prefix, options))).map(({ value }) => value),
  }
}

const pinned = async (peer) => (await peer.add(chunks(text()))).cid
const isInTrash = async (peer, cid) => (await all(peer.pinList({ removed: true }))).some((pin) => pin.cid === cid)

/** An open peer refuses the whole operation. */
const onMember = (refused, row) => (context) => {
  if (!context.isOpen) return row(context)
  return assert.rejects(refused(context.peer), { code: 'NO_MEMBER' })
}
const setAll = (peer) => peer.pinSet([], { all: true, copies: 1, lower: true })
const orphans = (option) =>
  onMember(
    (peer) => peer.pinOrphans({ [option]: 'abcdef' }),
    ({ peer }) => assert.rejects(peer.pinOrphans({ [option]: 'abcdef' }), /has an orphan with this ID/),
  )

async function madePublic(peer, isOpen) {
  const cid = await pinned(peer)
  if (!isOpen) await peer.publish(cid)
  return cid
}

async function importedKey({ peer, isOpen }, options) {
  const cid = await madePublic(peer, isOpen)
  const { bytes } = await generateIpnsKey({ type: 'ed25519' }, systemRandom)
  return { cid, ...(await peer.ipns.import(randomUUID(), bytes, { sequence: 1, value: `/ipfs/${cid}`, ...options })) }
}

const changesPut =
  (options) =>
  async ({ peer, local }) => {
    const given = [(await local.addAll([])).cid, tree(), 'tree']
    assert.notEqual((await peer.dir.put(...given, options)).cid, (await peer.dir.put(...given)).cid)
  }

/** Sets a new name to new content, which only that name keeps. */
async function named(peer, options = {}) {
  const { cid } = await peer.add(chunks(text()), { pin: false })
  return await peer.names.set(`n/${randomUUID()}`, cid, { pin: true, ...options })
}
const whenNamed = (context) => ({
  ...context,
  pin: (options) => named(context.peer, options).then(({ value, note }) => ({ cid: value, note })),
})

/** `store` takes a path in a private folder. An open peer has no folders, and so nothing to confirm. */
const confirmsPrivate =
  (store) =>
  async ({ peer, local, isOpen }) => {
    if (isOpen) return await store(peer, tree(), { yes: true })

    await using owner = await temporary({ api })
    const caller = peer === local ? owner : await overHttp(owner)
    const path = tree()
    await owner.folders.share(path, { name: 'diary', private: true, yes: true })

    assert.equal(await codeOf(store(caller, path, {})), 'CONFIRMATION_NEEDED')
    assert.equal(await codeOf(store(caller, path, { yes: true })), 'done')
  }

const rows = {
  'add yes': confirmsPrivate((peer, path, options) => peer.add(path, options)),
  'dir.put yes': confirmsPrivate(async (peer, path, options) =>
    peer.dir.put((await peer.add(tree())).cid, path, 'copy', options),
  ),
  'dir.put hidden': changesPut({ hidden: true }),
  'dir.put ignore': changesPut({ ignore: ['file'] }),
  'dir.put preserveMode': changesPut({ preserveMode: true }),
  'dir.put preserveMtime': changesPut({ preserveMtime: true }),
  'add hidden': changesCid({ hidden: true }),
  'add ignore': changesCid({ ignore: ['file'] }),
  'add preserveMode': changesCid({ preserveMode: true }),
  'add preserveMtime': changesCid({ preserveMtime: true }),
  async 'add expiresWith'({ peer }) {
    const name = randomUUID()
    const add = (options) => peer.add(chunks(text()), { expiresMs: Date.UTC(2100, 5, 15), ...options })

    const waitOf = async (options) => {
      const { cid } = await add(options)
      await peer.names.set(name, cid)
      return (await peer.status(cid)).waitsFor
    }
    assert.deepEqual([await waitOf({}), await waitOf({ expiresWith: name })], [name, undefined])
  },
  async 'add reference'(context) {
    const path = join(tree(), 'large')
    writeFileSync(path, randomBytes(200_000))
    const stored = () => partsOf(context.local).local.rpc.deps.store.stats().fileBytes
    const before = stored()
    await context.peer.add(path, { reference: true, pin: false })
    assert.ok(stored() < before + 200_000)
    await notedForStream(context, { reference: true })
  },

  async 'pinAdd follow'({ peer, isOpen }) {
    const { cid } = await open.add(text())
    const { name } = await open.names.publish(cid)
    if (!isOpen) await peer.config('public.bootstrap', open.identity().addresses[0])

    await peer.pinAdd(name, { follow: true, public: true })
    assert.deepEqual(await all(peer.follows.list()).then(([follow]) => [follow.name, follow.cid]), [name, cid])
    await peer.follows.remove(name)
  },
  async 'pinAdd background'({ peer }) {
    const { cid } = await peer.add(text(), { onlyHash: true })
    await peer.pinAdd(cid, { background: true })
    assert.equal((await pinOf(peer, cid)).state, 'fetching')

    await peer.pinRemove(cid)
    assert.equal(await pinOf(peer, cid), undefined)
  },
  async 'pinAdd public'({ peer, isOpen }) {
    // An open peer fetches from the open network anyway.
    const { cid } = await open.add(text(), { pin: false })
    if (!isOpen) await peer.config('public.bootstrap', open.identity().addresses[0])

    await peer.pinAdd(cid, { public: true })
    assert.ok(await pinOf(peer, cid))
  },

  'pinSet copies': onMember(setAll, async ({ peer }) => {
    const cid = await pinned(peer)
    await peer.pinSet(cid, { copies: 4 })
    assert.equal((await peer.status(cid)).copies, 4)
  }),
  async 'pinSet label'({ peer }) {
    const cid = await pinned(peer)
    await peer.pinSet(cid, { label: 'renamed' })
    assert.equal((await pinOf(peer, cid)).label, 'renamed')
  },
  async 'addFiles name'({ peer, local }) {
    const name = basename(partsOf(local).local.rpc.deps.home.path)
    const { ignored } = await peer.addFiles(packed([{ path: 'identity.key', file: new Blob(['x']) }]).stream(), {
      name,
    })
    assert.deepEqual(ignored.paths, ['identity.key'])
  },
  async 'addFilesPreview name'({ peer, local }) {
    const name = basename(partsOf(local).local.rpc.deps.home.path)
    const { ignored } = await peer.addFilesPreview(packed([{ path: 'catalog' }]).stream(), { name })
    assert.deepEqual(ignored, ['catalog'])
  },
  async 'add defaultLabel'({ peer }) {
    const content = Buffer.from(randomUUID())
    const { cid } = await peer.add(chunks(content), { defaultLabel: 'first' })
    await peer.add(chunks(content), { defaultLabel: 'second' })
    assert.equal((await pinOf(peer, cid)).label, 'first')
  },

  async 'addFiles defaultLabel'({ peer }) {
    const { cid } = await peer.addFiles(chunks(), { label: 'given' })
    await peer.addFiles(chunks(), { defaultLabel: 'default' })
    assert.equal((await pinOf(peer, cid)).label, 'given')
  },

  async 'addFiles label'({ peer }) {
    const { cid } = await peer.addFiles(chunks(), { label: 'nothing' })
    assert.equal((await pinOf(peer, cid)).label, 'nothing')
  },
  'pinSet all': onMember(setAll, async ({ peer }) => {
    const cid = await pinned(peer)
    await peer.pinSet([], { copies: 5, all: true })
    assert.equal((await peer.status(cid)).copies, 5)
  }),
  'pinSet lower': onMember(setAll, async ({ peer }) => {
    const cid = await pinned(peer)
    await assert.rejects(peer.pinSet(cid, { copies: 1 }), { code: 'CONFIRMATION_NEEDED' })
    assert.equal((await peer.pinSet(cid, { copies: 1, lower: true })).pins[0].copies, 1)
  }),
  async 'pinRemove now'({ peer }) {
    const cid = await pinned(peer)
    await peer.pinRemove(cid, { now: true })
    assert.deepEqual([await pinOf(peer, cid), await isInTrash(peer, cid)], [undefined, false])
  },
  async 'pinRemove force'({ peer }) {
    const cid = await pinned(peer)
    await peer.names.set(`n/${cid}`, cid)
    await assert.rejects(peer.pinRemove(cid), { code: 'STILL_NAMED' })
    await peer.pinRemove(cid, { force: true })
    assert.equal(await pinOf(peer, cid), undefined)
  },
  async 'pinList removed'({ peer, isOpen }) {
    const [kept, removed] = [await pinned(peer), await pinned(peer)]
    await peer.pinRemove(removed)
    assert.deepEqual([await isInTrash(peer, kept), await isInTrash(peer, removed)], [false, !isOpen])
  },
  'pinList partial': whenCutOff((peer, options) => all(peer.pinList(options)), { partial: true }, [
    'PINS_UNREACHED',
    'done',
  ]),
  'pinOrphans restore': orphans('restore'),
  'pinOrphans release': orphans('release'),

  'names.get r': level('r', (peer, name, options) => peer.names.get(name, options)),
  async 'names.get strict'({ peer, isOpen }) {
    const { name } = await newName(peer)
    const { wanted } = await peer.names.get(name, { strict: true, r: 'one' })
    assert.equal(wanted, isOpen ? 1 : 2)
  },
  'names.set w': level('w', setName),
  'names.set strict': whenCutOff((peer, options) => setName(peer, 'kept', options), { strict: true }, needsMajority),
  async 'names.set pin'({ peer }) {
    const [first, own, pinnedLater] = [await named(peer), await pinned(peer), await named(peer)]
    await peer.pinAdd(pinnedLater.value)
    const flags = [first, pinnedLater].map(async ({ value }) => (await pinOf(peer, value)).forNames)
    assert.deepEqual(await Promise.all(flags), [true, undefined])

    for (const value of [own, pinnedLater.value]) await peer.names.set(first.name, value, { pin: true })
    for (const { name } of [first, pinnedLater]) await peer.names.remove(name)

    await until('the first is released', async () => !(await pinOf(peer, first.value)))
    assert.ok((await pinOf(peer, own)) && (await pinOf(peer, pinnedLater.value)))
  },
  'names.set copies': (context) => sharedRows.copies(whenNamed(context)),
  async 'names.set wait'({ peer, isOpen }) {
    if (isOpen) return await assert.rejects(named(peer, { wait: 2 }), { code: 'NO_MEMBER' })
    assert.equal((await peer.status((await named(peer, { wait: 2 })).value)).held, 2)
  },
  'names.set maxSize': ({ peer }) => assert.rejects(named(peer, { maxSize: 300 }), { code: 'DAG_TOO_LARGE' }),
  'names.set ifVersion': conditional(setName),
  'names.set merge': async ({ peer }) =>
    assert.rejects(setName(peer, (await newName(peer)).name, { merge: true }), { code: 'NO_CONFLICT' }),
  'names.remove w': level('w', removeName),
  'names.remove strict': whenCutOff(
    (peer, options) => setName(peer, 'kept').then(() => removeName(peer, 'kept', options)),
    { strict: true },
    needsMajority,
  ),
  'names.remove ifVersion': conditional(removeName),
  'names.list r': whenCutOff(listNames, { r: 'one' }, acceptsFewer),
  'names.list partial': whenCutOff(listNames, { partial: true }, acceptsFewer),
  async 'names.list after'({ peer }) {
    const { prefix, valuesOf } = await threeNames(peer)
    assert.deepEqual(await valuesOf({ after: `${prefix}a` }), ['b', 'c'])
  },
  'names.list limit': async ({ peer }) =>
    assert.deepEqual(await (await threeNames(peer)).valuesOf({ limit: 1 }), ['a']),
  async 'names.watch initial'({ peer }) {
    const changes = peer.names.watch((await newName(peer)).name, { initial: true })
    assert.equal((await changes.next()).value.value, 'first')
    await changes.return()
  },
  'names.history r': whenCutOff(
    (peer, options) => all(peer.names.history('kept', options)),
    { r: 'one' },
    acceptsFewer,
  ),
  async 'names.publish lifetimeMs'({ peer }) {
    const { validUntil } = await peer.names.publish(await pinned(peer), { lifetimeMs: 3e12 })
    assert.ok(Date.parse(validUntil) > 4e12)
  },
  async 'names.publish ttlMs'({ peer }) {
    const { name } = await peer.names.publish(await pinned(peer), { ttlMs: 7_000 })
    assert.equal((await peer.names.resolve(name)).ttlMs, 7_000)
  },
  async 'names.publish key'({ peer, isOpen }) {
    const { key, name } = await peer.ipns.create(randomUUID())
    assert.equal((await peer.names.publish(await madePublic(peer, isOpen), { key })).name, name)
  },
  'ipns.import sequence': async (context) => assert.ok((await importedKey(context, { sequence: 41 })).sequence >= 41),
  async 'ipns.import value'(context) {
    const { value, cid } = await importedKey(context, {})
    assert.equal(value, `/ipfs/${cid}`)
  },
  async 'ipns.import ttlMs'(context) {
    const { name } = await importedKey(context, { ttlMs: 7_000 })
    assert.equal((await context.peer.names.resolve(name)).ttlMs, 7_000)
  },
  async 'ipns.export dryRun'({ peer, local }) {
    const { key } = await peer.ipns.create(randomUUID())
    const { components } = partsOf(local).local.rpc.deps.needOnline()
    const isExported = async () => (await listKeys(components, {})).find(({ label }) => label === key).isExported

    const secret = await buffer(peer.ipns.export(key, { dryRun: true }))
    assert.equal(await isExported(), false)
    assert.deepEqual(await buffer(peer.ipns.export(key)), secret)
    assert.equal(await isExported(), true)
  },
  async 'ipns.list removed'({ peer }) {
    const { key } = await peer.ipns.remove((await peer.ipns.create(randomUUID())).key)
    assert.ok((await all(peer.ipns.list({ removed: true }))).some((removed) => removed.key === key))
  },
  async 'importCar more'({ peer }) {
    const { cid } = await other.add(tree(), { pin: false })
    const partOf = async (...cids) =>
      carOf([CID.parse(cid)], await Promise.all(cids.map((part) => storeOf(other).get(CID.parse(part)))))

    const [first] = await peer.importCar(await partOf(cid), { more: true })
    assert.deepEqual([first.incomplete, await pinOf(peer, cid)], [true, undefined])
    const [second] = await peer.importCar(await partOf((await other.stat(`${cid}/file`)).cid), { more: true })
    assert.deepEqual([second.incomplete, (await pinOf(peer, cid)).cid], [undefined, cid])
  },
  'ipns.list partial': whenCutOff((peer, options) => all(peer.ipns.list(options)), { partial: true }, acceptsFewer),
}

const declared = listOperations(libraryOperations).map(({ name, operation }) => [
  name.join('.'),
  Object.keys(operation.options),
])
const covered = declared.filter(([name]) => /^(add|importCar|pin|dag\.|dir\.|names\.|ipns\.)/.test(name))

test('every method that pins has all the options of a pin, and a way to be tested', () => {
  const methods = declared.filter(([, options]) => options.includes('replaces'))
  for (const [name, options] of methods) {
    assert.ok(pinners[name], name)
    assert.deepEqual(
      Object.keys(pinning).filter((option) => !options.includes(option)),
      [],
      name,
    )
  }
  assert.equal(methods.length, 8)
})

for (const [place, local] of Object.entries({ 'a member': member, 'an open peer': open }))
  for (const [way, peer] of Object.entries({ 'in the library': local, 'over HTTP': clients.get(local) })) {
    const context = { peer, local, isOpen: local === open }

    for (const [name, options] of covered)
      for (const option of options)
        test(`${name} ${option}, on ${place} ${way}`, async () => {
          const row = rows[`${name} ${option}`]
          if (row) return await row(context)

          assert.ok(pinners[name] && sharedRows[option], 'this option needs a row')
          for (const variant of Object.keys(pinners).filter((key) => key.split(' ')[0] === name))
            await sharedRows[option]({ ...context, pin: (given) => pinners[variant](context, given) })
        })
  }

test('unknown options are ignored', async () => {
  for (const pinner of Object.values(pinners)) {
    const { cid, note } = await pinner({ peer: open, local: open }, { color: 'green' })
    assert.deepEqual([(await pinOf(open, cid)).cid, note], [cid, undefined])
  }
})

test('maxSize ends an endless stream, and a CAR with two roots replaces nothing', async () => {
  async function* endless() {
    for (let count = 0; count < 1_000; count++) yield randomBytes(1_000_000)
    assert.fail('it was read to its end')
  }
  await assert.rejects(open.add(endless(), { maxSize: 3_000_000 }), { code: 'DAG_TOO_LARGE' })

  const roots = [await pinned(open), await pinned(open)]
  const { store } = partsOf(open).local.rpc.deps
  const car = exportCar(
    store,
    roots.map((root) => CID.parse(root)),
    {},
  )
  await assert.rejects(open.importCar(car, { replaces: roots[0] }), { code: 'REQUEST_INVALID' })
  assert.ok(await pinOf(open, roots[0]))
})

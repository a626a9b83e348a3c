// The capacity of an open peer limits its new pins, however they are made, and never removes one.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { createPeer } from '../../../src/index.ts'
import { configKeys } from '../../../src/peer/home/config.ts'
import { storeOf } from './peers.ts'

const top = await mkdtemp(join(tmpdir(), 'potluck-capacity-'))
const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false, network: 'open' }
const open = (name, settings = {}) => createPeer({ ...local, home: join(top, name), ...settings })

const author = await open('author')
after(async () => {
  await author[Symbol.asyncDispose]()
  await rm(top, { recursive: true, force: true })
})

const bootstrap = author.identity().addresses
const full = { code: 'STORE_FULL', message: /capacity of/ }
const published = async (sizeBytes) => (await author.add(randomBytes(sizeBytes))).cid
const pinsOf = async (peer) => (await Array.fromAsync(peer.pinList())).map(({ cid }) => cid)
const checkOf = async (peer) => (await Array.fromAsync(peer.doctor())).find(({ check }) => check === 'capacity')

test('content that is too large is refused before it is stored, by every way to pin', async () => {
  await using peer = await open('every-way', { bootstrap, capacity: 3e6 })
  const large = await published(20e6)
  const { cid: empty } = await peer.add(await mkdtemp(join(top, 'empty-')))

  const ways = {
    'pin add': () => peer.pinAdd(large),
    add: () => peer.add(randomBytes(20e6)),
    import: () => peer.importCar(author.exportCar(large)),
    'dag put': () => peer.dag.put({ link: CID.parse(large) }),
    'dir edit': () => peer.dir.edit(empty, [{ link: 'large', target: large }]),
    'name set': () => peer.names.set('large', large, { pin: true }),
  }
  for (const [way, pin] of Object.entries(ways)) {
    await assert.rejects(pin(), full, way)
    assert.ok(storeOf(peer).usage().bytes < 10e6, way)
    await peer.gc()
  }
  assert.deepEqual(await pinsOf(peer), [empty])
})

test('if only the pin of a download is refused, the error says that the file is written', async () => {
  await using peer = await open('download', { bootstrap, capacity: 1e6 })
  const [bytes, output] = [randomBytes(2e6), join(top, 'downloaded')]
  const { cid } = await author.add(bytes)

  const message = /downloaded' was written completely, but is not pinned: .*capacity of/
  await assert.rejects(peer.get(cid, { output, pin: true }), { ...full, message })
  assert.deepEqual([bytes.equals(await readFile(output)), await pinsOf(peer)], [true, []])
  await assert.rejects(peer.get(`${cid}/none`, { output, pin: true }), ({ message }) => !message.includes('written'))
})

test('a refused fetch is not kept for resuming', async () => {
  await using peer = await open('refused', { bootstrap, capacity: 3e6 })
  await assert.rejects(peer.pinAdd(await published(8e6)), full)

  await storeOf(peer).gc()
  assert.equal(storeOf(peer).usage().bytes, 0)
})

test('what an earlier attempt has stored counts, so repeating a fetch does not fill the disk', async () => {
  await using peer = await open('repeated', { bootstrap, capacity: 3e6 })
  const large = await published(20e6)

  for (let attempt = 0; attempt < 8; attempt++) await assert.rejects(peer.pinAdd(large), full)
  assert.ok(storeOf(peer).usage().bytes < 8e6, `${storeOf(peer).usage().bytes} bytes are stored`)
})

test('only pinned bytes count, each once, and stored content must fit too', async () => {
  await using peer = await open('counting', { bootstrap, capacity: 5e6 })
  const { cid: unpinned } = await peer.add(randomBytes(8e6), { pin: false })
  await assert.rejects(peer.pinAdd(unpinned), full)

  const first = await published(3e6)
  await peer.pinAdd(first)
  await peer.dag.put({ again: CID.parse(first) })
  await writeFile(join(top, 'own'), randomBytes(8e6))
  await peer.add(join(top, 'own'), { reference: true })

  const second = await published(3e6)
  await assert.rejects(peer.pinAdd(second), full)
  assert.match((await checkOf(peer)).message, /pins take 2\.9 MiB of the capacity of 5 MB/)
})

test('of concurrent pins that do not fit together, one is made, and its removal makes room', async () => {
  await using peer = await open('concurrent', { bootstrap, capacity: 5e6 })
  const cids = [await published(3e6), await published(3e6)]
  await Promise.allSettled(cids.map((cid) => peer.pinAdd(cid)))

  const pins = await pinsOf(peer)
  assert.equal(pins.length, 1)
  await peer.pinRemove(pins[0])
  await peer.pinAdd(cids.find((cid) => cid !== pins[0]))
})

test('a lowered capacity removes nothing, holds after a restart, and is reported', async () => {
  let cid: string
  {
    await using peer = await open('lowered')
    assert.equal(storeOf(peer).quota.limitBytes, Number.POSITIVE_INFINITY)
    assert.match((await checkOf(peer)).message, /only the disk limits/)
    assert.doesNotMatch((await peer.status()).membership, /hub/)

    cid = (await peer.add(randomBytes(2e6))).cid
    await peer.config('capacity', '1MB')
    await assert.rejects(peer.add(randomBytes(100)), full)
  }

  await using peer = await open('lowered')
  await assert.rejects(peer.add(randomBytes(100)), full)
  await peer.pinAdd(cid, { label: 'kept' })
  await peer.gc()
  assert.deepEqual([await pinsOf(peer), (await peer.stat(cid)).local, (await checkOf(peer)).ok], [[cid], true, false])

  await peer.config('capacity', '0')
  await peer.add(randomBytes(100))
  assert.match(configKeys.capacity.explain, /open peer .* 0 or unset means no limit/)
})

test('in a cluster, the capacity does not limit what a member adds itself', async () => {
  await using member = await open('member', { network: 'private', capacity: 1e6 })
  assert.equal((await member.add(randomBytes(2e6))).size, 2e6)
})

test('ls and stat tell how large a directory is before it is fetched, and find lists its author once', async () => {
  await using peer = await open('asking', { bootstrap })
  const { cid: empty } = await author.add(await mkdtemp(join(top, 'empty-')))
  const { cid } = await author.dir.edit(empty, [{ put: 'tables/a.csv', content: randomBytes(2e6) }])

  const [tables] = await Array.fromAsync(peer.ls(cid))
  const stat = await peer.stat(`${cid}/tables`)
  assert.deepEqual([tables.size, stat.size, stat.declaredSize, stat.local], [null, null, tables.declaredSize, false])
  assert.ok(stat.declaredSize > 2e6 && stat.declaredSize < 2e6 + 1_000)

  await author.provide(cid)
  const found = (await Array.fromAsync(peer.find(cid))).filter(({ peerId }) => peerId === author.identity().peerId)
  assert.equal(found.length, 1)
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.find(cid, { via: 'dht' })), [{ via: 'dht' }])
  assert.deepEqual(await Array.fromAsync(peer.find(cid, { via: 'hub' })), [])
})

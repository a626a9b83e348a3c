// Homes of release 0.5.0 with what that release added. Each is opened alone, so that nothing missing can be fetched.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import { eachOf } from '../../src/base/parallel.ts'
import { createPeer } from '../../src/index.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, Machine, MiB, randomText, startUpgraded, stopForUpgrade } from './old-cluster.ts'
import { ok, writeTree } from './peers.ts'

const commit = '52f74ba6'
const loopback = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const streamOf = (content) => Readable.from([Buffer.from(content)])

const closing = new AsyncDisposableStack()
let release: { source: string; launch: string }
let old: Program
let present: Program

async function machineOf(name, inviter) {
  const machine = new Machine(name, old)
  await machine.join(inviter, 1024 * MiB)

  return machine
}

async function openOldLibrary(home) {
  const library = await import(pathToFileURL(join(release.source, 'src/index.ts')).href)

  return await library.createPeer({ home, ...loopback })
}

describe(`upgrading homes of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  before(async () => {
    release = closing.use(await installRelease(commit))
    old = closing.use(await Program.open(release.launch))
    present = closing.use(await Program.open())
  })
  after(() => closing.disposeAsync())

  test('many small pins are whole on their writer and on their holder', smallPins)
  test('a chain of linked records and unpinned blockstore data are whole', applicationData)
  test('long names and links work in plain and private folders', namesAndLinks)
  test('a remembered hub is dialed again', rememberedHub)
})

async function smallPins() {
  const writer = await machineOf('writer')
  const holder = await machineOf('holder', writer)
  await ok(holder, 'wait')

  const records = new Map()
  await eachOf(Array(300).keys(), 32, async () => {
    const record = randomText(256)
    records.set((await writer.api.add(streamOf(record))).cid, record)
  })
  await ok(writer, 'wait')
  await Promise.all([writer, holder].map(({ peer }) => peer.end('SIGKILL')))

  for (const machine of [writer, holder]) {
    await machine.start(present)
    await ok(machine, 'gc')

    assert.deepEqual(new Set((await machine.pins()).map(({ cid }) => cid)), new Set(records.keys()))
    for (const [cid, record] of records) assert.equal(await text(machine.api.cat(cid)), record)
    await machine.peer.end('SIGTERM')
  }
}

async function applicationData() {
  const home = old.path('application')
  await using earlier = await openOldLibrary(home)

  let head = null
  for (let number = 0; number < 20; number++) {
    const { cid } = await earlier.dag.put({ number, previous: head && CID.parse(head) })
    if (head) await earlier.pinRemove(head, { now: true })
    head = cid
  }
  await earlier.names.set('feed', head)

  // The store keeps a small block in its catalog, and a large one in a file.
  const blocks = new Map()
  for (const content of [randomText(100), randomText(200_000)]) {
    const cid = CID.createV1(raw.code, await sha256.digest(Buffer.from(content)))
    await earlier.blockstore.put(cid, Buffer.from(content))
    blocks.set(cid, content)
  }
  await earlier.close()

  await using peer = await createPeer({ home, ...loopback })
  for (const [cid, content] of blocks) assert.equal(await text(peer.blockstore.get(cid)), content)

  await peer.gc()
  assert.equal(await peer.dag.get('feed/number'), 19)
  assert.equal(await peer.dag.get(`${head}${'/previous'.repeat(19)}/number`), 0)
}

async function namesAndLinks() {
  const anna = await machineOf('anna')
  await ok(anna, 'config', 'gateway', '127.0.0.1:0')
  await anna.restart('SIGTERM')

  const longName = `${'文'.repeat(90)}.txt`
  const folders = ['docs', 'diary']

  for (const name of folders) {
    await anna.api.folders.create(name, { private: name === 'diary' })
    await writeTree(anna.docs, { note: `in ${name}` })
    for (const file of ['note', longName]) await ok(anna, 'folder', 'put', name, join(anna.docs, 'note'), file)
    await anna.api.links.create(name, { name })
  }
  await anna.api.links.create('docs', { name: 'fixed', asItIsNow: true })
  await anna.api.links.create('docs', { name: 'locked', password: 'open sesame' })
  await anna.api.links.create('docs', { name: 'inbox', upload: true })
  const links = await Array.fromAsync(anna.api.links.list())

  const commands = folders.map((name) => `folder versions ${name}`)
  await stopForUpgrade([{ machine: anna, signal: 'SIGKILL', commands }])
  await startUpgraded(anna, present)
  for (const name of folders) assert.equal(await text(anna.api.cat(`${name}/${longName}`)), `in ${name}`)

  const visit = (name, file, headers = {}) => {
    const { pathname } = new URL(links.find((link) => link.name === name).url)
    return fetch(new URL(`${pathname.replace(/\/$/, '')}/${file}`, anna.peer.gateway), { headers })
  }
  const read = async (...request) => (await visit(...request)).text()

  await writeTree(anna.docs, { note: 'edited' })
  await ok(anna, 'folder', 'put', 'docs', join(anna.docs, 'note'), 'note')

  assert.equal(await read('docs', 'note'), 'edited')
  assert.equal(await read('fixed', 'note'), 'in docs')
  assert.equal(await read('diary', longName), 'in diary')
  assert.equal((await visit('locked', 'note')).status, 401)
  assert.equal(await read('locked', 'note', { authorization: `Basic ${btoa(':open sesame')}` }), 'edited')
  assert.equal((await visit('inbox', '')).status, 200)
  await anna.peer.end('SIGTERM')
}

async function rememberedHub() {
  const member = await machineOf('member')
  await old.run(old.path('hub'), ['join', (await ok(member, 'invite', '--hub')).line])
  const hub = await old.start('hub', '--hub', '--routing', '127.0.0.1:0')

  const isRemembered = async () =>
    assert.match(`${(await member.api.config('bootstrap')).bootstrap}`, RegExp(hub.peerId))
  await eventually('the hub is remembered', isRemembered)
  await member.peer.end('SIGTERM')

  // On a new port, so that the hub cannot be the one that dials.
  member.peer = await present.start(member.home)
  await isRemembered()
  await eventually('the hub is connected', async () =>
    assert.partialDeepStrictEqual(await Array.fromAsync(member.api.peers()), [{ peerId: hub.peerId }]),
  )
}

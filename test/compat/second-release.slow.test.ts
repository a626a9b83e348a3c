// A cluster of release 0.2.0 with roles, groups, private and lean folders, S3 objects, keys and a paired phone is upgraded.
// Each home is first opened alone, so that nothing missing can be fetched, and then works beside the others.
// Anna is the admin, Ben a member with a lean folder, and Carl a storage machine. Each test continues where the one before ended.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { PinInfo } from '../../src/api/pins.ts'
import { Client } from '../interfaces/s3/harness.ts'
import { Phone } from '../peer/devices/phone.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, exchangeEdits, Machine, MiB, randomText, startUpgraded, stopForUpgrade } from './old-cluster.ts'
import { ok, readTree, untilSynced, writeTree } from './peers.ts'

const commit = '1de55c6'
/** Groups have 3 MiB. */
const capacity = 48 * MiB
const film = randomText(4 * MiB)
const files = { large: randomText(1.5 * MiB), 'sub/grüße 1.txt': 'hello', note: 'draft' }

let [old, present]: Program[] = []
let [anna, ben, carl]: Machine[] = []
let [writeKey, readKey]: { id: string; secret: string }[] = []
let phone: Phone
let recoveryKey = ''
let filmCid = ''

const s3 = ({ peer }: Machine, key = writeKey) => new Client({ address: peer.s3, ...key })
const rootOf = ({ home }: Machine, folder: string) => `${home}-${folder}`

describe(`upgrading a cluster of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  const closing = new AsyncDisposableStack()
  after(() => closing.disposeAsync())
  before(async () => {
    old = closing.use(await Program.open(closing.use(await installRelease(commit)).launch))
    present = closing.use(await Program.open())
    await formCluster()
    await fillCluster()
    await stopCluster()
  })
  test("a member's home opens whole after a kill", () => openAlone(ben, checkReader))
  test("a storage machine's home opens whole", () => openAlone(carl, checkStorage))
  test("the admin's home opens whole", () => openAlone(anna, checkReader))
  test('the upgraded cluster works', checkCluster)
  test('each reads a private folder that the other shares', checkNewPrivateFolders)
  test('objects, keys, roles and the paired phone are as they were', checkAccess)
})

async function formCluster() {
  ;[anna, ben, carl] = ['anna', 'ben', 'carl'].map((name) => new Machine(name, old))
  for (const machine of [anna, ben]) await ok(machine, 'config', 's3', '127.0.0.1:0')
  await ok(anna, 'config', 'devices', '127.0.0.1:0')
  await anna.join(undefined, capacity)
  await ben.join(anna, capacity, '--role', 'member')
  await carl.join(anna, capacity, '--role', 'storage')
  await untilAllMeet()
}

async function fillCluster() {
  await share('docs', anna, ben, { lean: true })
  await share('diary', anna, ben, { isPrivate: true })
  for (const folder of ['docs', 'diary']) {
    await writeTree(rootOf(anna, folder), { note: 'final' })
    await untilSynced([rootOf(anna, folder), rootOf(ben, folder)], ({ note }) => note === 'final')
  }
  await untilProven('diary', 3)
  recoveryKey = (await anna.api.folders.key('diary')).key

  await writeTree(old.directory, { film })
  filmCid = String((await ok(anna, 'add', old.path('film'), '--wait', '2')).cid)
  assert.ok(((await anna.api.status(filmCid)) as PinInfo).groups)

  writeKey = await anna.api.keys.create('backups')
  assert.equal(await s3(anna).outcome('PUT', '/bucket'), '200')
  readKey = await anna.api.keys.create('tv', { folders: ['bucket'], readOnly: true })
  for (const body of ['replaced', files.large])
    assert.equal(await s3(anna).outcome('PUT', '/bucket/a//b', body, { 'x-amz-meta-color': 'red' }), '200')

  const { url } = await anna.api.ui({ pair: true })
  phone = new Phone(url, await readFile(join(anna.home, 'devices.pem')))
  assert.equal((await phone.scan(url)).status, 200)
}

async function share(folder: string, owner: Machine, reader: Machine, { isPrivate = false, lean = false }) {
  await writeTree(rootOf(owner, folder), files)
  await ok(owner, 'folder', 'share', rootOf(owner, folder), '--name', folder, ...(isPrivate ? ['--private'] : []))
  if (isPrivate) await ok(owner, 'folder', 'grant', folder, reader.name)
  await eventually(`${reader.name} opens ${folder}`, () =>
    reader.api.folders.open(folder, rootOf(reader, folder), { lean }),
  )
  await untilSynced([rootOf(owner, folder), rootOf(reader, folder)], ({ large }) => large === files.large)
}

async function untilAllMeet() {
  for (const machine of [anna, ben])
    await eventually(`${machine.name} has met the others`, async () => {
      const members = await Array.fromAsync(machine.api.members())
      const met = members.filter(({ state, liveness }) => state === 'joined' && liveness === 'alive')
      assert.deepEqual(met.map(({ name }) => name).sort(), ['anna', 'ben', 'carl'])
    })
}

async function untilProven(folder: string, copies: number) {
  for (const machine of [anna, ben])
    await eventually(`${machine.name} knows of ${copies} copies of ${folder}`, async () =>
      assert.partialDeepStrictEqual(await machine.folder(folder), { state: 'in step', replication: { copies } }),
    )
}

const listings = ['members', 'pin ls', 'key ls', 'folder ls', 'folder versions docs', 'folder versions diary']

async function stopCluster() {
  // A lean machine is no copy.
  await untilProven('docs', 1)
  await stopForUpgrade([
    { machine: anna, signal: 'SIGTERM', commands: listings },
    { machine: ben, signal: 'SIGKILL', commands: listings },
    { machine: carl, signal: 'SIGTERM', commands: ['members'] },
  ])
}

async function openAlone(machine: Machine, check: (machine: Machine) => unknown) {
  await startUpgraded(machine, present)
  await check(machine)
  await machine.peer.end('SIGTERM')
}

async function checkReader(machine: Machine) {
  assert.equal((await machine.run('cat', filmCid)).stdout, film)
  assert.equal(Boolean((await machine.folder('docs')).lean), machine === ben)
  assert.equal((await machine.folder('diary')).private, true)
  for (const folder of ['docs', 'diary']) {
    const root = rootOf(machine, folder)
    await ok(machine, 'get', folder, '-o', `${root}-stored`)
    assert.partialDeepStrictEqual(await readTree(root), { ...files, note: 'final' })
    assert.deepEqual(await readTree(`${root}-stored`), await readTree(root))
    await ok(machine, 'folder', 'restore', folder, 'note', '-o', `${root}-draft`)
    assert.equal(await readFile(`${root}-draft`, 'utf8'), 'draft')
  }
}

async function checkStorage({ peer }: Machine) {
  const fresh = await present.start('fresh')
  await ok(fresh, 'folder', 'recover', recoveryKey, present.path('recovered'), '--from', peer.addresses[0]!)
  assert.deepEqual(await readTree(present.path('recovered')), await readTree(rootOf(anna, 'diary')))
  await fresh.end('SIGTERM')
}

async function checkCluster() {
  await Promise.all([anna, ben, carl].map((machine) => machine.start()))
  await untilAllMeet()

  for (const folder of ['docs', 'diary']) await exchangeEdits([anna, ben], folder)
  await untilProven('diary', 3)
  for (const [from, to] of [
    [anna, ben],
    [ben, anna],
  ]) {
    const name = `from-${from.name}`
    await writeTree(old.directory, { [name]: randomText(4 * MiB) })
    const { cid, held } = await ok(from, 'add', old.path(name), '--wait', '2')
    assert.equal(held, 2)
    await eventually('the other sees both copies', async () =>
      assert.partialDeepStrictEqual(await to.api.status(String(cid)), { held: 2 }),
    )
    await checkCommits(s3(from), s3(to), `/bucket/${name}`)
  }
}

async function checkCommits(writer: Client, other: Client, target: string) {
  const { outcome, headers } = await writer.send('PUT', target, 'one', { 'if-none-match': '*' })
  assert.equal(outcome, '200')
  assert.equal(`${(await other.send('GET', target)).body}`, 'one')
  assert.equal(await other.outcome('PUT', target, 'lost', { 'if-none-match': '*' }), '412 PreconditionFailed')
  assert.equal(await other.outcome('PUT', target, 'two', { 'if-match': headers.etag }), '200')
  assert.equal(`${(await writer.send('GET', target)).body}`, 'two')
  assert.equal(await writer.outcome('DELETE', target), '204')
  assert.equal(await other.outcome('GET', target), '404 NoSuchKey')
}

async function checkNewPrivateFolders() {
  await share('letters', ben, anna, { isPrivate: true })
  await share('taxes', anna, ben, { isPrivate: true })
  for (const folder of ['letters', 'taxes']) await untilProven(folder, 3)
}

async function checkAccess() {
  for (const machine of [anna, ben]) {
    const reader = s3(machine, readKey)
    const { body, headers } = await reader.send('GET', '/bucket/a//b')
    assert.deepEqual([`${body}`, headers['x-amz-meta-color']], [files.large, 'red'])
    const [, replaced] = (await reader.send('GET', '/bucket?prefix=a&versions=')).all('VersionId')
    assert.equal(`${(await reader.send('GET', `/bucket/a//b?versionId=${replaced}`)).body}`, 'replaced')
    assert.equal(await reader.outcome('PUT', '/bucket/new', 'text'), '403 AccessDenied')
    assert.equal(await reader.outcome('GET', '/docs/note'), '403 AccessDenied')
  }
  assert.equal((await ben.run('invite')).code, 7)
  const listing = await phone.ask('folder/browse', { name: 'docs' })
  assert.equal(listing.status, 200, listing.text)
  assert.match(listing.text, /by ben/)
}

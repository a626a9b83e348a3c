// A cluster of release 0.3.0 stores everything that this release added: several disks, catalog 5, snapshots, locks, S3 versions, a
// converted folder, a kit, and writes that are staged in a mount. Each home is first opened alone, so that nothing missing can be
// fetched, and then works beside the others. Anna is the admin and has the disks, Ben is a member with the mount, and Carl is a
// storage machine. Each test continues where the one before ended.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { open as openLmdb } from 'lmdb'
import { systemMounts, unmount } from '../../src/peer/mounts/kernel.ts'
import { Client } from '../interfaces/s3/harness.ts'
import { noFuse } from '../peer/fuse/fuse.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, exchangeEdits, Machine, MiB, randomText, startUpgraded, stopForUpgrade } from './old-cluster.ts'
import { ok, readTree, untilSynced, writeTree } from './peers.ts'

const commit = '4f50e2f'
const capacity = 1024 * MiB
const inAMonth = Date.now() + 30 * 86_400_000
const files = { large: randomText(2.5 * MiB), 'sub/grüße 1.txt': 'hello', note: 'draft' }
const edited = { ...files, note: 'final' }
/** More than the 16,384 blocks from which a catalog has version 5. */
const tiny = Object.fromEntries(Array.from({ length: 16_500 }, (_, at) => [`${at % 100}/${at}`, `tiny ${at}`]))
const staged = { large: `edit${files.large.slice(4)}`, moved: 'hello', closed: 'closed', synced: 'synced' }

let [old, present] = []
let [anna, ben, carl] = []
let [key, kit, tinyCid, lockedVersion, lockedMs] = []

const s3 = ({ peer }) => new Client({ address: peer.s3, ...key })
const rootOf = ({ home }, folder) => `${home}-${folder}`
const list = (items) => Array.fromAsync(items)

describe(`upgrading a cluster of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  const closing = new AsyncDisposableStack()
  after(() => closing.disposeAsync())
  before(async () => {
    old = closing.use(await Program.open(closing.use(await installRelease(commit)).launch))
    present = closing.use(await Program.open())
    closing.defer(async () => {
      for (const { path } of await systemMounts())
        if (path.startsWith(`${old.directory}/`)) await unmount(path, { force: true })
    })
    await formCluster()
    await fillFolders()
    await fillBucket()
    kit = await anna.api.kits.create()
  })
  test('writes are staged in a mount', { skip: noFuse }, () => stageWrites(closing))
  test("a member's home opens whole after a kill", async () => {
    await stopCluster()
    await openAlone(ben, checkMember)
  })
  test("a storage machine's home opens whole, and the old kit restores from it", () => openAlone(carl, checkKit))
  test("the admin's home and its disks open whole", () => openAlone(anna, checkAdmin))
  test('the upgraded cluster works, and its locks still bind', checkCluster)
  test('the staged writes reach the other member', { skip: noFuse }, checkStagedWrites)
})

async function formCluster() {
  ;[anna, ben, carl] = ['anna', 'ben', 'carl'].map((name) => new Machine(name, old))
  for (const machine of [anna, ben]) await ok(machine, 'config', 's3', '127.0.0.1:0')
  await anna.join(undefined, capacity)
  await ben.join(anna, capacity, '--role', 'member')
  await carl.join(anna, capacity, '--role', 'storage')
  await writeTree(old.path('tiny'), tiny)
  tinyCid = (await ok(anna, 'add', old.path('tiny'), '--copies', '2', '--wait', '2')).cid
  for (const disk of ['first disk', 'second disk']) {
    await mkdir(old.path(disk))
    await ok(anna, 'disk', 'add', old.path(disk), '--size', '512MiB')
  }
}

async function fillFolders() {
  for (const folder of ['docs', 'diary']) {
    const roots = [rootOf(anna, folder), rootOf(ben, folder)]
    await writeTree(roots[0], files)
    await anna.api.folders.share(roots[0], { name: folder })
    await eventually(`ben opens ${folder}`, () => ben.api.folders.open(folder, roots[1]))
    await untilSynced(roots, ({ large }) => large === files.large)
    await anna.api.folders.snapshot(folder, 'first', folder === 'docs' ? { lockMs: inAMonth } : {})
    await writeTree(roots[0], edited)
    await untilSynced(roots, ({ note }) => note === 'final')
  }
  await anna.api.folders.set('docs', { keepMonthly: 3 })
  await ok(anna, 'folder', 'set', 'diary', '--private', '--yes')
  for (const machine of [anna, ben])
    await eventually('the conversion has ended', async () =>
      assert.partialDeepStrictEqual(await machine.folder('diary'), { private: true, replication: { copies: 3 } }),
    )
}

async function fillBucket() {
  key = await anna.api.keys.create('backups')
  const client = s3(anna)
  const configure = (target, xml) =>
    client.outcome('PUT', target, xml, { 'content-md5': createHash('md5').update(xml).digest('base64') })
  assert.equal(await client.outcome('PUT', '/bucket', '', { 'x-amz-bucket-object-lock-enabled': 'true' }), '200')
  lockedVersion = (await client.send('PUT', '/bucket/object', files.large)).headers['x-amz-version-id']
  const until = `<RetainUntilDate>${new Date(inAMonth).toISOString()}</RetainUntilDate>`
  const retention = `<Retention><Mode>COMPLIANCE</Mode>${until}</Retention>`
  assert.equal(await configure('/bucket/object?retention=', retention), '200')
  lockedMs = Date.now()
  assert.equal(await client.outcome('PUT', '/bucket/object', 'second', { 'x-amz-tagging': 'color=red' }), '200')
  assert.equal(await client.outcome('DELETE', '/bucket/object'), '204')
}

/** The folder is paused, so the changes are only in the mount's journal and staging files when the peer is killed. */
async function stageWrites(closing) {
  await writeTree(rootOf(anna, 'mounted'), files)
  await anna.api.folders.share(rootOf(anna, 'mounted'), { name: 'mounted' })
  await ok(anna, 'wait')
  const at = (path) => join(rootOf(ben, 'mounted'), path)
  await ok(ben, 'mount', 'mounted', at(''))
  await ok(ben, 'wait')
  await ok(ben, 'folder', 'pause', 'mounted')
  await writeFile(at('large'), 'edit', { flag: 'r+' })
  await rename(at('sub/grüße 1.txt'), at('moved'))
  await rm(at('note'))
  await writeFile(at('closed'), 'closed')
  const file = await open(at('synced'), 'w')
  closing.defer(() => file.close().catch(() => {}))
  await file.write('synced')
  await file.sync()
  await eventually('they are reported', async () => assert.equal((await list(ben.api.mounts.list()))[0].staged, 6))
  assert.deepEqual(await readTree(rootOf(anna, 'mounted')), files)
}

const listings = [
  ...['members', 'pin ls', 'key ls', 'kit ls', 'disk ls', 'folder ls', 'folder locks docs', 'folder locks bucket'],
  ...['docs', 'diary'].flatMap((folder) => [`folder snapshots ${folder}`, `folder versions ${folder}`]),
]

async function stopCluster() {
  // After a restart, 0.3.0 may report a pin's groups as untracked for 20 s, and its `wait` gives up after 15 s.
  const { code, stderr } = await anna.run('wait')
  if (stderr.includes('no connected machine has a record of them')) await ok(anna, 'wait')
  else assert.equal(code, 0, stderr)

  await stopForUpgrade([
    { machine: anna, signal: 'SIGKILL', commands: listings },
    { machine: ben, signal: 'SIGKILL', commands: listings },
    { machine: carl, signal: 'SIGTERM', commands: ['members'] },
  ])
}

async function openAlone(machine, check) {
  await startUpgraded(machine, present)
  await check(machine)
  await machine.peer.end('SIGTERM')
}

async function checkReader(machine) {
  const catalog = openLmdb({ path: join(machine.home, 'catalog'), readOnly: true })
  assert.ok(catalog.openDB('meta', {}).get('slots') > 0)
  await catalog.close()
  await machine.api.get(tinyCid, { output: rootOf(machine, 'tiny') })
  assert.deepEqual(await readTree(rootOf(machine, 'tiny')), tiny)

  assert.equal((await machine.folder('diary')).private, true)
  for (const folder of ['docs', 'diary']) {
    const root = rootOf(machine, folder)
    assert.partialDeepStrictEqual(await readTree(root), edited)
    await machine.api.get(folder, { output: `${root}-stored` })
    assert.deepEqual(await readTree(`${root}-stored`), await readTree(root))
    await ok(machine, 'folder', 'restore', folder, '--snapshot', 'first', '-o', `${root}-first`)
    assert.deepEqual(await readTree(`${root}-first`), files)
  }
  for (const { until } of await list(machine.api.folders.locks())) assert.ok(Date.parse(until) >= inAMonth, until)
  const output = rootOf(machine, 'locked')
  await machine.api.folders.restore('bucket', lockedMs, { locked: true, output })
  assert.deepEqual(await readTree(output), { object: files.large })
}

async function checkMember(machine) {
  await checkReader(machine)
  if (noFuse) return
  await eventually('it is mounted again', async () =>
    assert.equal((await list(machine.api.mounts.list()))[0].state, 'mounted'),
  )
  assert.deepEqual(await readTree(rootOf(machine, 'mounted')), staged)
}

async function checkStagedWrites() {
  await ben.api.folders.resume('mounted')
  await ok(ben, 'wait')
  await untilSynced([rootOf(anna, 'mounted'), rootOf(ben, 'mounted')], (now) => !now.note && now.synced === 'synced')
  assert.deepEqual(await readTree(rootOf(anna, 'mounted')), staged)
}

async function checkKit() {
  const fresh = await present.start('fresh')
  const directory = present.path('restored')
  await ok(fresh, 'kit', 'restore', kit.key, directory)
  assert.deepEqual(await readTree(join(directory, 'diary')), await readTree(rootOf(anna, 'diary')))
  await ok(fresh, 'folder', 'restore', 'diary', 'note', '--snapshot', 'first', '-o', join(directory, 'draft'))
  assert.equal(await readFile(join(directory, 'draft'), 'utf8'), 'draft')
  await fresh.end('SIGTERM')
}

async function checkAdmin(machine) {
  await checkReader(machine)
  const disks = (await list(machine.api.disks.list())).filter(({ path }) => path.endsWith(' disk'))
  assert.deepEqual(
    disks.map(({ state, used }) => [state, used > 0]),
    [
      ['ok', true],
      ['ok', true],
    ],
  )
}

async function checkLocks(machine) {
  assert.match(await s3(machine).outcome('DELETE', `/bucket/object?versionId=${lockedVersion}`), /^403/)
  assert.match((await anna.run('folder', 'snapshot', 'docs', 'first', '--remove')).stderr, /locked/)
}

async function checkCluster() {
  await Promise.all([anna, ben, carl].map((machine) => machine.start()))
  await eventually('all have met', async () => {
    const members = await list(anna.api.members())
    assert.equal(members.filter(({ liveness, used }) => liveness === 'alive' && used !== null).length, 3)
  })

  for (const folder of ['docs', 'diary']) await exchangeEdits([anna, ben], folder)
  for (const [from, to] of [
    [anna, ben],
    [ben, anna],
  ]) {
    const client = s3(to)
    const versions = await eventually('the bucket answers', async () => {
      const reply = await client.send('GET', '/bucket?prefix=object&versions=')
      assert.equal(reply.outcome, '200')
      return reply.all('VersionId')
    })
    assert.equal(versions.length, 3)
    const second = versions.at(versions.indexOf(lockedVersion) - 1)
    assert.equal(await client.outcome('GET', '/bucket/object'), '404 NoSuchKey')
    assert.equal(`${(await client.send('GET', `/bucket/object?versionId=${lockedVersion}`)).body}`, files.large)
    assert.deepEqual((await client.send('GET', `/bucket/object?tagging=&versionId=${second}`)).all('Value'), ['red'])

    const label = `from-${from.name}`
    const { headers } = await s3(from).send('PUT', `/bucket/${label}`, label)
    assert.equal(
      `${(await client.send('GET', `/bucket/${label}?versionId=${headers['x-amz-version-id']}`)).body}`,
      label,
    )
    await from.api.folders.snapshot('diary', label)
    await eventually('the snapshot has arrived', async () =>
      assert.ok((await list(to.api.folders.snapshots('diary'))).some((snapshot) => snapshot.label === label)),
    )
  }
  for (const machine of [anna, ben]) await checkLocks(machine)
}

// A member that goes away while others fetch its newest manifest leaves a group that nobody can read. Whole peers in
// virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildManifest, noContents, readManifest } from '../../../src/content/pins/groups/manifest.ts'
import { CommitBlocks } from '../../../src/folders/commits/commit-blocks.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { worldOf } from '../../content/pool/world.ts'
import { client, grant } from './buckets.ts'

const bare = { role: 'bare' }

function bucketAt({ program }) {
  const folders = new Map([program.folder.options.id, poolFolder.name].map((one) => [one, true]))
  return client(program, poolFolder.name, { ...grant, folders })
}

/** The first member has written an object and gone away. `set` has the folder's groups on the second. */
async function started({ third = bare, isPrivate = false } = {}) {
  const world = await worldOf([bare, bare, third], { isPrivate })
  await world.call(bucketAt(world[0]).put('first', '1'))
  await world.cluster.time.run(30_000)
  world[0].cutOff()
  await world.cluster.time.run(30_000)
  return Object.assign(world, { set: world[1].program.folder.replication.set })
}

/** Publishes a new revision of a group, as if the first member had. Of its manifest, at most the root has arrived. */
async function publishUnreadable({ set, call, cluster }, { kind, hasRoot, isNewGroup = false }) {
  const { groups, store } = set.deps
  const [key, before] = set.records.entries().find(([, { group }]) => group.kind === kind)

  const { live, basis } = await call(set.contents(key, {}))
  const { root, blocks } = buildManifest({ ...noContents, live: [...live, live[0]] }, basis, set.isSealed)
  if (hasRoot) {
    await using writer = store.writer(store.lease('a test'))
    await call(writer.put(blocks.find(({ cid }) => cid.equals(root))))
    await call(writer.flush())
  }

  const group = { ...before.group, revision: before.group.revision + 1, subject: undefined }
  const pin = { ...before, cid: `${root}`, proven: undefined, group }
  await call(groups.publish(isNewGroup ? `${key.slice(0, -4)}lost` : key, pin))
  await cluster.time.run(60_000)
  return pin
}

/** As in a private folder whose majority includes a storage machine. */
function acknowledgeOnceSettled(t) {
  t.mock.method(CommitBlocks.prototype, 'isStagingEnough', () => false)
}

test('reading a manifest does not search for a node that no member has', async () => {
  using world = await started()
  const pin = await publishUnreadable(world, { kind: 'index', hasRoot: true, isNewGroup: true })

  await assert.rejects(world.call(world.set.deps.groups.withManifest(pin, readManifest)), { code: 'NOT_KEPT' })
})

test('a new reader of a private folder finds blocks in the revision before an incomplete one', async () => {
  using world = await started({ third: {}, isPrivate: true })
  await publishUnreadable(world, { kind: 'data', hasRoot: true })

  const [, writer, reader] = world
  await world.call(writer.program.peer.folders.grant(poolFolder.name, reader.peer.peer))
  await world.cluster.time.run(5_000)
  await world.call(reader.program.open({ ...poolFolder, isPrivate: true }, 'bare'))
  assert.equal(await world.call(bucketAt(reader).text('first')), '1')
})

test('an unreadable group does not hold up a write that has no block in it', async (t) => {
  using world = await started()
  await publishUnreadable(world, { kind: 'index', hasRoot: false, isNewGroup: true })
  acknowledgeOnceSettled(t)

  await world.call(bucketAt(world[1]).put('second', '2'))
  assert.deepEqual(await world.call(bucketAt(world[2]).keys()), ['first', 'second'])
})

test('a commit stays staged while one of its blocks is only in a group whose newest revision is unreadable', async (t) => {
  using world = await started()
  await publishUnreadable(world, { kind: 'data', hasRoot: false })
  acknowledgeOnceSettled(t)

  await assert.rejects(world.call(bucketAt(world[1]).put('same content', '1')), { code: 'QUORUM_UNAVAILABLE' })
})

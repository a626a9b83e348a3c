// Writes to a bucket through every member in turn, on whole peers in virtual time: their cost, and the failures of the
// member to which they are forwarded.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Gossip } from '../../../src/content/records/gossip.ts'
import { Committer } from '../../../src/folders/commits/committer.ts'
import { commitLimits } from '../../../src/folders/commits/limits.ts'
import { FolderBucket } from '../../../src/peer/buckets/buckets.ts'
import { forwardRequests } from '../../../src/peer/buckets/forward-messages.ts'
import { contentOf, simulatedCluster, textOf } from '../silence/cluster.ts'
import { client, grant } from './buckets.ts'

/** The first member is the preferred one. */
async function open(size = 4) {
  const machines = await simulatedCluster(size)
  await machines.call(machines[0].peer.folders.create('data'))
  await machines.run(5_000)

  const buckets = machines.map((machine) => client(machine, 'data'))
  for (const [at, bucket] of buckets.entries()) await machines.call(bucket.put(`first ${at}`, 'first'))
  await machines.run(20_000)

  const versionsOf = async (prefix) => (await machines.call(buckets[2].versions({ prefix }))).items
  return Object.assign(machines, { buckets, versionsOf })
}

/** Returns a function that lists the indexes of the members that have committed since its last call. */
function watchCommitters(t, machines) {
  const { mock } = t.mock.method(FolderBucket.prototype, 'writeHere')
  return () => {
    const indexes = mock.calls.map((call) => machines.findIndex(({ sim }) => sim.peer === call.this.folder.self))
    mock.resetCalls()
    return [...new Set(indexes)]
  }
}

/** Replaces the next commit, which `around` gets as a function. */
function interceptCommit(t, around) {
  const { commit } = Committer.prototype
  t.mock.method(Committer.prototype, 'commit').mock.mockImplementationOnce(function (change) {
    return around(() => commit.call(this, change, new AbortController().signal))
  })
}

test('the messages of a write stay few as more members take writes', async (t) => {
  const writes = 72
  let messages = 0

  const costWith = async (size) => {
    using machines = await open(size)
    for (const { sim } of machines) sim.machine.tap = () => messages++
    const sentBytes = () => machines.reduce((sum, { sim }) => sum + sim.machine.sentBytes, 0)
    const startMs = machines.cluster.time.nowMs
    const startBytes = sentBytes()
    messages = 0
    for (let count = 0; count < writes; count++) {
      await machines.call(machines.buckets[count % size].put(`key ${count}`, `${count}`.padEnd(4_096)))
      await machines.run(150)
    }
    await machines.run(10_000)

    const bytes = (sentBytes() - startBytes) / writes
    const busy = messages
    messages = 0
    await machines.run(machines.cluster.time.nowMs - startMs)
    return { bytes, messages: (busy - messages) / writes }
  }

  const few = await costWith(6)
  const many = await costWith(12)
  t.diagnostic(JSON.stringify({ few, many }))

  // Each further member hears of the heads, and merges at the end of the series. A committer that does not own the
  // register needs more messages too. write-cost.extended.test.ts bounds the growth.
  assert.ok(few.messages < 45 && many.messages < 60)
  assert.ok(many.bytes < 120_000)
})

test('among many members only the author announces a state, and all get it even if that is lost', async (t) => {
  using machines = await open(8)
  const { buckets, call, run } = machines
  const folders = machines.map(({ online }) => online.folders.get('data'))
  const { mock } = t.mock.method(Gossip.prototype, 'announce')

  await call(buckets[0].put('heard', 'text'))
  await run(30_000)
  const announced = mock.calls.map(({ arguments: [key] }) => key).filter((key) => key.startsWith('folder-head/'))
  assert.deepEqual([...new Set(announced.map((key) => key.split('/')[2]))], [machines[0].sim.peer])

  await call(folders[1].refresh(new AbortController().signal))
  assert.deepEqual([...new Set(folders[1].others.map(({ root }) => `${root}`))], [folders[0].state.root])

  mock.mockImplementation(() => {})
  await call(buckets[0].put('unheard', 'text'))
  await run(200_000)
  for (const { state } of folders) assert.equal(state.root, folders[0].state.root)
})

test('a forwarded write is read at once through any member, and by other means through its own', async (t) => {
  using machines = await open()
  const { buckets, call } = machines
  const committers = watchCommitters(t, machines)

  for (const [at, bucket] of buckets.entries()) {
    const text = `${at}`.repeat(1 + at * 30_000)
    const { versionId } = await call(bucket.put('key', text))
    assert.equal(await call(textOf(machines[at].peer.cat('data/key'))), text)
    assert.equal((await call(buckets.at(at - 1).head('key'))).versionId, versionId)
  }
  await call(buckets[1].delete('key'))
  assert.equal(await call(buckets[2].head('key')), undefined)
  assert.deepEqual(committers(), [0])
})

test('an edit reaches a member that is forwarding a series of writes', async () => {
  using machines = await open()
  const { buckets, call } = machines

  await call(buckets[1].put('key', 'value'))
  await call(machines[0].peer.folders.put('data', 'edited', contentOf('edit')))
  await machines.run(1_000)
  assert.equal(await call(buckets[1].text('edited')), 'edit')
})

test('conditions, append-only keys, versions and tags hold through any member', async () => {
  using machines = await open()
  const { buckets, call } = machines

  const ifAbsent = (current) => assert.equal(current, undefined)
  const raced = await call(Promise.allSettled(buckets.slice(1).map((bucket) => bucket.put('lock', 'mine', ifAbsent))))
  assert.deepEqual(raced.map(({ reason }) => reason?.code).sort(), ['ERR_ASSERTION', 'ERR_ASSERTION', undefined])

  const appending = client(machines[1], 'data', { ...grant, isAppendOnly: true })
  await call(appending.put('new', 'one'))
  await assert.rejects(call(appending.put('new', 'two')), { code: 'ROLE_REFUSED' })
  await assert.rejects(call(appending.delete('new')), { code: 'ROLE_REFUSED' })

  await call(buckets[3].do('configure', { versioning: 'Enabled' }))
  const tags = [{ name: 'kind', value: 'photo' }]
  const { versionId } = await call(buckets[1].put('tagged', 'one', undefined, { tags }))
  assert.equal((await call(buckets[2].delete('tagged'))).isDeleteMarker, true)
  assert.deepEqual((await call(buckets[3].get('tagged', versionId))).tags, tags)
})

const failures = {
  'is frozen': (machines) => machines.freeze(0),
  'has crashed': (machines) => machines.cluster.crash(machines[0].sim, { power: false }),
  'has closed the folder': (machines) => machines.call(machines[0].peer.folders.close('data')),
}
for (const [failure, cause] of Object.entries(failures))
  test(`one member takes over if the preferred one ${failure}`, async (t) => {
    using machines = await open()
    const committers = watchCommitters(t, machines)
    await cause(machines)

    for (const at of [1, 2, 3]) await machines.call(machines.buckets[at].put('key', `${at}`))
    assert.deepEqual(committers(), [1])
    assert.equal((await machines.versionsOf('key')).length, 3)
  })

test('a member that fails just after it has joined stops no bucket', async () => {
  using machines = await open()
  const { buckets, call, run, cluster } = machines

  const { sim } = await machines.join()
  await run(5_000, () => machines[0].online.components.members.member(sim.peer) !== undefined)
  cluster.crash(sim, { power: true })
  await run(30_000)

  for (const [at, bucket] of buckets.entries()) await call(bucket.put('key', `${at}`))
  assert.equal(await call(textOf(machines[0].peer.cat('data/key'))), '3')

  await call(machines[0].peer.folders.create('new'))
  await call(client(machines[0], 'new').put('key', 'text'))
  assert.equal(await call(textOf(machines[0].peer.cat('new/key'))), 'text')
})

test('three members forward too, and two of them go on when the preferred one freezes', async (t) => {
  using machines = await open(3)
  const { buckets, call } = machines
  const committers = watchCommitters(t, machines)

  for (const bucket of buckets) await call(bucket.put('key', 'before'))
  assert.deepEqual(committers(), [0])

  interceptCommit(t, () => new Promise(() => machines.freeze(0)))
  await call(buckets[1].put('key', 'during'))
  assert.equal(await call(buckets[2].text('key')), 'during')

  await call(buckets[2].put('key', 'after'))
  await machines.thaw()
  assert.equal(await call(buckets[0].text('key')), 'after')
})

test('a member through which all writes come takes over', async (t) => {
  using machines = await open()
  for (let count = 0; count <= commitLimits.handOverWrites; count++)
    await machines.call(machines.buckets[1].put('key', `${count}`))

  const committers = watchCommitters(t, machines)
  for (const at of [1, 2]) await machines.call(machines.buckets[at].put('key', 'later'))
  assert.deepEqual(committers(), [1])
})

test('a write that the preferred member resumes late does not replace a newer one', async (t) => {
  using machines = await open()
  const { buckets, call } = machines
  const resumed = Promise.withResolvers()
  interceptCommit(t, (commit) => resumed.promise.then(commit))

  await call(buckets[1].put('key', 'old'))
  await call(buckets[2].put('key', 'new'))
  resumed.resolve()
  await machines.run(10_000)

  assert.equal(await call(buckets[0].text('key')), 'new')
  assert.equal((await machines.versionsOf('key')).length, 2)
})

test('a write whose answer is lost succeeds, and is not repeated over a newer one', async (t) => {
  using machines = await open()
  const { buckets, call } = machines
  interceptCommit(t, (commit) => commit().then(() => new Promise(() => {})))

  const writing = buckets[1].put('key', 'old')
  await machines.run(1_000)
  const newer = await call(buckets[2].put('key', 'new'))
  const older = await call(writing)

  const ids = (await machines.versionsOf('key')).map(({ versionId }) => versionId)
  assert.deepEqual(ids, [newer.versionId, older.versionId])
})

test('nothing of a private folder is forwarded to a member that has lost its access', async (t) => {
  using machines = await simulatedCluster(4)
  const { call } = machines
  const { folders, keys } = machines[0].peer
  await call(folders.create('diary', { private: true }))
  for (const at of [1, 2]) await call(folders.grant('diary', machines[at].sim.peer))
  await machines.run(15_000)

  const { id } = await call(keys.create('diary', { folders: ['diary'] }))
  const key = await call(keys.byId(id))
  const buckets = machines.map((machine) => client(machine, 'diary', key))
  const committers = watchCommitters(t, machines)
  for (const at of [1, 2, 0]) await call(buckets[at].put('key', `${at}`.repeat(50_000)))
  assert.deepEqual(committers(), [1])
  assert.equal(await call(buckets[2].text('key')), '0'.repeat(50_000))

  await machines.run(15_000)
  await call(folders.revoke('diary', machines[1].sim.peer))
  await machines.run(15_000)
  const sent = t.mock.method(forwardRequests, 'encode')
  await call(buckets[2].put('key', 'secret'))
  assert.equal(sent.mock.callCount(), 0)
  assert.equal(await call(buckets[0].text('key')), 'secret')
})

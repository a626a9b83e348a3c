// `wait` on real peers. Each assertion follows a `wait` directly: nothing here polls.
import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { bytesOf, Cluster, clusterOf, settle } from '../../twins/cluster.ts'

const kindsOf = (waiting) =>
  waiting.then(assert.fail, (error) => {
    assert.equal(error.code, 'UNSETTLED', error.stack)
    return error.reasons.map(({ kind }) => kind)
  })

test('a folder can be read right after it was shared', async () => {
  await using cluster = new Cluster()
  const anna = await cluster.start('anna')
  anna.write('photos/2026/first', 'first')
  await anna.peer.folders.share(anna.at('photos'))
  assert.equal(String(await anna.cat('photos/2026/first')), 'first')
})

test('a lone machine is done with its one copy, and says what blocks a folder', async () => {
  await using cluster = new Cluster()
  const a = await cluster.start('a')
  assert.deepEqual(await a.peer.wait(), { folders: [], pins: 0 })
  a.write('notes/one', 'one')
  await a.peer.folders.share(a.at('notes'))
  await a.peer.add(a.write('pinned', 'pinned'))
  a.write('notes/two', 'two')
  const { folders, pins } = await a.peer.wait()
  assert.deepEqual([folders[0].files, folders[0].copies, pins], [2, 1, 1])
  assert.deepEqual((await a.peer.wait({ folder: a.at('notes') })).folders, folders)

  await assert.rejects(a.peer.wait({ folder: 'other' }), { code: 'FOLDER_UNKNOWN' })
  await assert.rejects(a.peer.wait({ timeoutMs: -1 }), { code: 'REQUEST_INVALID' })
  a.write('notes/three', 'three')
  assert.equal((await kindsOf(a.peer.wait({ timeoutMs: 0 }))).length, 1)
  a.write('notes/three', 'three, changed')
  assert.equal((await kindsOf(a.peer.wait({ signal: AbortSignal.timeout(1) }))).length, 1)
  await a.peer.folders.pause('notes')
  assert.deepEqual(await kindsOf(a.peer.wait()), ['paused'])
  await a.peer.folders.resume('notes')
  renameSync(a.at('notes'), a.at('elsewhere'))
  assert.deepEqual(await kindsOf(a.peer.wait()), ['directory'])
  renameSync(a.at('elsewhere'), a.at('notes'))
  assert.equal((await a.peer.wait()).folders[0].files, 3)
})

for (const isPrivate of [false, true])
  test(`after wait on one machine and then on another, a ${isPrivate ? 'private' : 'plain'} folder is the same`, async () => {
    await using cluster = new Cluster()
    const [a, b] = await Promise.all([cluster.start('a'), cluster.start('b')])
    a.write('notes/first', bytesOf(100_000, 1))
    await a.peer.folders.share(a.at('notes'), { private: isPrivate })
    await b.peer.join((await a.peer.invite()).line)
    if (isPrivate) await a.peer.folders.grant('notes', 'b')
    await a.peer.wait()
    await b.peer.wait()
    await b.peer.folders.open('notes', b.at('notes'))
    assert.equal((await b.peer.wait()).folders[0].copies, 2)
    assert.deepEqual(b.read('notes/first'), bytesOf(100_000, 1))

    b.write('notes/first', 'replaced')
    await b.peer.wait({ folder: 'notes' })
    await a.peer.wait({ folder: 'notes' })
    assert.equal(`${a.read('notes/first')}`, 'replaced')

    await b.stop()
    rmSync(a.at('notes/first'))
    a.write('notes/second', 'second')
    await b.start()
    await a.peer.wait()
    await b.peer.wait()
    assert.deepEqual([b.read('notes/first'), `${b.read('notes/second')}`], [undefined, 'second'])
  })

test('pins have their copies when wait returns, and a holder that is away is the reason when it cannot', async () => {
  await using cluster = await clusterOf([{}, {}])
  const [a, b] = cluster
  const { cid } = await a.peer.add(a.write('one', bytesOf(100_000, 2)))
  await a.peer.wait()
  assert.equal((await a.peer.status(cid)).held, 2)
  await settle(cluster)
  await b.stop()
  const second = await a.peer.add(a.write('two', 'two'))
  await assert.rejects(a.peer.wait(), ({ reasons }) => {
    assert.equal(reasons.find(({ pin }) => pin === second.cid).kind, 'away')
    return true
  })
})

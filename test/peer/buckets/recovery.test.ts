// What a bucket has after a recovery on a single survivor. Whole peers in virtual time.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { CoverWorker } from '../../../src/content/pins/groups/cover-worker.ts'
import { QuorumCoordinator } from '../../../src/content/records/coordinator.ts'
import { RecordsClient } from '../../../src/content/records/peers.ts'
import { withVote } from '../../../src/content/records/strict/salvage.ts'
import { emptySet, issue, merge, versionOf } from '../../../src/content/records/version.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { Committer } from '../../../src/folders/commits/committer.ts'
import { Staging } from '../../../src/folders/commits/staging.ts'
import { HeadPublisher } from '../../../src/folders/heads/publisher.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { worldOf } from '../../content/pool/world.ts'
import { client, grant } from './buckets.ts'

const bare = { role: 'bare' }
const bucketAt = ({ program }) =>
  client(program, poolFolder.name, {
    ...grant,
    folders: new Map([program.folder.options.id, poolFolder.name].map((one) => [one, true])),
  })

async function started(options) {
  const world = await worldOf([bare, bare, bare], options)
  await world.call(bucketAt(world[0]).put('first', '1'))
  await world.cluster.time.run(30_000)
  return world
}

async function recoverAlone(world, survivor) {
  const { cluster, call } = world
  for (const peer of cluster.running()) cluster.crash(peer, { power: true })
  await cluster.startAll([survivor.peer])
  await cluster.time.run(60_000)
  for (const { peer } of world.filter((one) => one !== survivor)) await call(survivor.program.peer.forget(peer.peer))
  assert.ok((await call(survivor.program.peer.recover({ acceptLoss: true }))).recovered)
  await call(bucketAt(survivor).put('later', '3'))
  return await call(bucketAt(survivor).keys())
}

for (const isPrivate of [false, true])
  test(`an acknowledged write survives as a single vote (${isPrivate ? 'private' : 'plain'})`, async (t) => {
    using world = await started({ isPrivate })
    world[1].cutOff()
    await world.cluster.time.run(60_000)
    const publishing = t.mock.method(QuorumCoordinator.prototype, 'replicate', () => new Promise(() => {}))
    await world.call(bucketAt(world[0]).put('voted', '2'))
    publishing.mock.restore()
    assert.deepEqual(await recoverAlone(world, world[2]), ['first', 'later', 'voted'])
  })

for (const isPrivate of [false, true])
  test(`a lost commit does not hide the staged one before it (${isPrivate ? 'private' : 'plain'})`, async (t) => {
    using world = await started({ isPrivate })
    world[1].cutOff()
    await world.cluster.time.run(60_000)
    for (const { prototype } of [CoverWorker, HeadPublisher])
      t.mock.method(prototype, 'step', () => new Promise(() => {}))
    await world.call(bucketAt(world[0]).put('staged', '2'))
    // As if only the machines that are about to be lost had staged it.
    t.mock.method(Staging.prototype, 'stage', async () => undefined)
    await world.call(bucketAt(world[0]).put('lost', '2'))
    t.mock.restoreAll()
    assert.deepEqual(await recoverAlone(world, world[2]), ['first', 'later', 'staged'])
  })

for (const isPrivate of [false, true])
  test(`a commit that builds on a lost one does not block the bucket, private: ${isPrivate}`, async (t) => {
    using world = await started({ isPrivate })
    world[1].cutOff()
    await world.cluster.time.run(60_000)
    for (const { prototype } of [CoverWorker, HeadPublisher])
      t.mock.method(prototype, 'step', () => new Promise(() => {}))
    await world.call(bucketAt(world[0]).put('staged', '2'))
    const staging = t.mock.method(Staging.prototype, 'stage', async () => undefined)
    await world.call(bucketAt(world[0]).put('directory/lost', '4'))
    staging.mock.restore()
    await world.call(bucketAt(world[0]).put('last', '5'))
    t.mock.restoreAll()
    assert.deepEqual(await recoverAlone(world, world[2]), ['first', 'later', 'staged'])
  })

/** Each member commits its own writes, as it does with large objects, so that their proposals can race. */
function commitSeparately(t) {
  t.mock.getter(Committer.prototype, 'mayForward', () => false)
}

test('a race with a forwarded write has a definite loser while a voter is off', async () => {
  using world = await started()
  world[2].cutOff()
  await world.cluster.time.run(60_000)
  const ifAbsent = (present) => assert.ok(!present, 'it exists')

  const racing = [0, 1].map((at) => bucketAt(world[at]).put('lock', `${at}`, ifAbsent))
  const results = await world.call(Promise.allSettled(racing))

  const winner = Number(await world.call(bucketAt(world[1]).text('lock')))
  assert.equal(results[winner].status, 'fulfilled')
  assert.match(results[1 - winner].reason.message, /it exists/)
})

for (const answers of [true, false])
  test(`a condition fails only once no voter has the write (the voter ${answers ? 'answers' : 'is silent'})`, async (t) => {
    using world = await started()
    commitSeparately(t)
    const [loser, winner, voter] = world
    const { ask } = RecordsClient.prototype
    const [hasVoted, hasWon] = [Promise.withResolvers(), Promise.withResolvers()]
    let [first, isSilent] = [undefined, false]
    // The first proposal reaches one voter, and the other two only after they have chosen another value.
    t.mock.method(RecordsClient.prototype, 'ask', async function (peer, request, options) {
      if (request.type === 'propose') first ??= request
      const isVoter = peer === voter.peer.peer
      if (isVoter && isSilent) throw new Error('no answer')
      if (request === first && !isVoter) await hasWon.promise
      const answer = await ask.call(this, peer, request, options)
      if (request === first && isVoter) hasVoted.resolve()
      return answer
    })
    const ifAbsent = (present) => {
      if (!present) return
      isSilent = !answers
      throw Object.assign(new Error('it exists'), { code: 'EXISTS' })
    }
    const losing = bucketAt(loser).put('lock', 'loser', ifAbsent)
    await world.call(hasVoted.promise)
    isSilent = true
    await world.call(bucketAt(winner).put('lock', 'winner', ifAbsent))
    hasWon.resolve()
    await assert.rejects(world.call(losing), { code: answers ? 'EXISTS' : 'QUORUM_UNAVAILABLE' })
    t.mock.restoreAll()
    await recoverAlone(world, voter)
    if (!answers) return

    // Only the two lost machines staged the winner's write. The voter may list it without having its content.
    const lock = await world.call(bucketAt(voter).head('lock'))
    if (lock) assert.equal(String(lock.cid), String(Block.of(codecs.raw, Buffer.from('winner')).cid))
  })

test('a race has a definite loser while a voter is off', async (t) => {
  using world = await started()
  commitSeparately(t)
  world[2].cutOff()
  await world.cluster.time.run(60_000)
  const { ask } = RecordsClient.prototype
  const [hasProposed, hasWon] = [Promise.withResolvers(), Promise.withResolvers()]
  let first = null
  t.mock.method(RecordsClient.prototype, 'ask', async function (peer, request, options) {
    if (request.type === 'propose') first ??= request
    if (request === first) await Promise.all([hasProposed.resolve(), hasWon.promise])
    return await ask.call(this, peer, request, options)
  })
  const ifAbsent = (present) => assert.ok(!present, 'it exists')
  const losing = bucketAt(world[0]).put('lock', 'loser', ifAbsent)
  await world.call(hasProposed.promise)
  await world.call(bucketAt(world[1]).put('lock', 'winner', ifAbsent))
  hasWon.resolve()
  await assert.rejects(world.call(losing), /it exists/)
})

test('a condition does not fail while a voter that counts as dead may have been passed the write', async (t) => {
  using world = await started()
  commitSeparately(t)
  world[2].cutOff()
  await world.cluster.time.run(60_000)
  const { ask } = RecordsClient.prototype
  const [hasProposed, hasWon] = [Promise.withResolvers(), Promise.withResolvers()]
  let first = null
  // To the writer, its own voter has accepted the write. The other two could then have read that vote, and chosen another.
  t.mock.method(RecordsClient.prototype, 'ask', async function (peer, request, options) {
    if (request.type === 'propose') first ??= request
    if (request === first && peer === world[0].peer.peer) return { type: 'done', isDone: true }
    if (request === first) await Promise.all([hasProposed.resolve(), hasWon.promise])
    return await ask.call(this, peer, request, options)
  })
  const ifAbsent = (present) => assert.ok(!present, 'it exists')
  const losing = bucketAt(world[0]).put('lock', 'loser', ifAbsent)
  await world.call(hasProposed.promise)
  await world.call(bucketAt(world[1]).put('lock', 'winner', ifAbsent))
  hasWon.resolve()
  await assert.rejects(world.call(losing), { code: 'QUORUM_UNAVAILABLE' })
})

test('of two writers that race while a voter is off, one always wins and the other is refused', async (t) => {
  using world = await started()
  commitSeparately(t)
  world[2].cutOff()
  await world.cluster.time.run(60_000)
  const ifAbsent = (present) => assert.ok(!present, 'it exists')
  for (let lagMs = 0; lagMs < 20; lagMs++) {
    const put = (at) =>
      bucketAt(at)
        .put(`lock${lagMs}`, 'x', ifAbsent)
        .then(
          () => 'won',
          ({ message }) => message,
        )
    const first = put(world[0])
    await world.cluster.time.run(lagMs)
    assert.deepEqual((await world.call(Promise.all([first, put(world[1])]))).sort(), ['it exists', 'won'])
  }
})

test('a salvaged vote never removes the write that won instead', async () => {
  const written = (set, id, count) => issue(set, { id, context: versionOf(set) }, { store: '!old', count })
  const ids = ({ siblings }) => siblings.map(({ write }) => write.id)
  await fc.assert(
    fc.property(fc.nat(5), fc.nat(5), (length, lag) => {
      const history = [emptySet]
      for (let count = 1; count <= length; count++) history.push(written(history.at(-1), `w${count}`, count))
      const [lost, won] = ['lost', 'won'].map((id) => written(history.at(-1), id, length + 1))
      const salvaged = withVote(history[Math.max(0, length - lag)], lost, '!new')
      assert.deepEqual(ids(salvaged), ['lost'])
      assert.deepEqual(ids(merge(salvaged, lost)), ['lost'])
      assert.deepEqual(ids(merge(salvaged, won)), ['lost', 'won'])
      assert.equal(withVote(won, lost, '!new'), won)
      assert.equal(withVote(salvaged, lost, '!again'), salvaged)
    }),
  )
})

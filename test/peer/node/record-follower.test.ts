// When an answer ends a rule, or lets a publication return.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { dayMs } from '../../../src/base/quantities.ts'
import { Scope } from '../../../src/base/scope.ts'
import { RecordFollower } from '../../../src/peer/node/record-follower.ts'
import { FollowedRecords, written } from '../../twins/followed-records.ts'

const { signal } = new AbortController()
const key = 'some/id'
const value = Buffer.from('value')
const first = written(key, value, { atMs: 1 })
const removal = written(key, undefined, { after: first, atMs: 2 })
const second = written(key, value, { after: removal, atMs: 3 })

/** `mirror` has the time of each record's value. It survives restarts. */
function memberWith(kind) {
  const records = new FollowedRecords()
  const mirror = new Map()
  const deps = { records, ledger: { onChange: () => () => {} }, clock: records.clock, log: silentLog }
  deps.mirror = {
    ...(kind === 'rules' && { ruleSinceMs: (id) => mirror.get(id) }),
    ids: () => [...mirror.keys()],
    apply: (id, { winner }) => (winner ? mirror.set(id, winner.atMs) : mirror.delete(id)),
    end: (id) => mirror.delete(id),
    flush: async () => {},
  }

  function restart() {
    records.restart()
    return new RecordFollower(deps, { what: kind, prefix: 'some/' }, new Scope())
  }

  /** Whether the mirror has the record after a restart with this answer. */
  async function hasAfter(attendance, ...answer) {
    Object.assign(records, { attendance, answer })
    await restart().step(signal)
    return mirror.has('id')
  }

  return { records, mirror, restart, hasAfter }
}

test('a rule ends only by a removal that has seen it', async () => {
  const { hasAfter } = memberWith('rules')
  await hasAfter('most', second)

  assert.equal(await hasAfter('all', removal), true)
  assert.equal(await hasAfter('all', written(key, undefined, { after: first, atMs: 9 })), true)
  assert.equal(await hasAfter('self', written(key, undefined, { after: second, atMs: 0 })), false)
  assert.equal(await hasAfter('all', second), false)
})

test('absence ends a rule only if every owner has answered, and its removal could have been forgotten', async () => {
  const { records, hasAfter } = memberWith('rules')
  records.nowMs = 100 * dayMs
  await hasAfter('all', first)

  records.nowMs += 29 * dayMs
  assert.equal(await hasAfter('all'), true)

  records.nowMs += dayMs
  for (const attendance of ['self', 'few', 'most']) assert.equal(await hasAfter(attendance), true, attendance)
  assert.equal(await hasAfter('all'), false)
  assert.equal(records.table.size, 0)
})

test('a rule that was written again after a forgotten removal can be removed', async () => {
  const { records, hasAfter } = memberWith('rules')
  await hasAfter('all', first)

  records.nowMs = 40 * dayMs
  const again = written(key, value, { atMs: records.nowMs })
  await hasAfter('self', again)
  await hasAfter('all', again)
  assert.equal(await hasAfter('most', written(key, undefined, { after: again, atMs: records.nowMs })), false)
})

test('a rule that was stored without a version outlasts older and missing records', async () => {
  const upgraded = () => {
    const member = memberWith('rules')
    member.mirror.set('id', second.winner.atMs)
    return member
  }

  const { records, hasAfter } = upgraded()
  assert.equal(await hasAfter('most', removal), true)
  assert.equal(await hasAfter('all'), true)
  records.nowMs = 31 * dayMs
  assert.equal(await hasAfter('most'), true)
  assert.equal(await hasAfter('all'), false)

  assert.equal(await upgraded().hasAfter('self', written(key, undefined, { after: second, atMs: 4 })), false)
})

test('a publication returns only by a newer record', async () => {
  const { hasAfter } = memberWith('publications')
  await hasAfter('most', removal)

  for (const attendance of ['self', 'all']) assert.equal(await hasAfter(attendance, first), false, attendance)
  assert.equal(await hasAfter('self', second), true)
  assert.equal(await hasAfter('self', removal), true)
})

test('a remembered publication whose removal was missed does not outlast a later one', async () => {
  const { hasAfter } = memberWith('publications')
  const again = written(key, value)
  await hasAfter('all', first)
  await hasAfter('most', again)

  assert.equal(await hasAfter('most', written(key, undefined, { after: again })), false)
  assert.equal(await hasAfter('self', again), false)
})

test('a crash between a version and the mirror withholds', async () => {
  const rules = memberWith('rules')
  await rules.hasAfter('most', first)
  rules.mirror.clear()
  rules.restart()
  assert.equal(rules.mirror.has('id'), true)

  const publications = memberWith('publications')
  await publications.hasAfter('most', removal)
  for (const answer of [[first], []]) {
    publications.mirror.set('id', 1)
    assert.equal(await publications.hasAfter('self', ...answer), false)
  }
})

test('a version counts on a full disk, and is stored once there is room', async () => {
  const { records, mirror, restart, hasAfter } = memberWith('publications')
  const follower = restart()
  records.table.failWrites = new Error('the disk is full')
  records.notify(removal)
  await new Promise(setImmediate)
  records.notify(first)
  assert.equal(mirror.has('id'), false)

  records.table.failWrites = undefined
  await follower.step(signal)
  assert.equal(await hasAfter('self', first), false)
})

test('a removal that was seen accompanies a concurrent value, until it may have been forgotten', () => {
  const records = new FollowedRecords()
  const renewal = written(key, value, { after: first })
  const valuesIn = (found) => records.known.learnRemoval(found).siblings.map((sibling) => sibling.value !== undefined)

  assert.deepEqual(valuesIn(first), [true])
  assert.equal(records.table.size, 0)

  valuesIn(removal)
  assert.deepEqual(valuesIn(renewal), [true, false])
  records.nowMs = 31 * dayMs
  assert.deepEqual([valuesIn(renewal), valuesIn(first)], [[true], [false]])
})

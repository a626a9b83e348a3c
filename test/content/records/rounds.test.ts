// The messages that a compare-and-set takes, and what the replicas have when it returns.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import { strictLimits } from '../../../src/content/records/limits.ts'
import { answers, requests } from '../../../src/content/records/messages.ts'
import { LayoutStore } from '../../../src/content/records/strict/layout-store.ts'
import { bytes, Cluster, text } from './cluster.ts'

async function open(names) {
  const cluster = await Cluster.of([...names], { notices: false, copies: names.length })
  let version = 'none'
  /** Writes through the first member, and returns its requests. */
  const swap = async (value) => {
    cluster.calls.length = 0
    ;({ version } = await cluster.run(cluster.records('a').put('lock', bytes(value), { ifVersion: version })))
    return cluster.calls.map(({ to, type }) => `${type} ${to}`).sort()
  }
  const stored = (name) => text(cluster.records(name).votes.readAlone('lock').winner?.value)
  await swap('first')
  return Object.assign(cluster, { swap, stored })
}

test('a repeated compare-and-set takes one request to each voter, and all replicas have it', async () => {
  await using cluster = await open('abc')
  assert.deepEqual(await cluster.swap('next'), ['propose b', 'propose c'])
  assert.deepEqual([...'abc'].map(cluster.stored), ['next', 'next', 'next'])
})

test('a compare-and-set is gossiped only if a member has not stored it', async () => {
  await using cluster = await open('abc')
  await cluster.settled()
  cluster.gossiped.length = 0
  await cluster.swap('all')
  await cluster.settled()
  assert.deepEqual(cluster.gossiped, [])
  cluster.cut('a', 'c')
  await cluster.swap('two')
  await cluster.settled()
  assert.deepEqual([cluster.gossiped, cluster.records('a').pendingHints()], [['b'], 1])
})

test('a voter of an earlier release gets the copy in a second request', async () => {
  await using cluster = await open('abc')
  const { answer } = cluster.peer('b')
  cluster.peer('b').answer = (given, ...rest) => {
    const [epoch, claims, { decidesIn: _, ...request }] = decode(given)
    return answer(encode([epoch, claims, request]), ...rest)
  }
  cluster.cut('a', 'c')
  assert.deepEqual(await cluster.swap('next'), ['propose b', 'propose c', 'put b'])
  assert.equal(cluster.stored('b'), 'next')
})

test('a writer with a slow disk does not vote first', async () => {
  await using cluster = await open('ab')
  cluster.peer('a').table.delayMs = 20
  for (let count = 0; count < strictLimits.ownVotesTimed; count++) await cluster.swap('slow')
  assert.deepEqual(await cluster.swap('next'), ['propose b', 'put b'])
})

for (const [names, fail] of [['abcde'], ['abc', new Error('the disk is full')]])
  test(`no replica has a value that only a minority of ${names.length} has accepted`, async () => {
    await using cluster = await open(names)
    await cluster.settled(10)
    cluster.peer('a').table.fail = fail
    cluster.partition(['a', 'b'], [...names.slice(2)])
    await assert.rejects(cluster.swap('next'), /may still take effect/)
    assert.deepEqual([...'ab'].map(cluster.stored), ['first', 'first'])
  })

test('a new owner copies a vote that was being committed when the layout changed', async (t) => {
  await using cluster = await open('abc')
  const required = t.mock.method(LayoutStore.prototype, 'require')
  const b = cluster.peer('b')
  b.table.delayMs = 1_000
  await cluster.swap('next')
  const [{ result: layout, arguments: given }] = required.mock.calls
  const voters = layout.voters.map((voter) => (voter.peer === 'c' ? { ...voter, id: 'new store' } : voter))
  required.mock.mockImplementation(() => ({ ...layout, previous: layout.voters, voters }))
  const request = { type: 'registers', stamp: given[0], after: '' }
  const page = await cluster.run(b.answer(requests.encode({ epoch: '', claims: [], request, stamp: given[0] }), 'c'))
  const [[, [, set]]] = answers.decode(page).entries
  assert.ok(Buffer.from(set).includes('next'))
})

test('a write that only a minority has accepted can still happen after a read, but not after a fencing one', async () => {
  for (const [isFencing, expected] of [
    [false, 'next'],
    [true, 'first'],
  ]) {
    await using cluster = await open('abcde')
    await cluster.settled(10)
    const readOn = async (name, options = {}) =>
      text((await cluster.run(cluster.records(name).get('lock', { strict: true, ...options }))).winner.value)

    cluster.partition(['a', 'b'], [...'cde'])
    await assert.rejects(cluster.swap('next'), /may still take effect/)
    assert.equal(await readOn('c', { isFencing }), 'first')

    cluster.heal()
    cluster.partition([...'abc'], [...'de'])
    assert.equal(await readOn('a'), expected)
  }
})

test("an exact 'none' does not match a removed key", async () => {
  await using cluster = await open('abc')
  const put = (key, options) =>
    cluster.run(cluster.records('a').put(key, bytes('x'), { ifVersion: 'none', ...options }))
  await cluster.run(cluster.records('a').remove('lock', { strict: true }))

  await assert.rejects(put('lock', { isExact: true }), { code: 'VERSION_MISMATCH' })
  await put('new', { isExact: true })
  await put('lock')
})

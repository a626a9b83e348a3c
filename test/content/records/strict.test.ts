// Strict operations, policies and quorum reads while the membership changes, on a cluster in memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ringOf } from '../../../src/content/placement/ring.ts'
import { renewStore } from '../../../src/content/records/dots.ts'
import { kinds, rowsOf } from '../../../src/content/records/rows.ts'
import { partitionOf } from '../../../src/core/keyspace.ts'
import { bytes, Cluster, values } from './cluster.ts'

const unavailable = { code: 'QUORUM_UNAVAILABLE' }
const needsRecovery = { ...unavailable, message: /recover --accept-loss/ }
const mismatch = { code: 'VERSION_MISMATCH' }
const strict = { strict: true }

async function open(names, options) {
  const cluster = await Cluster.of([...names], options)
  const at = (name, method, ...args) => cluster.run(cluster.records(name)[method](...args))
  return Object.assign(cluster, {
    at,
    put: (name, key, value, options) => at(name, 'put', key, bytes(value), options),
    get: async (name, key, options) => values(await at(name, 'get', key, options)),
    forget: (lost, by) => {
      for (const name of lost) cluster.claim(name, { state: 'left' }, [...by])
    },
    join: async (name) => {
      const { membership } = await cluster.add(name, [])
      cluster.claim(name, {})
      membership.learn(cluster.peer('a').membership.claims())
    },
  })
}

test('a minority that forgets the majority writes strictly only after a recovery', async () => {
  await using cluster = await open('abc')
  const { version: ifVersion } = await cluster.put('a', 'lock', 'free', strict)
  cluster.partition(['a'], ['b', 'c'])
  await cluster.put('b', 'lock', 'b', { ifVersion })
  await assert.rejects(cluster.at('a', 'recover', { acceptLoss: true }), /potluck forget/)
  cluster.forget('bc', 'a')
  await cluster.settled()
  await assert.rejects(cluster.put('a', 'lock', 'a', { ifVersion }), needsRecovery)
  await assert.rejects(cluster.at('a', 'remove', 'lock', strict), needsRecovery)
  assert.equal((await cluster.at('a', 'get', 'lock', strict)).stale, true)
  assert.equal((await cluster.at('a', 'get', 'pin', { ownersOnly: true })).stale, undefined)
  await cluster.put('a', 'plain', '1', { w: 'quorum' })
  assert.deepEqual(await cluster.at('a', 'recover', { acceptLoss: false }), {
    needed: true,
    recovered: false,
    lost: ['b', 'c'],
  })
  await assert.rejects(cluster.put('a', 'lock', 'a', { ifVersion }), needsRecovery)
  await cluster.at('a', 'recover', { acceptLoss: true })
  await cluster.put('a', 'lock', 'a', { ifVersion })
  assert.equal((await cluster.at('a', 'recover', { acceptLoss: true })).needed, false)
})

test('if two sides recover and meet again, both values are kept and one layout remains', async () => {
  await using cluster = await open('ab')
  const { version: ifVersion } = await cluster.put('a', 'lock', 'free', strict)
  cluster.partition(['a'], ['b'])
  for (const [name, other] of ['ab', 'ba']) {
    cluster.forget(other, name)
    await cluster.at(name, 'recover', { acceptLoss: true })
    await cluster.put(name, 'lock', name, { ifVersion })
  }
  cluster.heal()
  for (const name of 'ab') cluster.claim(name, { state: 'joined', incarnation: 9 })
  await cluster.settled()
  const found = await cluster.at('a', 'get', 'lock', strict)
  assert.deepEqual(values(found), ['a', 'b'])
  await cluster.put('b', 'lock', 'one', { ifVersion: found.context })
  await assert.rejects(cluster.put('a', 'lock', 'two', { ifVersion: found.context }), mismatch)
})

test('a chosen value that no replica has survives the replacement of all its owners', async () => {
  await using cluster = await open('abc')
  const { version: ifVersion } = await cluster.put('a', 'lock', 'free', strict)
  // Without the proposer's own vote, neither of the others knows that the value is chosen.
  cluster.peer('a').table.fail = new Error('the disk is full')
  cluster.losesAnswer = (_to, type) => type === 'propose'
  await assert.rejects(cluster.put('a', 'lock', 'a', { ifVersion }), /may still take effect/)
  cluster.losesAnswer = () => false
  cluster.peer('a').table.fail = undefined
  for (const name of 'def') await cluster.join(name)
  cluster.claim('a', { capacity: 0 })
  for (const name of 'bc') cluster.claim(name, { state: 'leaving' })
  assert.equal(cluster.records('b').drained(), false)
  await cluster.settled()
  for (const name of 'abc') {
    assert.ok(cluster.records(name).drained())
    assert.deepEqual([...rowsOf(cluster.peer(name).disk, kinds.register)], [])
    await cluster.crash(name)
  }
  assert.deepEqual(await cluster.get('d', 'lock', { r: 'all' }), ['free'])
  await assert.rejects(cluster.put('d', 'lock', 'd', { ifVersion }), mismatch)
  assert.deepEqual(await cluster.get('e', 'lock', { r: 'quorum' }), ['a'])
})

test('a transition ends although a new owner dies in it', async () => {
  await using cluster = await open('abc')
  await cluster.put('a', 'k', '1', strict)
  cluster.losesAnswer = (_to, type) => type === 'fill'
  await cluster.join('d')
  await cluster.clock.advance(3_000)
  await cluster.crash('d')
  await cluster.put('b', 'k', '2', strict)
  cluster.losesAnswer = () => false
  cluster.forget('d', 'abc')
  await cluster.settled()
  await cluster.crash('b')
  for (const key of 'klmnop') await cluster.put('a', key, '3', strict)
})

for (const how of ['wiped', 'restored'])
  test(`a ${how} store votes only after it has rejoined`, async () => {
    await using cluster = await open('abc')
    const { version: ifVersion } = await cluster.put('a', 'lock', 'free', strict)
    await cluster.settled(1_000)
    const { disk } = cluster.peer('b')
    const backup = [...disk.range({})].map(([put, value]) => ({ put, value }))
    cluster.partition(['a'], ['b', 'c'])
    await cluster.put('c', 'lock', 'c', { ifVersion })
    for (const name of 'bc') await cluster.crash(name)
    await disk.write(backup)
    await renewStore(disk)
    await cluster.restart('b', { wiped: how === 'wiped' })
    cluster.heal()
    await cluster.settled()
    await assert.rejects(cluster.put('a', 'lock', 'a', { ifVersion }), unavailable)
    await cluster.restart('c')
    await cluster.settled()
    await cluster.crash('c')
    await assert.rejects(cluster.put('a', 'lock', 'a', { ifVersion }), mismatch)
  })

test('the restored home of a cluster of one needs no recovery', async () => {
  await using cluster = await open('a')
  const { version: ifVersion } = await cluster.put('a', 'k', '1', strict)
  await cluster.crash('a')
  await renewStore(cluster.peer('a').disk)
  await cluster.restart('a')
  assert.deepEqual(values(await cluster.put('a', 'k', '2', { ifVersion })), ['2'])
})

test('a lost majority does not keep a member from leaving', async () => {
  await using cluster = await open('ab')
  await cluster.crash('b')
  cluster.forget('b', 'a')
  await cluster.join('c')
  cluster.claim('a', { state: 'leaving' })
  await cluster.settled()
  assert.ok(cluster.records('a').drained())
})

test('concurrent strict writes leave one value, and a removed key matches `none`', async () => {
  await using cluster = await open('abcd')
  const all = (call) => cluster.run(Promise.allSettled([...'abcd'].map((name) => call(cluster.records(name), name))))
  const won = (results) => results.filter(({ status }) => status === 'fulfilled').length
  assert.equal(won(await all((records, name) => records.put('k', bytes(name), strict))), 4)
  assert.equal((await cluster.get('a', 'k', { r: 'all' })).length, 1)
  assert.equal(won(await all((records) => records.remove('k', { ...strict, mustExist: true }))), 1)
  assert.equal(won(await all((records, name) => records.put('k', bytes(name), { ifVersion: 'none' }))), 1)
})

test('successive writes skip the prepare round, but still see a plain write in between', async () => {
  await using cluster = await open('abc')
  let { version } = await cluster.put('a', 'k', '0', strict)
  cluster.calls.length = 0
  for (const value of '123') ({ version } = await cluster.put('a', 'k', value, { ifVersion: version }))
  assert.deepEqual(
    cluster.calls.filter(({ type }) => type === 'query'),
    [],
  )
  cluster.cut('b', 'a')
  await cluster.put('b', 'k', 'plain', { w: 'quorum', context: version })
  cluster.peer('a').table.delayMs = 10
  cluster.heal()
  await assert.rejects(cluster.put('a', 'k', '4', { ifVersion: version }), mismatch)
  assert.deepEqual(await cluster.get('c', 'k', strict), ['plain'])
})

test('collecting tombstones does not bring a register back', async () => {
  await using cluster = await open('abc', { workers: false })
  await cluster.put('a', 'written', '1', strict)
  for (const key of ['read', 'plain']) await cluster.put('a', key, '1', { w: 'all' })
  await cluster.get('a', 'read', strict)
  for (const key of ['written', 'read', 'plain']) await cluster.at('a', 'remove', key, { w: 'all' })
  await cluster.clock.advance(31 * 86_400_000)
  for (const job of ['hand-off', 'tombstones'])
    for (const peer of 'abc')
      await cluster.run(
        cluster
          .records(peer)
          .workers.find(({ name }) => name === job)
          .step(new AbortController().signal),
      )
  assert.deepEqual(await cluster.get('b', 'plain', strict), [])
  for (const key of ['written', 'read']) assert.deepEqual(await cluster.get('b', key, strict), [undefined])
})

test('under a strict policy a minority writes nothing and reads only on request', async () => {
  await using cluster = await open('abc')
  assert.deepEqual(await cluster.at('b', 'setPolicy', 'n/', true), [])
  await cluster.at('c', 'setPolicy', 'n/cache/', false)
  await cluster.put('a', 'n/k', '1', { w: 'all' })
  cluster.partition(['a'], ['b', 'c'])
  await assert.rejects(cluster.put('a', 'n/k', '2', { w: 'one' }), unavailable)
  for (const method of ['get', 'remove', 'list', 'history'])
    await assert.rejects(cluster.at('a', method, 'n/k'), unavailable)
  await assert.rejects(cluster.at('a', 'setPolicy', 'n/', false), unavailable)
  assert.equal((await cluster.at('a', 'get', 'n/k', { r: 'one' })).stale, true)
  assert.equal((await cluster.at('a', 'list', 'n/', { r: 'one' })).entries[0].stale, true)
  for (const key of ['n/cache/k', 'other']) await cluster.put('a', key, '1')
  assert.deepEqual(
    (await cluster.at('a', 'list', '')).entries.map(({ stale }) => stale),
    [undefined, true, undefined],
  )
  cluster.heal()
  await cluster.at('a', 'setPolicy', 'n/', false)
  cluster.partition(['a'], ['b', 'c'])
  await cluster.put('a', 'n/k', '2')
})

test('a member that has missed a policy cannot take or remove a lock with a plain write', async () => {
  await using cluster = await open('abc')
  const { version: ifVersion } = await cluster.put('b', 'l/1', 'b', { w: 'all' })
  await cluster.put('b', 'l/2', 'b', { w: 'all' })
  cluster.partition(['a'], ['b', 'c'])
  assert.deepEqual(await cluster.at('b', 'setPolicy', 'l/', true), ['a'])
  const heard = []
  cluster.records('c').watch('l/', (found) => heard.push(values(found)))
  await cluster.put('a', 'l/1', 'a')
  await cluster.at('a', 'remove', 'l/2')
  cluster.heal()
  assert.deepEqual(await cluster.get('a', 'l/1'), ['b'])
  await cluster.settled()
  assert.deepEqual((await cluster.at('a', 'list', 'l/')).entries.map(values), [['b'], ['b']])
  await cluster.put('b', 'l/1', 'free', { ifVersion, w: 'all' })
  assert.deepEqual(await cluster.get('a', 'l/1', { r: 'one' }), ['free'])
  assert.deepEqual(heard, [['free']])
})

test('new owners do not vote that a key is absent', async () => {
  await using cluster = await open('abcd')
  const keys = Array.from({ length: 30 }, (_, index) => `key/${index}`)
  for (const key of keys) await cluster.put('a', key, '1', { w: 3 })
  for (const name of 'bcd') await cluster.crash(name)
  cluster.forget('cd', 'a')
  for (const name of 'ef') await cluster.join(name)
  await cluster.settled()
  const read = (key) => cluster.get('e', key, { r: 'quorum' }).then(String, ({ code }) => code)
  const results = new Set()
  for (const key of keys) results.add(await read(key))
  assert.deepEqual([...results].sort(), ['1', 'QUORUM_UNAVAILABLE'])
  await cluster.restart('b')
  for (const key of keys) assert.equal(await read(key), '1')
  assert.equal(await read('never written'), '')
})

test('a member that is an owner only for the writer stores what it acknowledges', async () => {
  await using cluster = await open('abc', { copies: 1, workers: false })
  const [owner] = ringOf(cluster.peer('a').membership.view()).owners(partitionOf('k'), 1)
  cluster.records(owner).change({ copies: 3 })
  await cluster.put(owner, 'k', '1', { w: 3 })
  for (const name of 'abc') assert.equal(cluster.records(name).status().keys, 1)
})

test('members with different `copies` settings stop exchanging records once they agree', async () => {
  await using cluster = await open('abc', { copies: 2 })
  cluster.records('a').change({ copies: 3 })
  for (const key of 'klmnop') await cluster.put('a', key, '1', strict)
  await cluster.settled()
  cluster.calls.length = 0
  await cluster.settled()
  assert.equal(cluster.calls.filter(({ type }) => ['keys', 'put', 'elect'].includes(type)).length, 0)
  for (const key of 'klmnop') assert.deepEqual(await cluster.get('b', key, strict), ['1'])
})

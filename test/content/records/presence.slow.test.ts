// Members that sleep have no vote: strict operations, reads of one voter and leaving, on a cluster in memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { bytes, Cluster, text, values } from './cluster.ts'

const unavailable = { code: 'QUORUM_UNAVAILABLE' }
const mismatch = { code: 'VERSION_MISMATCH' }
const strict = { strict: true }
const keys = [...'klmnopqrstuv']

async function open(names, sleepers = '', options = {}) {
  const cluster = await Cluster.of([...names], options)
  const at = (name, method, ...args) => cluster.run(cluster.records(name)[method](...args))
  const declare = async (some, presence, forMs = 5_000) => {
    for (const name of some) cluster.claim(name, { presence, sleeps: presence === 'sometimes' })
    await cluster.settled(forMs)
  }
  await declare(sleepers, 'sometimes')
  return Object.assign(cluster, {
    at,
    declare,
    put: (name, key, value, options = strict) => at(name, 'put', key, bytes(value), options),
    async get(name, key) {
      const found = await at(name, 'get', key, strict)
      return found.stale ? 'stale' : values(found).join()
    },
    votes: (name) => cluster.records(name).votes,
    stop: (some) => Promise.all([...some].map((name) => cluster.crash(name))),
  })
}

test('the one member that stays on reads and writes alone, also after a restart', async () => {
  await using cluster = await open('abcd')
  for (const key of keys) await cluster.put('b', key, 'before')
  await cluster.declare('bcd', 'sometimes')
  await cluster.stop('abcd')
  await cluster.restart('a')
  assert.equal(cluster.records('a').status().ringsUnsettled, 0)
  for (const key of keys) {
    assert.equal(await cluster.get('a', key), 'before')
    await cluster.put('a', key, 'alone')
    await cluster.at('a', 'get', `plain ${key}`, { r: 'quorum', amongVoters: true })
  }
  await cluster.at('a', 'setPolicy', 'k', true)
  assert.equal((await cluster.at('a', 'list', 'k')).entries.length, 1)
  for (const name of 'bcd') await cluster.restart(name)
  assert.equal(await cluster.get('c', 'v'), 'alone')
  await cluster.stop('a')
  await assert.rejects(cluster.put('b', 'v', 'no'), { ...unavailable, message: /start a, .*'potluck forget a'/ })
  assert.deepEqual([cluster.votes('b').status().state, cluster.votes('b').status().absent], ['waiting', ['a']])
})

test('a first machine that has no layout yet does not wait for a sleeper that has just joined', async () => {
  await using cluster = await open('a')
  await cluster.declare('b', 'sometimes')
  await cluster.put('a', 'k', '1', { ifVersion: 'none' })
  assert.equal(await cluster.get('a', 'k'), '1')
})

test('while a vote cannot be moved, the existing majority keeps working', async () => {
  await using cluster = await open('abc')
  await cluster.stop('b')
  await cluster.declare('c', 'sometimes')
  await cluster.put('a', 'k', '1')
  assert.deepEqual(await cluster.run(cluster.votes('c').followPresence({})), ['b'])
  await cluster.restart('b')
  assert.equal(await cluster.run(cluster.votes('c').followPresence({})), undefined)
  assert.deepEqual(cluster.votes('c').restrictedTo(), ['a', 'b'])
})

test('the previous voters count until their votes have moved', async () => {
  await using cluster = await open('abc')
  cluster.losesAnswer = (_to, type) => type === 'registers'
  await cluster.declare('bc', 'sometimes')
  await cluster.stop('bc')
  assert.deepEqual([cluster.votes('a').status().state, cluster.votes('a').status().absent], ['waiting', ['b', 'c']])
  await assert.rejects(cluster.put('a', 'k', '1'), { ...unavailable, message: /start (b, c|c, b), / })
  cluster.losesAnswer = () => false
  await cluster.restart('c')
  await cluster.settled(5_000)
  assert.deepEqual(cluster.votes('a').status().voters, ['a'])
})

test('a write is on a sleeper that is awake when it is acknowledged, and survives the voter', async () => {
  await using cluster = await open('abc', 'bc')
  await cluster.stop('c')
  cluster.peer('b').table.delayMs = 100
  const { version: ifVersion } = await cluster.put('a', 'k', '1')
  await cluster.stop('a')
  cluster.claim('a', { state: 'left' })
  assert.match(cluster.votes('b').status().advice, /recover --accept-loss/)
  await assert.rejects(cluster.at('b', 'recover', { acceptLoss: true }), /c did not answer.*config presence always/)
  await cluster.declare('b', 'always')
  await cluster.at('b', 'recover', { acceptLoss: true })
  await assert.rejects(cluster.put('b', 'k', '2', { ifVersion: 'none' }), mismatch)
  await cluster.put('b', 'k', '2', { ifVersion })
  assert.equal(cluster.votes('b').status().state, 'available')
})

test('a member leaves while sleepers are away, and they catch up', async () => {
  await using cluster = await open('abcd', 'bcd')
  await cluster.stop('cd')
  for (const key of keys) await cluster.put('b', key, 'last', {})
  cluster.claim('b', { state: 'leaving' })
  await cluster.settled(20_000)
  assert.ok(cluster.records('b').drained())
  await cluster.stop('b')
  cluster.claim('b', { state: 'left' })
  await cluster.restart('c')
  await cluster.settled(120_000)
  assert.deepEqual([...cluster.records('c').local()].map(({ key }) => key).sort(), keys)
})

test('each of two voters has every acknowledged write, and knows when it may not', async () => {
  await using cluster = await open('abcd', 'cd')
  const alone = (name, key) => {
    const { hasAllAcknowledged, winner } = cluster.votes(name).readAlone(key)
    return hasAllAcknowledged && text(winner?.value)
  }
  for (const key of keys) await cluster.put('c', key, '1')
  for (const key of keys) assert.deepEqual([alone('a', key), alone('b', key), alone('c', key)], ['1', '1', false])
  // Anti-entropy would otherwise spread a chosen value while its writer waits.
  cluster.losesAnswer = (_to, type) => type === 'propose' || type === 'hashes'
  await assert.rejects(cluster.put('c', 'k', 'interrupted'), unavailable)
  assert.equal(alone('b', 'k'), '1')
  await assert.rejects(cluster.put('a', 'm', 'chosen'), unavailable)
  assert.deepEqual([alone('a', 'm'), alone('b', 'm')], ['1', 'chosen'])
  cluster.losesAnswer = (_to, type) => type === 'propose'
  await cluster.stop('ab')
  await cluster.restart('b', { wiped: true })
  await cluster.settled(5_000)
  assert.equal(alone('b', 'l'), false)
})

test('a voter that has the register of a write but not its record does not read alone', async () => {
  await using cluster = await open('abc', '', { workers: false, gossip: false })
  await cluster.put('a', 'k', '1')
  cluster.partition(['a', 'c'], ['b'])
  await cluster.put('a', 'k', '2')
  await cluster.settled(10_000)
  cluster.heal()
  await cluster.declare('c', 'sometimes')
  await cluster.run(cluster.votes('b').followPresence({}))
  assert.deepEqual(cluster.votes('b').restrictedTo(), ['a', 'b'])
  assert.equal(cluster.votes('b').readAlone('k').hasAllAcknowledged, false)
})

test('a counter loses no increment while presence changes under partitions and crashes', async () => {
  for (const seed of [Number(process.env.POTLUCK_TEST_SEED ?? 1)]) {
    await using cluster = await open('abc', '', { seed })
    const random = seededRandom(seed)
    const pick = (items) => items[Math.floor(random.unit() * items.length)]
    const acknowledged = []
    const increment = async (name) => {
      const [floor, records] = [Math.max(0, ...acknowledged), cluster.records(name)]
      const found = await records.get('n', strict)
      if (found.stale) return
      const count = Number(text(found.winner?.value) ?? 0)
      assert.ok(count >= floor, `seed ${seed}: read ${count} after ${floor}`)
      await records.put('n', bytes(`${count + 1}`), { ifVersion: found.context })
      acknowledged.push(count + 1)
    }
    const failures = []
    for (let round = 0; round < 30; round++) {
      const [name, fault] = [pick('abc'), pick(['declare', 'declare', 'cut', 'heal', 'heal', 'crash'])]
      for (const each of 'abc') increment(each).catch((error) => error.code === 'ERR_ASSERTION' && failures.push(error))
      if (fault === 'declare') await cluster.declare(name, pick(['always', 'sometimes']), 0)
      if (fault === 'cut') cluster.partition([name], [...'abc'.replace(name, '')])
      if (fault === 'heal') cluster.heal()
      if (fault === 'crash') await cluster.stop(name).then(() => cluster.restart(name))
      await cluster.settled(pick([3, 8, 20, 1_000]))
    }
    cluster.heal()
    await cluster.settled()
    const before = acknowledged.length
    await cluster.run(increment('a'))
    assert.deepEqual([failures, new Set(acknowledged).size], [[], before + 1])
    assert.ok(before > 3, `seed ${seed}: only ${before} increments`)
  }
})

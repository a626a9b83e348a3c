// Lookups among hundreds of modeled servers, some of them silent or lying, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../../src/base/clock.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { compareDistance, sharedBits } from '../../../../src/core/xor-distance.ts'
import { LookupRun } from '../../../../src/network/p2p/dht/run-lookup.ts'
import { SilentServers } from '../../../../src/network/p2p/dht/silent-servers.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'

function model({ seed, count = 600, deadShare = 1 / 3 }) {
  const random = seededRandom(seed)
  const clock = new VirtualClock()
  const silent = new SilentServers(clock)
  const target = random.bytes(32)
  const nearest = (some) => some.toSorted((a, b) => compareDistance(target, a.position, b.position)).slice(0, 20)

  const make = (_, at) => ({ name: `${at}`, position: random.bytes(32), isDead: random.unit() < deadShare })
  const servers = Array.from({ length: count }, make)
  const tableOf = ({ position }) =>
    [...Map.groupBy(servers, (one) => sharedBits(position, one.position)).values()].flatMap((all) => all.slice(-20))

  /** Each invented server is nearer than all before it. */
  let invented = 0
  const invent = () => {
    const position = Buffer.from(target)
    position.writeInt32BE(position.readInt32BE(28) ^ (1e9 - ++invented), 28)
    return { name: `invented ${invented}`, position, lies: true }
  }

  const lookUp = async (known, { answerMs = 400 } = {}) => {
    const asked = []
    const ask = async (server, { signal, path, emit }) => {
      asked.push({ server, path })
      await sleep(clock, server.isDead ? 1e6 : answerMs, signal)
      emit(server)
      return server.lies ? Array.from({ length: 20 }, invent) : nearest(tableOf(server))
    }

    const fromMs = clock.monotonicMs()
    const run = new LookupRun({ ask, isConnected: () => false, silent, clock }, target, known)
    const answered = await clock.until(Array.fromAsync(run.events({})))
    assert.equal(clock.pendingTimers, 0)
    assert.equal(new Set(asked.map(({ server }) => server)).size, asked.length, 'a server was asked twice')
    return { asked, answered, tookMs: clock.monotonicMs() - fromMs }
  }
  return { servers, alive: servers.filter(({ isDead }) => !isDead), nearest, lookUp }
}

test('three paths find the nearest live servers with few questions, even from one known server', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { servers, alive, nearest, lookUp } = model({ seed })
    const { asked, answered, tookMs } = await lookUp(alive.slice(0, seed % 2 ? 1 : 40))

    for (const server of nearest(servers)) assert.ok(server.isDead || answered.includes(server), `seed ${seed}`)
    assert.equal(new Set(asked.map(({ path }) => path)).size, 3)
    assert.ok(asked.length < 60 && tookMs < 2 * networkTimes.dhtValueMs, `${asked.length} in ${tookMs} ms`)
  }
})

test('dead servers are waited for once, and together', async () => {
  const { servers, alive, lookUp } = model({ seed: 1, count: 12 })
  const first = await lookUp(servers)
  assert.ok(first.tookMs >= networkTimes.dhtValueMs && first.tookMs < 1.3 * networkTimes.dhtValueMs)

  const second = await lookUp(servers)
  assert.equal(second.asked.length, alive.length)
  assert.ok(second.tookMs < networkTimes.dhtOverdueMs)
})

test('an outage of our own link is not held against the servers', async () => {
  const { servers, lookUp } = model({ seed: 1, count: 12, deadShare: 0 })
  assert.deepEqual((await lookUp(servers, { answerMs: 1e6 })).answered, [])
  assert.equal((await lookUp(servers.slice(0, 1))).answered.length, 12)
})

test('liars on two paths do not keep the third from the nearest server', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { alive, nearest, lookUp } = model({ seed })
    const known = alive.slice(0, 3)
    for (const server of known.slice(1)) server.lies = true

    const { asked, answered } = await lookUp(known)
    assert.ok(answered.includes(nearest(alive)[0]), `seed ${seed}`)
    assert.ok(asked.length <= 3 * networkLimits.openLookup.questionsMax)
  }
})

test('a lookup whose time is up returns what it has found', async () => {
  const { alive, lookUp } = model({ seed: 1 })
  const { answered, tookMs } = await lookUp([{ ...alive[0], lies: true }], { answerMs: 1_400 })
  assert.equal(tookMs, networkTimes.dhtLookupMs)
  assert.ok(answered.length > 20)
})

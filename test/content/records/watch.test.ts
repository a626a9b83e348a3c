// A watch of names has no gaps, repeats nothing, and costs nothing while nothing changes. Virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { silentLog } from '../../../src/base/log.ts'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { Names, watchNames } from '../../../src/content/records/names.ts'
import { limits } from '../../../src/core/limits.ts'
import { Cluster } from './cluster.ts'

const members = ['a', 'b', 'c', 'd', 'watcher']

async function started() {
  const cluster = await Cluster.of(members)
  const [names, stop] = [new Names({ records: cluster.records('a') }), new AbortController()]
  const deps = { clock: cluster.clock, log: silentLog, follow: (attach) => attach(cluster.records('watcher')) }
  return {
    cluster,
    set: (name, value) => cluster.run(value === null ? names.remove(name) : names.set(name, value)),
    watch: (initial) => watchNames(deps, 'feed/', { initial, signal: stop.signal }),
    async [Symbol.asyncDispose]() {
      stop.abort()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

function reading(changes) {
  const heard = []
  Array.fromAsync(changes, ({ name, value }) => heard.push([name, value])).catch(() => {})
  return heard
}

test('despite lost notifications, the reader gets the latest value of each changed name', async () => {
  const steps = fc.array(fc.record({ name: fc.nat(9), removes: fc.boolean(), isCut: fc.boolean() }), { minLength: 12 })
  const property = fc.property(steps, fc.boolean(), async (steps, initial) => {
    await using world = await started()
    const { cluster, set } = world
    const values = new Map(Array.from({ length: 6 }, (_, at) => [`feed/${2 * at}`, '-1']))
    for (const entry of values) await set(...entry)
    await cluster.clock.advance(5_000)
    const [heard, expected] = [reading(world.watch(initial)), new Map(initial ? values : [])]
    await cluster.clock.advance(1_000)
    for (const [at, step] of steps.entries()) {
      if (step.isCut) cluster.partition(members.slice(0, 4), ['watcher'])
      const name = `feed/${step.name}`
      const value = step.removes && values.get(name) ? null : `${at}`
      await set(name, value)
      for (const map of [values, expected]) map.set(name, value)
      await cluster.clock.advance(2_000)
      cluster.heal()
    }
    await cluster.clock.advance(120_000)
    assert.deepEqual(new Map(heard), expected)
    for (const ofName of Map.groupBy(heard, ([name]) => name).values()) {
      const order = ofName.flatMap(([, value]) => (value === null ? [] : Number(value)))
      assert.deepEqual(
        order,
        [...new Set(order)].sort((a, b) => a - b),
      )
    }
  })
  await fc.assert(property, { numRuns: 6 })
})

test('a reader that falls behind by more than the queue holds gets every name, and then causes no requests', async (t) => {
  await using world = await started()
  const changes = world.watch(false)
  const first = changes.next()
  const count = Math.ceil((1.5 * recordLimits.watchedBytes) / limits.recordValueBytesMax)
  for (let at = 0; at < count; at++) await world.set(`feed/${at}`, 'x'.repeat(limits.recordValueBytesMax))
  await world.cluster.clock.advance(60_000)
  const heard = reading(changes)
  await world.cluster.clock.advance(300_000)
  const names = [(await first).value.name, ...heard.map(([name]) => name)]
  assert.deepEqual([names.length, new Set(names).size], [count, count])
  const listing = t.mock.method(world.cluster.records('watcher'), 'listVersions')
  await world.cluster.clock.advance(300_000)
  assert.equal(listing.mock.callCount(), 0)
})

test('an old version reported after the first listing makes the watch deliver the current one', async (t) => {
  await using world = await started()
  const { cluster } = world
  await world.set('feed/x', 'old')
  const old = await cluster.run(cluster.records('a').get('name/feed/x'))
  await world.set('feed/x', 'new')
  await cluster.clock.advance(300_000)
  const watching = t.mock.method(cluster.records('watcher'), 'watch')
  const heard = reading(world.watch(false))
  await cluster.clock.advance(1_000)
  watching.mock.calls[0].arguments[1](old)
  await cluster.clock.advance(1_000)
  assert.deepEqual(heard, [['feed/x', 'new']])
})

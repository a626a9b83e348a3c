// Dots, which identify a store's writes: none is ever issued twice, even if a closed store is still in use.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { codeOf } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { Dots } from '../../../src/content/records/dots.ts'
import { realRules } from '../../../src/content/records/rules.ts'
import { emptySet } from '../../../src/content/records/version.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

test('a reopened store repeats no dot, even if the closed instance is still used', async () => {
  const deps = { table: new MemoryTable(), random: seededRandom(1), rules: realRules, clock: new VirtualClock() }
  const before = await Dots.open(deps)
  const issued = [await before.next(0, emptySet)]
  const late = before.next(0, emptySet)
  await before.close()
  issued.push(await late)
  const now = await Dots.open(deps)
  await assert.rejects(before.next(0, emptySet), (error) => codeOf(error) === 'RING_CHANGED')
  for (let more = 0; more < 3; more++) issued.push(await now.next(0, emptySet))
  const ids = issued.map(({ store, count }) => `${store} ${count}`)
  assert.equal(new Set(ids).size, ids.length, ids.join(', '))
})

test('ten years of daily restarts add a bounded number of IDs to a key, and a rollback never hides a new write', async () => {
  const table = new MemoryTable()
  const clock = { days: 0, nowMs: () => clock.days * 86_400_000, monotonicMs: () => 0 }
  const deps = { table, random: seededRandom(1), rules: realRules, clock }
  const issue = async (seen) => {
    clock.days++
    const dots = await Dots.open(deps)
    const dot = await dots.next(0, { ...emptySet, seen })
    await dots.close()
    return dot
  }
  const seen = new Map()
  const write = async (known = seen) => {
    const { store, count } = await issue(known)
    assert.ok(count > (seen.get(store) ?? 0))
    seen.set(store, count)
  }
  await write()
  for (let run = 0; run < 3_650; run += 50) {
    const [rows, known] = [[...table.range({})], new Map(seen)]
    for (let more = 0; more < 49; more++) await write()
    if (run % 500 === 0) await table.write(rows.map(([put, value]) => ({ put, value })))
    await write(run % 500 === 0 ? known : seen)
  }
  assert.ok(seen.size <= 17, `${seen.size}`)
})

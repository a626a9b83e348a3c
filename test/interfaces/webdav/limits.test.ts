// The bounds on locks and dead properties.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { memoryTable } from '../../../src/content/store/memory.ts'
import { DeadProperties } from '../../../src/interfaces/webdav/dead-properties.ts'
import { davLimits } from '../../../src/interfaces/webdav/limits.ts'
import { DavLocks } from '../../../src/interfaces/webdav/locks.ts'

test('locks are limited for each key and path, and expire', () => {
  let nowMs = 0
  const locks = new DavLocks({ clock: { monotonicMs: () => nowMs }, random: seededRandom(1) })
  const acquire = (keyId, name) => locks.acquire({ place: ['f', name], href: '/', keyId, isExclusive: false }, 2 ** 40)
  for (let at = 0; at < davLimits.locksOfKeyMax; at++) acquire('one', `${at}`)
  assert.throws(() => acquire('one', 'more'), { status: 507 })
  for (let at = 0; at < davLimits.locksOfPathMax; at++) acquire('other', 'same')
  assert.throws(() => acquire('other', 'same'), { status: 507 })
  assert.throws(() => locks.requireHeld(['f'], 'name', () => false), { status: 423 })
  nowMs = davLimits.lockSecondsMax * 1000
  assert.deepEqual(locks.covering(['f', 'same']), [])
  acquire('one', 'more')
})

test('dead properties are limited for each resource and folder, also after a restart', async () => {
  const table = memoryTable()
  const sized = (bytes) => [{ namespace: '', name: 'a', xml: 'x'.repeat(bytes) }]
  const before = new DeadProperties(table)
  await assert.rejects(before.set(['f', 'a'], sized(davLimits.propertyBytesMax)), { status: 507 })
  await assert.rejects(before.set(Array(100).fill('f'), sized(1)), { status: 507 })
  for (let at = 0; at < 1100; at++) await before.set(['f', 'a', `${at}`], sized(16_000))
  const properties = new DeadProperties(table)
  const transfer = (removesSource) =>
    properties.prepareTransfer(['f', 'a'], ['f', 'b'], { isDeep: true, removesSource })
  assert.throws(() => transfer(false), { status: 507 })
  await transfer(true)()
  assert.deepEqual([properties.hasAny(['f', 'a']), properties.get(['f', 'b', '7'])], [false, sized(16_000)])
})

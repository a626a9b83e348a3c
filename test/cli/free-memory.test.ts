// When `potluck start` returns freed memory to the system.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { returnFreeMemory } from '../../src/cli/free-memory.ts'
import { until } from '../twins/until.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')

test('a series of full collections leaves one timer, which returns the memory', async () => {
  const timers = new Set<{ fire: () => void }>()
  let started = 0
  const timer = (_: number, fire: () => void) => {
    const entry = { fire }
    started++
    timers.add(entry)
    return () => timers.delete(entry)
  }
  const trim = () => {}
  const stop = returnFreeMemory({ timer }, trim)
  assert.equal(timers.size, 0)
  await until('two collections are noticed', () => started >= 2 || collect())
  assert.deepEqual([...timers], [{ fire: trim }])
  stop()
  assert.equal(timers.size, 0)
})

// The priority of `potluck start`. It is mocked, because a process cannot get its priority back.
import assert from 'node:assert/strict'
import os from 'node:os'
import { test } from 'node:test'
import { lowerPriority } from '../../src/cli/priority.ts'
import { VirtualClock } from '../twins/clock.ts'
import { actAs } from '../twins/platform.ts'

function prioritiesFrom(t, inherited) {
  const priorities = new Map()
  t.mock.method(os, 'getPriority', () => inherited)
  t.mock.method(os, 'setPriority', (id, priority) => priorities.set(id, priority))
  return priorities
}

test('all threads get a lower priority, and that of the main thread is lowered least', {
  skip: process.platform !== 'linux' && 'needs Linux',
}, (t) => {
  const priorities = prioritiesFrom(t, 0)
  lowerPriority(new VirtualClock())
  assert.ok(priorities.size > 1)
  for (const [id, priority] of priorities) assert.ok(priority > (id === 0 ? 0 : priorities.get(0)))
})

test('a priority that the user has chosen stays', (t) => {
  const priorities = prioritiesFrom(t, 3)
  lowerPriority(new VirtualClock())
  assert.equal(priorities.size, 0)
})

test('a starved peer on Windows takes the normal priority for a while', async (t) => {
  actAs(t, 'win32')
  const [priorities, clock] = [prioritiesFrom(t, 0), new VirtualClock()]
  let lateMs = 0
  t.after(
    lowerPriority({ monotonicMs: () => clock.monotonicMs(), timer: (ms, fire) => clock.timer(ms + lateMs, fire) }),
  )
  const after = (ms) => clock.advance(ms).then(() => priorities.get(0))
  assert.equal(await after(10_000), 10)
  lateMs = 3_000
  assert.equal(await after(10_000), 0)
  lateMs = 0
  assert.equal(await after(1_300_000), 10)
})

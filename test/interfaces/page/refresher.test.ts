// When a view repeats its request, run in Node.js.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { pauseAfter, Refresher } from '../../../src/interfaces/page/refresher.js'

test('a slower answer gets a longer pause, within limits', () => {
  assert.deepEqual([0, 500, 1e6].map(pauseAfter), [2_000, 10_000, 60_000])
})

test('one load runs at a time, none starts while hidden or closed, and no change is missed', async () => {
  const steps = fc.array(fc.constantFrom('change', 'answer', 'pause ends', 'hide', 'show'), { maxLength: 30 })
  const property = fc.asyncProperty(steps, async (steps) => {
    const running: (() => void)[] = []
    const timers = new Set<() => void>()
    let isHidden = false
    let isMissed = false

    const refresher = new Refresher({
      load() {
        assert.deepEqual([running.length, isHidden], [0, false])
        isMissed = false
        return new Promise((resolve) => running.push(resolve))
      },
      after(_, fire) {
        timers.add(fire)
        return () => timers.delete(fire)
      },
      isHidden: () => isHidden,
      nowMs: () => 0,
    })
    const answer = async () => {
      running.pop()?.()
      await Promise.resolve()
    }
    refresher.refresh()

    for (const step of steps) {
      if (step === 'hide' || step === 'show') isHidden = step === 'hide'
      if (step === 'change') isMissed = true

      if (step === 'answer') await answer()
      else if (step === 'pause ends') for (const fire of [...timers]) fire()
      else refresher.refresh()

      if (isHidden) continue
      assert.equal(running.length + timers.size, 1)
      if (isMissed) assert.equal(running.length, 1)
    }

    refresher.close()
    await answer()
    assert.deepEqual([running.length, timers.size], [0, 0])
  })
  await fc.assert(property, { seed: 1 })
})

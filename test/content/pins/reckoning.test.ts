// The count of passed time, against clocks that jump.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { advanced, compared, expiredBeforeMs, startReckoning } from '../../../src/content/pins/time/reckoning.ts'

const hour = 3_600_000
const [day, period] = [24 * hour, 30 * 24 * hour]

/** A machine and one other member. Each has a clock that is off by `errors`. */
function household() {
  const home = { realMs: 2e12, errors: [0, 0], reckoning: startReckoning(2e12) }
  const wall = (who = 0) => home.realMs + home.errors[who]
  return Object.assign(home, {
    wall,
    run(ms) {
      home.realMs += ms
      home.reckoning = advanced(home.reckoning, ms, wall(), wall())
    },
    meet() {
      home.reckoning = compared(home.reckoning, wall(), [['b', wall(1)]])
    },
    hasExpired: (stampMs) => stampMs < expiredBeforeMs(home.reckoning, period, wall()),
  })
}

test('whatever the clocks do, nothing expires before its period has really passed, and everything does in the end', () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = seededRandom(seed)
    const [home, stamps] = [household(), []]
    for (let step = 0; step < 300; step++) {
      const [choice, size] = [random.unit(), random.unit()]
      if (choice < 0.03) home.errors[Number(size < 0.5)] = (random.unit() - 0.5) * 4_000 * day
      else if (choice < 0.1) home.errors = [0, 0]
      else if (choice < 0.3) home.realMs += size * 10 * day
      else if (choice < 0.5) home.meet()
      home.run(choice < 0.5 ? 0 : size * day)
      stamps.push({ stampMs: home.wall(), realMs: home.realMs })
      const early = stamps.find(({ stampMs, realMs }) => home.hasExpired(stampMs) && home.realMs - realMs < period)
      assert.equal(early, undefined, `seed ${seed}, step ${step}`)
    }
    home.errors = [0, 0]
    home.run(0)
    home.meet()
    const stampMs = home.wall()
    home.run(period + hour)
    assert.ok(home.hasExpired(stampMs), `seed ${seed}`)
  }
})

test('a stop counts once another clock confirms it, and not otherwise', () => {
  for (const [errors, expires] of [
    [[0, 0], true],
    [[0, -40 * day], false],
    [[365 * day, 0], false],
  ]) {
    const home = household()
    home.meet()
    const stampMs = home.wall()
    home.realMs += 40 * day
    home.errors = errors
    home.run(0)
    assert.equal(home.hasExpired(stampMs), false)
    home.meet()
    assert.equal(home.hasExpired(stampMs), expires)
  }
})

test('clocks that were set back together and are corrected together prove nothing, and later stops count again', () => {
  const home = household()
  const setClocks = (errorMs) => {
    home.errors = [errorMs, errorMs]
    home.run(0)
    home.meet()
  }
  setClocks(0)
  home.run(2 * period)
  home.realMs += day
  setClocks(-400 * day)
  const stampMs = home.wall()
  setClocks(0)
  assert.equal(home.hasExpired(stampMs), false)
  home.realMs += period + hour
  setClocks(0)
  assert.equal(home.hasExpired(stampMs), true)
})

test('a laptop that is alone and sleeps often keeps a short list, and expires soon after its running time is over', () => {
  const home = household()
  const stampMs = home.wall()
  for (let hours = 0; hours < 30 * 24 * 1.2; hours++) {
    home.run(hour)
    home.realMs += 2 * hour
    home.reckoning = compared(home.reckoning, home.wall(), [])
  }
  assert.ok(home.reckoning.lows.length <= 64)
  assert.ok(home.hasExpired(stampMs))
})

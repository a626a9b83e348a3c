// The smaller parts of base: errors, logging, the LRU cache, randomness, and the real and virtual clocks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../src/base/clock.ts'
import { BaseError, codeOf, sentenceOf } from '../../src/base/errors.ts'
import { lineLog } from '../../src/base/log.ts'
import { Lru } from '../../src/base/lru.ts'
import { seededRandom, systemRandom } from '../../src/base/random.ts'
import { VirtualClock } from '../twins/clock.ts'

test('errors carry their code, their cause, and whether trying again helps', () => {
  const cause = new Error('underneath')
  const error = new BaseError('TRUNCATED', 'it ended early', { retryable: true, cause })
  assert.deepEqual([error.name, error.code, error.retryable, error.cause], ['BaseError', 'TRUNCATED', true, cause])
  const plain = new BaseError('TIMED_OUT', 'too slow')
  assert.deepEqual([plain.retryable, 'cause' in plain], [false, false])
})

test('any thrown value yields a message, and its code if it has one', () => {
  assert.equal(codeOf(new BaseError('TIMED_OUT', 'x')), 'TIMED_OUT')
  assert.equal(codeOf(Object.assign(new Error('x'), { code: 'ENOENT' })), 'ENOENT')
  for (const odd of [undefined, null, 'text', 5, { code: 7 }]) assert.equal(codeOf(odd), undefined)
  assert.equal(sentenceOf(new Error('what happened')), 'what happened')
  assert.equal(sentenceOf('a text'), 'a text')
  assert.equal(sentenceOf(undefined), 'undefined')
})

test('the log prints messages at or above its level', () => {
  const lines: string[] = []
  const log = lineLog('info', (line) => lines.push(line))
  log.debug('a')
  log.info('b')
  log.warn('c')
  log.error('d')
  assert.deepEqual(lines, ['b', 'warn: c', 'error: d'])
})

test('the LRU cache matches a simple list model for any weights', async () => {
  const step = fc.record({ key: fc.nat(8), weight: fc.nat(4), what: fc.constantFrom('set', 'get', 'delete') })
  const weighing = fc.constantFrom<[(weight: number) => number, ((weight: number) => number)?]>(
    [() => 1],
    [(weight) => Math.max(1, weight), (weight) => weight],
  )
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 5 }), weighing, fc.array(step, { maxLength: 60 }), (most, given, steps) => {
      const [weigh, told] = given
      const lru = new Lru<number, number>(most, told)
      let model: [key: number, weight: number][] = []
      for (const { key, weight, what } of steps) {
        const known = model.find(([other]) => other === key)
        if (what === 'get') assert.equal(lru.get(key), known?.[1])
        if (what === 'delete') assert.equal(lru.delete(key), known !== undefined)
        model = model.filter((entry) => entry !== known)
        if (what === 'get' && known) model.push(known)
        if (what === 'set') {
          const gone: typeof model = []
          if (weigh(weight) > most) gone.push([key, weight])
          else model.push([key, weight])
          while (model.reduce((sum, [, each]) => sum + weigh(each), 0) > most) gone.push(model.shift()!)
          assert.deepEqual(lru.set(key, weight), gone)
        }
        assert.deepEqual([...lru], model)
        assert.equal(lru.size, model.length)
      }
    }),
  )
})

test('seeded randomness is repeatable and uniform; system randomness does not repeat', () => {
  const draw = (seed: number) => {
    const random = seededRandom(seed)
    return [random.unit(), random.unit(), ...random.bytes(8)]
  }
  assert.deepEqual(draw(7), draw(7))
  assert.notDeepEqual(draw(7), draw(8))
  const { unit } = seededRandom(1)
  const counts = new Array<number>(10).fill(0)
  for (let drawn = 0; drawn < 10_000; drawn++) counts[Math.floor(unit() * 10)]!++
  for (const count of counts) assert.ok(count > 850 && count < 1_150, counts.join(' '))
  assert.notDeepEqual(systemRandom.bytes(16), systemRandom.bytes(16))
  const value = systemRandom.unit()
  assert.ok(value >= 0 && value < 1)
})

test('system timers fire, can be cancelled, and accept delays that Node.js does not', async () => {
  await new Promise<void>((resolve) => {
    const keepAlive = setInterval(() => {}, 1_000)
    const done = () => {
      clearInterval(keepAlive)
      resolve()
    }
    const cancel = systemClock.timer(0, () => assert.fail('it was cancelled'))
    cancel()
    const cancelLong = systemClock.timer(2 ** 40, () => assert.fail('a long wait fired at once'))
    systemClock.timer(2, () => {
      cancelLong()
      done()
    })
  })
  const before = systemClock.monotonicMs()
  assert.ok(systemClock.monotonicMs() >= before)
  assert.ok(systemClock.nowMs() > Date.UTC(2020, 0, 1))
})

test('a negative delay fires at once, without a warning', async () => {
  const warnings: string[] = []
  const note = ({ name }: Error) => warnings.push(name)
  process.on('warning', note)
  await new Promise<void>((resolve) => systemClock.timer(-5, resolve))
  // Node tells of it in the turn after.
  await new Promise((resolve) => setImmediate(resolve))
  process.off('warning', note)
  assert.deepEqual(warnings, [])
})

test('virtual time fires timers in order, at their times, those that they start included', async () => {
  const clock = new VirtualClock({ nowMs: 1_000 })
  const fired: string[] = []
  const note = (name: string) => () => fired.push(`${name}@${clock.monotonicMs()}`)
  clock.timer(30, note('late'))
  clock.timer(10, () => {
    note('early')()
    clock.timer(5, note('started'))
    clock.timer(0, note('at once'))
  })
  clock.timer(10, note('tie'))
  clock.timer(20, note('cancelled'))()
  await clock.advance(29)
  assert.deepEqual(fired, ['early@10', 'tie@10', 'at once@11', 'started@15'])
  assert.equal(clock.nowMs(), 1_029)
  await clock.advance(1)
  assert.equal(fired.at(-1), 'late@30')
  assert.equal(clock.pendingTimers, 0)
})

test('virtual time waits for a promise, and says when nothing can settle it', async () => {
  const clock = new VirtualClock()
  const slow = new Promise((resolve) => clock.timer(1_000, () => resolve('done')))
  assert.equal(await clock.until(slow), 'done')
  await assert.rejects(clock.until(Promise.reject(new Error('own'))), /own/)
  clock.jump(-500)
  assert.equal(clock.monotonicMs(), 1_000)
  await assert.rejects(clock.until(new Promise(() => {})), /nothing happened/)
})

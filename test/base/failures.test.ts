// Failures that no caller receives: their level, their count, and the rate of their lines.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countingLog, logged } from '../../src/base/failures.ts'
import { lineLog } from '../../src/base/log.ts'
import { VirtualClock } from '../twins/clock.ts'

const absent = new Error('no answer')
const full = Object.assign(new Error('disk full'), { code: 'ENOSPC' })

function setUp() {
  const clock = new VirtualClock()
  const lines: string[] = []
  const plain = lineLog('debug', (line) => lines.push(line))
  return { clock, lines, plain, log: countingLog(plain, clock) }
}

test('every failure is counted, but a burst is logged once for each task and level', async () => {
  const { clock, lines, log } = setUp()

  for (let index = 0; index < 100; index++) logged(log, 'copy')(absent)
  logged(log, 'copy')(full)
  logged(log, 'delete')(absent)
  await clock.advance(10_000)
  logged(log, 'copy')(absent)

  assert.deepEqual(Object.fromEntries(log.failures.counts), { copy: 102, delete: 1 })
  assert.deepEqual(lines, [
    'debug: cannot copy: no answer',
    'warn: cannot copy: disk full (101 failures so far)',
    'debug: cannot delete: no answer',
    'debug: cannot copy: no answer (102 failures so far)',
  ])
})

test('a disk that fails all day causes about one warning an hour', async () => {
  const { clock, lines, log } = setUp()

  for (let minute = 0; minute < 24 * 60; minute++) {
    logged(log, 'copy')(full)
    await clock.advance(60_000)
  }

  assert.equal(lines.length, 29)
})

test('cancellation is no failure, but a disk that fails during the shutdown is', () => {
  const { lines, log } = setUp()

  logged(log, 'copy', AbortSignal.abort())(absent)
  logged(log, 'copy')(AbortSignal.abort().reason)
  log.failures.isStopping = true
  logged(log, 'copy')(absent)
  logged(log, 'copy')(full)

  assert.deepEqual(lines, ['warn: cannot copy: disk full'])
})

test('a wrapped error of a local disk is a warning, and the full disk of another member is not', () => {
  const { lines, log } = setUp()

  for (const code of ['DISK_FULL', 'CALL_REFUSED'])
    logged(log, 'copy')(Object.assign(new Error(code, { cause: full }), { code }))

  assert.match(lines.join(), /^warn: .*DISK_FULL,debug: .*CALL_REFUSED/)
})

test('peers that share a log count separately', () => {
  const { clock, plain, log } = setUp()

  logged(countingLog(plain, clock), 'copy')(absent)

  assert.equal(log.failures.counts.size, 0)
})

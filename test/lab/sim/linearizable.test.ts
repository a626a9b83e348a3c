// Compares the linearizability checker for buckets with a brute-force checker that tries every order.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { absent, checkObjects, isLinearizable } from '../../../src/lab/sim/buckets/linearizable.ts'
import { Judged } from '../../../src/lab/sim/judged.ts'

function byEveryOrder(left, value = absent) {
  if (left.every(({ endMs }) => endMs === Infinity)) return true
  return left.some((next) => {
    const others = left.filter((other) => other !== next)
    if (others.some(({ endMs }) => endMs < next.startMs)) return false
    return (next.found ?? value) === value && next.notFound !== value && byEveryOrder(others, next.written ?? value)
  })
}

test('it accepts exactly the histories that some order explains', async () => {
  const value = fc.constantFrom(absent, 'x', 'y')
  const action = fc.oneof(
    fc.record({ found: value }),
    fc.record({ notFound: value }),
    fc.record({ written: value, found: value }, { requiredKeys: ['written'] }),
  )
  const request = fc
    .tuple(action, fc.nat(6), fc.constantFrom(0, 1, 3, Infinity))
    .map(([does, startMs, tookMs]) => ({ ...does, startMs, endMs: startMs + tookMs }))
  await fc.assert(
    fc.property(fc.array(request, { maxLength: 6 }), (requests) => isLinearizable(requests) === byEveryOrder(requests)),
    { numRuns: 2_000 },
  )
})

test('it reports a stale read, and two winners of one condition', () => {
  const checkersOf = (...requests) => {
    const judged = new Judged()
    const timed = requests.map((does, at) => ({ key: 'k', peer: 'p', startMs: 2 * at, endMs: 2 * at + 1, ...does }))
    checkObjects(timed, judged)
    return judged.findings.map(({ checker }) => checker)
  }
  assert.deepEqual(checkersOf({ written: 'x' }, { found: 'x', written: 'y' }, { found: 'y' }), [])
  assert.deepEqual(checkersOf({ written: 'x' }, { found: absent }), [
    'acknowledged writes are visible through every member',
  ])
  assert.equal(
    checkersOf({ written: 'x' }, { found: 'x', written: 'y' }, { found: 'x', written: 'z' })[0],
    'conditional writes have one winner',
  )
})

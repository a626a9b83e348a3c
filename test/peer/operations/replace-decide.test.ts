// When a replaced pin may end, and when it may skip the trash.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decideReplacement } from '../../../src/peer/ground/pins/replace/decide.ts'

const days = ['2030-01-01T00:00:00.000Z', '2030-01-02T00:00:00.000Z', undefined]
const kept = fc.record({ copies: fc.integer({ min: 1, max: 3 }), held: fc.nat(3), expires: fc.constantFrom(...days) })
const facts = fc.record({
  old: kept,
  successor: kept,
  possibleCopies: fc.nat(4),
  isContained: fc.boolean(),
  maySkipTrash: fc.boolean(),
})

test('an old pin stays until the new one has every possible copy, and skips the trash only if nothing is lost', async () => {
  const seen = new Set()

  await fc.assert(
    fc.property(facts, (given) => {
      const { old, successor, possibleCopies } = given
      const decision = decideReplacement(given)
      seen.add(decision)

      const mayGetMore = successor.held < successor.copies && successor.held < possibleCopies
      assert.equal(decision === 'wait', successor.held === 0 || mayGetMore)
      if (decision === 'wait') return

      const losses = [
        !given.isContained,
        successor.copies < old.copies,
        successor.held < old.held && successor.held < old.copies,
        days.indexOf(successor.expires) < days.indexOf(old.expires),
      ]
      assert.equal(decision === 'end', given.maySkipTrash && !losses.includes(true))
    }),
    { numRuns: 2_000 },
  )
  assert.equal(seen.size, 3)
})

test('a version that skips the trash ends as soon as that costs no copy', () =>
  fc.assert(
    fc.property(facts, (given) => {
      const { old, successor, possibleCopies } = given
      const hasFewer = successor.held < Math.min(old.held, successor.copies, possibleCopies)

      assert.equal(decideReplacement({ ...given, skipsTrash: true }), successor.held === 0 || hasFewer ? 'wait' : 'end')
    }),
  ))

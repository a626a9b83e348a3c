// Progress that combines reports of fetching and writing never decreases or restarts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetchingAndWriting } from '../../src/core/progress.ts'

test('fetching and writing are one phase once something is fetched, and others pass', () => {
  const told: string[] = []
  const tell = fetchingAndWriting(({ phase, done, total }) => told.push(`${phase} ${done} ${total}`))!
  const steps = [
    ['writing', 4],
    ['dialing', 1],
    ['fetching', 2],
    ['fetching', 6],
    ['writing', 5],
    ['writing', 9],
  ] as const
  for (const [phase, done] of steps) tell({ phase, done, total: 9, unit: 'bytes' })
  assert.deepEqual(told, ['writing 4 9', 'dialing 1 9', 'fetching 4 9', 'fetching 6 9', 'fetching 6 9', 'fetching 9 9'])
})

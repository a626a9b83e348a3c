// Stopping a peer completes only when no operation uses the store any more, and no operation starts after that.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Operations } from '../../../src/peer/ground/in-flight.ts'

test('stopping cancels the running operations, waits until they end, and refuses new ones', async () => {
  const operations = new Operations()
  await operations.run({}, async () => {})
  const ends = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const signals: AbortSignal[] = []
  const running = ends.map(({ promise }) =>
    operations.run({}, async (signal) => {
      signals.push(signal)
      await promise
    }),
  )
  let isStopped = false
  const stopped = operations.stop().then(() => {
    isStopped = true
  })
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, true],
  )
  await assert.rejects(
    operations.run({}, async () => {}),
    { code: 'STOPPING' },
  )
  ends[0]!.resolve()
  await running[0]
  assert.equal(isStopped, false)
  ends[1]!.resolve()
  await Promise.all([...running, stopped, operations.stop()])
})

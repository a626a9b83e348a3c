// Whether a fetch from outside fits on the disk, and when blocks in a grace period give way to it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { watchRoom } from '../../../../src/peer/public/outside/room.ts'

function afterFetching(done, yieldingBytes) {
  const asked = []
  const { signal, onProgress } = watchRoom({ yieldingBytes, make: async (bytes) => asked.push(bytes) }, 100)
  onProgress({ phase: 'fetching', unit: 'bytes', done })
  return { asked, code: signal.reason?.code }
}

test('a fetch from outside that fits twice frees nothing', () => {
  assert.deepEqual(afterFetching(50, 60), { asked: [], code: undefined })
})

test('blocks in a grace period give way to a fetch from outside', () => {
  assert.deepEqual(afterFetching(80, 60), { asked: [80], code: undefined })
})

test('a fetch from outside that cannot fit twice is refused, and frees nothing', () => {
  assert.deepEqual(afterFetching(51, 0), { asked: [], code: 'NO_ROOM' })
  assert.deepEqual(afterFetching(81, 60), { asked: [], code: 'NO_ROOM' })
})

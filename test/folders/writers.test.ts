// Writer IDs stay unique across rollbacks and few across restarts, and a merge keeps writes whose dots were repeated.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../src/base/random.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { encodeState } from '../../src/folders/map/encoding.ts'
import { addEntry, emptyRow, endEntries, joinRows, purge } from '../../src/folders/map/entries.ts'
import { emptyState } from '../../src/folders/map/join.ts'
import { Writers } from '../../src/folders/state/writers.ts'

const identity = { writer: 'laptop~12345678', author: undefined }
const clock = { offsetMs: 0, nowMs: () => clock.offsetMs, monotonicMs: () => 0 }
const deps = { machine: () => 'laptop', random: seededRandom(1), clock }

test('ten years of daily restarts without the other members keep the state block small', (context) => {
  const vector = new Map()
  for (let run = 0; run < 3_650; run++) {
    const writers = new Writers(deps, identity)
    for (const kind of run % 10 === 0 ? ['', 'r', 's'] : ['']) {
      const writer = writers.next(vector, kind)
      vector.set(writer, (vector.get(writer) ?? 0) + 100)
    }
  }
  const { byteLength } = encodeState({ ...emptyState, vector })
  context.diagnostic(`${vector.size} writers, ${byteLength} bytes`)
  assert.ok(vector.size <= 3 * folderLimits.ownWritersMax && byteLength < 20_000)
})

test('a confirmation ends with a long jump of the clock', () => {
  const writers = new Writers(deps, identity)
  writers.confirm()
  assert.equal(writers.next(new Map(), ''), identity.writer)
  clock.offsetMs += folderLimits.writerJumpMs
  assert.notEqual(writers.next(new Map(), ''), identity.writer)
})

const entryOf = (text, count) => {
  const { cid } = Block.of(codecs.raw, Buffer.from(text))
  const item = { type: 'file', cid, sizeBytes: 1, dagBytes: 1, mode: 0o644, mtimeMs: 0 }
  return { dot: { writer: 'w', count }, item, atMs: 100, isCopy: false }
}
const ended = (row, count) => endEntries(row, () => true, { writer: 'w', count }, 200)

function liveAfterJoin(one, other, forgottenMs = 0) {
  const [a, b] = [one, other].map((row) => ({ row, vector: new Map([['w', 9]]) }))
  assert.deepEqual(joinRows(a, b, forgottenMs), joinRows(b, a, forgottenMs))
  return joinRows(a, b, forgottenMs).live
}

test('a write stays if the other side has seen its dot and has no trace of it', () => {
  const [x, y, z] = [entryOf('x', 2), entryOf('y', 2), entryOf('z', 3)]
  const [withX, withY] = [addEntry(emptyRow, x), addEntry(emptyRow, y)]
  assert.deepEqual(liveAfterJoin(withX, emptyRow), [x])
  assert.deepEqual(liveAfterJoin(withX, addEntry(ended(withY, 3), z)), [x, z])
  assert.equal(liveAfterJoin(withX, withY).length, 2)
})

test('a write ends if the other side has it as a version, or may have had it', () => {
  const withX = addEntry(emptyRow, entryOf('x', 2))
  assert.deepEqual(liveAfterJoin(withX, ended(withX, 3)), [])
  assert.deepEqual(liveAfterJoin(withX, purge(ended(withX, 3), 2)), [])
  assert.deepEqual(liveAfterJoin(withX, emptyRow, 300), [])
})

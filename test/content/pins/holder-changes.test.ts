// The reasons that the activity log gives for adding and removing holders.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { holderChanges } from '../../../src/content/pins/coordinator/holder-changes.ts'

function changesOf(before, holders) {
  const pin = { cid: 'root', pinRequests: [], holders: ['a'], proven: ['a'], ...before }
  const standing = (peer) => ({ holds: peer === 'a', full: peer === 'full' })
  const events = holderChanges({ key: 'pin/root', pin }, { holders }, { plan: { server: 'nas' }, standing })
  return events.map(({ event, holder, reason }) => `${event} ${holder}: ${reason}`)
}

test('only holders that are added are reported, each with its reason', () => {
  assert.deepEqual(changesOf({}, ['a']), [])
  assert.deepEqual(changesOf({ proven: [] }, ['a', 'b']), ['added b: new'])
  assert.deepEqual(changesOf({}, ['a', 'b', 'nas']), ['added b: needed', 'added nas: server'])
})

test('a replaced holder is reported together with its replacement', () => {
  assert.deepEqual(changesOf({ holders: ['a', 'full'] }, ['a', 'b']), ['added b: needed', 'removed full: full'])
  assert.deepEqual(changesOf({}, ['b']), ['added b: needed', 'removed a: displaced'])
})

// Which folders a recovery kit opens, and when it needs a confirmation.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  foldersAwaiting,
  foldersOpenedBy,
  isOrphaned,
  kitIdOf,
  kitsAdmitted,
  kitsOpening,
} from '../../../src/network/rights/kits.ts'
import { access, after, diary, role, shared, statement } from './statements.ts'

const kit = statement('max', { kind: 'kit', key: 'kit key' }, 'kit')
const confirm = (author) => statement(author, { kind: 'confirm', kit: 'kit' })
const revoke = statement('max', { kind: 'revoke', kit: 'kit' })
const keysFor = (...peers) => statement('mia', { kind: 'keys', folder: diary, envelopes: peers.map((to) => ({ to })) })
const grant = access('mia', 'max', 'read')

function ledgerAfter(...changes) {
  const statements = [...shared, kit, ...changes]
  const state = after(statements)
  return { state, statements, kit: state.kits.get('kit') }
}

test('a kit opens a folder that any of its sponsors reads, until it is revoked', () => {
  const opening = (...changes) => kitsOpening(ledgerAfter(...changes).state, diary)

  assert.deepEqual(opening(), [])
  assert.deepEqual(opening(grant), [kitIdOf('kit')])
  assert.deepEqual(opening(confirm('mia')), [kitIdOf('kit')])
  assert.deepEqual(opening(grant, revoke), [])
})

test('a kit is orphaned once every sponsor has left, is lost, or is a storage machine', () => {
  const isOrphanedAfter = (changes, isGone?) => {
    const { state, kit } = ledgerAfter(statement('mia', { kind: 'share' }), ...changes)
    return isOrphaned(state, kit, isGone)
  }

  assert.ok(!isOrphanedAfter([]))
  assert.ok(isOrphanedAfter([], (peer) => peer === 'max'))
  for (const loss of [role('max', 'max', 'left'), role('anna', 'max', 'storage'), access('mia', 'max', 'lost')]) {
    assert.ok(isOrphanedAfter([loss]))
    assert.ok(!isOrphanedAfter([confirm('ben'), loss]))
  }
})

test('a kit has opened the folders whose keys were sent to it', () => {
  assert.deepEqual([...foldersOpenedBy([kit, keysFor('mia', 'kit key')], 'kit key')], [diary])
  assert.deepEqual([...foldersOpenedBy([kit, keysFor('mia')], 'kit key')], [])
})

test('a kit awaits confirmation for a folder that it no longer opens, and an orphaned kit for all folders', () => {
  const awaiting = (...changes) => {
    const ledger = ledgerAfter(...changes)
    return foldersAwaiting(ledger, ledger.kit)
  }
  const left = role('max', 'max', 'left')

  assert.deepEqual(awaiting(), [])
  assert.deepEqual(awaiting(grant, keysFor('kit key')), [])
  assert.deepEqual(awaiting(grant, keysFor('kit key'), access('mia', 'max', 'none')), [diary])
  assert.deepEqual(awaiting(left), [diary])
  assert.deepEqual(awaiting(revoke, left), [])
  assert.deepEqual(awaiting(left, role('mia', 'mia', 'left')), [], 'no reader is left to confirm it')
})

test("a kit may have a folder's key unnoticed if it, its confirmation or its sponsor's access is new", () => {
  const admitted = ({ earlier, ever, since = [] }) => [
    ...kitsAdmitted([...shared, kit, confirm('mia')], new Set(earlier), { ever: new Set(ever), since: new Set(since) }),
  ]

  assert.deepEqual(admitted({ earlier: [], ever: ['max'] }), ['kit key'])
  assert.deepEqual(admitted({ earlier: ['kit'], ever: ['mia'] }), ['kit key'])
  assert.deepEqual(admitted({ earlier: ['kit'], ever: ['max'], since: ['max'] }), ['kit key'])
  assert.deepEqual(admitted({ earlier: ['kit'], ever: ['max'] }), [])
  assert.deepEqual(admitted({ earlier: [], ever: ['anna'] }), [])
})

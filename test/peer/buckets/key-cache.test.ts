// What a member that is cut off from the records still knows of access keys.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { emptyState } from '../../../src/network/rights/state.ts'
import { AccessKeys } from '../../../src/peer/access-keys/access-keys.ts'
import { idOf, keyPrefix, storedKeys } from '../../../src/peer/access-keys/record.ts'

const secret = 'a secret'
const key = keyPrefix + idOf(secret)
const value = storedKeys.encode({ name: 'phone', secret: Buffer.from(secret), folders: undefined, isReadOnly: false })
const created = { key, siblings: [{ value, author: 'maker', atMs: 0 }] }
const removed = { key, siblings: [{ value: undefined, author: 'maker', atMs: 1 }] }

/** A member that has used the key once, and then loses its connection. */
async function cutOff() {
  const listeners = []
  const records = { get: async () => created, watch: (_prefix, listener) => listeners.push(listener) }
  const members = { self: 'self', isForgotten: () => false, member: () => ({ state: 'active' }) }
  const components = { records, members, ledger: { state: emptyState, roleOf: () => 'admin' } }
  const keys = new AccessKeys({ needRecords: () => components, clock: { monotonicMs: () => 0 } })
  assert.equal((await keys.bySecret(secret)).name, 'phone')
  records.get = () => Promise.reject(new Error('no quorum'))
  return { keys, tell: listeners[0] }
}

test('a key works offline even if its creation was announced after its first use', async () => {
  const { keys, tell } = await cutOff()
  tell(created)
  assert.equal((await keys.bySecret(secret)).name, 'phone')
})

test('a removed key stays refused offline, whatever the order of notifications', async () => {
  for (const news of [[removed], [created, removed], [removed, created]]) {
    const { keys, tell } = await cutOff()
    for (const found of news) tell(found)
    await assert.rejects(keys.bySecret(secret), /no quorum/)
  }
})

// Sending statements to another machine: the sender goes on only when they are in effect there.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LedgerSync } from '../../../src/network/rights/sync.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { machine } from './ledgers.ts'

test('a first statement is confirmed only when the receiver has opened its vault', async () => {
  const [sender, receiver, clock] = [machine(0), machine(1), new VirtualClock()]
  const membership = { proven: () => true }
  const answering = new LedgerSync({ ledger: receiver.ledger, membership })
  const calls = () => ({ call: (_peer, bytes) => answering.answer(bytes, sender.id) })
  const vault = Promise.withResolvers()
  receiver.ledger.onChange(() => {
    receiver.ledger.whenApplied = () => vault.promise
  })
  await sender.ledger.found()
  await sender.ledger.assign(receiver.id, 'member')
  let isConfirmed = false
  const sending = new LedgerSync({ ledger: sender.ledger, membership, calls }).syncWith(receiver.id, {}).then(() => {
    isConfirmed = true
  })
  await clock.settle()
  assert.deepEqual([receiver.ledger.isEmpty, isConfirmed], [false, false])
  vault.resolve()
  await sending
})

// Finding a pin by its label, on whole peers in virtual time, with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IndexedTable } from '../../../src/content/records/indexed-table.ts'
import { Replica } from '../../../src/content/records/replica.ts'
import { contentOf, simulatedCluster, textOf } from '../silence/cluster.ts'

test('a REF that does not exist costs the same with many pins, in bytes and in reads', async (t) => {
  using machines = await simulatedCluster(5)
  const { call } = machines
  const { peer } = machines[0]
  const sentBytes = (): number => machines.reduce((sum, { sim }) => sum + sim.machine.sentBytes, 0)

  const costOfMiss = async (): Promise<{ bytes: number; reads: number }> => {
    await machines.run(120_000)
    const gets = t.mock.method(IndexedTable.prototype, 'get')
    const before = sentBytes()
    await assert.rejects(call(peer.stat('no/such')), { code: 'REF_NOT_FOUND' })

    const cost = { bytes: sentBytes() - before, reads: gets.mock.callCount() }
    gets.mock.restore()
    return cost
  }

  const empty = await costOfMiss()
  const labels = Array.from({ length: 100 }, (_, at) => `report ${at}`)
  await call(Promise.all(labels.map((label) => peer.add(contentOf(label), { label }))))
  const full = await costOfMiss()

  assert.ok(full.bytes < empty.bytes + 20 * labels.length, `${full.bytes} bytes, and ${empty.bytes} without pins`)
  assert.ok(full.reads < empty.reads + 20, `${full.reads} reads, and ${empty.reads} without pins`)

  const joined = await machines.join()
  await machines.run(120_000)
  for (const label of labels.slice(0, 10)) assert.equal(await call(textOf(joined.peer.cat(label))), label)
})

test('a member that has missed a new label does not bring the old one back', async (t) => {
  using machines = await simulatedCluster(3)
  const { call } = machines
  const { peer } = machines[0]
  await call(peer.add(contentOf('text'), { label: 'draft', wait: 3 }))
  await machines.run(30_000)

  const reads = t.mock.method(Replica.prototype, 'read')
  machines[2].peer.rpc.deps.needOnline().components.names.peek('any')
  const behind = reads.mock.calls.at(-1)!.this as Replica
  for (const method of ['merge', 'issue'] as const)
    t.mock.method(behind, method, () => Promise.reject(new Error('lost')))

  await call(peer.add(contentOf('text'), { label: 'final' }))
  assert.equal(await call(textOf(peer.cat('final'))), 'text')
  await assert.rejects(call(peer.stat('draft')), { code: 'REF_NOT_FOUND' })
})

// A write involves its owners and not the whole cluster. Whole peers in virtual time, without the DHT.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { client } from '../buckets/buckets.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const pauseMs = 50
/** Each member that takes S3 writes merges the bucket after a series, which is therefore longer: half a minute. */
const writesOf = (kind) => (kind === 'object' ? 528 : 96)
const aftermathMs = 15_000

const kinds = {
  name: ({ peer }, id) => peer.names.set(id, 'value', { w: 'quorum' }),
  'watched name': ({ peer }, id) => peer.names.set(`feed/${id}`, 'value', { w: 'quorum' }),
  add: ({ peer }, id) => peer.add(contentOf(id.padEnd(4_096)), { wait: 3 }),
  object: (machine, id) => client(machine, 'data').put(id, id.padEnd(4_096)),
}

/** For each kind, the messages that one write adds to those of the resting cluster. Members take turns. */
async function messagesWith(size) {
  using machines = await simulatedCluster(size)
  const { time } = machines.cluster
  let messages = 0
  for (const { sim } of machines) sim.machine.tap = () => messages++

  await machines.call(machines[0].peer.folders.create('data'))
  machines[0].online.components.records.watch('name/feed/', () => {})

  const costs = {}
  for (const [kind, write] of Object.entries(kinds)) {
    for (const [at, machine] of machines.entries()) await machines.call(write(machine, `first-${at}`))
    await machines.run(aftermathMs + 5_000)

    const writes = writesOf(kind)
    const startMs = time.nowMs
    messages = 0
    for (let at = 0; at < writes; at++) {
      await machines.call(write(machines[at % size], `write-${at}`))
      await machines.run(pauseMs)
    }
    await machines.run(aftermathMs)
    const busy = messages

    messages = 0
    await machines.run(time.nowMs - startMs)
    costs[kind] = (busy - messages) / writes
  }
  return costs
}

test('the messages of one write do not double between 6 and 48 members', async (t) => {
  const few = await messagesWith(6)
  const many = await messagesWith(48)
  t.diagnostic(JSON.stringify({ few, many }))

  for (const kind of Object.keys(kinds))
    assert.ok(many[kind] > 0 && many[kind] <= 2 * few[kind], `${kind}: ${few[kind]} and ${many[kind]} messages`)
})

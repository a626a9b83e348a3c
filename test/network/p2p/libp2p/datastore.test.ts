// libp2p's datastore over a Table: reads see writes that are not flushed yet, and its size is limited.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { Key } from 'interface-datastore'
import { Activity } from '../../../../src/base/activity.ts'
import { lineLog, silentLog } from '../../../../src/base/log.ts'
import { providerRecordLimits } from '../../../../src/network/p2p/dht/provider-record-limits.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { TableDatastore } from '../../../../src/network/p2p/libp2p/datastore.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { MemoryTable } from '../../../twins/table.ts'

function open(table = new MemoryTable(), log = silentLog) {
  const clock = new VirtualClock()
  return { table, clock, datastore: TableDatastore.open({ table, clock, log }) }
}

const value = Uint8Array.of(1, 2, 3)

async function keysUnder(datastore: TableDatastore, prefix: string): Promise<string[]> {
  const keys: string[] = []
  for await (const { key } of datastore.query({ prefix })) keys.push(key.toString())
  return keys.sort()
}

const name = fc.constantFrom('/a/1', '/a/2', '/a/20', '/b/1', '/b/2')
const step = fc.oneof(
  fc.record({ put: name, value: fc.uint8Array({ minLength: 1, maxLength: 4 }) }),
  fc.record({ delete: name }),
  fc.constant('time' as const),
  fc.constant('restart' as const),
)

test('it behaves like a map, before and after its writes are durable, and after a clean restart', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
      const model = new Map<string, string>()
      let { table, clock, datastore } = open()
      for (const step of steps) {
        if (step === 'time') await clock.advance(networkTimes.datastoreDelayMs)
        else if (step === 'restart') {
          await datastore.flush()
          ;({ table, clock, datastore } = open(table))
        } else if ('put' in step) {
          model.set(step.put, step.value.toString())
          await datastore.put(new Key(step.put), step.value)
        } else {
          model.delete(step.delete)
          await datastore.delete(new Key(step.delete))
        }
        for (const key of ['/a/1', '/a/20', '/b/2'])
          assert.equal(await datastore.has(new Key(key)), model.has(key), `${key} after ${JSON.stringify(step)}`)
        const found = new Map<string, string>()
        for await (const { key, value } of datastore.query({ prefix: '/a/' }))
          found.set(key.toString(), value.toString())
        assert.deepEqual([...found].sort(), [...model].filter(([key]) => key.startsWith('/a/')).sort())
      }
    }),
    { numRuns: 40 },
  )
})

test('many puts are batched into one write after a short delay', async () => {
  const { table, clock, datastore } = open()
  for (let index = 0; index < 100; index++) await datastore.put(new Key(`/peers/${index}`), value)
  assert.equal(table.writes, 0)
  await clock.advance(networkTimes.datastoreDelayMs)
  assert.equal(table.writes, 1)
  assert.equal(table.size, 100)
  await assert.rejects(datastore.get(new Key('/peers/none')), { name: 'NotFoundError' })
})

test('a full disk is logged, and the datastore keeps working', async () => {
  const lines: string[] = []
  const { table, clock, datastore } = open(
    new MemoryTable(),
    lineLog('warn', (line) => lines.push(line)),
  )
  table.failWrites = new Error('no space left')
  await datastore.put(new Key('/peers/a'), value)
  await clock.advance(networkTimes.datastoreDelayMs)
  assert.match(lines.join(), /could not be written: no space left/)
  table.failWrites = undefined
  await datastore.put(new Key('/peers/b'), value)
  await datastore.flush()
  assert.deepEqual(await keysUnder(datastore, '/peers/'), ['/peers/b'])
})

test('the least recently updated peer is evicted when there are too many', async () => {
  const { table, datastore } = open()
  const peers = networkLimits.peersKnownMax
  for (let index = 0; index < peers; index++) await datastore.put(new Key(`/peers/${index}`), value)
  await datastore.put(new Key('/peers/0'), value)
  await datastore.put(new Key('/peers/new'), value)
  await datastore.flush()
  assert.equal(table.size, peers)
  assert.ok(table.get('/peers/0'))
  assert.ok(!table.get('/peers/1'))
})

test('no peer can fill the disk with records, whichever provider it names', async () => {
  const [greedy, modest] = [peerIdOf(newIdentity()), peerIdOf(newIdentity())]
  const table = new MemoryTable()
  const full = providerRecordLimits.perPeerMax
  await table.write(
    Array.from({ length: full - 1 }, (_, index) => ({ put: `/dht/provider/key${index}/${greedy}`, value })),
  )
  const { datastore } = open(table)
  const put = (key: string) => datastore.put(new Key(key), value)
  await put(`/lan-dht/provider/last/${greedy}`)
  await assert.rejects(put(`/dht/provider/more/${greedy}`), /no more records/)
  await put(`/dht/provider/key1/${greedy}`)
  await put(`/dht/provider/more/${modest}`)
  await datastore.delete(new Key(`/dht/provider/key1/${greedy}`))
  await put(`/dht/provider/more/${greedy}`)
  await assert.rejects(put(`/dht/provider/evenmore/${greedy}`), /no more records/)
  await assert.rejects(
    datastore.put(new Key('/x'), new Uint8Array(networkLimits.datastoreValueBytesMax + 1)),
    /over the limit/,
  )
})

test('a hub of a private network takes more records from a member, and does not read them all to start', async (t) => {
  const [member, table] = [peerIdOf(newIdentity()), new MemoryTable()]
  const length = providerRecordLimits.perPeerMax
  await table.write(Array.from({ length }, (_, index) => ({ put: `/dht/provider/key${index}/${member}`, value })))

  const range = t.mock.method(table, 'range')
  const datastore = TableDatastore.open({ table, clock: new VirtualClock(), log: silentLog, isPrivate: true })
  const reads = range.mock.calls.filter((call) => call.arguments[0].from.startsWith('/dht/provider/'))
  assert.deepEqual(
    reads.map((call) => call.arguments[0].limit),
    [providerRecordLimits.countedAtStart],
  )

  // These complete the count.
  for (let index = 0; index < 1_000; index++)
    await datastore.put(new Key(`/dht/provider/more${index}/${member}`), value)
  assert.ok(await datastore.has(new Key(`/dht/provider/more999/${member}`)))
})

test('an idle peer keeps what it learns about peers in memory until it is active', async () => {
  const [table, clock] = [new MemoryTable(), new VirtualClock()]
  const activity = new Activity(clock, 0)
  const datastore = TableDatastore.open({ table, clock, activity, log: silentLog })
  await datastore.put(new Key('/peers/a'), value)
  await clock.advance(100 * networkTimes.datastoreDelayMs)
  assert.deepEqual([table.get('/peers/a'), await datastore.get(new Key('/peers/a'))], [undefined, value])
  activity.note()
  await clock.settle()
  assert.deepEqual(table.get('/peers/a'), value)
})

test('closing writes what is pending, and nothing that arrives later', async () => {
  const { table, clock, datastore } = open()
  await datastore.put(new Key('/early'), value)
  await datastore.close()
  await datastore.put(new Key('/late'), value)
  await clock.advance(networkTimes.datastoreDelayMs)

  assert.deepEqual(await keysUnder(open(table).datastore, '/'), ['/early'])
})

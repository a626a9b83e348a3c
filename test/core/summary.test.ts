// A summary equals its rows whatever fails, and a large table is not read when it is opened.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { silentLog } from '../../src/base/log.ts'
import { openMemoryStore } from '../../src/content/store/memory.ts'
import { MemoryDisk } from '../../src/content/store/memory-disk.ts'
import { discardSummary, SummarizedTable } from '../../src/core/summary/summarized-table.ts'
import { digestOf } from '../../src/core/summary/tally.ts'
import { times } from '../../src/core/times.ts'
import { VirtualClock } from '../twins/clock.ts'

const { signal } = new AbortController()
const partitions = [0, 1, 2, 3]
const kinds = ['even', 'odd']

async function open(disk, { storedFrom = 0, commit = undefined } = {}) {
  const clock = new VirtualClock()
  const store = await openMemoryStore({ disk, linksOf: () => [], commit, clock })
  const plain = store.table('rows')
  const read = { rows: 0 }
  const describe = (row, [value]) => {
    read.rows++
    const shares = [{ kind: kinds[value % 2], digest: digestOf(`${row} ${value}`), sizeBytes: value }]
    return { shares, dueMs: value % 3 === 0 ? value : undefined }
  }
  const partitionOf = (row) => Number(row.slice(2)) % partitions.length
  const rules = { subject: 'rows', prefixes: ['r/'], partitionOf, describe, storedFrom }
  const table = await SummarizedTable.open({ table: plain, clock, log: silentLog }, rules)
  return { table, plain, read, clock, describe, partitionOf }
}

const put = (number, value) => ({ put: `r/${number}`, value: Uint8Array.of(value) })

function assertSummarized({ table, plain, describe, partitionOf }) {
  const rows = Array.from(plain.range({ from: 'r/', to: 'r0' }), ([row, value]) => ({ row, ...describe(row, value) }))

  for (const kind of kinds) {
    const own = rows.filter(({ shares }) => shares[0].kind === kind)
    const sizeBytes = own.reduce((sum, { shares }) => sum + shares[0].sizeBytes, 0)
    assert.deepEqual(table.tally.totalOf(kind), { count: own.length, sizeBytes })

    const digests = Buffer.alloc(16 * partitions.length)
    for (const { row, shares } of own)
      for (const [at, byte] of shares[0].digest.entries()) digests[16 * partitionOf(row) + at] ^= byte
    assert.deepEqual(table.tally.digestsOf([kind], partitions), digests)
  }

  const due = rows.flatMap(({ row, dueMs }) => (dueMs === undefined ? [] : `${dueMs} ${row}`))
  if (table.isStored)
    assert.deepEqual(Array.from(table.due(), ({ row, dueMs }) => `${dueMs} ${row}`).sort(), due.sort())
}

test('the summary equals the rows after concurrent writes, failed commits, merges and power cuts', async () => {
  const write = fc.record({ number: fc.nat(9), value: fc.option(fc.nat(20)), isDeferred: fc.boolean() })
  const step = fc.record({
    writes: fc.uniqueArray(write, { selector: ({ number }) => number, maxLength: 4 }),
    fault: fc.constantFrom('none', 'none', 'full', 'power'),
    faultAt: fc.nat(3),
    recounts: fc.boolean(),
  })

  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), fc.nat(5), async (steps, storedFrom) => {
      const disk = new MemoryDisk()
      let next = { fault: 'none', commitsLeft: 0 }
      const commit = async () => {
        if (next.commitsLeft-- !== 0 || next.fault === 'none') return
        if (next.fault === 'power') disk.crash()
        throw Object.assign(new Error('no room'), { code: 'ENOSPC' })
      }
      let opened = await open(disk, { storedFrom, commit })

      for (const { writes, fault, faultAt, recounts } of steps) {
        const { table, clock } = opened
        next = { fault, commitsLeft: faultAt }
        if (recounts) clock.jump(times.recountEveryMs)
        const stepping = table.step(signal)
        const writing = writes.map(({ number, value, isDeferred }) =>
          table.write([value === null ? { delete: `r/${number}` } : put(number, value)], { isDeferred }),
        )
        await clock.until(Promise.allSettled([stepping, ...writing]))

        next = { fault: 'none', commitsLeft: 0 }
        if (fault === 'power') {
          disk.crash()
          opened = await open(disk, { storedFrom, commit })
        }
        assertSummarized(opened)
      }
    }),
    { numRuns: 150 },
  )
})

test('a large table is opened without reading a row, and its parts are merged', async () => {
  const disk = new MemoryDisk()
  const { table } = await open(disk, { storedFrom: 100 })
  for (let number = 0; number < 1_500; number++) {
    await table.write([put(number, number % 200)])
    if (number % 100 === 0) await table.step(signal)
  }
  assert.ok([...table.range({ from: 'summary/part/', to: 'summary/part0' })].length < 1_000)

  disk.crash()
  const again = await open(disk, { storedFrom: 100 })
  assert.equal(again.read.rows, 0)
  assertSummarized(again)
})

test('a summary is stored only once the table has enough rows', async () => {
  const disk = new MemoryDisk()
  const { table } = await open(disk, { storedFrom: 2 })

  await table.write([put(1, 1)])
  await table.step(signal)
  assert.deepEqual([...table.range({ from: 'summary/', to: 'summary0' })], [])

  await table.write([put(2, 1)])
  await table.step(signal)
  assert.notDeepEqual([...table.range({ from: 'summary/', to: 'summary0' })], [])
})

test('a recount corrects a wrong summary, and a discarded one is counted at once', async () => {
  const disk = new MemoryDisk()
  const first = await open(disk)
  await first.table.write([put(1, 3), put(2, 4)])
  await first.plain.write([{ delete: 'r/1' }, put(7, 6)])
  assert.throws(() => assertSummarized(first))

  first.clock.jump(times.recountEveryMs)
  await first.clock.until(first.table.step(signal))
  assertSummarized(first)

  disk.crash()
  const second = await open(disk)
  assertSummarized(second)

  await second.plain.write([{ delete: 'r/7' }, discardSummary])
  disk.crash()
  assertSummarized(await open(disk))
})

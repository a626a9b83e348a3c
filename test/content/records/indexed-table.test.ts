// The index by fingerprint lists exactly what the records have, whether it was kept up to date or built afterwards.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { encodeSet, signWrites } from '../../../src/content/records/encoding.ts'
import { IndexedTable } from '../../../src/content/records/indexed-table.ts'
import { indexRow, kinds, rowOf, sealRow } from '../../../src/content/records/rows.ts'
import { emptySet, issue, versionOf } from '../../../src/content/records/version.ts'
import { partitionOf } from '../../../src/core/keyspace.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { TableOperation } from '../../../src/core/ports.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryTable } from '../../twins/table.ts'

const signer = simulatedSigner('a' as PeerId)
const fingerprinters = [{ prefix: 'pin/', fingerprintOf: (_key: string, value: Uint8Array) => value[0] }]
const keys = ['pin/a', 'pin/a b', 'pin/b', 'other/a']
const fingerprints = [1, 2, 16]

/** A record with one value for each fingerprint. */
function recordOf(key: string, values: readonly number[]): Uint8Array {
  const context = versionOf(emptySet)
  const parts = values.map((value) => ({ key, value: Uint8Array.of(value), id: `${value}`, atMs: 1, context }))

  let set = emptySet
  for (const write of signWrites(signer, parts)) set = issue(set, write, { store: write.id, count: 1 })
  return encodeSet(set)
}

const changes = fc.array(
  fc.record({
    key: fc.constantFrom(...keys),
    kind: fc.constantFrom(kinds.owned, kinds.stoodIn),
    // Without values, the copy is deleted.
    values: fc.subarray(fingerprints),
  }),
)

test('after any changes of owned and stand-in copies, each fingerprint finds its keys and no others', async () => {
  const property = fc.property(changes, fc.boolean(), async (changes, isBuiltAfterwards) => {
    const clock = new VirtualClock()
    const table = new MemoryTable()
    const open = (): IndexedTable => new IndexedTable({ table, clock, fingerprinters, digest: () => Uint8Array.of(1) })
    const writer = isBuiltAfterwards ? table : open()

    const copies = new Map<string, { key: string; values: number[] }>()
    for (const { key, kind, values } of changes) {
      const row = rowOf(kind, partitionOf(key), key)
      const change: TableOperation = values.length > 0 ? { put: row, value: recordOf(key, values) } : { delete: row }
      await writer.write([change, { put: indexRow(key), value: new Uint8Array() }])
      copies.set(row, { key, values })
    }

    const index = open()
    assert.equal(index.isComplete, !isBuiltAfterwards || changes.length === 0)
    if (!index.isComplete) await clock.until(index.step(new AbortController().signal))

    for (const fingerprint of fingerprints) {
      const matching = [...copies.values()].filter(({ values }) => values.includes(fingerprint))
      const expected = keys.filter((key) => key.startsWith('pin/') && matching.some((copy) => copy.key === key))

      assert.deepEqual([...index.find(fingerprint, { prefix: '', after: '' })], expected)
      assert.deepEqual([...index.find(fingerprint, { prefix: 'pin/', after: expected[0] ?? '' })], expected.slice(1))
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 100 })
})

test('an index that 0.7.0 has sealed is complete only if the seal matches the records', async () => {
  const table = new MemoryTable()
  await table.write([
    { put: indexRow('pin/a'), value: new Uint8Array() },
    { put: sealRow, value: Uint8Array.of(1) },
  ])
  const isComplete = (digest: number): boolean =>
    new IndexedTable({ table, clock: new VirtualClock(), fingerprinters, digest: () => Uint8Array.of(digest) })
      .isComplete

  assert.deepEqual([1, 2].map(isComplete), [true, false])
})

// Deferred changes of the catalog against a model: readers see them at once, and a crash loses only those after the
// last commit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Catalog } from '../../../src/content/store/catalog.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { openMemoryDisk } from '../../../src/content/store/open-memory-disk.ts'
import { CatalogTable } from '../../../src/content/store/table.ts'

const key = fc.constantFrom('a', 'b', 'c', 'd', 'é', '😀')
const kind = fc.constantFrom('defer', 'defer', 'defer', 'write', 'fail', 'crash', 'close')
const step = fc.record({
  kind,
  key,
  from: key,
  value: fc.option(fc.nat(255), { freq: 3 }),
  limit: fc.integer({ min: 1, max: 6 }),
})

test('deferred rows are visible at once, survive a failed commit, and are durable with the next one', () =>
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
      const disk = new MemoryDisk()
      let isFull = false
      const open = () => new Catalog(openMemoryDisk(disk, async () => assert.ok(!isFull)).environment, 'memory')
      let [catalog, visible, durable] = [open(), {}, {}]
      await catalog.change(() => {})
      const table = () => new CatalogTable(catalog, 'test')
      for (const { kind, key, value, from, limit } of steps) {
        const operation = value === null ? { delete: key } : { put: key, value: Uint8Array.of(value) }
        isFull = kind === 'fail'
        if (kind === 'fail') await assert.rejects(table().write([operation]))
        else if (kind === 'close') await catalog[Symbol.asyncDispose]()
        else if (kind !== 'crash') {
          await table().write([operation], { isDeferred: kind === 'defer' })
          visible = { ...visible, [key]: value }
        }
        if (kind === 'write' || kind === 'close') durable = visible
        if (kind === 'crash' || kind === 'close') [catalog, visible] = [open(), durable]
        const rows = Object.entries(visible).filter(([, value]) => value !== null)
        assert.equal(table().get(key)?.[0], visible[key] ?? undefined)
        assert.equal(catalog.tables.getCount(), rows.length)
        assert.deepEqual(
          Array.from(table().range({ from, limit }), ([key, bytes]) => [key, bytes[0]]),
          rows
            .filter(([key]) => key >= from)
            .sort()
            .slice(0, limit),
        )
      }
    }),
    { seed: 1 },
  ))

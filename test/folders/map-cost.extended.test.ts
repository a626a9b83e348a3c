// The blocks that one edit reads and writes in a directory of 100,000 entries, and beside 10,000 conflicts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertBounded, buildFolder, burdens, costsOfEdit } from './map-costs.ts'

for (const entries of [100, 2_000, 100_000])
  for (const [name, burden] of Object.entries(burdens))
    if (entries === 100_000 || name.startsWith('10,000'))
      test(`an edit beside ${entries} entries and ${name}`, async (t) => {
        t.diagnostic(await assertBounded({ form: 2, entries, ...burden }))
      })

test('at 100 times the entries, an edit and its join read and write at most twice as much', async () => {
  const bytesAt = async (entries: number) => {
    const { edit, join } = await costsOfEdit(await buildFolder({ form: 2, entries }))
    return edit.readBytes + edit.writtenBytes + join.readBytes + join.writtenBytes
  }
  for (const entries of [100, 1_000]) {
    const [small, large] = [await bytesAt(entries), await bytesAt(100 * entries)]
    assert.ok(large <= 2 * small, `${small} bytes at ${entries} entries, ${large} at 100 times as many`)
  }
})

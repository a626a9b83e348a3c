// A retention period that may mean months or days is refused as input, and still read from a stored file.
import assert from 'node:assert/strict'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { requireClearRetention } from '../../src/core/input/retention.ts'
import { createPeer } from '../../src/index.ts'

test('a bare number and a lone m are refused', () => {
  for (const text of ['6m', '6M', ' 6 m ', '1.5m', 'six m', '6m15d', '1y 6m', 'in 6m', '+90', '90', '1,5', '86400'])
    assert.throws(() => requireClearRetention(text), /ambiguous/, text)
})

test('periods with one meaning, and dates, are accepted', () => {
  const periods = ['0', '0m', '90d', '90s', '6mo', '6 months', '6min', '500ms', '1h30m', 'P6M', 'PT6M', 'forever']
  for (const text of [...periods, '24.12.2030', '2030-12-24', '6pm', 'tomorrow 6 am', '3 may', '@1900000000'])
    requireClearRetention(text)
})

test('a stored setting keeps its meaning', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'potluck-retention-'))
  await writeFile(join(home.path, 'config.json'), '{ "lock.max": "6m" }')
  await using peer = await createPeer({ home: home.path, listen: [], routing: '127.0.0.1:0', mdns: false, upnp: false })

  assert.deepEqual(await peer.config('lock.max'), { 'lock.max': 360_000 })
})

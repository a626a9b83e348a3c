// A block that is collected while its file is checked for existence does not count as damaged.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { SpreadFiles } from '../../../src/content/store/disks/spread-files.ts'
import { openStore } from '../../../src/content/store/open.ts'
import { deps, putAll, raw, withFolder } from './stores.ts'

for (const [cause, expected] of [
  ['a collection', 0],
  ['another program', 1],
])
  test(`a file that ${cause} deletes during a check counts as ${expected} damaged blocks`, (t) =>
    withFolder(async (directory) => {
      await using store = await openStore(deps, { directory })
      await putAll(store, [raw(randomBytes(100_000))])
      let damaged = 0
      store.onDamage = (blocks) => {
        damaged += blocks
      }
      const look = t.mock.method(SpreadFiles.prototype, 'sizeOf', async function (name) {
        look.mock.restore()
        await (expected ? rm(join(directory, 'blocks'), { recursive: true }) : store.gc())
        return await this.sizeOf(name)
      })
      await store.checkFiles(undefined, 10)
      assert.deepEqual([damaged, store.stats().blocks], [expected, 0])
    }))

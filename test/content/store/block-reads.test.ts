// The first reads of a large block bypass the page cache, and later ones use it.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import fs, { constants } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { BlockReads } from '../../../src/content/store/block-reads.ts'
import { withFolder } from './stores.ts'

const skip = constants.O_DIRECT === undefined && 'this system has no direct I/O'
const content = randomBytes(300_001)

/** Lists whether each `open` asked for direct I/O. The result does not depend on the file system of the tests. */
function watchOpens(t: TestContext, { refusesDirect }: { refusesDirect: boolean }) {
  const opens: boolean[] = []
  const { open } = fs
  const mocked = t.mock.method(fs, 'open', async (path: string, flags: number) => {
    const isDirect = (flags & constants.O_DIRECT) !== 0
    opens.push(isDirect)
    if (isDirect && refusesDirect) throw Object.assign(new Error('invalid argument'), { code: 'EINVAL' })
    return await open(path, flags & ~constants.O_DIRECT)
  })
  syncBuiltinESMExports()
  t.after(() => {
    mocked.mock.restore()
    syncBuiltinESMExports()
  })
  return opens
}

async function readFourTimes() {
  await withFolder(async (directory) => {
    const path = join(directory, 'block')
    await fs.writeFile(path, content)
    const reads = new BlockReads()
    const { bytes } = new BlockMemory(0).lend(content.byteLength)!

    for (let count = 0; count < 4; count++) {
      bytes.fill(0)
      assert.ok(await reads.readInto(bytes, path, { offset: 0, mayBypassCache: true }))
      assert.ok(content.equals(bytes))
    }

    await fs.writeFile(`${path}.short`, content.subarray(1))
    assert.equal(await reads.readInto(bytes, `${path}.short`, { offset: 0, mayBypassCache: true }), undefined)
  })
}

test('a block of any length is read whole, and a truncated one is refused', readFourTimes)

test('a block that is read a third time is cached', { skip }, async (t) => {
  const opens = watchOpens(t, { refusesDirect: false })
  await readFourTimes()
  assert.deepEqual(opens, [true, true, false, false, true])
})

test('a file system without direct I/O is asked only once', { skip }, async (t) => {
  const opens = watchOpens(t, { refusesDirect: true })
  await readFourTimes()
  assert.deepEqual(opens, [true, false, false, false, false, false])
})

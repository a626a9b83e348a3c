// The catalog gives the space of deleted blocks back when its home is opened, and never loses anything by that.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import fs, { chmod, cp, mkdir, readdir, stat, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { isWorthShrinking, shrinkCatalog } from '../../../src/content/store/shrink-catalog.ts'
import { createPeer } from '../../../src/index.ts'
import { withFolder } from './stores.ts'

const MiB = 2 ** 20
const files = (count) => Array.from({ length: count }, (_, at) => ({ path: `${at}`, content: randomBytes(30_000) }))
const catalogOf = (home) => stat(join(home, 'catalog/data.mdb'))

function open(home, warnings = []) {
  const log = { warn: (line) => warnings.push(line) }
  return createPeer({ home, log, listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false })
}

/** Makes a home whose catalog is mostly unused. The result opens a home, checks its data and returns the warnings. */
async function sparseHome(home) {
  const kept = files(30)
  await using peer = await open(home)
  const dropped = await peer.addAll(files(900))
  const { cid } = await peer.addAll(kept)
  await peer.names.set('kept', cid)
  await peer.pinRemove(dropped.cid, { now: true })
  await peer.wait()
  await peer.gc()

  return async (path) => {
    const warnings = []
    await using peer = await open(path, warnings)
    for (const { path, content } of kept) assert.ok(content.equals(await buffer(peer.cat(`kept/${path}`))))
    await peer.add(randomBytes(1_000))
    assert.deepEqual((await peer.verify()).problems, [])
    return warnings.join('\n')
  }
}

test('a home shrinks when it is opened, and only a real duplicate counts as one', () =>
  withFolder(async (directory) => {
    const [home, duplicate] = [join(directory, 'home'), join(directory, 'duplicate')]
    const check = await sparseHome(home)
    await chmod(join(home, 'catalog/data.mdb'), 0o640)
    await cp(home, duplicate, { recursive: true })
    assert.ok((await catalogOf(home)).size > 25 * MiB)

    assert.equal(await check(home), '')
    assert.match(await check(duplicate), /seems to be a copy/)
    for (const path of [home, duplicate]) {
      const { size, mode } = await catalogOf(path)
      assert.deepEqual([size < 4 * MiB, mode & 0o777], [true, 0o640])
      assert.equal(await check(path), '')
    }
  }))

test('a full disk, a failure or an interrupted attempt leaves the old catalog, and no draft', (t) =>
  withFolder(async (home) => {
    const check = await sparseHome(home)
    const { ino } = await catalogOf(home)
    const shrink = (freeBytes) => shrinkCatalog({ log: silentLog, space: async () => ({ freeBytes }) }, home)
    const isUnchanged = async (shrinking) => {
      assert.deepEqual([await shrinking, (await catalogOf(home)).ino], [undefined, ino])
      assert.deepEqual((await readdir(join(home, 'catalog'))).sort(), ['data.mdb', 'lock.mdb'])
    }

    await isUnchanged(shrink(4 * MiB))

    await mkdir(join(home, 'catalog/shrinking'))
    await writeFile(join(home, 'catalog/shrinking/data.mdb'), 'half')
    await isUnchanged(shrink(100 * MiB))

    const { mock } = t.mock.method(fs, 'rename', () => Promise.reject(new Error('failed')))
    syncBuiltinESMExports()
    await isUnchanged(
      shrink(100 * MiB).finally(() => {
        mock.restore()
        syncBuiltinESMExports()
      }),
    )
    assert.equal(mock.callCount(), 1)

    assert.equal((await shrink(8 * MiB)).ino, BigInt(ino))
    await check(home)
  }))

test('a catalog that is mostly in use is not copied', () => {
  const isWorth = (fileMiB, usedMiB) => isWorthShrinking({ fileBytes: fileMiB * MiB, usedBytes: usedMiB * MiB })

  assert.deepEqual(
    [isWorth(17, 1), isWorth(16, 1), isWorth(1_500, 1_000), isWorth(1_499, 1_000)],
    [true, false, true, false],
  )
})

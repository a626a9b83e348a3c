// The cache on disk, and the one in memory for private folders.
import assert from 'node:assert/strict'
import { mkdir, mkdtempDisposable, readdir, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Block } from '../../../src/core/block.ts'
import { DiskCache } from '../../../src/peer/thumbnails/disk-cache.ts'
import { thumbnailLimits } from '../../../src/peer/thumbnails/limits.ts'
import { PrivateCache } from '../../../src/peer/thumbnails/private-cache.ts'
import { VirtualClock } from '../../twins/clock.ts'

const cids = [0, 1, 2, 3, 4].map((number) => Block.of(0x55, Buffer.from([number])).cid)
const webp = Buffer.alloc(4000, 1)
webp.writeUInt32LE(webp.length - 8, 4)
const limits = { diskBytesMax: 3 * 4096, diskFreeBytesMin: 0 }

const cachedIn = async (cache: DiskCache) =>
  (await Promise.all(cids.map((cid) => cache.get(cid, 'small')))).flatMap((bytes, at) => (bytes ? at : []))

test('the cache on disk is bounded across restarts, and drops what was used least recently', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'potluck-thumbnails-'))
  const directory = join(home.path, 'thumbnails')
  const cache = new DiskCache(directory, limits)
  for (const cid of cids.slice(0, 3)) await cache.put(cid, 'small', webp)
  assert.deepEqual(await cache.get(cids[0]!, 'small'), webp)
  assert.equal(await cache.get(cids[0]!, 'large'), undefined)
  await cache.put(cids[3]!, 'small', webp)
  const restarted = new DiskCache(directory, limits)
  assert.deepEqual(await cachedIn(restarted), [0, 2, 3])
  await restarted.put(cids[4]!, 'small', webp)
  assert.equal((await readdir(directory)).length, 3)
  await restarted.keepOnly((cid) => cid.equals(cids[4]!))
  assert.deepEqual(await cachedIn(restarted), [4])
})

test('a damaged, deleted, unwritable or full cache only misses', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'potluck-thumbnails-'))
  const directory = join(home.path, 'thumbnails')
  const cache = new DiskCache(directory, limits)
  await cache.put(cids[0]!, 'small', webp)
  await truncate(join(directory, (await readdir(directory))[0]!), 100)
  assert.deepEqual(await cachedIn(cache), [])
  await rm(directory, { recursive: true })
  await cache.put(cids[1]!, 'small', webp)
  await new DiskCache(directory, { ...limits, diskFreeBytesMin: 2 ** 60 }).put(cids[2]!, 'small', webp)
  await mkdir(join(directory, 'new'))
  await cache.put(cids[3]!, 'small', webp)
  assert.deepEqual(await cachedIn(cache), [1])
})

test('thumbnails of a private folder end with the access to it', async () => {
  const clock = new VirtualClock()
  using cache = new PrivateCache({ clock })
  const [diary, letters] = [{ access: 'read' as 'read' | 'none' }, { access: 'read' as const }]
  cache.put('diary', diary, webp)
  cache.put('letters', letters, webp)
  await clock.advance(thumbnailLimits.privateSweepMs)
  assert.ok(cache.get('diary'))
  diary.access = 'none'
  assert.equal(cache.get('diary'), undefined)
  await clock.advance(thumbnailLimits.privateSweepMs)
  cache.put('diary', diary, webp)
  assert.equal(cache.size, 1)
})

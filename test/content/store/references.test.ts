// Locations of blocks in users' files: reading, repair, collection and cleanup, over the disk in memory and a real one.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { textOf } from '../../../src/base/bytes.ts'
import { addFile } from '../../../src/content/files/add/add-file.ts'
import { AddRun } from '../../../src/content/files/add/add-run.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { storeTimes } from '../../../src/content/store/limits.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import type { Store } from '../../../src/content/store/open.ts'
import type { Block } from '../../../src/core/block.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { both, deps, putAll, raw, withStore } from './stores.ts'

async function world(disk = new MemoryDisk()) {
  const files = new Map<string, Uint8Array>()
  const clock = new VirtualClock()
  const store = await openMemoryStore({ ...deps, clock, disk, userFile: (path) => files.get(path), clones: false })
  const lost: string[] = []
  store.onLost((cid) => lost.push(cid.toString()))
  let mtimeMs = 0
  /** Writes a file of these blocks and records them. */
  const write = async (path: string, blocks: Block[], how: 'location' | 'reference' = 'location') => {
    files.set(path, Buffer.concat(blocks.map(({ bytes }) => bytes)))
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    let offset = 0
    mtimeMs++
    for (const block of blocks) {
      const reference = { path, offset, length: block.bytes.length, mtimeMs }
      await (how === 'location' ? writer.putLocation!(block.cid, reference) : writer.putReference(block, reference))
      offset += block.bytes.length
    }
    await writer.flush()
  }
  const rows = () => disk.maps.get('locations')?.size ?? 0
  return { disk, files, clock, store, lost, write, rows }
}

const canRead = (store: Store, { cid }: Block) =>
  store.readable.get(cid).then(
    () => true,
    () => false,
  )

async function add(store: Store, path: string, locations: 'only' | 'also') {
  using lease = store.lease('test', { isHeld: true })
  await using writer = store.writer(lease)
  const { cid } = await addFile(new AddRun(writer, { profile: defaultProfile }), path, { reference: false, locations })
  await writer.flush()
  return cid
}

test('a location makes a block readable, survives collection, and never counts as a copy', async () => {
  const { store, files, lost, write } = await world()
  const block = raw('photo')
  await write('/a', [block])
  await store.gc()
  using lease = store.lease('test')
  assert.deepEqual([store.has(block.cid), store.writer(lease).touch(block.cid), store.stats().bytes], [false, false, 0])
  await assert.rejects(store.unverified(block.cid), { code: 'NOT_FOUND' })
  assert.deepEqual(
    [store.isReference(block.cid), store.readable.sizeOf(block.cid), await canRead(store, block)],
    [true, 5, true],
  )
  files.set('/a', Buffer.from('secret'))
  await assert.rejects(store.readable.unverified(block.cid), { code: 'REFERENCE_CHANGED' })
  assert.deepEqual([store.readable.has(block.cid), lost], [false, []])
})

test('a pinned reference is lost only with its last location, and its locations go with it', async () => {
  const { store, files, lost, write, rows } = await world()
  const block = raw('photo')
  for (const path of ['/a', '/b']) await write(path, [block], 'reference')
  await store.references.forget(['/a', '/b'])
  for (const path of ['/a', '/b']) {
    files.delete(path)
    await store.get(block.cid)
    files.set(path, block.bytes)
  }
  assert.deepEqual(lost, [])
  files.clear()
  await assert.rejects(store.get(block.cid), { code: 'REFERENCE_CHANGED' })
  assert.deepEqual([lost.length, store.readable.has(block.cid)], [1, false])
  await store.gc()
  assert.equal(rows(), 0)
})

test('a missing file keeps its locations for weeks, but not forever', async () => {
  const { store, files, clock, write, rows } = await world()
  const block = raw('photo')
  await write('/usb/a', [block])
  await clock.advance(1)
  files.clear()
  assert.deepEqual([await canRead(store, block), store.readable.has(block.cid)], [false, false])
  await store.references.tidy()
  await clock.advance(storeTimes.missingFileExpiryMs - 1)
  await store.references.tidy()
  files.set('/usb/a', block.bytes)
  assert.deepEqual([store.readable.has(block.cid), await canRead(store, block)], [true, true])
  await store.references.tidy()
  files.clear()
  await clock.advance(1)
  await store.references.tidy()
  assert.equal(rows(), 3, 'the wait begins again')
  await clock.advance(storeTimes.missingFileExpiryMs)
  await store.references.tidy()
  assert.equal(rows(), 0)
})

test('after any writes, renames and deletions, the locations are exactly those of the files', async () => {
  const blocks = ['a', 'b', 'cc', 'dd', 'eee'].map(raw)
  const path = fc.constantFrom('/a', '/b', '/c')
  const content = fc.array(fc.constantFrom(...blocks), { minLength: 1, maxLength: 4 })
  const step = fc.record({ kind: fc.constantFrom('write', 'write', 'move', 'delete', 'gc'), path, to: path, content })
  const property = fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
    const { store, files, write } = await world()
    const model = new Map<string, Block[]>()
    for (const { kind, path, to, content } of steps) {
      if (kind === 'write') {
        model.set(path, content)
        await write(path, content)
      } else if (kind === 'gc') await store.gc()
      else if (model.has(path) && path !== to) {
        if (kind === 'move') model.set(to, model.get(path)!)
        if (kind === 'move') files.set(to, files.get(path)!)
        for (const map of [model, files]) map.delete(path)
        await (kind === 'move' ? store.references.move(path, to) : store.references.forget([path]))
      }
      for (const block of blocks) {
        const paths = [...model.keys()].filter((path) => model.get(path)!.includes(block))
        assert.deepEqual(store.references.pathsOf(block.cid).sort(), paths.sort())
        assert.equal(await canRead(store, block), paths.length > 0)
      }
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 60 })
})

test('a file with more locations than fit one transaction is moved and forgotten whole', async () => {
  const { store, files, write, rows } = await world()
  const blocks = Array.from({ length: 2_100 }, (_, index) => raw(`${index}`))
  await write('/a', blocks)
  files.set('/b', files.get('/a')!)
  await store.references.move('/a', '/b')
  assert.deepEqual([rows(), store.references.pathsOf(blocks.at(-1)!.cid)], [4_201, ['/b']])
  await store.references.forget(['/b'])
  assert.equal(rows(), 0)
})

test('a corrupt block is repaired from a file that still matches, and lost otherwise', async () => {
  const { disk, store, files, lost, write } = await world()
  const blocks = [raw('small'), raw(randomBytes(50_000))]
  await putAll(
    store,
    blocks.map(({ bytes }) => raw(bytes)),
  )
  await write('/a', blocks)
  const rot = () => {
    ;(disk.maps.get('inline')!.get(textOf(blocks[0]!.cid.multihash.bytes)) as Uint8Array)[0]! ^= 1
    for (const { bytes } of disk.files.values()) bytes[0]! ^= 1
  }
  rot()
  for (const { cid, bytes } of blocks) assert.deepEqual(Buffer.from((await store.get(cid)).bytes), bytes)
  files.clear()
  assert.deepEqual([(await store.verify()).problems, lost, disk.files.size], [[], [], 1])
  rot()
  assert.deepEqual([(await store.verify()).problems.length, lost.length], [2, 2])
})

test("deleted block files are restored from the user's file, and still count as held", () =>
  withStore(async (store, directory) => {
    const path = join(directory, 'film')
    await writeFile(path, randomBytes(3 << 20))
    await add(store, path, 'also')
    const { heldBytes } = store
    const blocks = join(directory, 'blocks')
    for (const shard of await readdir(blocks)) await rm(join(blocks, shard), { recursive: true })
    await store.checkFiles(undefined, 100)
    await rm(path)
    const { problems, blocks: count } = await store.verify()
    assert.deepEqual([problems, count, store.heldBytes, store.lostBytes], [[], 4, heldBytes, 0])
  }))

both('a metadata-only root turns owned blocks into references', ({ withStore }) =>
  withStore(async (store, directory) => {
    const [path, content] = [join(directory, 'film'), randomBytes(3 << 20)]
    await writeFile(path, content)
    await store.pins.keep('folder', await add(store, path, 'also'), { metadataOnly: true })
    const leaf = raw(content.subarray(0, 1 << 20))
    assert.equal(store.isReference(leaf.cid), false)
    assert.equal((await store.gc()).bytes, 3 << 20)
    await add(store, path, 'only')
    assert.deepEqual([store.stats().blocks, store.isReference(leaf.cid)], [1, true])
    const memory = await store.readable.lendUnverified!(leaf.cid)
    assert.equal(Buffer.compare(memory!.bytes, leaf.bytes), 0)
    memory!.release()
  }),
)

test('a reference entry of catalog version 1 is read, touched and collected as it is', async () => {
  const disk = new MemoryDisk()
  const block = raw('photo')
  // Kind, size, generation, mark, state, offset, length, modification time, path.
  const entry = Buffer.concat([Uint8Array.of(2, 5, 1, 5, 0, 2, 5), Buffer.alloc(8), Buffer.from('/a')])
  disk.maps.set('index', new Map([[textOf(block.cid.multihash.bytes), entry]]))
  disk.maps.set('meta', new Map(Object.entries({ version: 1, generation: 2, blocks: 1, referencedBytes: 5 })))
  const { store, files } = await world(disk)
  await assert.rejects(store.get(block.cid), /the file \/a has changed/)
  files.set('/a', Buffer.from('a photo'))
  await store.get(block.cid)
  {
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    assert.ok(writer.touch(block.cid))
    await writer.flush()
  }
  assert.ok(await canRead(store, block))
  assert.equal((await store.gc()).blocks, 1)
})

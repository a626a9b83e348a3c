// Uses the store in memory to test every way in which a disk can lose data that is not yet durable, each at a chosen
// moment.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import type { BlockFiles } from '../../../src/content/store/block-files.ts'
import { Catalog } from '../../../src/content/store/catalog.ts'
import { SpreadFiles } from '../../../src/content/store/disks/spread-files.ts'
import { StoreError } from '../../../src/content/store/errors.ts'
import { storeLimits } from '../../../src/content/store/limits.ts'
import { memoryTable, openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Store } from '../../../src/content/store/open.ts'
import { openMemoryDisk } from '../../../src/content/store/open-memory-disk.ts'
import { StoreWriter } from '../../../src/content/store/writer.ts'
import type { Block } from '../../../src/core/block.ts'
import { deps, node, putAll, raw } from './stores.ts'

const large = (salt: string) => raw(Buffer.alloc(100_000, salt))
/** Of writers of which nothing is held for a cluster. */
const leased = { generation: 1, isHeld: false, newBytes: 0 }
const fullDisk = () => Object.assign(new Error('no room'), { code: 'ENOSPC' })

/** A disk whose writes each wait until they are let through, in order. */
class SlowDisk extends MemoryDisk {
  readonly writes: PromiseWithResolvers<void>[] = []
  readonly open = () =>
    openMemoryStore({
      ...deps,
      disk: this,
      commit: () => {
        const write = Promise.withResolvers<void>()
        this.writes.push(write)
        return write.promise
      },
    })

  /** Lets the next write through, or fail, once it has been asked for. */
  async let(error?: Error): Promise<void> {
    while (this.writes.length === 0) await turn()
    const write = this.writes.shift()!
    if (error) write.reject(error)
    else write.resolve()
    await turn()
  }
}

const turn = () => new Promise((resolve) => setImmediate(resolve))

test('a crash loses what was put and not flushed, and nothing else', async () => {
  const disk = new MemoryDisk()
  const open = () => openMemoryStore({ ...deps, disk })
  const [kept, keptLarge, lost, lostLarge] = [raw('kept'), large('kept'), raw('lost'), large('lost')]
  const before = await open()
  await putAll(before, [kept, keptLarge])
  await before.pins.add(kept.cid, { recursive: true })
  await before.table('names').write([{ put: 'a', value: Uint8Array.of(1) }])
  const writer = before.writer(before.lease('adding'))
  await writer.put(lost)
  await writer.put(lostLarge)
  disk.crash()
  await assert.rejects(writer.flush(), { code: 'STORE_FAILED' })
  await assert.rejects(before.table('names').write([{ delete: 'a' }]), { code: 'STORE_FAILED' })
  const after = await open()
  for (const { cid, bytes } of [kept, keptLarge]) assert.deepEqual(Buffer.from((await after.get(cid)).bytes), bytes)
  for (const { cid } of [lost, lostLarge]) await assert.rejects(after.get(cid), { code: 'NOT_FOUND' })
  assert.equal(after.stats().blocks, 2)
  assert.deepEqual(
    [...after.pins.list()].map(({ cid }) => cid.toString()),
    [kept.cid.toString()],
  )
  assert.deepEqual(after.table('names').get('a'), Uint8Array.of(1))
  assert.deepEqual((await after.verify()).problems, [])
})

test('a crash at any write leaves a consistent store with everything that was acknowledged', async () => {
  let crashed = true
  for (let fatal = 0; crashed; fatal++) {
    const disk = new MemoryDisk()
    const acknowledged: Block[] = []
    let writes = 0
    crashed = false
    const store = await openMemoryStore({
      ...deps,
      disk,
      commit: async () => {
        if (writes++ !== fatal) return
        crashed = true
        disk.crash()
      },
    })
    try {
      for (let index = 0; index < 4; index++) {
        const blocks = [raw(`small ${index}`), large(`large ${index}`)]
        const root = node(blocks.map(({ cid }) => cid))
        await putAll(store, [...blocks, root])
        await store.pins.add(root.cid, { recursive: true })
        acknowledged.push(...blocks, root)
        await putAll(store, [large(`nobody's ${index}`)])
        await store.gc()
      }
    } catch (error) {
      assert.equal((error as { code?: string }).code, 'STORE_FAILED')
    }
    const again = await openMemoryStore({ ...deps, disk })
    for (const { cid } of acknowledged) await again.get(cid)
    assert.deepEqual((await again.verify()).problems, [])
    const named = [...disk.files.values()].length
    const entries = again.stats().fileBytes / 100_000
    assert.equal(named, entries, 'verify has removed what nobody names')
  }
})

test('a power loss at any write loses nothing acknowledged, and lists no partly written block', async () => {
  let failed = true
  for (let fatal = 0; failed; fatal++) {
    failed = false
    for (let seed = 0; seed < 4; seed++) {
      const disk = new MemoryDisk()
      const random = seededRandom(100 * fatal + seed)
      const off = Promise.withResolvers<void>()
      let writes = 0
      const commit = async () => {
        // Several may be on their way at a time.
        await turn()
        if (writes++ === fatal) {
          failed = true
          disk.losePower(random)
          off.resolve()
        }
        // Nobody hears of what a machine without power does.
        if (writes > fatal) await new Promise(() => {})
      }
      const acknowledged: { root: Block; blocks: Block[] }[] = []
      const store = await openMemoryStore({ ...deps, disk, commit })
      const table = store.table('records')
      const work = async () => {
        for (let index = 0; index < 3; index++) {
          const blocks = [raw(`small ${index}`), large(`one ${index}`), large(`two ${index}`)]
          const root = node(blocks.map(({ cid }) => cid))
          await putAll(store, [...blocks, root])
          await Promise.all([store.pins.add(root.cid, { recursive: true }), table.write(pairOf(index))])
          acknowledged.push({ root, blocks })
          await store.gc()
        }
      }
      await Promise.race([work(), off.promise])
      const again = await openMemoryStore({ ...deps, disk })
      const rows = [...again.table('records').range({})].map(([, value]) => value[0])
      assert.ok(rows[0] === rows[1] && (rows[0] ?? -1) >= acknowledged.length - 1, `rows say ${rows}`)
      for (const look of [async () => {}, () => again.gc()]) {
        await look()
        for (const { root, blocks } of acknowledged) {
          assert.ok(again.pins.get(root.cid))
          for (const { cid } of [root, ...blocks]) await again.get(cid)
        }
        assert.deepEqual((await again.verify()).problems, [])
      }
    }
  }
})

/** Two rows that are written together. */
const pairOf = (index: number) => ['a', 'b'].map((put) => ({ put, value: Uint8Array.of(index) }))

test('a write can be seen before it is durable, and is durable only when it resolves', async () => {
  const disk = new SlowDisk()
  const store = await disk.open()
  const table = store.table('state')
  let resolved = false
  const writing = table.write([{ put: 'a', value: Uint8Array.of(1) }]).then(() => {
    resolved = true
  })
  assert.equal(table.get('a'), undefined, 'not within the turn that asks for it')
  await turn()
  assert.deepEqual(table.get('a'), Uint8Array.of(1))
  assert.equal(resolved, false)
  assert.equal((await disk.open()).table('state').get('a'), undefined)
  await disk.let()
  await writing
  assert.deepEqual((await disk.open()).table('state').get('a'), Uint8Array.of(1))
})

test('a failed write changes nothing, and the next one succeeds', async () => {
  const disk = new SlowDisk()
  const store = await disk.open()
  const table = store.table('state')
  const first = table.write([{ put: 'a', value: Uint8Array.of(1) }])
  await disk.let()
  await first
  const failing = table.write([{ delete: 'a' }, { put: 'b', value: Uint8Array.of(2) }])
  const failed = assert.rejects(failing, { code: 'STORE_FULL', retryable: true })
  await disk.let(fullDisk())
  await failed
  assert.deepEqual(
    [...table.range({})].map(([key]) => key),
    ['a'],
  )
  const next = table.write([{ put: 'c', value: Uint8Array.of(3) }])
  await disk.let()
  await next
  for (const each of [store, await disk.open()])
    assert.deepEqual(
      [...each.table('state').range({})].map(([key]) => key),
      ['a', 'c'],
    )
})

test('the flush reports a full disk, and the counts stay correct', async () => {
  const disk = new MemoryDisk()
  let full = false
  const commit = async () => {
    if (full) throw fullDisk()
  }
  const store = await openMemoryStore({ ...deps, disk, commit })
  await putAll(store, [raw('before'), large('before')])
  const stats = store.stats()
  full = true
  await assert.rejects(putAll(store, [raw('after'), large('after')]), { code: 'STORE_FULL' })
  assert.deepEqual(store.stats(), stats)
  full = false
  await putAll(store, [raw('after'), large('after')])
  assert.equal(store.stats().blocks, 4)
  assert.deepEqual((await openMemoryStore({ ...deps, disk })).stats(), store.stats())
})

test('a table by itself needs no store', async () => {
  let writes = 0
  const table = memoryTable({
    commit: async () => {
      writes++
    },
  })
  await Promise.all([
    table.write([{ put: 'b', value: Uint8Array.of(2) }]),
    table.write([{ put: 'a', value: Uint8Array.of(1) }]),
  ])
  assert.deepEqual(
    [...table.range({ from: 'a', to: 'b' })].map(([key, value]) => [key, ...value]),
    [['a', 1]],
  )
  assert.equal(writes, 1, 'writes that are asked for together share a commit')
})

test('a writer disposed of before its flush deletes its blocks', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ ...deps, disk })
  const blocks = Array.from({ length: 40 }, (_, index) => large(`${index}`))
  using lease = store.lease('test')
  {
    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.put(raw('small'))
  }
  assert.equal(disk.files.size, store.stats().blocks, 'files that no block names are gone')
  assert.equal(store.has(raw('small').cid), false)
  const { cid } = blocks[0]!
  await using next = store.writer(lease)
  await next.put(blocks[0]!)
  await next.flush()
  assert.deepEqual((await store.get(cid)).bytes, blocks[0]!.bytes)
})

test('the files of a writer that failed on a full disk are collected', async () => {
  const disk = new MemoryDisk()
  let room = 12
  const commit = async () => {
    if (room-- <= 0) throw fullDisk()
  }
  const store = await openMemoryStore({ ...deps, disk, commit })
  const blocks = Array.from({ length: 400 }, (_, index) => large(`${index}`))
  await assert.rejects(putAll(store, blocks), { code: 'STORE_FULL' })
  room = Number.POSITIVE_INFINITY
  await store.gc()
  assert.equal(disk.files.size, 0, 'nothing counts as underway any more')
  await putAll(store, blocks)
})

test('failing to remove a file loses no block', async () => {
  const { environment, files, host } = openMemoryDisk(new MemoryDisk(), async () => {})
  const catalog = new Catalog(environment, 'memory')
  const stubborn = new Proxy(files, {
    get: (target, name: keyof BlockFiles) => {
      if (name === 'remove') return () => Promise.reject(new Error('busy'))
      const part = target[name]
      return typeof part === 'function' ? part.bind(target) : part
    },
  })
  const nothing = () => Promise.reject(new StoreError('NOT_FOUND', 'nothing is read here'))
  const reader = { get: nothing, unverified: nothing }
  const { references, disks } = new Store({ ...deps, host }, catalog, stubborn)
  const writer = () => new StoreWriter({ catalog, files: new SpreadFiles(disks), reader, references, leased })
  await using first = writer()
  await using second = writer()
  // Both have written it before either has flushed: the second file is one too many.
  await first.put(large('twice'))
  await second.put(large('twice'))
  await second.put(large('once'))
  await first.flush()
  await second.flush()
  for (const block of [large('twice'), large('once')]) {
    const entry = catalog.entry(block.cid.multihash.bytes)
    assert.equal(entry?.kind, 'file')
    assert.ok(await files.read({ key: block.cid.multihash.bytes, fileId: entry.fileId }))
  }
})

test('replacing references with copies needs few commits, even if each reference was put twice', async () => {
  const { environment, files, host } = openMemoryDisk(new MemoryDisk(), async () => {})
  const catalog = new Catalog(environment, 'memory')
  const reader = new Store({ ...deps, host }, catalog, files)
  const blocks = Array.from({ length: storeLimits.writeBlocksMax + 2_000 }, (_, index) => raw(`block ${index}`))
  {
    await using writer = new StoreWriter({
      catalog,
      files: new SpreadFiles(reader.disks),
      reader,
      references: reader.references,
      leased,
    })
    for (const block of blocks) {
      const reference = { path: '/gone', offset: 0, length: block.bytes.byteLength, mtimeMs: 0 }
      for (let twice = 0; twice < 2; twice++) await writer.putReference(block, reference)
    }
    await writer.flush()
  }
  // As after a collection: what is put is also touched.
  catalog.generation++
  let commits = 0
  const counting = new Proxy(catalog, {
    get(target, name: keyof Catalog) {
      if (name === 'change') commits++
      const value = target[name]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  await using writer = new StoreWriter({
    catalog: counting,
    files: new SpreadFiles(reader.disks),
    reader,
    references: reader.references,
    leased,
  })
  for (const block of blocks) await writer.put(block)
  await writer.flush()
  assert.ok(commits < 20, `${commits} commits`)
  for (const block of blocks)
    assert.deepEqual(Buffer.from((await reader.get(block.cid)).bytes), Buffer.from(block.bytes))
})

test('writes made after a power loss never reach the disk', async () => {
  const disk = new MemoryDisk()
  let isOff = false
  const commit = () => (isOff ? new Promise<void>(() => {}) : Promise.resolve())
  const all = { ...seededRandom(1), unit: () => 0 }
  const store = await openMemoryStore({ ...deps, disk, commit })
  disk.losePower(all)
  isOff = true
  void store
    .table('records')
    .write([{ put: 'late', value: Uint8Array.of(1) }])
    .catch(() => {})
  await turn()
  disk.losePower(all)
  assert.equal((await openMemoryStore({ ...deps, disk })).table('records').get('late'), undefined)
})

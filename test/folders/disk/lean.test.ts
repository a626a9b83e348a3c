// A lean disk keeps no copy of its files in the store, and their blocks stay readable wherever the files are moved.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readFile } from '../../../src/content/files/read/read.ts'
import { FileLayout } from '../../../src/content/files/unixfs/layout.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { leafBlock, partOf } from '../../../src/content/files/unixfs/unixfs.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { folderLimits } from '../../../src/folders/limits.ts'
import type { Item } from '../../../src/folders/types.ts'
import { root, textAt, World } from './world.ts'

const { chunkBytes } = defaultProfile
const texts = { tiny: 'tiny', photo: 'p'.repeat(100_000), film: `${'a'.repeat(chunkBytes)}${'b'.repeat(50_000)}` }
const settle = (world: World) => world.clock.advance(15_000)
const itemAt = (world: World, path: string) => world.state.live.get(path)!.item

async function opened(context, { lean = true, mode = 'both', ...options } = {}): Promise<World> {
  const world = await World.open({ canClone: false, ...options })
  Object.assign(world, { lean, mode })
  await world.start()
  context?.after(() => world.kill())
  return world
}

/** What this machine can give to others. */
async function served(world: World, { cid }: Item): Promise<string | undefined> {
  const pieces = await Array.fromAsync(readFile(world.store.readable, cid)).catch(() => undefined)
  return pieces && Buffer.concat(pieces).toString()
}

async function assertServes(world: World, expected: Record<string, string>, note = ''): Promise<void> {
  for (const [path, text] of Object.entries(expected))
    assert.ok((await served(world, itemAt(world, path))) === text, `${path} is not served ${note}`)
}

async function saveElsewhere(world: World, path: string, text: string): Promise<void> {
  const layout = new FileLayout(defaultProfile)
  for (let at = 0; at < text.length; at += chunkBytes) {
    const leaf = leafBlock(defaultProfile, Buffer.from(text.slice(at, at + chunkBytes)))
    for (const block of [leaf, ...layout.add(partOf(leaf, leaf.bytes.byteLength))])
      await world.state.elsewhere.put(block)
  }
  const { root: top, done } = layout.finish()
  for (const block of done) await world.state.elsewhere.put(block)
  await world.saveElsewhere(path, '', { cid: top.cid, sizeBytes: top.sizeBytes, dagBytes: top.tsize })
}

const sources = {
  saved: async (world: World, path: string, text: string) => world.save(path, text),
  received: saveElsewhere,
}

for (const [how, save] of Object.entries(sources)) {
  test(`files that are ${how} are served from the directory, and not stored`, async (context) => {
    const world = await opened(context)
    for (const [path, text] of Object.entries(texts)) await save(world, path, text)
    await settle(world)
    await assertServes(world, texts)
    assert.deepEqual([world.stored.own.length, world.store.has(itemAt(world, 'tiny').cid)], [0, false])
    assert.equal(world.disk.status().referencedBytes, Object.values(texts).join('').length)
    world.delete('film')
    await settle(world)
    await world.reopen({})
    assert.equal(world.disk.status().referencedBytes, 100_004)
    assert.equal(world.store.references.hasFile(`${root}/film`), false)
  })

  test(`a whole disk records where the large files are that were ${how}`, async (context) => {
    const world = await opened(context, { lean: false })
    await save(world, 'photo', texts.photo)
    await settle(world)
    assert.deepEqual(world.store.references.pathsOf(itemAt(world, 'photo').cid), [`${root}/photo`])
    assert.deepEqual([world.stored.own.length, world.disk.status().referencedBytes], [1, undefined])
  })
}

test('local renames and duplicates stay readable', async (context) => {
  const world = await opened(context)
  for (const [path, text] of Object.entries(texts)) for (const top of ['a', 'b']) world.save(`${top}/${path}`, text)
  await settle(world)
  world.delete('b')
  world.files.rename(`${root}/a`, `${root}/c`)
  await settle(world)
  await assertServes(world, { 'c/tiny': texts.tiny, 'c/photo': texts.photo, 'c/film': texts.film })
})

test('remote renames and duplications are applied to the only copy of a file', async (context) => {
  const world = await opened(context)
  for (const [path, text] of Object.entries(texts)) world.save(path, text)
  await settle(world)
  for (const path of Object.keys(texts)) {
    const item = itemAt(world, path)
    world.state.elsewhereDone(path, undefined)
    for (const top of ['a', 'b']) world.state.elsewhereDone(`${top}/${path}`, item)
  }
  await settle(world)
  for (const [path, text] of Object.entries(texts))
    for (const top of ['a', 'b']) assert.ok(textAt(world, `${top}/${path}`) === text, `${top}/${path}`)
  world.delete('a')
  await assertServes(world, { 'b/tiny': texts.tiny, 'b/photo': texts.photo, 'b/film': texts.film })
})

test('a replaced or deleted file stays readable until others have it, however long that takes', async (context) => {
  const world = await opened(context)
  world.save('tiny', texts.tiny)
  world.save('photo', texts.photo)
  await settle(world)
  const items = [itemAt(world, 'tiny'), itemAt(world, 'photo')]
  const lengths = () => Promise.all(items.map(async (item) => (await served(world, item))?.length))
  await world.saveElsewhere('tiny', 'other')
  world.state.elsewhereDone('photo', undefined)
  await settle(world)
  assert.deepEqual(await lengths(), [4, 100_000])
  await world.kill()
  await world.clock.advance(2 * diskLimits.replacedMs)
  await world.start()
  await settle(world)
  assert.deepEqual(await lengths(), [4, 100_000])
  world.state.isSafeNow = true
  await world.clock.advance(2 * folderLimits.retryMostMs)
  assert.deepEqual([await lengths(), world.files.filesBelow('/home')], [[undefined, undefined], []])
})

test('without lean, a replaced file that nobody else has stays for a week of proven time', async (context) => {
  const world = await opened(context, { lean: false })
  world.save('photo', texts.photo)
  await settle(world)
  await world.saveElsewhere('photo', 'other')
  await settle(world)
  world.clock.jump(2 * diskLimits.replacedMs)
  world.unprovenMs = 2 * diskLimits.replacedMs
  await world.clock.advance(2 * folderLimits.retryMostMs)
  assert.equal(world.files.filesBelow('/home').length, 1)
  world.unprovenMs = 0
  await world.clock.advance(2 * folderLimits.retryMostMs)
  assert.deepEqual(world.files.filesBelow('/home'), [])
})

test('turning lean on lets the copies be collected, and turning it off makes them again', async (context) => {
  const world = await opened(context, { lean: false })
  for (const [path, text] of Object.entries(texts)) world.save(path, text)
  await settle(world)
  await world.store.pins.keep('film', itemAt(world, 'film').cid, { metadataOnly: true })
  await world.reopen({ lean: true })
  await settle(world)
  await world.store.gc()
  assert.equal(world.stored.own.length, 0)
  await assertServes(world, texts)
  const deleted = itemAt(world, 'photo')
  world.state.elsewhereDone('photo', undefined)
  await settle(world)
  await world.reopen({ lean: false })
  await settle(world)
  assert.deepEqual([world.stored.own.length, world.disk.status().referencedBytes], [3, undefined])
  assert.ok(world.store.has(itemAt(world, 'tiny').cid) && world.store.has(deleted.cid))
})

test('lost locations and inner nodes are made again from the files after a start', async (context) => {
  const world = await opened(context)
  for (const [path, text] of Object.entries(texts)) world.save(path, text)
  await settle(world)
  await world.store.references.forget([`${root}/tiny`])
  await world.store.gc()
  assert.equal(await served(world, itemAt(world, 'film')), undefined)
  await world.reopen({})
  await settle(world)
  await assertServes(world, texts)
})

test('a whole disk stores a small file again when its block is lost, also while the peer was stopped', async (context) => {
  const world = await opened(context, { lean: false })
  for (const path of ['running', 'stopped']) world.save(path, path)
  await settle(world)
  await world.rot(itemAt(world, 'running'))
  await world.clock.advance(2 * folderLimits.rootMs)
  await assertServes(world, { running: 'running' })
  await world.kill()
  await world.rot(itemAt(world, 'stopped'))
  await world.start()
  await world.clock.advance(2 * folderLimits.rootMs)
  await assertServes(world, { stopped: 'stopped' })
})

test('a large file is not fetched again while the leaf at which it failed is lacking', async (context) => {
  const world = await opened(context)
  const { reader } = world.state
  const get = reader.get
  let [isAway, fetched] = [true, 0]
  reader.get = async (cid) => {
    const block = await get(cid)
    if (isAway && block.bytes.byteLength === 50_000) throw new Error('nobody has it')
    if (block.bytes.byteLength === chunkBytes) fetched++
    return block
  }
  await saveElsewhere(world, 'film', texts.film)
  await settle(world)
  assert.equal(fetched, 1)
  isAway = false
  await world.clock.advance(60_000)
  assert.ok(textAt(world, 'film') === texts.film)
})

test('an edit that keeps the time of a received file is reported while nobody has the old content', async (context) => {
  const world = await opened(context)
  await world.saveElsewhere('note', 'a long text')
  await settle(world)
  const { mtimeMs } = itemAt(world, 'note')
  world.state.reader.get = () => Promise.reject(new Error('nobody has it'))
  world.save('note', 'short')
  world.files.setAttributes(`${root}/note`, { mtimeMs })
  await settle(world)
  assert.deepEqual(world.inState, world.onDisk)
})

test('after a crash at any write, every present and replaced file is served', async () => {
  for (let writes = 0, hasEnded = true; hasEnded; writes++) {
    const world = await opened(undefined, { homeDisk: 1 + (writes % 2) })
    for (const path of ['replaced', 'deleted', 'renamed']) world.save(path, `${path} before`)
    await settle(world)
    const before = new Map(world.state.live)
    world.writesLeft = writes
    world.save('own', 'own')
    await world.saveElsewhere('replaced', 'after')
    for (const path of ['deleted', 'renamed']) world.state.elsewhereDone(path, undefined)
    world.state.elsewhereDone('moved', before.get('renamed')!.item)
    await world.clock.advance(10_000)
    hasEnded = world.writesLeft < 0
    world.writesLeft = Number.POSITIVE_INFINITY
    await world.reopen({})
    await world.clock.advance(30_000)
    await world.kill()
    const note = `after ${writes} writes`
    assert.deepEqual([world.onDisk, world.lost, world.wronglyEnded], [world.inState, [], []], note)
    await assertServes(world, { own: 'own', replaced: 'after', moved: 'renamed before' }, note)
    for (const [path, { item }] of before) assert.equal(await served(world, item), `${path} before`, note)
  }
})

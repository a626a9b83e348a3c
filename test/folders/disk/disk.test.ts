// Local changes are reported, remote changes are applied, and no content is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../src/base/abort.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { limits } from '../../../src/core/limits.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { root, World } from './world.ts'

test('local creations, edits and deletions are reported', async () => {
  const world = await World.open()
  world.save('a/one.txt', 'one')
  world.save('two.txt', 'two')
  await world.start()
  await world.rest()
  assert.deepEqual(Object.keys(world.inState), ['a/one.txt', 'two.txt'])
  world.save('two.txt', '222')
  world.delete('a')
  await world.rest()
  assert.deepEqual(world.inState, world.onDisk)
  assert.deepEqual(Object.keys(world.inState), ['two.txt'])
  await world.kill()
})

test('remote creations, edits and deletions are applied', async () => {
  const world = await World.open()
  await world.start()
  await world.saveElsewhere('a/one.txt', 'one')
  await world.saveElsewhere('two.txt', 'two')
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['a/one.txt', 'two.txt'])
  await world.saveElsewhere('two.txt', '222')
  world.state.elsewhereDone('a', undefined)
  await world.rest()
  assert.deepEqual(world.inState, world.onDisk)
  assert.deepEqual(Object.keys(world.onDisk), ['two.txt'])
  assert.equal(await world.files.process().stat(`${root}/a`), undefined)
  await world.kill()
})

test('no remote change is written outside the folder', async () => {
  const world = await World.open()
  world.files.makeFolder('/others')
  await world.start()
  const large = 'l'.repeat(limits.inlineBytesMax + 1)
  for (const [path, text] of Object.entries({
    'a/../../others/small': 'small',
    'b/../../others/large': large,
    good: 'good',
  }))
    await world.saveElsewhere(path, text)
  await world.rest(60_000)
  assert.deepEqual(Object.keys(world.onDisk), ['good'])
  assert.deepEqual(world.files.filesBelow('/others'), [])
  assert.match(world.disk.status().missing.why ?? '', /refers to another directory/)
  await world.kill()
})

test('on a case-insensitive disk, a file renamed by case stays one file, and survives the deletion of its old name', async () => {
  const world = await World.open({ folds: true })
  for (const path of ['Photo', 'Summer/a']) world.save(path, path)
  await world.start()
  await world.rest()
  world.files.rename(`${root}/Photo`, `${root}/photo`)
  world.files.rename(`${root}/Summer`, `${root}/summer`)
  await world.clock.advance(2 * 3_600_000)
  assert.deepEqual(Object.keys(world.inState), ['photo', 'summer/a'])
  // Somebody elsewhere has two files.
  await world.saveElsewhere('PHOTO', 'another one')
  await world.clock.advance(3_600_000)
  assert.deepEqual(Object.keys(world.onDisk), ['photo', 'summer/a'])
  assert.equal(world.disk.status().missing.files, 1)
  world.state.elsewhereDone('PHOTO', undefined)
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['photo', 'summer/a'])
  assert.deepEqual(world.inState, world.onDisk)
  await world.kill()
})

test('nothing is written through a link that replaced a directory during a download', async () => {
  const world = await World.open()
  await world.start()
  await world.saveElsewhere('d/a', 'a')
  await world.rest()
  const fetchAll = world.state.fetchAll.bind(world.state)
  world.state.fetchAll = async (...given) => {
    await fetchAll(...given)
    world.files.delete(`${root}/d`)
    world.files.put(`${root}/d`, Buffer.from('/others'), { kind: 'link' })
  }
  await world.saveElsewhere('d/b', 'b')
  await world.clock.advance(1_000)
  assert.equal(world.files.bytesAt(`${root}/d/b`), undefined)
  await world.kill()
})

test('large files are stored once, whether local or received', async () => {
  const [ours, theirs] = ['o', 't'].map((letter) => letter.repeat(limits.inlineBytesMax + 1)) as [string, string]
  const world = await World.open()
  await world.start()
  world.save('ours', ours)
  await world.saveElsewhere('theirs', theirs)
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['ours', 'theirs'])
  assert.deepEqual(world.stored, { own: [], shared: [ours, theirs] })
  await world.kill()
})

test('an unavailable large file arrives once a machine has it, and is then served', async () => {
  const text = 'x'.repeat(defaultProfile.chunkBytes + 1)
  const world = await World.open({ canClone: false })
  await world.start()
  const giveBack = await world.saveElsewhere('large', text, { isAway: true })
  await world.rest(20_000)
  assert.deepEqual([world.onDisk, world.disk.status().missing.files], [{}, 1])
  await giveBack()
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['large'])
  await world.saveElsewhere('another', `${text}x`)
  await world.rest()
  assert.deepEqual(world.onDisk, world.inState)
  assert.deepEqual(world.stored.own.map((one) => one.length).sort(), [text.length, text.length + 1])
  await world.kill()
})

test('a folder can be closed while more files are queued than are fetched at once', async () => {
  const world = await World.open()
  const stopped: string[] = []
  world.state.fetchDag = (cid: CID, { signal }: Abortable = {}) =>
    new Promise((_, reject) => {
      signal?.addEventListener('abort', () => {
        stopped.push(String(cid))
        reject(signal.reason)
      })
    })
  for (let at = 0; at <= diskLimits.filesAtOnce; at++)
    await world.saveElsewhere(`film ${at}`, `${at} `.padEnd(limits.inlineBytesMax + 1), { isAway: true })
  await world.start()
  await world.clock.advance(20_000)
  await world.kill()
  assert.equal(stopped.length, diskLimits.filesAtOnce)
})

const path = fc.constantFrom('a', 'b', 'c/a', 'c/b', 'c/d/a')
const event = fc.oneof(
  { weight: 4, arbitrary: fc.record({ do: fc.constant('save' as const), path }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('delete' as const), path: fc.oneof(path, fc.constant('c')) }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('save elsewhere' as const), path }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('delete elsewhere' as const), path: fc.oneof(path, fc.constant('c')) }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(5_000) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('crash' as const), writes: fc.nat(12) }) },
)

test('the disk converges and loses no content under local edits, remote edits and crashes', async () => {
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 25 }), fc.constantFrom(1, 2), async (events, homeDisk) => {
      const world = await World.open({ homeDisk })
      await world.start()
      for (const [at, event] of events.entries()) {
        // All are of one length: sizes tell nothing.
        const text = `text ${100 + at}`
        if (event.do === 'save') world.save(event.path, text)
        else if (event.do === 'delete') world.delete(event.path)
        else if (event.do === 'save elsewhere') await world.saveElsewhere(event.path, text)
        else if (event.do === 'delete elsewhere') world.state.elsewhereDone(event.path, undefined)
        else if (event.do === 'wait') await world.clock.advance(event.ms)
        else {
          world.writesLeft = event.writes
          await world.clock.advance(3_000)
          await world.kill()
          world.writesLeft = Number.POSITIVE_INFINITY
          await world.start()
        }
        assert.deepEqual(world.lost, [])
      }
      await world.rest()
      await world.kill()
      assert.deepEqual(world.onDisk, world.inState)
      assert.deepEqual(world.lost, [])
      assert.deepEqual(world.wronglyEnded, [])
    }),
    {
      numRuns: 100,
      examples: [
        [
          [
            { do: 'save', path: 'c/b' },
            { do: 'crash', writes: 8 },
            { do: 'delete elsewhere', path: 'c' },
          ],
          1,
        ],
        // A crash right after an edit, whose content is then overwritten on the disk.
        [
          [
            { do: 'save', path: 'c/b' },
            { do: 'wait', ms: 50 },
            { do: 'save elsewhere', path: 'c/b' },
            { do: 'save', path: 'a' },
            { do: 'crash', writes: 12 },
            { do: 'save', path: 'a' },
          ],
          1,
        ],
      ],
    },
  )
})

const scenes: Record<string, (world: World) => Promise<void>> = {
  'two wrote to one file': async (world) => {
    world.save('a', 'here')
    await world.saveElsewhere('a', 'there')
  },
  'others replace, delete and make files and folders': async (world) => {
    await world.saveElsewhere('old', 'new')
    world.state.elsewhereDone('c', undefined)
    await world.saveElsewhere('d/e/f', 'deep')
    await world.saveElsewhere('c', 'a file now')
  },
  'somebody replaces, deletes and makes files and folders': async (world) => {
    world.save('old', 'new')
    world.delete('c')
    world.save('d/e/f', 'deep')
    world.save('c', 'a file now')
  },
}

for (const [name, scene] of Object.entries(scenes))
  test(`a crash at any write while ${name}`, async () => {
    for (let writes = 0, hasEnded = true; hasEnded; writes++) {
      const world = await World.open({ homeDisk: 1 + (writes % 2) })
      for (const path of ['a', 'old', 'c/one', 'c/two']) world.save(path, `${path} before`)
      await world.start()
      await world.rest()
      world.writesLeft = writes
      await scene(world)
      await world.clock.advance(10_000)
      hasEnded = world.writesLeft < 0
      await world.kill()
      world.writesLeft = Number.POSITIVE_INFINITY
      await world.start()
      await world.rest()
      await world.kill()
      const after = `after ${writes} writes`
      assert.deepEqual(world.onDisk, world.inState, after)
      assert.deepEqual([world.lost, world.wronglyEnded], [[], []], after)
    }
  })

// A file that is replaced has its old or its new content at every moment, and nothing that a user saves meanwhile is lost.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { symlinkBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { temporaryFolder } from '../../content/files/trees.ts'
import { root, started, textAt } from './world.ts'

const path = `${root}/a`

async function withOldFile(context, options) {
  const world = await started(context, options)
  world.state.isSafeNow = true
  world.save('a', 'old')
  await world.rest()
  return world
}

async function linkElsewhere(world, target) {
  const block = symlinkBlock(defaultProfile, Buffer.from(target))
  await world.state.elsewhere.put(block)
  const item = { type: 'link', cid: block.cid, sizeBytes: target.length, dagBytes: block.bytes.byteLength }
  world.state.elsewhereDone('a', item)
}

for (const [kind, replace] of Object.entries({
  file: (world) => world.saveElsewhere('a', 'new'),
  link: (world) => linkElsewhere(world, 'new'),
}))
  for (const homeDisk of [1, 2])
    test(`a file is never absent while a ${kind} replaces it, through a crash at any write (home on disk ${homeDisk})`, async (context) => {
      for (let writes = 0, hasEnded = true; hasEnded; writes++) {
        const world = await withOldFile(context, { homeDisk })
        const seen = new Set()
        world.files.watchers.add(() => seen.add(textAt(world, 'a')))
        world.writesLeft = writes
        await replace(world)
        await world.clock.advance(1_000)
        hasEnded = world.writesLeft < 0
        await world.kill()
        world.writesLeft = Number.POSITIVE_INFINITY
        await world.start()
        await world.clock.advance(1_500_000)
        const outcome = [
          seen.has(undefined),
          textAt(world, 'a'),
          Object.keys(world.inState),
          world.files.filesBelow(''),
        ]
        assert.deepEqual(outcome, [false, 'new', ['a'], [path]], `after ${writes} writes`)
        await world.kill()
      }
    })

for (const [how, save] of Object.entries({
  'in place': (world, text) => world.save('a', text),
  'by a rename': (world, text) => {
    world.files.put('/saving', Buffer.from(text))
    world.files.rename('/saving', path)
  },
}))
  for (const texts of [['mine'], ['mine', 'mine again']])
    test(`a file saved ${how} just before ${texts.length} exchanges is kept`, async (context) => {
      const world = await withOldFile(context)
      const exchange = world.files.exchange.bind(world.files)
      const left = [...texts]
      context.mock.method(world.files, 'exchange', (...paths) => {
        if (left.length > 0) save(world, left.shift())
        exchange(...paths)
      })
      await world.saveElsewhere('a', 'new')
      await world.clock.advance(1_500_000)
      const onDisk = Object.keys(world.onDisk).map((name) => textAt(world, name))
      assert.deepEqual([left, onDisk.filter((text) => text !== 'new').sort()], [[], texts])
      assert.ok(world.isInStep)
    })

const skip = (process.platform !== 'linux' || !process.getBuiltinModule('node:ffi')) && 'needs Linux and node:ffi'

test('a real disk exchanges two files, and changes nothing if one is missing', { skip }, async (context) => {
  const folder = await temporaryFolder(context)
  const [a, b] = [join(folder, 'ä'), join(folder, 'b')]
  const files = userFiles({ random: seededRandom(1) })
  writeFileSync(a, 'first')
  assert.equal(await files.exchange(a, b), false)
  writeFileSync(b, 'second')
  assert.equal(await files.exchange(a, b), true)
  assert.deepEqual([readFileSync(a, 'utf8'), readFileSync(b, 'utf8')], ['second', 'first'])
})

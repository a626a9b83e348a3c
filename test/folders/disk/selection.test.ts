// A disk that has only a part of its folder: what it writes and reports, and how that part changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Block, codecs } from '../../../src/core/block.ts'
import { Selection } from '../../../src/folders/disk/selection/selection.ts'
import { nameBeside } from '../../../src/folders/map/conflict-names.ts'
import { root, textAt, World } from './world.ts'

const everything = ['a/b/one', 'a/b/two', 'a/c/three', 'a/four', 'd/five', 'six']
const settle = (world: World) => world.clock.advance(40_000)
const onDisk = (world: World) => Object.keys(world.onDisk)
const inState = (world: World) => Object.keys(world.inState)
const problems = (world: World) => world.disk.status().problems.map(({ path }) => path)

async function partial(context, only: string[] | undefined, { mode = 'both', ...options } = {}): Promise<World> {
  const world = await World.open(options)
  Object.assign(world, { only, mode })
  // Where the state says that an edit is safe, others must really have it.
  const save = world.save.bind(world)
  world.save = (path, text) => {
    void world.state.elsewhere.put(Block.of(codecs.raw, Buffer.from(text)))
    save(path, text)
  }
  for (const path of everything) await world.saveElsewhere(path, `text of ${path}`)
  await world.start()
  context?.after(() => world.kill())
  await settle(world)
  return world
}

test('a path is selected, an ancestor or unselected as its prefixes say', async () => {
  const path = fc.array(fc.constantFrom('a', 'ab', 'b'), { minLength: 1, maxLength: 3 }).map((all) => all.join('/'))
  const isWithin = (inner: string, outer: string) => `${inner}/`.startsWith(`${outer}/`)
  const property = fc.property(fc.array(path), fc.array(path), path, (some, others, asked) => {
    const [one, other] = [new Selection(some), new Selection(others)]
    const leadsToOne = some.some((each) => isWithin(each, asked)) ? 'ancestor' : 'unselected'
    assert.equal(one.relation(asked), some.some((each) => isWithin(asked, each)) ? 'selected' : leadsToOne)
    assert.equal(one.union(other).has(asked), one.has(asked) || other.has(asked))
    if (one.includes(other) && other.has(asked)) assert.ok(one.has(asked))
    assert.equal(one.unselectedRoot(asked) === undefined, one.has(asked))
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

test('conflict copies, ignore files and other Unicode forms are selected too', () => {
  const long = `${'é'.repeat(120)}.txt`
  const selection = new Selection(['a/note.txt', long])
  const copyOf = (name: string) => nameBeside(name, 'conflict of ben, 2026-12-24 18.05.11')
  for (const path of [`a/${copyOf('note.txt')}`, `a/${copyOf(copyOf('note.txt'))}`, copyOf(long), copyOf('a')])
    assert.equal(selection.relation(path), 'selected', path)
  assert.ok(selection.has('.potluckignore') && selection.has(long.normalize('NFD')))
  assert.ok(!selection.has(`a/${copyOf('note2.txt')}`) && !selection.has(copyOf('é.txt')))
})

test('only the selected paths are written, also those that come later, and the rest is not deleted', async (context) => {
  const world = await partial(context, ['a/b', 'later', 'six'])
  assert.deepEqual(onDisk(world), ['a/b/one', 'a/b/two', 'six'])
  assert.equal(world.files.nodeAt(`${root}/d`), undefined)
  await world.saveElsewhere('later/seven', 'seven')
  await world.saveElsewhere('d/eight', 'eight')
  world.save('a/b/nine', 'nine')
  await settle(world)
  assert.deepEqual(onDisk(world), ['a/b/nine', 'a/b/one', 'a/b/two', 'later/seven', 'six'])
  assert.deepEqual(inState(world), [...everything, 'later/seven', 'd/eight', 'a/b/nine'].sort())
  assert.equal(world.disk.status().missing.files, 0)
})

test('deleting a parent directory deletes only what this disk had, and not the directory', async (context) => {
  const world = await partial(context, ['a/b'])
  const before = world.state.live.get('a')
  world.delete('a')
  await settle(world)
  assert.deepEqual(inState(world), ['a/c/three', 'a/four', 'd/five', 'six'])
  assert.deepEqual(world.state.live.get('a'), before)
  assert.deepEqual(world.files.namesIn(`${root}/a`), [])
})

test('files outside the selection stay, are listed, and are shared once they are selected', async (context) => {
  const world = await partial(context, ['a/b'])
  world.save('new/deep/file', 'mine')
  world.save('six', 'my six')
  await world.clock.advance(2_000)
  assert.deepEqual(problems(world).sort(), ['new', 'six'])
  await world.saveElsewhere('six', 'their six')
  await settle(world)
  assert.deepEqual([problems(world).sort(), textAt(world, 'six')], [['new', 'six'], 'my six'])
  assert.deepEqual(inState(world), everything)
  await world.reopen({ only: undefined })
  await settle(world)
  assert.deepEqual([world.onDisk, problems(world), world.lost], [world.inState, [], []])
  assert.equal(inState(world).length, everything.length + 2)
})

test('deselecting reports local changes, waits for copies, and leaves ignored files', async (context) => {
  const world = await partial(context, undefined)
  world.save('.potluckignore', '*.tmp')
  await settle(world)
  await world.kill()
  world.save('d/five', 'changed')
  world.save('d/new', 'new')
  world.save('a/c/x.tmp', 'ignored')
  await world.reopen({ only: ['a/b'] })
  await settle(world)
  assert.deepEqual(world.disk.status().deselecting, { files: 5, bytes: 52, waitingFor: 'copies' })
  assert.equal(world.inState['d/five'], world.onDisk['d/five'])
  const before = world.inState
  world.state.isSafeNow = true
  await world.clock.advance(5_000)
  assert.deepEqual(onDisk(world), ['.potluckignore', 'a/b/one', 'a/b/two', 'a/c/x.tmp'])
  assert.deepEqual([world.files.nodeAt(`${root}/d`), world.files.filesBelow('/home')], [undefined, []])
  await settle(world)
  assert.deepEqual([world.inState, world.disk.status().deselecting, problems(world)], [before, undefined, []])
})

test('a deselected file that changes while it is in use stays until that change is safe', async (context) => {
  const world = await partial(context, undefined)
  let safeRoot = Number(world.state.root)
  world.state.isSafe = async (asked) => Number(asked) <= safeRoot
  world.files.openFiles.add(`${root}/six`)
  await world.reopen({ only: ['a'] })
  await settle(world)
  assert.equal(world.disk.status().deselecting?.waitingFor, 'removal')
  world.save('six', 'changed')
  world.files.openFiles.clear()
  await settle(world)
  assert.deepEqual([textAt(world, 'six'), world.disk.status().deselecting?.waitingFor], ['changed', 'copies'])
  safeRoot = Number.POSITIVE_INFINITY
  await settle(world)
  assert.deepEqual([textAt(world, 'six'), inState(world), world.lost], [undefined, everything, []])
})

test('a change that stat does not show survives deselection as a conflict copy', async (context) => {
  const world = await partial(context, undefined)
  await world.reopen({ only: ['a'] })
  await settle(world)
  world.files.putUnseen(`${root}/six`, Buffer.from('TEXT OF SIX'))
  world.state.isSafeNow = true
  await settle(world)
  assert.equal(inState(world).filter((path) => path.startsWith('six (conflict')).length, 1)
})

test('a receive-only disk keeps what was changed locally, and a send-only disk keeps everything', async (context) => {
  const receiving = await partial(context, undefined, { mode: 'receive' })
  const sending = await partial(context, undefined, { mode: 'send' })
  for (const world of [receiving, sending]) {
    world.save('d/mine', 'mine')
    world.save('six', 'my six')
    world.state.isSafeNow = true
    await world.reopen({ only: ['nothing'] })
    await settle(world)
    assert.deepEqual(
      [onDisk(world), problems(world).sort()],
      [
        ['d/mine', 'six'],
        ['d', 'six'],
      ],
    )
    assert.equal(world.disk.status().deselecting, undefined)
  }
})

for (const next of [['a/b'], undefined])
  test(`a crash at any write of a deselection deletes nothing, with ${next ?? 'everything'} selected after it`, async () => {
    for (let writes = 0, hasEnded = true; hasEnded; writes++) {
      const world = await partial(undefined, undefined, { homeDisk: 1 + (writes % 2) })
      await world.kill()
      world.save('d/five', 'changed')
      world.state.isSafeNow = true
      world.writesLeft = writes
      await world.reopen({ only: ['a/b'] }).catch(() => {})
      await world.clock.advance(10_000)
      hasEnded = world.writesLeft < 0
      world.writesLeft = Number.POSITIVE_INFINITY
      await world.saveElsewhere('six', 'newer')
      await world.reopen({ only: next })
      await settle(world)
      await world.kill()
      const expected = next ? ['a/b/one', 'a/b/two'] : everything
      assert.deepEqual([onDisk(world), inState(world)], [expected, everything], `after ${writes} writes`)
      for (const path of expected) assert.equal(world.onDisk[path], world.inState[path])
      assert.deepEqual([world.lost, world.wronglyEnded], [[], []])
    }
  })

test('the space of deselected files is freed soon after a proof that lapsed has returned', async (context) => {
  const world = await partial(context, undefined)
  world.state.isSafe = async () => world.state.isSafeNow || textAt(world, 'six') !== undefined
  await world.reopen({ only: ['a', 'd'] })
  await settle(world)
  assert.deepEqual(world.disk.status().deselecting, { files: 1, bytes: 11, waitingFor: 'removal' })
  world.state.isSafeNow = true
  await world.clock.advance(5_000)
  assert.deepEqual([world.files.filesBelow('/home'), world.disk.status().deselecting], [[], undefined])
})

test('a full home does not turn a removal into a deletion', async (context) => {
  const world = await partial(context, undefined)
  world.state.isSafeNow = true
  world.refuses = (operations) => operations.some((each) => each.delete?.includes('/known/'))
  await world.reopen({ only: ['a'] })
  await settle(world)
  world.refuses = () => false
  await world.clock.advance(600_000)
  assert.deepEqual([onDisk(world), inState(world)], [everything.slice(0, 4), everything])
})

test('no order of edits, selections and crashes loses or deletes a file', async () => {
  const path = fc.constantFrom(...everything)
  const event = fc.oneof(
    fc.record({ do: fc.constantFrom('save', 'save elsewhere', 'delete elsewhere'), path }),
    fc.record({ do: fc.constant('delete'), path: fc.constantFrom('a', 'a/b', 'd', 'six') }),
    fc.record({ do: fc.constant('wait'), ms: fc.constantFrom(30, 700, 5_000), isSafe: fc.boolean() }),
    fc.record({
      do: fc.constant('select'),
      only: fc.option(fc.subarray(['a/b', 'a/c/three', 'd', 'six']), { nil: undefined }),
      writes: fc.nat(30),
    }),
  )
  const property = fc.property(fc.array(event, { maxLength: 14, size: 'max' }), async (events) => {
    const world = await partial(undefined, undefined)
    for (const [at, event] of events.entries()) {
      if (event.do === 'save') world.save(event.path, `text ${100 + at}`)
      else if (event.do === 'delete') world.delete(event.path)
      else if (event.do === 'save elsewhere') await world.saveElsewhere(event.path, `text ${100 + at}`)
      else if (event.do === 'delete elsewhere') world.state.elsewhereDone(event.path, undefined)
      else if (event.do === 'wait') {
        world.state.isSafeNow = event.isSafe
        await world.clock.advance(event.ms)
      } else {
        world.writesLeft = event.writes
        await world.reopen({ only: event.only }).catch(() => {})
        await world.clock.advance(3_000)
        world.writesLeft = Number.POSITIVE_INFINITY
        await world.reopen({})
      }
      assert.deepEqual([world.lost, world.wronglyEnded], [[], []])
    }
    await world.reopen({ only: undefined })
    await world.rest()
    await world.kill()
    assert.deepEqual([world.onDisk, world.lost, world.wronglyEnded], [world.inState, [], []])
  })
  await fc.assert(property, { seed: 1, numRuns: 60 })
})

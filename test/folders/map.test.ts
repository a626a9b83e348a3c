// The shared state of folders. Any number of machines edit their disks and exchange states in any order. An oracle
// computes the expected result, knowing only which text each edit replaced on its disk.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { DirectoryUpdate } from '../../src/folders/map/directories.ts'
import { forgetVersions } from '../../src/folders/map/join.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { fileOf, Machine } from './machines.ts'

type Step =
  | { do: 'write' | 'remove'; at: number; path: string }
  | { do: 'rename'; at: number; path: string; to: string }
  | { do: 'hear'; at: number; from: number }
  | { do: 'write out'; at: number }

const machines = 4
const at = fc.nat(machines - 1)
const path = fc.constantFrom('a', 'b', 'd', 'd/a', 'd/b', 'd/e/a', 'A')
const steps = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.record({ do: fc.constant('write' as const), at, path }) },
    { weight: 2, arbitrary: fc.record({ do: fc.constant('remove' as const), at, path }) },
    { weight: 1, arbitrary: fc.record({ do: fc.constant('rename' as const), at, path, to: path }) },
    { weight: 4, arbitrary: fc.record({ do: fc.constant('hear' as const), at, from: at }) },
    { weight: 3, arbitrary: fc.record({ do: fc.constant('write out' as const), at }) },
  ),
  { maxLength: 40 },
)

/** Texts that were put somewhere, and those that somebody saw on his disk and replaced or deleted. */
class Oracle {
  readonly written = new Set<string>()
  readonly ended = new Set<string>()

  get standing(): string[] {
    return [...this.written].filter((text) => !this.ended.has(text)).sort()
  }
}

async function act(all: Machine[], oracle: Oracle, step: Step, text: string): Promise<void> {
  const machine = all[step.at]!
  if (step.do === 'hear') return await machine.hear(all[step.from]!)
  if (step.do === 'write out') return await machine.writeOut()
  const { disk } = machine
  const inIt = [...disk].filter(([path]) => path === step.path || path.startsWith(`${step.path}/`))
  const files = inIt.filter(([, { item }]) => item.type === 'file').map(([, { text }]) => text)
  if (step.do === 'remove') {
    for (const text of files) oracle.ended.add(text)
    return await machine.remove(step.path)
  }
  const target = step.do === 'rename' ? step.to : step.path
  const isBlocked = (path: string) => disk.get(path)?.item.type === 'file'
  const parts = target.split('/')
  if (parts.some((_, at) => at > 0 && isBlocked(parts.slice(0, at).join('/')))) return
  if (disk.get(target)?.item.type === 'folder') return
  const before = disk.get(target)?.text
  if (step.do === 'rename') {
    if (target === step.path || disk.get(step.path)?.item.type !== 'file') return
    for (const text of files) oracle.ended.add(text)
    await machine.remove(step.path)
  }
  if (before !== undefined) oracle.ended.add(before)
  oracle.written.add(text)
  await machine.write(target, text)
}

async function meet(all: Machine[], order: readonly number[]): Promise<void> {
  for (const from of [...order, ...order]) for (const machine of all) await machine.hear(all[from % all.length]!)
  for (const machine of all) await machine.writeOut()
}

test('machines converge after any edits and any order of joins, and no text is lost', async () => {
  const orders = fc.uniqueArray(at, { minLength: machines, maxLength: machines })
  await fc.assert(
    fc.property(steps, orders, async (steps, order) => {
      const blocks = new MemoryBlocks()
      const all = Array.from({ length: machines }, (_, index) => new Machine(`m${index}`, blocks))
      const oracle = new Oracle()
      for (const [index, step] of steps.entries()) await act(all, oracle, step, `text ${index}`)
      await meet(all, order)
      const [first, ...others] = all
      for (const other of others) {
        assert.deepEqual(other.tree, first!.tree)
        assert.deepEqual(other.state.top?.names.toString(), first!.state.top?.names.toString())
      }
      const shown = Object.values(first!.tree).filter((text) => text !== '')
      assert.deepEqual(shown.sort(), oracle.standing)
      const kept = new Set([...shown, ...(await first!.versions())])
      assert.deepEqual(
        [...oracle.written].filter((text) => !kept.has(text)),
        [],
      )
    }),
    { numRuns: 400 },
  )
})

test('a folder can be restored to any earlier time, whatever has changed since', async () => {
  const alone = fc.array(
    fc.oneof(
      fc.record({
        do: fc.constantFrom('write' as const, 'write' as const, 'remove' as const),
        at: fc.constant(0),
        path,
      }),
      fc.record({ do: fc.constant('rename' as const), at: fc.constant(0), path, to: path }),
    ),
    { minLength: 1, maxLength: 25 },
  )
  await fc.assert(
    fc.property(alone, fc.nat(), async (steps, chosen) => {
      const machine = new Machine('m')
      const trees: { atMs: number; tree: Record<string, string> }[] = []
      for (const [index, step] of steps.entries()) {
        await act([machine], new Oracle(), step, `text ${index}`)
        trees.push({ atMs: machine.nowMs, tree: machine.tree })
      }
      const { atMs, tree } = trees[chosen % trees.length]!
      const last = machine.tree
      const lastMs = machine.nowMs
      await machine.restore('', atMs)
      await machine.writeOut()
      assert.deepEqual(machine.tree, tree)
      await machine.restore('', lastMs)
      await machine.writeOut()
      assert.deepEqual(machine.tree, last)
    }),
    { numRuns: 200 },
  )
})

async function conflict(): Promise<[Machine, Machine]> {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  await anna.write('a.txt', 'by both')
  await ben.hear(anna)
  await ben.writeOut()
  await anna.write('a.txt', 'by anna')
  await ben.write('a.txt', 'by ben')
  for (const [one, other] of [
    [anna, ben],
    [ben, anna],
  ] as const) {
    await one.hear(other)
    await one.writeOut()
  }
  return [anna, ben]
}

test('both contents of a conflict are kept, under the same names on every machine', async () => {
  const [anna, ben] = await conflict()
  assert.deepEqual(anna.tree, ben.tree)
  const names = Object.keys(anna.tree)
  assert.equal(names.length, 2)
  assert.match(names[0]!, /^a \(conflict of (anna|ben), 1970-01-01 00\.00\.00\)\.txt$/)
  assert.deepEqual(Object.values(anna.tree).sort(), ['by anna', 'by ben'])
  assert.equal(anna.state.top?.copies, 1)
})

test('an edited side of a conflict keeps its name, and deleting the other side resolves the conflict', async () => {
  const [anna, ben] = await conflict()
  const copy = Object.keys(anna.tree).find((name) => name !== 'a.txt')!
  const other = anna.tree[copy]!
  for (const text of ['edited', 'edited again', 'and again', 'once more']) {
    await anna.write('a.txt', text)
    await ben.hear(anna)
    await ben.writeOut()
    assert.deepEqual(ben.tree, { [copy]: other, 'a.txt': text })
  }
  await ben.remove(copy)
  await anna.hear(ben)
  await anna.writeOut()
  assert.deepEqual(anna.tree, { 'a.txt': 'once more' })
  assert.equal(anna.state.top?.copies, 0)
})

// Were every one of them compared with all others, this would take minutes.
test('each of a thousand simultaneous conflicts is kept, can be edited and can be resolved', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  const names = Array.from({ length: 1_000 }, (_, at) => `${at}.txt`)
  for (const machine of [anna, ben])
    await machine.edit(names.map((path) => ({ path, before: undefined, now: fileOf(`${path} of ${machine.writer}`) })))
  await anna.hear(ben)
  await anna.writeOut()
  assert.equal(anna.disk.size, 2_000)
  assert.equal(anna.state.top?.copies, 1_000)

  const tagOf = (path: string) => anna.disk.get(path)!.tag
  await anna.edit(names.map((path) => ({ path, before: tagOf(path), now: fileOf(`${path} edited`) })))
  const copies = [...anna.disk.keys()].filter((path) => path.includes('conflict'))
  assert.equal(copies.length, 1_000)
  await anna.edit(copies.map((path) => ({ path, before: tagOf(path), now: undefined })))
  await ben.hear(anna)
  await ben.writeOut()
  assert.deepEqual(ben.tree, Object.fromEntries(names.map((path) => [path, `${path} edited`]).sort()))
})

test('a machine that was offline for a year reverts no changes of others, and loses none of its own', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  for (const name of ['kept', 'deleted', 'edited', 'both']) await anna.write(name, name)
  await ben.hear(anna)
  await ben.writeOut()
  await anna.remove('deleted')
  await anna.write('edited', 'by anna')
  await anna.remove('both')
  // Nothing of that time is known any more.
  anna.state = await forgetVersions(anna.deps, anna.state, 1_000)
  assert.deepEqual(await anna.versions(), [])
  await ben.write('both', 'by ben')
  await ben.write('new', 'of ben')
  await ben.hear(anna)
  await ben.writeOut()
  await anna.hear(ben)
  await anna.writeOut()
  const expected = { both: 'by ben', edited: 'by anna', kept: 'kept', new: 'of ben' }
  assert.deepEqual(ben.tree, expected)
  assert.deepEqual(anna.tree, expected)
})

test('two machines with the same files converge without a change, and each keeps its own modification times', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  await anna.write('a', 'same')
  await ben.hear(anna)
  await ben.edit([{ path: 'a', before: undefined, now: fileOf('same', 5) }])
  assert.deepEqual(ben.state, anna.state)
  await ben.writeOut()
  assert.deepEqual(ben.tree, { a: 'same' })
})

test('an edit that is repeated after a crash lost its tag is recognized, and the next edit supersedes it', async () => {
  const machine = new Machine('m')
  await machine.write('a', 'first')
  const before = machine.disk.get('a')!.tag
  await machine.edit([{ path: 'a', before, now: fileOf('second') }])
  const { root, tag } = { root: machine.state, tag: machine.disk.get('a')!.tag }
  await machine.edit([{ path: 'a', before, now: fileOf('second') }])
  assert.equal(machine.state, root)
  assert.equal(machine.disk.get('a')!.tag, tag)
  await machine.edit([{ path: 'a', before, now: fileOf('third') }])
  await machine.writeOut()
  assert.deepEqual(machine.tree, { a: 'third' })
  assert.equal(machine.state.top?.copies, 0)
})

test('purged content is in no version, even after a join with machines that still had it', async () => {
  const blocks = new MemoryBlocks()
  const [anna, ben] = [new Machine('anna', blocks), new Machine('ben', blocks)]
  await anna.write('d/secret', 'secret')
  await anna.write('d/secret', 'harmless')
  await ben.hear(anna)
  assert.equal(await anna.purge('d/secret'), 1)
  await anna.hear(ben)
  await ben.hear(anna)
  assert.deepEqual([await anna.versions(), await ben.versions()], [[], []])
  assert.equal(ben.state.top?.names.toString(), anna.state.top?.names.toString())
  assert.equal(Object.values(anna.tree).at(-1), 'harmless')
})

test('one change among many names writes few blocks, and the insertion order does not affect the blocks', async () => {
  const [one, other] = [new Machine('m'), new Machine('m')]
  const names = Array.from({ length: 400 }, (_, index) => `name ${index}`)
  const edits = names.map((path) => ({ path, before: undefined, now: fileOf('same text') }))
  await one.edit(edits)
  const before = one.deps.writer.size
  await one.write('name 7', 'another')
  assert.ok(one.deps.writer.size - before <= 6, `${one.deps.writer.size - before} blocks`)
  const rows = await one.deps.nodes.rows(one.state.top!.names)
  let again: CID | undefined
  for (const [name, row] of rows.reverse()) again = await other.deps.nodes.change(again, new Map([[name, row]]), 1)
  assert.equal(again?.toString(), one.state.top!.names.toString())
})

test('an incremental change of a large directory equals a rebuild, and writes little', async () => {
  const machine = new Machine('m')
  const { deps } = machine
  const all = Array.from({ length: 1_100 }, (_, at) => `${at} ${'long name '.repeat(24)}`)
  await machine.edit(all.map((path) => ({ path, before: undefined, now: fileOf('same text') })))
  const isTrue = async () => {
    const { top } = machine.state
    const update = new DirectoryUpdate({ ...deps, form: 1 }, undefined)
    for (const [name, row] of await deps.nodes.rows(top?.names)) update.set(name, undefined, row)
    assert.deepEqual(top, await update.finish())
  }
  let written = 0
  const put = deps.writer.put.bind(deps.writer)
  deps.writer.put = (...given) => {
    written++
    return put(...given)
  }
  await machine.write('new', 'new')
  await machine.write(all[3]!, 'another')
  await machine.remove(all[4]!)
  await machine.write('folder/file', 'below')
  assert.ok(written < 40, `${written} blocks were written`)
  await isTrue()
  deps.nodes.flushed()
  deps.writer.delete(machine.state.top!.unixfsRoot)
  await machine.write(all[8]!, 'while a block of the UnixFS tree is lost')
  await isTrue()
  await machine.restore('', 1)
  await isTrue()
  await machine.purge(all[3]!)
  await isTrue()
  await machine.remove(all[6]!)
  await machine.purge(all[6]!)
  await isTrue()
  machine.state = await forgetVersions(deps, machine.state, 3)
  await isTrue()
  const other = new Machine('other', deps.writer)
  await other.edit([{ path: all[5]!, before: undefined, now: fileOf('of another') }])
  await machine.hear(other)
  assert.equal(machine.state.top?.odd, 1)
  await isTrue()
  // So few are left that they fit into one block.
  await machine.writeOut()
  for (const some of [all.slice(100, 200), all.slice(200)]) {
    const gone = some.filter((path) => machine.disk.has(path))
    await machine.edit(gone.map((path) => ({ path, before: machine.disk.get(path)!.tag, now: undefined })))
    await isTrue()
  }
})

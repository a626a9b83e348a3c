// The index has exactly the blocks below its roots, however their changes overlap and whenever it is saved.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { TurnsByKey } from '../../../../src/base/turns.ts'
import { Block, codecs } from '../../../../src/core/block.ts'
import { ParentCounts } from '../../../../src/peer/node/served/parent-counts.ts'
import { BufferedRows } from '../../../../src/peer/node/served/rows.ts'
import { MemoryTable } from '../../../twins/table.ts'

const cidOf = (name, code = codecs.dagCbor) => Block.of(code, Buffer.from(`${name}`)).cid

/** A clock under which a change pauses after every step, until the scheduler lets it go on. */
function pausingClock(scheduler) {
  let nowMs = 0
  const timer = (_ms, fire) => {
    void scheduler.schedule(Promise.resolve()).then(fire)
    return () => {}
  }
  return { monotonicMs: () => (nowMs += 1_000), timer }
}

function indexOver(table, childrenOf, clock = systemClock) {
  const rows = new BufferedRows(table)
  const closed = new AbortController().signal
  return new ParentCounts({ rows, childrenOf, onListed() {}, closed, clock, log: silentLog })
}

test('overlapping changes leave the blocks of the remaining roots, and no rows after the last', async () => {
  const size = 8
  const dags = fc.array(fc.array(fc.nat(size - 1), { maxLength: 4 }), { minLength: size, maxLength: size })
  const changes = fc.array(fc.record({ root: fc.nat(size - 1), adds: fc.boolean(), saves: fc.boolean() }), {
    minLength: 16,
    maxLength: 32,
  })

  await fc.assert(
    fc.asyncProperty(dags, changes, fc.scheduler(), async (dag, changes, scheduler) => {
      const nodes = dag.map((_, at) => cidOf(at))
      const below = (at) => dag[at].filter((child) => child > at)
      const childrenOf = async (node) => below(nodes.findIndex((cid) => cid.equals(node))).map((at) => nodes[at])
      const table = new MemoryTable()
      const index = indexOver(table, scheduler.scheduleFunction(childrenOf), pausingClock(scheduler))

      const turns = new TurnsByKey()
      const roots = new Set()
      const running = changes.map(async ({ root, adds, saves }) => {
        await scheduler.schedule(Promise.resolve())
        roots[adds ? 'add' : 'delete'](root)
        await turns.run(root, () => (adds ? index.add(nodes[root]) : index.remove(nodes[root])))
        if (saves) await index.saveIfWhole()
      })
      await scheduler.waitFor(Promise.all(running))
      await index.saveIfWhole()

      const reached = new Set(roots)
      for (const at of reached) for (const child of below(at)) reached.add(child)
      const reopened = indexOver(table, childrenOf)
      assert.equal(reopened.isPartial, false)
      assert.deepEqual(
        nodes.map((cid) => reopened.has(cid)),
        nodes.map((_, at) => reached.has(at)),
      )

      for (const root of roots) await reopened.remove(nodes[root])
      await reopened.saveIfWhole()
      assert.deepEqual([...table.range({})], [])
    }),
    { numRuns: 500 },
  )
})

test('a new version reads only its changed nodes, and writes no row of an unchanged block', async (t) => {
  const files = Array.from({ length: 200 }, (_, at) => cidOf(at, codecs.raw))
  const [old, next, kept] = ['old', 'next', 'kept'].map((name) => cidOf(name))
  const links = new Map([
    [old, [kept, ...files.slice(100)]],
    [next, [kept, ...files.slice(101)]],
    [kept, files.slice(0, 100)],
  ])
  const table = new MemoryTable()
  const childrenOf = t.mock.fn(async (node) => links.get([...links.keys()].find((cid) => cid.equals(node))))
  const index = indexOver(table, childrenOf)
  await index.add(old)
  await index.saveIfWhole()

  childrenOf.mock.resetCalls()
  const write = t.mock.method(table, 'write')
  await index.add(next)
  await index.remove(old)
  await index.saveIfWhole()

  assert.equal(childrenOf.mock.callCount(), 1)
  assert.equal(write.mock.calls[0].arguments[0].length, 7)
})

test('the same bytes have children only as a node, and a root counts only when all below it does', async () => {
  const [asNode, asRaw, child] = [cidOf('same'), cidOf('same', codecs.raw), cidOf('child', codecs.raw)]
  const reading = Promise.withResolvers()
  const index = indexOver(new MemoryTable(), () => reading.promise)

  const adding = index.add(asNode)
  assert.equal(index.has(asNode), false)
  reading.resolve([child])
  await adding
  await index.add(asRaw)
  await index.remove(asNode)

  assert.deepEqual([index.has(asNode), index.covers(asNode), index.has(child)], [true, false, false])
})

test('rows that were saved in the middle of a change are known as partial, and can be cleared', async () => {
  const [root, stuck] = [cidOf('root'), cidOf('stuck')]
  const files = Array.from({ length: 50_000 }, (_, at) => cidOf(at, codecs.raw))
  const table = new MemoryTable()
  const isStuck = Promise.withResolvers()
  const childrenOf = async (node) => (node.equals(root) ? [stuck, ...files] : await new Promise(isStuck.resolve))
  void indexOver(table, childrenOf).add(root)
  await isStuck.promise

  const reopened = indexOver(table, childrenOf)
  assert.equal(reopened.isPartial, true)
  await reopened.clear()
  await reopened.saveIfWhole()
  assert.deepEqual([...table.range({})], [])
})

test('a node stays whole if another root takes it over in the middle of its removal', async () => {
  const [old, node, leaf] = [cidOf('old'), cidOf('node'), cidOf('leaf', codecs.raw)]
  const childrenOf = async (cid) => (cid.equals(old) ? [node] : [leaf])
  let pause = Promise.resolve()
  const index = indexOver(new MemoryTable(), childrenOf, pausingClock({ schedule: () => pause }))
  await index.add(old)

  const resumed = Promise.withResolvers()
  pause = resumed.promise
  const removing = index.remove(old)
  pause = Promise.resolve()
  await index.add(node)
  resumed.resolve()
  await removing

  assert.deepEqual([index.has(old), index.has(node), index.has(leaf)], [false, true, true])
})

// Unit tests of the tree of blocks that stores the rows of one directory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { codecs } from '../../src/core/block.ts'
import { emptyRow } from '../../src/folders/map/entries.ts'
import { inTreeOrder, Nodes } from '../../src/folders/map/nodes.ts'
import type { Row } from '../../src/folders/map/types.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'
import { fileOf, Machine } from './machines.ts'

const rowOf = (count: number): Row => ({ ...emptyRow, purged: [{ writer: 'm', count }] })
const countOf = (row: Row | undefined) => row?.purged.at(0)?.count

test('the differences between two trees of any shape are found, each name once', async () => {
  const writer = new MemoryBlocks()
  const nodes = new Nodes({ reader: writer, writer })
  // So long that a few dozen of them are more than one block.
  const tree = fc.dictionary(
    fc.nat(400).map((name) => `${name}`.padEnd(250, '.')),
    fc.nat(2).map(rowOf),
    { maxKeys: 200, size: 'max' },
  )
  const rootOf = (rows: Record<string, Row>) => nodes.change(undefined, new Map(Object.entries(rows)), 2)
  const isTrue = async (one: Record<string, Row>, other: Record<string, Row>) => {
    const found = (await Array.fromAsync(nodes.differences(await rootOf(one), await rootOf(other)))).flat()
    const names = new Set([...Object.keys(one), ...Object.keys(other)])
    const differing = [...names].filter((name) => countOf(one[name]) !== countOf(other[name]))
    assert.deepEqual(found.map(([name]) => name).sort(), differing.sort())
    for (const [name, its, others] of found) assert.deepEqual([its, others], [one[name], other[name]])
    const inOther = (await Array.fromAsync(nodes.differencesIn(await rootOf(one), await rootOf(other)))).flat()
    assert.deepEqual(new Set(inOther), new Set(found.filter(([, , row]) => row)))
  }
  const some = fc.array(fc.tuple(fc.nat(400), fc.nat(2)), { maxLength: 3 })
  await fc.assert(
    fc.property(tree, tree, some, async (one, other, few) => {
      await isTrue(one, other)
      const changed = few.map(([name, count]) => [`${name}`.padEnd(250, '.'), rowOf(count)])
      await isTrue(one, { ...one, ...Object.fromEntries(changed) })
    }),
    { numRuns: 50 },
  )
})

test('the blocks of a failed change are not assumed to be stored', async () => {
  const lost = new MemoryBlocks()
  const nodes = new Nodes({ reader: lost, writer: { put: async () => {} } })
  const change = async () => await nodes.change(undefined, new Map([['name', rowOf(1)]]), 2)
  const root = await change()
  assert.equal(await nodes.count(root!), 1)
  nodes.forgetWritten()
  await assert.rejects(nodes.count(root!))
})

test('names that are added in the order of the tree write each of its blocks about once', async () => {
  const names = Array.from({ length: 3_000 }, (_, index) => `name ${index}`)
  const written = async (all: readonly string[]) => {
    const machine = new Machine('m')
    let count = 0
    const put = machine.deps.writer.put.bind(machine.deps.writer)
    machine.deps.writer.put = (block) => {
      if (block.cid.code === codecs.dagCbor) count++
      return put(block)
    }
    for (let at = 0; at < all.length; at += 300)
      await machine.edit(all.slice(at, at + 300).map((path) => ({ path, before: undefined, now: fileOf('same text') })))
    return count
  }
  const inOrder = inTreeOrder(names)
  assert.deepEqual(new Set(inOrder), new Set(names))
  const [few, many] = [await written(inOrder), await written(names)]
  assert.ok(3 * few < many, `${few} and ${many} blocks`)
})

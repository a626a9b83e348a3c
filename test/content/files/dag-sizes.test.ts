// The size of a DAG that extends earlier ones is never understated, stays close, and costs only the new nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { measureDag } from '../../../src/content/files/read/dag.ts'
import { DagSizes } from '../../../src/content/files/read/dag-sizes.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { encodeCbor } from '../../../src/core/cbor.ts'

class Blocks {
  reads = 0
  #blocks = new Map()

  #put(block) {
    this.#blocks.set(`${block.cid}`, block)
    return block.cid
  }

  leaf = (sizeBytes) => this.#put(Block.of(codecs.raw, Buffer.from(`${this.#blocks.size}`.padEnd(sizeBytes))))
  node = (...links) => this.#put(Block.of(codecs.dagCbor, encodeCbor([`${this.#blocks.size}`.padEnd(100), links])))
  sizeOf = (cid) => this.#blocks.get(`${cid}`).bytes.byteLength

  async get(cid) {
    this.reads++
    return this.#blocks.get(`${cid}`)
  }
}

test('no size is understated, whatever the DAGs share', async () => {
  const node = fc.record({ back: fc.array(fc.nat(40), { maxLength: 4 }), leaves: fc.nat(40), isMeasured: fc.boolean() })

  await fc.assert(
    fc.property(fc.array(node, { maxLength: 40, size: 'max' }), async (nodes) => {
      const blocks = new Blocks()
      const sizes = new DagSizes()
      const made = [blocks.leaf(5_000)]

      for (const { back, leaves, isMeasured } of nodes) {
        const fresh = Array.from({ length: leaves }, () => blocks.leaf(100))
        made.push(...fresh.slice(0, 1), blocks.node(...back.map((at) => made.at(-1 - (at % made.length))), ...fresh))
        if (!isMeasured) continue

        const { dagBytes } = await sizes.estimate(blocks, made.at(-1), {})
        assert.ok(dagBytes >= (await measureDag(blocks, made.at(-1))).dagBytes)
      }
    }),
    { numRuns: 40 },
  )
})

const shapes = {
  'a chain': (blocks, heads) => blocks.node(...heads.slice(-1)),
  'a log with several parents': (blocks, heads) =>
    blocks.node(...[1, 2, 4, 8].flatMap((back) => heads.at(-back) ?? [])),
  'a chain whose records all link to one large leaf': (blocks, heads) => {
    blocks.large ??= blocks.leaf(1_000_000)
    return blocks.node(blocks.large, ...heads.slice(-1))
  },
  'a tree in which one leaf changes': (blocks, heads) => {
    const branch = () => blocks.node(blocks.shared, blocks.leaf(1_000))
    blocks.shared ??= blocks.leaf(50_000)
    blocks.branches ??= Array.from({ length: 300 }, branch)
    blocks.branches[heads.length % 300] = branch()
    return blocks.node(...blocks.branches)
  },
}

for (const [name, next] of Object.entries(shapes))
  test(`${name} costs a few reads for each new root`, async () => {
    const blocks = new Blocks()
    const sizes = new DagSizes()
    const heads = []
    const estimates = []

    for (let at = 0; at < 400; at++) {
      heads.push(next(blocks, heads))
      estimates.push(await sizes.estimate(blocks, heads.at(-1), {}))
    }

    const estimate = estimates.at(-1)
    assert.ok(blocks.reads < 400 * 40, `${blocks.reads} reads`)
    assert.ok(estimate.base.equals(heads.at(-2)))
    assert.ok(estimate.dagBytes <= 1.25 * (await measureDag(blocks, heads.at(-1))).dagBytes)
  })

// The frontier of links that a fetch has yet to follow: it accepts wide DAGs and refuses unbounded ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import { Frontier } from '../../../src/network/exchange/frontier.ts'

const node = Block.of(codecs.dagCbor, Uint8Array.of(0))

function afterManyNodes(linksOfEach: number): Frontier {
  const frontier = new Frontier([], { linksOf: () => Array(linksOfEach).fill(node.cid) })
  for (let count = 0; count < 2 * limits.dagDepthMax; count++) frontier.expand(node)
  return frontier
}

test('thousands of concurrently fetched nodes are followed, unless they have millions of links', () => {
  assert.equal(afterManyNodes(12).next(), node.cid)
  assert.throws(() => afterManyNodes(1_000).next(), { code: 'PEER_BROKEN' })
})

// An add does not read back what it has just written. Every later check of the same blocks does.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { FreshSkips } from '../../../src/content/pins/holder/fresh-skips.ts'
import { Store } from '../../../src/content/store/open.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { temporary } from '../../interfaces/library/peers.ts'

const MiB = 1024 * 1024

/** Returns a function that counts the different leaves that any store has read since. */
function watchLeafReads(t: TestContext) {
  const { mock } = t.mock.method(Store.prototype, 'get')
  return () => {
    const leaves = mock.calls.map((call) => call.arguments[0]).filter(({ code }) => code === codecs.raw)
    return new Set(leaves.map(String)).size
  }
}

test('the author counts its copy without reading it back', async (t) => {
  await using peer = await temporary()
  const content = randomBytes(24 * MiB)
  const leavesRead = watchLeafReads(t)

  const { cid } = await peer.add(content, { copies: 1, wait: 1 })
  assert.ok(leavesRead() <= 4, `only audits read leaves, but ${leavesRead()} were read`)
  assert.ok(content.equals(Buffer.concat(await Array.fromAsync(peer.cat(cid)))))
})

test('a pin of content that was added without one reads all of it', async (t) => {
  await using peer = await temporary()
  const { cid } = await peer.add(randomBytes(6 * MiB), { pin: false })
  const leavesRead = watchLeafReads(t)

  await peer.pinAdd(cid, { copies: 1, wait: 1 })
  assert.equal(leavesRead(), 6)
})

test('only a replica without a history of damage skips fresh blocks', () => {
  const { cid } = Block.of(codecs.raw, Buffer.from('a block'))
  const skips = (replica, isDoubted = false) => {
    const fresh = new FreshSkips({ takeFresh: () => true }, { replica, isDoubted })
    const isSkipped = fresh.isVerified(cid)
    assert.equal(fresh.wereTaken, isSkipped)
    return isSkipped
  }

  assert.equal(skips({ wasHeld: false }), true, 'a new replica')
  assert.equal(skips({ wasHeld: true, verified: cid }), true, 'a group that has grown')
  assert.equal(skips({ wasHeld: true }), false, 'after a failed audit')
  assert.equal(skips({ wasHeld: false }, true), false, 'after a lost block')
})

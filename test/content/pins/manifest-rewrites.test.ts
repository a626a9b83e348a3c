// The conditions under which groups are released or built again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { isSettled } from '../../../src/content/pins/groups/manifest-rewrites.ts'
import { hasAllBlocks } from '../../../src/core/walk.ts'
import { ContentMaker } from '../../../src/lab/sim/pins/content.ts'

const group = (...states) => ({ report: { possible: 2, holders: states.map((state, peer) => ({ peer, state })) } })

test('a group that no member has room for does not hold back the release that would make room', () => {
  assert.equal(isSettled([group('held'), group('full', 'full')]), true)
  for (const waiting of [group('full', 'fetching'), group('full', 'away'), group(), { report: undefined }])
    assert.equal(isSettled([group('held'), waiting]), false)
})

test('a DAG has all its blocks only if no leaf and no node is missing', async () => {
  const random = seededRandom(1)
  const { root, blocks } = new ContentMaker(random).make()
  for (const missing of [undefined, ...blocks]) {
    const find = (cid) => blocks.find((block) => block !== missing && block.cid.equals(cid))
    const readable = { has: (cid) => find(cid) !== undefined, get: async (cid) => find(cid) }
    assert.equal(await hasAllBlocks({ readable, linksOf, clock: systemClock, random }, root, {}), !missing)
  }
})

// Tagged pin requests: they are independent of all other pin requests of a pin.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { isRemoved, isTrash, type Pin, tagOf, withRequest } from '../../../src/content/pins/pin.ts'
import { removedTag } from '../../../src/content/pins/trash.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const { cid } = Block.of(codecs.raw, Uint8Array.of(1))

test('adding and removing tagged pin requests never changes the others, and the last one goes to the trash', async () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.constantFrom('a', 'b', 'c', undefined)), {
    maxLength: 150,
    size: 'max',
  })
  const property = fc.property(steps, (steps) => {
    let pin: Pin | undefined
    const standing = new Set()
    for (const [at, [adds, tag]] of steps.entries()) {
      if (adds) {
        pin = withRequest(pin, cid, 1, { id: tag ? `${tag}~${at}` : `${at}`, by: 'self', copies: 3, offload: false })
        standing.add(tag)
      } else if (pin && tag) {
        pin = removedTag(pin, tag, at, 1_000)
        standing.delete(tag)
      }
      if (!pin) continue
      assert.deepEqual(new Set(pin.pinRequests.filter((pinRequest) => !isRemoved(pinRequest)).map(tagOf)), standing)
      assert.equal(isTrash(pin), standing.size === 0)
      assert.ok(pin.pinRequests.length <= 5)
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 50 })
})

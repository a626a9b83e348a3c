// What a repair costs on the wire. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileOf, worldOf } from './world.ts'

test('a repair receives each lost block once, although two members have it', async () => {
  using world = await worldOf([{ capacity: 0 }, {}, {}, {}, {}])
  const [[adder, lost, ...others], { cluster, call, pass }] = [world, world]
  for (const name of 'abcdefghijkl') {
    const { cid, block, bytes } = fileOf(name)
    await call(adder.program.pin({ root: cid, blocks: [block], sizeBytes: bytes.length }, { copies: 3 }))
  }
  await pass()
  const received = () =>
    others.reduce((sum, { program }) => sum + program.components.exchange.status().bytesReceived, 0)
  const [before, { heldBytes }] = [received(), lost.program.pins.summary()]
  cluster.crash(lost.peer, { power: true })
  await pass(0, 3)
  assert.ok(heldBytes > 0)
  assert.equal(received() - before, heldBytes)
})

// A block that a peer may not serve looks missing over every protocol.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dagOf } from './dags.ts'
import { failureOf, fetchAll, World } from './world.ts'

for (const onlyBitswap of [false, true])
  test(`a withheld block is not sent over ${onlyBitswap ? 'Bitswap' : 'the blocks protocol'}`, async () => {
    await using world = new World()
    const dag = dagOf({ leaves: 3 })
    await world.provider('provider', dag.blocks, { onlyBitswap, mayServe: (cid) => cid.equals(dag.root) })
    const fetcher = await world.peer('fetcher')

    await failureOf(fetchAll(world, fetcher, dag))

    for (const { cid } of dag.blocks) assert.equal(fetcher.store.has(cid), cid.equals(dag.root))
  })

// How soon purged content leaves the store, with whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { householdOf } from '../idle/household.ts'

const names = ['first', 'second', 'unpurged']

test('without roles, a second purge does not wait for the pause between compactions', async () => {
  using house = await householdOf({ folders: 1, capacities: [1e9] })
  const [{ peer, disks, store }] = house
  const contentOf = (name, version) => Buffer.alloc(50_000, `${version} ${name}`)
  const isStored = (name, version) => store.has(Block.of(codecs.raw, contentOf(name, version)).cid)

  for (const version of ['old', 'new']) {
    for (const name of names) disks[0].files.put(`/f0/${name}`, contentOf(name, version))
    await house.run(90_000)
  }

  for (const name of ['first', 'second']) {
    assert.ok(isStored(name, 'old'))
    await house.call(peer.folders.purge('f0', name))
    await house.run(8_000)

    await house.call(peer.gc())
    assert.equal(isStored(name, 'old'), false, `the old version of ${name} is deleted`)
  }

  assert.ok(isStored('unpurged', 'old'))
  for (const name of names) assert.ok(isStored(name, 'new'))
})

// A manifest that only the index of a private folder keeps is replaced when it rots. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileOf, worldOf } from '../../content/pool/world.ts'

test('a rotten manifest of the index does not hold up garbage collection', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }, {}], { isPrivate: true })
  const [author, reader] = world
  await world.call(reader.program.put('own', fileOf('own').bytes))
  await world.pass()
  await world.call(author.program.put('first', fileOf('first', 2_000_000).bytes))
  await world.pass()
  // Its own writes do not make the reader index the new manifests.
  await world.call(reader.program.put('second', fileOf('second', 2_000_000).bytes))
  await world.pass()
  const { pins } = reader.program.store
  const { indexed = [], other } = Object.groupBy(pins.names(''), (name) =>
    name.startsWith('sealed-index/') ? 'indexed' : 'other',
  )
  const outdated = indexed
    .map((name) => pins.kept(name))
    .filter((cid) => !other.some((name) => pins.kept(name).equals(cid)))
  assert.ok(outdated.length > 0)
  reader.rot(outdated)
  assert.ok((await world.call(reader.program.collect())).incomplete.length > 0)
  await world.pass(0, 3)
  assert.deepEqual((await world.call(reader.program.collect())).incomplete, [])
})

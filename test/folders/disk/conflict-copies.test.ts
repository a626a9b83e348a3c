// A conflict copy stays until it is removed, and never takes the name of its file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pair } from './pair.ts'

async function inConflict(t) {
  const world = await pair(t, { vault: 'base', other: 'other' })
  world.anna.save('vault', 'anna')
  world.ben.save('vault', 'ben')
  await world.sync()
  const [name, text] = Object.entries(world.anna.tree).find(([path]) => path.includes('conflict'))
  return { ...world, copy: { [name]: text }, winner: world.anna.tree.vault }
}

const ways = {
  'is deleted': [({ files }) => files.delete('/anna/vault'), () => ({})],
  'is renamed': [({ anna }) => anna.rename('vault', 'moved'), (winner) => ({ moved: winner })],
  'is moved without a disk': [({ ben }) => ben.move('vault', 'moved'), (winner) => ({ moved: winner })],
  'is deleted and saved again': [
    async ({ files, anna, sync }) => {
      files.delete('/anna/vault')
      await sync()
      anna.save('vault', 'saved')
    },
    () => ({ vault: 'saved' }),
  ],
}
for (const [way, [act, left]] of Object.entries(ways))
  test(`a conflict copy keeps its name when its file ${way}`, async (t) => {
    const world = await inConflict(t)
    await act(world)
    await world.sync()
    const expected = { other: 'other', ...world.copy, ...left(world.winner) }
    assert.deepEqual([world.anna.tree, world.ben.tree], [expected, expected])
  })

test('a copy that has outlived its file can be deleted', async (t) => {
  const { anna, ben, files, copy, sync } = await inConflict(t)
  files.delete('/anna/vault')
  await sync()
  files.delete(`/ben/${Object.keys(copy)[0]}`)
  await sync()
  assert.deepEqual([anna.tree, ben.tree], [{ other: 'other' }, { other: 'other' }])
})

test('an edit wins over a deletion, also over one into the trash of an application', async (t) => {
  const { anna, ben, files, sync } = await pair(t, { a: 'a', b: 'b' })
  files.delete('/anna/a')
  anna.rename('b', '.trash/b')
  for (const path of ['a', 'b']) ben.save(path, 'edited')
  await sync()
  const expected = { a: 'edited', b: 'edited', '.trash/b': 'b' }
  assert.deepEqual([anna.tree, ben.tree], [expected, expected])
})

for (const backup of ['~WRL0001.tmp', 'report~', 'report.bak'])
  test(`an edit does not follow its file to '${backup}' in the middle of a save`, async (t) => {
    const { anna, ben, files, sync } = await pair(t, { report: 'base' })
    anna.rename('report', backup)
    ben.save('report', 'edited')
    await sync()
    files.delete(`/anna/${backup}`)
    await sync()
    assert.deepEqual([anna.tree, ben.tree], [{ report: 'edited' }, { report: 'edited' }])
  })

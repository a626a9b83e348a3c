// Names that differ only in Unicode form, in lean, partial and private folders. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolFolder } from '../../src/lab/sim/pool/workload.ts'
import { worldOf } from '../content/pool/world.ts'

const [composed, decomposed] = ['\u00e9t\u00e9', 'e\u0301te\u0301']

const save = ({ disk }, path, text) => disk.write(path, text, { isPrivate: false })
const rename = ({ disk: { files, root } }, from, to) => files.rename(`${root}/${from}`, `${root}/${to}`)
const missing = ({ program }) => program.folder.disk.status().missing.files
const within = (directory, files) =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [`${directory}/${name}`, text]))

function texts({ disk }) {
  const files = [...disk.tree].filter(([path, cid]) => cid && !path.startsWith('keep'))
  return Object.fromEntries(files.map(([path]) => [path, `${Buffer.from(disk.bytesAt(`${disk.root}/${path}`))}`]))
}

/** A Linux machine that has `files`, and a Mac. */
async function started(context, files, { role = 'whole', only, isPrivate }) {
  const machines = [
    { role: 'whole', personality: 'ext4' },
    { role, personality: 'APFS' },
  ]
  const world = await worldOf([...machines, {}], { copies: 2, isPrivate })
  context.after(() => world[Symbol.dispose]())
  const [linux, mac] = world
  const sync = () => world.cluster.time.run(90_000)
  const select = async (only) => {
    const { missing } = await world.call(mac.program.peer.folders.select(poolFolder.name, { only }))
    assert.deepEqual(missing, [])
    await sync()
  }
  for (const [path, text] of Object.entries(files)) save(linux, path, text)
  await sync()
  if (only) await select(only)
  return { linux, mac, sync, select }
}

const twins = { ...within(composed, { a: 'a', same: 'same' }), ...within(decomposed, { b: 'b', same: 'same' }) }

for (const options of [{ role: 'lean' }, { role: 'partial', only: [decomposed] }, { isPrivate: true }])
  test(`twins are merged, edited, renamed and deleted ${JSON.stringify(options)}`, async (context) => {
    const { linux, mac, sync } = await started(context, twins, options)
    assert.deepEqual([texts(mac), missing(mac)], [within(composed, { a: 'a', b: 'b', same: 'same' }), 0])
    for (const name of ['b', 'same']) save(mac, `${composed}/${name}`, `${name} 2`)
    await sync()
    assert.deepEqual(texts(linux), {
      ...within(composed, { a: 'a', same: 'same 2' }),
      ...within(decomposed, { b: 'b 2', same: 'same 2' }),
    })
    save(linux, `${decomposed}/same`, 'other')
    await sync()
    assert.equal(missing(mac), 1)
    linux.disk.remove(`${composed}/same`)
    await sync()
    rename(mac, composed, 'summer')
    await sync()
    for (const machine of [linux, mac])
      assert.deepEqual([texts(machine), missing(machine)], [within('summer', { a: 'a', b: 'b 2', same: 'other' }), 0])
    mac.disk.remove('summer')
    await sync()
    assert.deepEqual(texts(linux), {})
  })

test('deselecting twins deletes none, and leaves nothing waiting', async (context) => {
  const all = { ...twins, [`${decomposed}/a`]: 'other', 'd/x': 'x' }
  const { linux, mac, select } = await started(context, all, {})
  await select(['d'])
  assert.deepEqual([texts(linux), texts(mac), missing(mac)], [all, { 'd/x': 'x' }, 0])
  await select(['.'])
  assert.deepEqual([texts(linux), Object.keys(texts(mac)).length, missing(mac)], [all, 4, 1])
})

test('a selection follows the rename of its twin', async (context) => {
  const { linux, mac, sync } = await started(context, twins, { role: 'partial', only: [composed] })
  rename(linux, decomposed, 'summer')
  await sync()
  assert.deepEqual(texts(mac), texts(linux))
})

for (const [title, parent, other] of [
  ['NFC', composed, decomposed],
  ['NFD', decomposed, composed],
])
  test(`a selection in ${title} below twins is found, and follows their rename here`, async (context) => {
    const all = { ...within(parent, { 'in/a': 'a', 'out/b': 'b' }), [`${other}/out/c`]: 'c' }
    const { linux, mac, sync } = await started(context, all, { role: 'partial', only: [`${other}/in`] })
    rename(mac, composed, 'summer')
    await sync()
    assert.deepEqual(texts(mac), { 'summer/in/a': 'a' })
    assert.deepEqual(texts(linux), within('summer', { 'in/a': 'a', 'out/b': 'b', 'out/c': 'c' }))
  })

// Names that differ only in Unicode form, on disks that treat them as one and on disks that do not.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { wantedBetween } from '../../../src/folders/map/differences.ts'
import { Engines } from '../../../src/lab/sim/folders/engines.ts'

const [composed, decomposed, mixed] = ['\u00e9t\u00e9', 'e\u0301te\u0301', '\u00e9te\u0301']

async function started(personalities, { running = personalities.length } = {}) {
  const engines = new Engines({ seed: 1, personalities })
  for (const machine of engines.machines.slice(0, running)) await engines.start(machine)
  const sync = async () => {
    for (let round = 0; round < 3; round++) await engines.time.run(3_000).then(() => engines.exchange())
  }
  return { engines, machines: engines.machines, sync }
}

const save = ({ disk }, path, text) => disk.write(path, text, { isPrivate: false })
const missing = ({ folder }) => folder.disk.status().missing.files

function texts({ disk }) {
  const files = [...disk.tree].filter(([path, cid]) => cid && path !== 'keep')
  return Object.fromEntries(files.map(([path]) => [path, `${Buffer.from(disk.bytesAt(`${disk.root}/${path}`))}`]))
}

async function stored({ folder: { state } }) {
  const all = await Array.fromAsync(wantedBetween(state.nodes, undefined, state.state.top))
  return new Set(all.filter(({ path, item }) => item.type === 'file' && path !== 'keep').map(({ path }) => path))
}

for (const [title, one, other] of [
  ['NFC and NFD', composed, decomposed],
  ['NFD and a mixed form', decomposed, mixed],
  ['a mixed form and NFC', mixed, composed],
])
  describe(title, () => {
    test('two Macs merge a directory, and stored names stay', async () => {
      const { engines, machines, sync } = await started(['APFS', 'APFS'])
      const [anna, ben] = machines
      for (const name of ['same', 'a']) save(anna, `${one}/${name}`, name)
      for (const name of ['same', 'b']) save(ben, `${other}/${name}`, name)
      await sync()
      await engines.stop(anna).then(() => engines.start(anna))
      save(anna, `${one}/b`, 'b 2')
      save(ben, `${other}/same`, 'same 2')
      await sync()
      const all = { [`${composed}/a`]: 'a', [`${composed}/b`]: 'b 2', [`${composed}/same`]: 'same 2' }
      for (const machine of machines) assert.deepEqual([texts(machine), missing(machine)], [all, 0])
      assert.deepEqual(await stored(anna), new Set([`${one}/a`, `${one}/same`, `${other}/b`, `${other}/same`]))
      anna.disk.remove(one)
      await sync()
      assert.deepEqual([...ben.disk.tree.keys()], ['keep'])
    })

    for (const personality of ['APFS', 'HFS+'])
      test(`two files from Linux arrive where they can, and ${personality} deletes neither`, async () => {
        const { machines, sync } = await started(['ext4', 'NTFS', personality])
        const [linux, windows, mac] = machines
        for (const name of [one, other]) save(linux, `d/${name}`, 'same')
        await sync()
        mac.disk.rename('d', 'e')
        await sync()
        save(linux, `e/${other}`, 'other')
        await sync()
        assert.deepEqual([texts(windows), missing(mac)], [{ [`e/${one}`]: 'same', [`e/${other}`]: 'other' }, 1])
        linux.disk.remove(`e/${one}`)
        await sync()
        assert.deepEqual([texts(mac), missing(mac)], [{ [`e/${composed}`]: 'other' }, 0])
        assert.deepEqual(texts(linux), { [`e/${other}`]: 'other' })
      })
  })

test('a Mac that saves under the other form renames nothing', async () => {
  const { machines, sync } = await started(['ext4', 'APFS'])
  const [linux, mac] = machines
  save(linux, composed, 'first')
  await sync()
  save(mac, 'temporary', 'second')
  mac.disk.rename('temporary', decomposed)
  await sync()
  assert.deepEqual(texts(linux), { [composed]: 'second' })
})

test('a copy in the other form is recognized when the folder is opened there', async () => {
  const { engines, machines, sync } = await started(['ext4', 'APFS'], { running: 1 })
  const [linux, mac] = machines
  for (const name of ['same', 'deleted']) save(linux, `${composed}/${name}`, name)
  for (const name of ['same', 'deleted', 'new']) save(mac, `${decomposed}/${name}`, name)
  await sync()
  linux.disk.remove(`${composed}/deleted`)
  await sync()
  await engines.start(mac, { joins: linux })
  await sync()
  assert.deepEqual(texts(linux), { [`${composed}/same`]: 'same', [`${composed}/new`]: 'new' })
  assert.deepEqual([mac.folder.disk.status().held.files, missing(mac)], [1, 0])
})

test('a blocked twin follows the rename of a merged directory, and is not lost', async () => {
  const { machines, sync } = await started(['ext4', 'APFS'])
  const [linux, mac] = machines
  for (const name of [composed, decomposed]) save(linux, `${name}/a`, name)
  await sync()
  save(linux, `${composed}/b`, 'b')
  save(linux, `${decomposed}/c`, 'c')
  mac.disk.rename(composed, 'summer')
  await sync()
  assert.deepEqual(texts(mac), texts(linux))
  const moved = Object.entries(texts(linux)).filter(([path]) => path.startsWith('summer/'))
  assert.deepEqual(moved.map(([, text]) => text).sort(), ['b', 'c', decomposed, composed])
})

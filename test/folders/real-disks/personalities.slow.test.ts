// Compares the personalities of the simulated disk with real mounts, as far as drivers on Linux show their behavior.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { platform } from '../../../src/base/platform.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { MemoryFiles } from '../../../src/lab/sim/folders/memory-files.ts'
import { personalities } from '../../../src/lab/sim/folders/personalities.ts'
import { Disk } from './disks.ts'
import { enterSandbox, rootShell, scratch } from './sandbox.ts'

const skip = await enterSandbox()
const real = userFiles({ random: seededRandom(1) })

const names = [
  ...['note', 'NOTE', 'caf\u00e9', 'cafe\u0301', 'CAF\u00c9', '\u00c5', '\u212b', '\ud55c', '\u1112\u1161\u11ab'],
  ...['ma\u00df', 'MASS', '\u03c3', '\u03a3', '\u03c2', 'i', '\u0131', '\u0130', '\u{10400}', '\u{10428}'],
  ...Array.from('\\:*?"<>|\t+', (character) => `a${character}b`),
  ...['aux', 'nul.txt', 'dot.', 'space '],
]
const longNames = [
  ...[255, 256].flatMap((length) => ['x'.repeat(length), '\u0436'.repeat(length)]),
  ...['\u5199'.repeat(85), '\u5199'.repeat(86), '\u{1f600}'.repeat(127), '\u{1f600}'.repeat(128)],
]

async function fatesOfNames(files, top, names) {
  const fates = {}
  for (const name of names)
    fates[`${escape(name.slice(0, 8))} (${name.length})`] = await files.makeFolder(`${top}/${name}`).then(
      (isNew) => (isNew ? 'new' : 'taken'),
      () => 'refused',
    )
  return fates
}

/** How the IDs differ from that of a file: after its rename, and of the file that is created after its deletion. */
async function idSteps({ create, rename, remove, idOf }) {
  create('first')
  const first = await idOf('first')
  rename('first', 'renamed')
  const renamed = await idOf('renamed')
  await remove('renamed')
  create('next')
  return [renamed - first, (await idOf('next')) - first]
}

/** The driver reports only the record number, so the sequence number is read from the image. */
async function ntfsIdOf(disk, name) {
  await disk.unmount()
  const info = await rootShell(`ntfsinfo -F /${name} ${disk.image}`)
  await disk.mount()
  return (BigInt(/Seq\. Numb\.:\s+(\d+)/.exec(info)[1]) << 48n) + BigInt(/Inode (\d+)/.exec(info)[1])
}

for (const kind of ['ext4', 'NTFS', 'exFAT'])
  test(`the model of ${kind} behaves like a real mount`, { skip }, async (context) => {
    const disk = await Disk.create(kind, '32M')
    if (disk.skip) return context.skip(disk.skip)
    const model = new MemoryFiles({ clock: systemClock, personality: personalities[kind] })
    const at = (name) => `${disk.path}/${name}`
    model.makeFolder(disk.path)

    await context.test('case, Unicode forms and characters', async () => {
      assert.deepEqual(
        await fatesOfNames(model.process(), disk.path, names),
        await fatesOfNames(real, disk.path, names),
      )
    })

    await context.test('lengths', async () => {
      const { path } = kind === 'NTFS' ? await Disk.create('NTFS with long names', '32M') : disk
      assert.deepEqual(
        await fatesOfNames(model.process(), disk.path, longNames),
        await fatesOfNames(real, path, longNames),
      )
    })

    await context.test('capabilities and times', async () => {
      const probed = await real.capabilities(disk.path, { mayWrite: true })
      for (const key of ['foldsCase', 'unicode', 'modes', 'hardLinks', 'clones'])
        assert.equal(model.capabilities[key], probed[key], key)
      const mtimeMs = Date.UTC(2020, 0, 1, 0, 0, 2, 250)
      fs.writeFileSync(at('dated'), '')
      model.put(at('dated'), new Uint8Array(0))
      for (const files of [real, model]) await files.setAttributes(at('dated'), { mtimeMs })
      await disk.remount()
      assert.equal(model.statAt(at('dated')).mtimeMs, (await real.stat(at('dated'))).mtimeMs)
      // exfat-fuse stores odd seconds. The model is as coarse as the coarsest driver.
      assert.equal(probed.timeStepMs, Math.min(1_000, model.capabilities.timeStepMs))
    })

    await context.test('file IDs are distrusted on FAT alone where the system reports no type', async (context) => {
      context.mock.property(platform, 'hasLinuxCalls', false)
      for (const mayWrite of [true, false]) {
        const { type, stableInodes } = await real.capabilities(disk.path, { mayWrite })
        assert.deepEqual([type, stableInodes], ['unknown', model.capabilities.stableInodes])
      }
    })

    // exfat-fuse invents its IDs.
    if (kind !== 'exFAT')
      await context.test('a rename keeps a file ID, and the next file reuses it', async () => {
        const modeled = await idSteps({
          create: (name) => model.put(at(name), new Uint8Array(0)),
          rename: (from, to) => model.rename(at(from), at(to)),
          remove: (name) => model.delete(at(name)),
          idOf: (name) => model.nodeAt(at(name)).id,
        })
        // ntfs-3g searches for free records from the start only after a mount.
        await disk.remount()
        const measured = await idSteps({
          create: (name) => fs.writeFileSync(at(name), ''),
          rename: (from, to) => fs.renameSync(at(from), at(to)),
          remove: (name) => real.remove(at(name)).then(() => disk.remount()),
          idOf: (name) => (kind === 'NTFS' ? ntfsIdOf(disk, name) : fs.statSync(at(name), { bigint: true }).ino),
        })
        assert.deepEqual(modeled, measured)
      })
  })

test('neighboring IDs above 2^53 are read exactly, singly and in batches', { skip }, async (context) => {
  const disk = await Disk.create('ext4', '32M')
  if (disk.skip) return context.skip(disk.skip)
  // overlayfs puts the number of the layer into the top bits.
  const mount = `mount -t overlay -o xino=on,lowerdir=${disk.path},upperdir=upper,workdir=work none merged`
  await rootShell(`mkdir upper work merged; touch ${disk.path}/{0..19}`, scratch)
  if (await rootShell(`${mount} || echo failed`, scratch)) return context.skip('cannot mount overlayfs')
  const paths = Array.from({ length: 20 }, (_, name) => `${scratch}/merged/${name}`)
  assert.equal(new Set(paths.map((path) => fs.statSync(path).ino)).size, 1)
  const exact = (await rootShell(`stat -c %i ${paths.join(' ')}`)).split('\n').map(BigInt)
  for (const stats of [await real.statAll(paths), await Promise.all(paths.map((path) => real.stat(path)))]) {
    assert.deepEqual(
      stats.map(({ inode }) => inode),
      exact,
    )
    const { ino, mtimeMs } = fs.statSync(paths[0])
    assert.equal(stats[0].fingerprint, `${ino} ${mtimeMs}`, 'as earlier releases have indexed it')
  }
})

// Names of more than 255 bytes on a real exFAT disk, with release 0.4.0, which stored them and could not read them again.
import assert from 'node:assert/strict'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Disk } from '../folders/real-disks/disks.ts'
import { enterSandbox } from '../folders/real-disks/sandbox.ts'
import { installRelease, lacksRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { ok, untilSynced, writeTree } from './peers.ts'

const commit = '4c305bd4'
const skip = (await enterSandbox()) ?? (await lacksRelease(commit)) ?? false
const [long, deleted] = ['文', '字'].map((character) => `${character.repeat(90)}.txt`)
const says = (peer, pattern, ...args) =>
  until(
    `${args.join(' ')} says ${pattern}`,
    async () => {
      const { lines, stderr } = await peer.run(...args)
      return pattern.test(JSON.stringify(lines) + stderr)
    },
    { everyMs: 500 },
  )

test('an upgrade repairs a folder with long names', { skip }, async (t) => {
  const disk = await Disk.create('exFAT', '64M')
  if (disk.skip) return t.skip(disk.skip)
  await using release = await installRelease(commit)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const restart = (peer, program) => peer.end('SIGTERM').then(() => program.again(peer.home, peer))
  let [anna, ben] = await old.cluster(['anna', 'ben'])
  const [broken, sound] = ['broken', 'sound'].map((name) => ['a', 'b'].map((side) => join(disk.path, side, name)))
  for (const [name, roots] of Object.entries({ broken, sound })) {
    await writeTree(roots[0], { note: 'first' })
    await ok(anna, 'folder', 'share', roots[0])
    await ok(ben, 'folder', 'open', name, roots[1])
    await untilSynced(roots, ({ note }) => note === 'first')
  }
  await writeTree(broken[0], { note: 'second', [long]: 'long', [deleted]: 'deleted' })
  await says(anna, /字/, 'folder', 'versions', 'broken')
  await rm(join(broken[0], deleted))
  await says(anna, /"deleted"/, 'folder', 'versions', 'broken')
  anna = await restart(anna, old)
  await says(anna, /a bad name/, 'folder', 'versions', 'broken')
  await writeTree(broken[0], { anna: 'meanwhile' })
  await writeTree(broken[1], { ben: 'meanwhile' })

  await ben.end('SIGTERM')
  anna = await restart(anna, present)
  ben = await present.again(ben.home, ben)
  await writeTree(sound[0], { [long]: 'long' })
  await untilSynced(sound, (files) => files[long] === 'long')
  await untilSynced(broken, (files) => files[long] === 'long' && files.note === 'second' && files.anna && files.ben)
  for (const [file, text] of [
    [deleted, 'deleted'],
    ['note', 'first'],
  ]) {
    await ok(ben, 'folder', 'restore', 'broken', file)
    assert.equal(await readFile(join(broken[1], file), 'utf8'), text)
  }
  await ok(anna, 'wait')
})

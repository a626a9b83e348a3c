// Ignored files follow swapped and reused directories between a real mount and a synchronized directory.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdir } from 'node:fs/promises'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { noFuse } from './fuse.ts'

test('ignored files follow moves made on either side, and none is shared', { skip: noFuse }, async () => {
  await using program = await Program.open()
  const [anna, ben] = await program.cluster(['anna', 'ben'])
  const [disk, mount] = [program.path('f'), program.path('m')]
  const shell = async (directory, script) =>
    (await promisify(execFile)('sh', ['-ec', `cd "$0"; ${script}`, directory])).stdout.trim().replaceAll('\n', ' ')
  const shows = (directory, script, text) =>
    until(`${script} prints ${text}`, async () => (await shell(directory, script).catch(() => '')) === text)
  const ok = async (peer, ...args) => {
    const { code, stderr } = await peer.run(...args)
    assert.equal(code, 0, stderr)
  }
  const bothHave = async (first, second) => {
    const script = `cat ${first}/* ${second}/*; ls */key | grep -c .`
    await shows(disk, script, 'a disk-a b disk-b 2')
    await shows(mount, script, 'a mount-a b mount-b 2')
  }
  await mkdir(disk)
  await shell(disk, 'echo key >.potluckignore; for d in a b; do mkdir $d; echo $d >$d/f; echo disk-$d >$d/key; done')
  await ok(anna, 'folder', 'share', disk)
  await ok(anna, 'wait')
  await ok(ben, 'mount', 'f', mount)
  await using _ = { [Symbol.asyncDispose]: () => ben.run('unmount', '--force', mount) }
  await shows(mount, 'cat */f', 'a b')
  await shell(mount, 'for d in a b; do echo mount-$d >$d/key; done')
  await ok(ben, 'wait')

  await shell(disk, 'mv a t; mv b a; mv t b')
  await bothHave('b', 'a')
  await shell(mount, 'mv a t; mv b a; mv t b')
  await bothHave('a', 'b')
  await shell(mount, 'mv a c; mkdir a')
  await bothHave('c', 'b')

  await ok(ben, 'unmount', mount)
  await shell(disk, 'mv b d; mkdir b')
  await until('the move has arrived', async () => (await ben.run('cat', 'f/d/f')).code === 0)
  await ok(ben, 'mount', 'f', mount)
  await bothHave('c', 'd')
  for (const name of 'abcd') assert.notEqual((await anna.run('cat', `f/${name}/key`)).code, 0)
})

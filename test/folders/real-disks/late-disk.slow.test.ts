// A peer that starts before the disk with both its blocks and its folder is mounted, and that may write to the mount point.
import assert from 'node:assert/strict'
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { ok, untilSynced, writeTree } from '../../compat/peers.ts'
import { Program } from '../../twins/program.ts'
import { Disk } from './disks.ts'
import { enterSandbox } from './sandbox.ts'

const skip = await enterSandbox()

test('a folder whose state is on a late disk waits for it, and leaves the mount point empty', { skip }, async (t) => {
  const disk = await Disk.create('ext4', '64M')
  if (disk.skip) return t.skip(disk.skip)
  await using program = await Program.open()
  const [laptop, nas] = await program.cluster(['laptop', 'nas'])
  const roots = [program.path('docs'), join(disk.path, 'docs')]
  await mkdir(join(disk.path, 'blocks'))
  await ok(nas, 'disk', 'add', join(disk.path, 'blocks'))
  await writeTree(roots[0], { note: 'first' })
  await ok(laptop, 'folder', 'share', roots[0])
  // A holder stores the state like any other block, on the added disk.
  await ok(laptop, 'wait')
  await ok(nas, 'folder', 'open', 'docs', roots[1])
  await untilSynced(roots, ({ note }) => note === 'first')
  await nas.end('SIGTERM')
  await disk.unmount()
  const early = await program.again(nas.home, nas)
  assert.deepEqual(await readdir(disk.path), [])
  assert.match(JSON.stringify((await early.run('status')).lines), /is its disk connected/)
  await disk.mount()
  await writeTree(roots[0], { note: 'second' })
  await untilSynced(roots, ({ note }) => note === 'second')
})

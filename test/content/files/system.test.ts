// What the system says about mounts, open files and attributes, on the disk that holds the temporary directory.
import assert from 'node:assert/strict'
import { open, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { probeCapabilities } from '../../../src/content/files/system/capabilities.ts'
import { inheritAttributes } from '../../../src/content/files/system/local-attributes.ts'
import { filesInUse } from '../../../src/content/files/system/many-files.ts'
import { parseMounts } from '../../../src/content/files/system/mounts.ts'
import { temporaryFolder } from './trees.ts'

const onLinux = { skip: process.platform !== 'linux' && 'it needs Linux' }

test('a mount point may have spaces, and the last mount on it counts', () => {
  const lines = [
    '1 0 8:1 / /my\\040disk rw - ext4 /dev/sda1 rw',
    '2 1 0:45 /sub /my\\040disk rw - btrfs /dev/sdb rw',
    '',
  ]
  assert.deepEqual([...parseMounts(lines.join('\n'))], [['/my disk', '0:45']])
})

test('a probe leaves nothing behind, and writes nothing where it may not', onLinux, async (context) => {
  const [folder, random] = [await temporaryFolder(context), seededRandom(1)]
  const { mtimeMs } = await stat(folder)
  assert.equal((await probeCapabilities(folder, { random, mayWrite: false })).probed, false)
  assert.equal((await stat(folder)).mtimeMs, mtimeMs)
  assert.partialDeepStrictEqual(await probeCapabilities(folder, { random, mayWrite: true }), {
    probed: true,
    modes: true,
    foldsCase: false,
    symlinks: true,
  })
  assert.deepEqual(await readdir(folder), [])
})

test('a file is in use while it is open for writing, not for reading', onLinux, async (context) => {
  const folder = await temporaryFolder(context)
  const paths = ['written', 'read', 'closed'].map((name) => join(folder, name))
  for (const path of paths) await writeFile(path, 'text')
  await using _written = await open(paths[0], 'a')
  await using _read = await open(paths[1], 'r')
  assert.deepEqual([...(await filesInUse(paths))], [paths[0]])
})

test('a new version inherits extended attributes and keeps its own mode', onLinux, async (context) => {
  const { getAttribute, setAttribute } = await import('@napi-rs/xattr')
  const folder = await temporaryFolder(context)
  const [old, fresh] = ['old', 'new'].map((name) => join(folder, name))
  await writeFile(old, 'old')
  await writeFile(fresh, 'new', { mode: 0o400 })
  if (await setAttribute(old, 'user.tag', 'red').catch(() => true))
    return context.skip('this disk has no extended attributes')
  assert.deepEqual(await inheritAttributes(old, fresh), [])
  assert.deepEqual([`${await getAttribute(fresh, 'user.tag')}`, (await stat(fresh)).mode & 0o777], ['red', 0o400])
})

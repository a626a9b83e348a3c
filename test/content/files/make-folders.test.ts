// Creating a directory with its parents: the result says whether it is new, and an impossible path gives an error
// instead of an endless loop.
import assert from 'node:assert/strict'
import { mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeFolders } from '../../../src/content/files/system/make-folders.ts'

test('of two concurrent calls, one creates the directory and its parents', async (context) => {
  const root = await mkdtemp(join(tmpdir(), 'potluck-folders-'))
  context.after(() => rm(root, { recursive: true }))
  const path = join(root, 'a', 'b', 'c')
  const made = await Promise.all([makeFolders(path, { mode: 0o700 }), makeFolders(path, { mode: 0o700 })])
  assert.deepEqual(made.sort(), [false, true])
  for (const each of [path, join(root, 'a')]) assert.equal((await stat(each)).mode & 0o777, 0o700)
  assert.equal(await makeFolders('/'), false)
})

test('a directory that cannot be created gives an error that names the path', async (context) => {
  const root = await mkdtemp(join(tmpdir(), 'potluck-folders-'))
  context.after(() => rm(root, { recursive: true }))
  await writeFile(join(root, 'file'), '')
  await symlink(join(root, 'a disk that is away'), join(root, 'link'))
  await assert.rejects(makeFolders(join(root, 'file')), { code: 'EEXIST', path: join(root, 'file') })
  await assert.rejects(makeFolders(join(root, 'file', 'a')), { code: 'ENOTDIR' })
  await assert.rejects(makeFolders(join(root, 'link', 'a')), { code: 'EEXIST', path: join(root, 'link') })
  if (process.platform === 'linux') await assert.rejects(makeFolders('/proc/a/b'), { code: 'ENOENT', path: '/proc/a' })
})

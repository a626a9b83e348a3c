// Folders with those above them: new ones are told, and where none can be made that is an error, and not a loop without end.
import assert from 'node:assert/strict'
import { mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeFolders } from '../../../src/content/files/system/make-folders.ts'

test('a folder is made with those above it, by one of two who want it', async (context) => {
  const root = await mkdtemp(join(tmpdir(), 'potluck-folders-'))
  context.after(() => rm(root, { recursive: true }))
  const path = join(root, 'a', 'b', 'c')
  const made = await Promise.all([makeFolders(path, { mode: 0o700 }), makeFolders(path, { mode: 0o700 })])
  assert.deepEqual(made.sort(), [false, true])
  for (const each of [path, join(root, 'a')]) assert.equal((await stat(each)).mode & 0o777, 0o700)
  assert.equal(await makeFolders('/'), false)
})

test('what cannot be made is an error that names the place', async (context) => {
  const root = await mkdtemp(join(tmpdir(), 'potluck-folders-'))
  context.after(() => rm(root, { recursive: true }))
  await writeFile(join(root, 'file'), '')
  await symlink(join(root, 'a disk that is away'), join(root, 'link'))
  await assert.rejects(makeFolders(join(root, 'file')), { code: 'EEXIST', path: join(root, 'file') })
  await assert.rejects(makeFolders(join(root, 'file', 'a')), { code: 'ENOTDIR' })
  await assert.rejects(makeFolders(join(root, 'link', 'a')), { code: 'EEXIST', path: join(root, 'link') })
  if (process.platform === 'linux') await assert.rejects(makeFolders('/proc/a/b'), { code: 'ENOENT', path: '/proc/a' })
})

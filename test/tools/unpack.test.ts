// The single executable runs only its own files, from a directory that no other user can change.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { unpack } from '../../tools/exe/unpack.ts'

const files = new Map(['intact', 'a/damaged', 'a/b/deleted'].map((path) => [path, Buffer.from(path)]))
const temporary = () => fs.mkdtempDisposableSync(join(fs.realpathSync(tmpdir()), 'potluck-unpack-'))

test('damaged and deleted files are restored, and intact ones are not rewritten', () => {
  using cache = temporary()
  const directory = unpack(files, [cache.path], 'build')
  const { ino } = fs.statSync(join(directory, 'intact'))
  fs.writeFileSync(join(directory, 'a/damaged'), 'a/DAMAGED')
  fs.rmSync(join(directory, 'a/b'), { recursive: true })
  assert.equal(unpack(files, [cache.path], 'build'), directory)
  for (const [path, bytes] of files) assert.deepEqual(fs.readFileSync(join(directory, path)), bytes)
  assert.equal(fs.statSync(join(directory, 'intact')).ino, ino)
})

test('unusable and shared directories are passed over', { skip: !process.getuid && 'needs POSIX modes' }, () => {
  using cache = temporary()
  const [file, shared, link, own] = ['file', 'shared', 'link', 'own'].map((name) => join(cache.path, name))
  fs.writeFileSync(file, '')
  fs.mkdirSync(shared)
  fs.chmodSync(shared, 0o777)
  fs.symlinkSync(cache.path, link)
  assert.throws(() => unpack(files, [file, shared, link], 'build'), /set XDG_CACHE_HOME/)
  assert.equal(unpack(files, [file, shared, link, own], 'build'), join(own, 'build'))
  assert.deepEqual(fs.readdirSync(shared), [])
})

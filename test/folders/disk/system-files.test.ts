// System files are not added to a folder, and those that it has are synchronized like any other.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allSystemFiles, SystemFiles } from '../../../src/folders/ignore/system-files.ts'
import { pair } from './pair.ts'

const skips = { skipsSystemFiles: true }
const textsOf = (paths) => Object.fromEntries(paths.map((path) => [path, path]))
const system = ['.DS_Store', 'a/thumbs.db', 'a/._x', 'a/~$port.docx', '$Recycle.Bin/S-1/x', 'a/.Trashes/501/x']
const own = ['a/x', 'Photos Library.photoslibrary/database/Photos.sqlite', 'my Thumbs.db', '~$100.txt', '._d/x']

test('system files stay out until a rule names them', async (context) => {
  const { anna, ben, sync } = await pair(context, textsOf([...system, ...own]), { anna: skips, ben: skips })
  assert.deepEqual(ben.tree, textsOf(own))
  assert.ok(anna.disk.status().systemFiles.includes('Thumbs.db'))
  const rules = '!Thumbs.db\n!$RECYCLE.BIN\n!a/\n'
  anna.save('.potluckignore', rules)
  await sync()
  assert.deepEqual(ben.tree, { ...textsOf([...own, 'a/thumbs.db', '$Recycle.Bin/S-1/x']), '.potluckignore': rules })
  assert.ok(!anna.disk.status().systemFiles.includes('Thumbs.db'))
  assert.deepEqual(new SystemFiles(allSystemFiles).patterns, [])
})

test('system files that another machine shares arrive, and can be edited and deleted', async (context) => {
  const { anna, ben, files, sync } = await pair(context, textsOf([...system, ...own]), { ben: skips })
  assert.deepEqual(ben.tree, textsOf([...system, ...own]))
  ben.save('.DS_Store', 'edited')
  ben.rename('a', 'b')
  await sync()
  assert.deepEqual([anna.tree, anna.tree['.DS_Store']], [ben.tree, 'edited'])
  files.delete('/ben/b')
  await sync()
  assert.deepEqual(anna.tree, ben.tree)
})

test('a shared system file that is moved alone is not deleted', async (context) => {
  const { anna, ben, rest } = await pair(context, textsOf(['a/._x', 'b/x']), { ben: skips })
  ben.rename('a/._x', 'b/._x')
  await rest()
  await anna.hear(ben).then(rest)
  assert.deepEqual(Object.keys(anna.tree), ['b/._x', 'b/x'])
})

test('view settings do not keep a deleted directory, but a trash does', async (context) => {
  const { ben, files, sync } = await pair(context, textsOf(['a/b/x', 'c/x', 'kept']), { anna: skips, ben: skips })
  for (const path of ['a/.DS_Store', 'a/b/Thumbs.db', 'c/.Trashes/x']) ben.save(path, path)
  for (const path of ['a', 'c']) files.delete(`/anna/${path}`)
  await sync()
  assert.deepEqual(ben.tree, textsOf(['c/.Trashes/x', 'kept']))
})

const appleDouble = '\x00\x05\x16\x07'.padEnd(4_096)

test('orphaned attributes do not keep a deleted directory, but a resource fork or a namesake does', async (context) => {
  const shared = textsOf(['a/b/x', 'c/x', 'd/x', 'kept'])
  const { ben, files, sync } = await pair(context, shared, { anna: skips, ben: skips })
  const kept = { 'c/._x': `${appleDouble} fork`, 'd/._notes': 'notes' }
  for (const path of ['a/._b', 'a/b/._x']) ben.save(path, appleDouble)
  for (const [path, text] of Object.entries(kept)) ben.save(path, text)
  for (const path of ['a', 'c', 'd']) files.delete(`/anna/${path}`)
  await sync()
  assert.deepEqual([Object.keys(ben.tree), files.nodeAt('/ben/a')], [[...Object.keys(kept), 'kept'], undefined])
})

test('attributes follow a directory that is moved file by file', async (context) => {
  const { anna, ben, sync } = await pair(context, textsOf(['a/x', 'kept']), { anna: skips, ben: skips })
  for (const path of ['a/._x', 'b/.DS_Store']) ben.save(path, appleDouble)
  anna.rename('a', 'b')
  await sync()
  assert.deepEqual(Object.keys(ben.tree), ['b/.DS_Store', 'b/._x', 'b/x', 'kept'])
})

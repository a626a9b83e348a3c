// What `add` and `dir put` take of private folders and ignored paths. ways-out.slow.test.ts tries all the interfaces.
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { test } from 'node:test'
import { openOwner } from './owner.ts'

const { owner, at, write, filesOf } = await openOwner()
write({
  'top/diary/may.txt': 'dear diary',
  'top/project/.potluckignore': '*.key\nbuild/\n',
  'top/project/main.c': 'code',
  'top/project/deploy.key': 'key',
  'top/project/build/program': 'program',
  'top/project/build/.potluckignore': '*.log\n',
  'top/project/build/make.log': 'log',
})
symlinkSync(at('top/diary'), at('shortcut'))
await owner.folders.share(at('top/diary'), { private: true, yes: true })
await owner.folders.share(at('top/project'), { yes: true })
const { cid: empty } = await owner.addAll([])

test('private folders and ignored files below a directory stay out and are named, even with a confirmation', async () => {
  const added = await owner.add(at('top'), { yes: true })

  assert.deepEqual(await filesOf(added.cid), ['project/main.c'])
  assert.deepEqual(added.privateFolders, { count: 1, paths: ['diary'] })
  assert.deepEqual(added.ignored, { count: 2, paths: ['project/build', 'project/deploy.key'] })
  assert.equal((await owner.add(at('top'), { onlyHash: true })).cid, added.cid)

  const edited = await owner.dir.put(empty, at('top'), 'all')
  assert.deepEqual(await filesOf(edited.cid), ['all/project/main.c'])
  assert.match(edited.note, /2 ignored paths and 1 private folder/)
})

test('an ignored path that the user names is taken, without what its own ignore files name', async () => {
  assert.equal((await owner.add(at('top/project/deploy.key'))).size, 3)
  assert.deepEqual(await filesOf((await owner.add(at('top/project/build'))).cid), ['program'])
})

test('a path in a private folder needs a confirmation, unless nothing is stored', async () => {
  for (const path of ['top/diary', 'top/diary/may.txt', 'shortcut', 'shortcut/may.txt'].map(at)) {
    for (const options of [{}, { pin: false }, { reference: true }])
      await assert.rejects(owner.add(path, options), { code: 'CONFIRMATION_NEEDED' })
    await assert.rejects(owner.dir.put(empty, path, 'x'), { code: 'CONFIRMATION_NEEDED' })
    await owner.add(path, { onlyHash: true })
  }

  assert.deepEqual(await filesOf((await owner.add(at('shortcut'), { yes: true })).cid), ['may.txt'])
  assert.deepEqual(await filesOf((await owner.dir.put(empty, at('shortcut'), 'x', { yes: true })).cid), ['x/may.txt'])
})

test('an ignore file that cannot be read stops the add', async () => {
  write({ 'broken/deep/.potluckignore': 'key[\n', 'broken/deep/key': 'key' })
  await assert.rejects(owner.add(at('broken')), { code: 'REQUEST_INVALID', message: /deep.\.potluckignore.*line 1/ })
})

test("the error names a shared directory's ignore file that is in another encoding", async () => {
  write({ 'top/project/.potluckignore': Buffer.from('B\u00fcro\n', 'latin1') })
  await assert.rejects(owner.add(at('top')), { message: /project.\.potluckignore' cannot be read: it is not in UTF-8/ })
})

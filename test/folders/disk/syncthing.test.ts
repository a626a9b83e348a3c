// A directory that Syncthing had: its ignore rules apply on that disk.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readSyncthingRules, syncthingMatcher } from '../../../src/folders/ignore/syncthing.ts'
import { World } from './world.ts'

const matcher = async (text, system = 'linux') =>
  syncthingMatcher(await readSyncthingRules(async () => Buffer.from(text), system))

test("patterns match as in Syncthing's manual", async () => {
  for (const [rules, ignored, kept, system] of [
    ['foo\n// bar\n', 'foo a/foo foo/x a/foo/ .stversions/x a/.syncthing.b.tmp', 'bar food a/.stversions'],
    ['/foo\r\n a/b ', 'foo x/a/b', 'x/foo'],
    ['te*st\nx**z\n??.c', 'test a/telest x/y/z ab.c', 'te/st a/.c abc.c'],
    ['dir/', 'dir/x a/dir/x/y', 'dir dir/'],
    ['*.{key,p{em,12}}\n[a-c]1\n[!a]2\n\\{x\\}\n#x\na,b}', 'a.key a.p12 b1 b2 {x} #x a,b}', 'a.p d1 a2 x'],
    ['(?d)(?i)thumbs.db\n(?i)!keep*\n*.tmp', 'Thumbs.DB a.tmp', 'KEEP.tmp'],
    ['*.tmp\n!keep.tmp', 'keep.tmp', 'keep'],
    ['!/a/b\n*', 'x x/ a/c a/c/', 'a/ a/b a/b/c'],
    ['!*.jpg\n*', 'a/b.txt', 'a/ a/b.jpg'],
    ['**/cache\na/**/z\ncafe\u0301', 'cache x/cache a/z a/b/c/z caf\u00e9 cafe\u0301', 'az'],
    ['private\\keys\n|[x', 'Private/Keys [x', 'keys', 'win32'],
    ['#escape=>\n>*', '*', 'a'],
  ]) {
    const ignores = await matcher(rules, system)
    const verdict = (path) => ignores(path.replace(/\/$/, ''), path.endsWith('/'))
    assert.deepEqual(`${ignored} ${kept}`.split(' ').filter(verdict), ignored.split(' '), rules)
  }
  for (const rules of ['a[b', 'a[:b', '{a,b', '[z-a]', '!', '(?i)'])
    await assert.rejects(matcher(`\n${rules}`), /line 2/)
})

test('an included file in another encoding is named as the one to convert', async () => {
  const files = { '.stignore': Buffer.from('#include more\n'), more: Buffer.from('caf\u00e9\n', 'latin1') }

  await assert.rejects(
    readSyncthingRules(async (path) => files[path], 'linux'),
    /the included file 'more' cannot be read: it is not in UTF-8/,
  )
})

test('files that .stignore matches are not shared, and no other machine can change that', async (context) => {
  const world = await World.open()
  world.save('.stignore', 'secrets.txt\n#include more\n')
  for (const path of ['secrets.txt', 'a/key', '.stversions/old', '.stfolder/marker', 'base']) world.save(path, path)
  await world.start()
  context.after(() => world.kill())
  await world.rest(20_000)
  assert.deepEqual(world.inState, {})
  assert.match(world.disk.status().why, /line 2 of '\.stignore'.*more/)
  world.save('more', 'key')
  await world.rest(20_000)
  assert.deepEqual(Object.keys(world.inState), ['base'])
  assert.deepEqual(world.disk.status().warnings, [{ path: '.stignore', losses: ['syncthing rules'] }])
  for (const path of ['.stignore', 'more']) await world.saveElsewhere(path, '// nothing')
  await world.rest(20_000)
  assert.deepEqual(Object.keys(world.inState), ['.stignore', 'base', 'more'])
  world.delete('.stignore')
  await world.rest(20_000)
  assert.ok('secrets.txt' in world.inState && '.stignore' in world.inState)
  assert.deepEqual(world.disk.status().warnings, [])
})

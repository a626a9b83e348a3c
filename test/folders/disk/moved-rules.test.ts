// An ignored file stays unshared when its rule is updated for a directory move, whichever of the two arrives first.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { onlyDeletesRules } from '../../../src/folders/ignore/in-force.ts'
import { StateLookup } from '../../../src/folders/state/lookup.ts'
import { pair } from './pair.ts'

const secretsOf = ({ tree }) => Object.keys(tree).filter((path) => tree[path] === 'secret')
const warned = ({ disk }) => disk.status().warnings.map(({ path }) => path)
const restart = (member) => member.stop().then(() => member.start())

async function start(t, rules = '/d/key', options = {}) {
  const files = Array.from({ length: 12 }, (_, at) => [`d/${at % 3}/${at}`, `${at}`])
  const world = await pair(t, { '.potluckignore': rules, ...Object.fromEntries(files) }, options)
  for (const member of [world.anna, world.ben]) {
    member.shared = new StateLookup(member.state, 'folder', { isComplete: true })
    await restart(member)
  }
  await world.sync()
  return world
}

/** Lets the other machine apply each of Anna's changes before she publishes the next. */
function publishSlowly({ anna, clock }) {
  const edit = anna.state.edit.bind(anna.state)
  anna.state.edit = async (...all) => {
    await sleep(clock, 20_000)
    return await edit(...all)
  }
}

for (const way of ['a move', 'a move with a reused path', 'a move in parts'])
  for (const [owner, order] of [
    ['ben', 'rule sync move'],
    ['ben', 'rule sync restart sync move'],
    ['ben', 'move rule'],
    ['ben', 'stop move rule start'],
    ['ben', 'add sync move rule'],
    ['ben', 'add sync stop move rule start'],
    ['anna', 'rule sync move'],
    ['anna', 'stop rule start sync stop move start'],
  ])
    test(`the file of ${owner} follows ${way} unshared: ${order}`, async (t) => {
      const world = await start(t)
      const { anna, ben, sync } = world
      if (way.includes('parts')) {
        t.mock.property(diskLimits, 'originsKept', 8)
        t.mock.property(diskLimits, 'renamePartPaths', 4)
      }
      world[owner].save('d/key', 'secret')
      const steps = {
        sync,
        add: () => anna.save('.potluckignore', '/d/key\n/old/key'),
        rule: () => anna.save('.potluckignore', '/old/key'),
        move: () => {
          anna.rename('d', 'old')
          if (way.includes('reused')) anna.save('d/new', 'new')
        },
        restart: () => restart(ben),
        stop: () => anna.stop(),
        start: () => anna.start(),
      }
      for (const step of order.split(' ')) await steps[step]()
      publishSlowly(world)
      for (let round = 0; round < 12; round++) await sync()
      const other = owner === 'ben' ? anna : ben
      assert.equal(anna.state.state.top.files, way.includes('reused') ? 14 : 13)
      assert.deepEqual([secretsOf(other), secretsOf(world[owner]), warned(world[owner])], [[], ['old/key'], []])
    })

for (const [versions, path, isShared] of [
  [['/d/*.pem', '/old/*.pem'], 'd/a.pem', false],
  [['d/own/', 'deep/er/own/'], 'd/own/key', false],
  [['/d/**/key', '/old/**/key'], 'd/own/in/key', false],
  [['/*/1/key', '/*/one/key'], 'd/1/key', false],
  [['/d/key', '/\\[old\\]/key'], 'd/key', false],
  [['/d/key', '/[Oo]ld/key'], 'd/key', false],
  [['/d/key', '/old/key', '/older/key'], 'd/key', false],
  [['/d/key', '/old/key', ''], 'd/key', true],
  [['/d/key', '/old/key', '/old/key\n!/d/key'], 'd/key', true],
  [['/d/key', ''], 'd/key', true],
  [['/d/key\n/e/key', '/e/key'], 'd/key', true],
  [['/d/key', '/e/other\n/build/'], 'd/key', true],
  [['*.log', '/logs/*.log'], 'd/a.log', true],
  [['**/*.log', '/logs/*.log'], 'd/a.log', true],
] as const)
  test(`${path} is ${isShared ? 'shared' : 'ignored and named'} after the rules ${JSON.stringify(versions)}`, async (t) => {
    const { anna, ben, sync } = await start(t, versions[0])
    ben.save(path, 'secret')
    for (const rules of versions.slice(1)) {
      anna.save('.potluckignore', rules)
      await sync()
    }
    assert.deepEqual([secretsOf(anna), warned(ben).length], isShared ? [[path], 0] : [[], 1])
  })

test('a file stays ignored when an unshared rule is updated while the peer is stopped', async (t) => {
  const { anna, ben, sync } = await start(t, '.potluckignore\n/d/key')
  anna.save('d/key', 'secret')
  await anna.stop()
  anna.save('.potluckignore', '.potluckignore\n/old/key')
  await anna.start()
  await sync()
  assert.deepEqual([secretsOf(ben), warned(anna)], [[], ['d/key']])
})

for (const first of ['rule', 'move'])
  test(`a file stays ignored on a disk that decomposes its name (${first} first)`, async (t) => {
    const { anna, ben, sync } = await start(t, '/d/clé', { quirks: { unicode: 'rewritten' } })
    anna.save('d/clé', 'secret')
    if (first === 'rule') anna.save('.potluckignore', '/old/clé')
    else anna.rename('d', 'old')
    await sync()
    assert.deepEqual(secretsOf(ben), [])
  })

test('one scan shares the files of a deleted rule', async (t) => {
  const { anna, clock, rest } = await start(t, '/d/key\n/e/key')
  anna.save('d/key', 'secret')
  await rest()
  await anna.stop()
  anna.save('.potluckignore', '/e/key')
  await anna.start()
  await clock.until(anna.disk.scan())
  assert.equal(anna.state.state.top.files, 14)
})

test('only an edit that ignores nothing new may be shared after other changes', () => {
  for (const local of ['a\n!b', '!b\nc']) assert.ok(onlyDeletesRules([local, 'a\n!b\nc']), local)
  for (const local of ['a\nc', '!b\na', 'a\n!b\nd', 'a\n!b\nc'])
    assert.ok(!onlyDeletesRules([local, 'a\n!b\nc']), local)
})

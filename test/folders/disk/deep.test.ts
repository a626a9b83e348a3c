// Deep paths: their cost grows with the depth and not with its square, and the checks that are saved hide no link.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock, test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { Parents } from '../../../src/folders/disk/apply/parents.ts'
import { Inspector } from '../../../src/folders/disk/fs/inspector.ts'
import { userFiles } from '../../../src/folders/disk/fs/user-files.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { Walk } from '../../../src/folders/disk/scan/walk.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { textAt, World } from './world.ts'

async function looksFor(levels) {
  const world = await World.open()
  const process = world.files.process.bind(world.files)
  let [looks, requests, modesSet] = [0, 0, 0]
  world.files.process = (gate) => {
    const files = process(gate)
    const statAll = (paths) => {
      requests++
      looks += paths.length
      return files.statAll(paths)
    }
    const setAttributes = (...args) => {
      modesSet++
      return files.setAttributes(...args)
    }
    return { ...files, statAll, setAttributes }
  }
  await world.start()
  const path = `${'d/'.repeat(levels)}file`
  for (let level = 1; level <= levels; level++)
    world.state.elsewhereDone(path.slice(0, 2 * level - 1), { type: 'folder', mode: 0o755 })
  await world.saveElsewhere(path, 'deep')
  await world.rest()
  assert.equal(textAt(world, path), 'deep')
  await world.kill()
  return { looks, requests, modesSet }
}

test('a path of four times the depth takes about four times the stat calls', async () => {
  const [shallow, deep] = [await looksFor(50), await looksFor(200)]
  assert.ok(deep.looks < 5 * shallow.looks, `${shallow.looks} and ${deep.looks}`)
})

test('a link above a deep path is not followed', async (context) => {
  const top = mkdtempSync(join(tmpdir(), 'potluck-deep-'))
  context.after(() => rmSync(top, { recursive: true }))
  const [clock, files] = [new VirtualClock(), userFiles({ random: seededRandom(1) })]
  const path = `${'d/'.repeat(30)}file`
  for (const tree of ['folder', 'outside']) {
    mkdirSync(join(top, tree, 'd/'.repeat(30)), { recursive: true })
    writeFileSync(join(top, tree, path), tree)
  }
  const inspector = new Inspector({
    ...{ clock, files, index: new Map() },
    root: { at: (path) => join(top, 'folder', path), require: () => files.stat(join(top, 'folder')) },
    volumes: { at: async () => ({ foldsCase: false, unicode: 'distinct' }) },
    databases: { journalsOf: async () => new Map() },
    readOnly: { shown: (_, stat) => stat },
  })
  const isSeen = async () => (await inspector.at([path]))[0].diskStat !== undefined
  const linkTo = (tree) => {
    rmSync(join(top, 'folder/d'), { force: true })
    symlinkSync(join(top, tree), join(top, 'folder/d'))
  }
  assert.equal(await isSeen(), true)
  renameSync(join(top, 'folder/d'), join(top, 'moved'))
  linkTo('outside/d')
  assert.equal(await isSeen(), false)
  // The directory that was checked a moment ago, in another place.
  linkTo('moved')
  await clock.advance(diskLimits.deepCheckedMs + 1)
  assert.equal(await isSeen(), false)
})

test('the levels of a deep path share their requests to the disk', async () => {
  const [shallow, deep] = [await looksFor(50), await looksFor(250)]
  assert.ok(deep.requests - shallow.requests < 200, `${shallow.requests} and ${deep.requests}`)
  assert.ok(deep.modesSet - shallow.modesSet < 20, `${shallow.modesSet} and ${deep.modesSet}`)
})

test('a link that appears in a chain of new directories is not followed', async () => {
  const [isLink, made] = [(path) => path === `${'d/'.repeat(24)}d`, new Set()]
  const stat = (path) =>
    isLink(path) ? { kind: 'link' } : made.has(path) ? { kind: 'folder', fingerprint: path } : undefined
  const parents = new Parents({
    leftovers: { making: new Set() },
    files: { stat: async (path) => stat(path), makeFolder: async (path) => !stat(path) && Boolean(made.add(path)) },
    inspector: { at: async ([path]) => [{ path, diskStat: stat(path), volume: {} }] },
    index: { get: () => undefined, write: async () => {} },
    root: { at: (path) => path },
    clock: new VirtualClock(),
  })
  const needs = Array.from({ length: 30 }, (_, level) => parents.need(`${'d/'.repeat(level)}d`))
  const results = await Promise.allSettled(needs)
  assert.equal(made.size, 24)
  assert.deepEqual(
    results.slice(23).map(({ reason }) => reason?.code),
    [undefined, ...Array(6).fill('TARGET_EXISTS')],
  )
})

test('a new tree whose levels are all reported is searched once', async () => {
  const paths = Array.from({ length: 40 }, (_, level) => `${'d/'.repeat(level)}d`)
  const namesIn = async (path) => ({ names: path === paths.at(-1) ? [] : ['d'], misnamed: [] })
  const list = mock.fn(namesIn)
  const deps = {
    files: { list, statAll: async (some) => some.map((fingerprint) => ({ kind: 'folder', fingerprint })) },
    inspector: { list },
    index: { get: () => undefined, in: () => [], wanted: () => ({ item: { type: 'folder' } }) },
    exclusions: {
      isSystemFile: () => false,
      has: () => false,
      tracked: { has: () => true, unselectedRoot: () => undefined },
    },
    ...{
      root: { at: (path) => path },
      volumes: { all: [] },
      stubs: { unindexed: new Map() },
      reports: { problems: new Map() },
    },
  }
  assert.deepEqual(new Set(await Array.fromAsync(new Walk(deps, new Set()).at(paths))), new Set(paths))
  assert.equal(list.mock.callCount(), paths.length)
})

// Deep paths: their cost grows with the depth and not with its square, and the checks that are saved hide no link.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { Looking } from '../../../src/folders/disk/looking.ts'
import { userFiles } from '../../../src/folders/disk/user-files.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { textAt, World } from './world.ts'

async function looksFor(levels) {
  const world = await World.open()
  const process = world.files.process.bind(world.files)
  let looks = 0
  world.files.process = (gate) => {
    const files = process(gate)
    const lookAll = (paths) => {
      looks += paths.length
      return files.lookAll(paths)
    }
    return { ...files, lookAll }
  }
  await world.start()
  const path = `${'d/'.repeat(levels)}file`
  for (let level = 1; level <= levels; level++)
    world.state.elsewhereDone(path.slice(0, 2 * level - 1), { type: 'folder', mode: 0o755 })
  await world.saveElsewhere(path, 'deep')
  await world.rest()
  assert.equal(textAt(world, path), 'deep')
  await world.kill()
  return looks
}

test('a path of four times the depth takes about four times the looks', async () => {
  const [shallow, deep] = [await looksFor(50), await looksFor(200)]
  assert.ok(deep < 5 * shallow, `${shallow} and ${deep}`)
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
  const looking = new Looking({
    ...{ clock, files, memory: new Map() },
    root: { at: (path) => join(top, 'folder', path), require: () => files.look(join(top, 'folder')) },
    volumes: { at: async () => ({ foldsCase: false, unicode: 'distinct' }) },
    databases: { journalsOf: async () => new Map() },
    readOnly: { shown: (_, seen) => seen },
  })
  const isSeen = async () => (await looking.at([path]))[0].now !== undefined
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

// Whether a file in a mirror is potluck's: the decision, and the records from which `get` takes its evidence.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { markAt } from '../../../src/content/files/system/disk.ts'
import { unixfsV0, unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { directoryBlock, leafBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { decideOwner } from '../../../src/content/files/write/ownership.ts'
import { sha256Text } from '../../../src/core/block.ts'
import { cid as cidShape, flag, flat, maybe, message, row, text } from '../../../src/core/shapes.ts'
import { writeContent } from '../../../src/peer/ground/reading/content.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'
import { temporaryFolder, tinyV1 } from './trees.ts'

const [one, two] = ['1', '2'].map((content) => leafBlock(tinyV1, Buffer.from(content)).cid)
const equal = (cid) => ({ cid, isEqual: true })
const unequal = (cid) => ({ cid, isEqual: false })

for (const [file, claims, comparisons, expected] of [
  ['that nobody has written', [], [], 'user'],
  ['that was there first with the content of the source', [], [equal(one)], 'user'],
  ['with the mark that it got', [{ cid: one, mark: 'now' }], [], 'potluck'],
  ['with a new mark', [{ cid: one, mark: 'then' }], [], one],
  ['with a new mark and the written content', [{ cid: one, mark: 'then' }], [equal(one)], 'potluck'],
  ['that was edited', [{ cid: one, mark: 'then' }], [unequal(one)], 'user'],
  ['that was edited to another known content', [{ cid: one }], [equal(two), unequal(one)], 'user'],
  ['of 0.7.0 with its mark', [{ mark: 'now' }], [], 'potluck'],
  ['of 0.7.0 with a new mark and an unknown content', [{ mark: 'then' }], [], 'user'],
  ['that equals the old version', [{ cid: one }], [equal(one)], 'potluck'],
  ['that an interrupted run has not reached', [{ cid: two }, { cid: one, mark: 'now' }], [], 'potluck'],
  ['that an interrupted run may have replaced', [{ cid: one, mark: 'then' }, { cid: two }], [unequal(one)], two],
  ['that an interrupted run has replaced', [{ cid: one }, { cid: two }], [unequal(one), equal(two)], 'potluck'],
  ['that was edited after an interrupted run', [{ cid: one }, { cid: two }], [unequal(one), unequal(two)], 'user'],
])
  test(`the owner of a file ${file}`, () => {
    const verdict = typeof expected === 'string' ? { owner: expected } : { owner: 'unknown', compareWith: expected }
    assert.deepEqual(decideOwner({ mark: 'now', claims, comparisons }), verdict)
  })

async function siteOf(context) {
  const home = await temporaryFolder(context)
  const blocks = Object.assign(new MemoryBlocks(), { prefetch: async () => {}, report: () => ({ sources: {} }) })
  const deps = { table: new MemoryTable(), stored: blocks, clock: systemClock, random: seededRandom(1) }

  const add = async (files, profile = tinyV1) => {
    const source = fs.mkdtempSync(join(home, 'source'))
    writeFiles(source, files)
    return (await addPath({ writer: blocks }, source, { profile })).cid
  }
  const get = (root, output, { since, ...options } = { overwrite: true, delete: true }) => {
    const before = since && { reader: blocks, root: since }
    return writeContent(blocks, { root, path: [] }, deps, { name: '', output, before, ...options })
  }
  return { blocks, deps, add, get, mirror: join(home, 'mirror') }
}

function writeFiles(top: string, files): void {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(top, name)), { recursive: true })
    fs.writeFileSync(join(top, name), content)
  }
}

const namesIn = (top: string) => fs.readdirSync(top, { recursive: true }).sort()
const first = { page: 'page', gone: 'a text of several blocks', 'old/deep/file': 'x' }

/** Each returns the path of the mirror afterwards. */
const upkeep = {
  'a new mode': (top) => {
    for (const name of Object.keys(first)) fs.chmodSync(join(top, name), 0o604)
    return top
  },
  'a rename': (top) => {
    fs.renameSync(top, `${top}.new`)
    return `${top}.new`
  },
  'a symbolic link to it': (top) => {
    fs.symlinkSync(top, `${top}.current`, 'junction')
    return `${top}.current`
  },
  'a restore from a copy': (top) => {
    fs.rmSync(top, { recursive: true })
    writeFiles(top, first)
    return top
  },
}

const { encode: encodeEarlier } = message(
  row('note of 0.7.0', {
    path: text('path', 4096),
    files: flat('files', { name: text('name', 255), mark: text('mark', 64) }, 100),
    lastGet: maybe(row('last get', { root: cidShape('root'), since: maybe(cidShape('since')), isDone: flag })),
  }),
  { refuse: (what) => new Error(what) },
)

/** Writes `first`, and records it as 0.7.0 does. */
async function getAsEarlierRelease(table, root, top) {
  writeFiles(top, first)
  const lastGet = { root, isDone: true }
  await table.write([
    { put: `${sha256Text(top, 'hex')}:last`, value: encodeEarlier({ path: top, files: [], lastGet }) },
  ])

  for (const [directory, names] of Object.entries({ '': ['page', 'gone'], old: [], 'old/deep': ['file'] })) {
    const path = join(top, directory)
    const files = names.map((name) => ({ name, mark: markAt(join(path, name)).mark }))
    await table.write([{ put: sha256Text(path, 'hex'), value: encodeEarlier({ path, files }) }])
  }
}

for (const [what, change] of Object.entries(upkeep))
  for (const release of ['this release', '0.7.0'])
    test(`withdrawn files leave a mirror of ${release} after ${what}`, async (context) => {
      const { add, get, deps, mirror } = await siteOf(context)
      if (release === '0.7.0') await getAsEarlierRelease(deps.table, await add(first), mirror)
      else await get(await add(first), mirror)

      const top = change(mirror)
      writeFiles(top, { mine: 'x' })
      const { foreign } = await get(await add({ page: 'page' }), top)
      assert.deepEqual([namesIn(top), foreign], [['mine', 'page'], [join(top, 'mine')]])
    })

test('a moved mirror keeps its records while another takes its path', async (context) => {
  const { add, get, mirror } = await siteOf(context)
  await get(await add(first), mirror)
  const moved = upkeep['a rename'](mirror)
  for (let round = 0; round < 5; round++) await get(await add({ other: `${round}` }), mirror)

  for (const top of [moved, mirror]) {
    await get(await add({}), top)
    assert.deepEqual(namesIn(top), [])
  }
})

for (const profile of [unixfsV1, unixfsV0])
  test(`a file is recognized without its blocks, with ${profile.name}, and is not read if it is untouched`, async (context) => {
    const { add, get, deps, mirror } = await siteOf(context)
    const large = Buffer.alloc(profile.chunkBytes + 1)
    await get(await add({ touched: large, edited: large, untouched: large }, profile), mirror)
    fs.chmodSync(join(mirror, 'touched'), 0o604)
    fs.writeFileSync(join(mirror, 'edited'), Buffer.alloc(large.length, 1))

    deps.stored = new MemoryBlocks()
    await get(await add({}), mirror)
    assert.deepEqual([namesIn(mirror), deps.stored.asked.length], [['edited'], 2])
  })

test("a read error fails the run, and does not make a file the user's", async (context) => {
  const { add, get, mirror } = await siteOf(context)
  const empty = await add({})
  await get(await add(first), mirror)
  upkeep['a new mode'](mirror)

  const failure = Object.assign(new Error('bad sector'), { code: 'EIO' })
  const { mock } = context.mock.method(fs, 'open', (...given) => given.at(-1)(failure))
  await assert.rejects(get(empty, mirror), { code: 'DISK_FAILED' })
  mock.restore()

  await get(empty, mirror)
  assert.deepEqual(namesIn(mirror), [])
})

test('whenever a run is killed, the next removes what it has written', async (context) => {
  for (const isUpdate of [false, true])
    for (let writesMax = 0, isKilled = true; isKilled; writesMax++) {
      const { add, get, deps, mirror } = await siteOf(context)
      const before = await add({ page: 'old' })
      await get(before, mirror)

      let writes = 0
      deps.table.write = async (rows) => {
        if (writes++ >= writesMax) throw new Error('killed')
        deps.table.prepare(rows)()
      }
      const run = get(await add(first), mirror, isUpdate ? { since: before } : { overwrite: true })
      isKilled = (await run.catch((error) => error)).message === 'killed'
      delete deps.table.write

      await get(await add({}), mirror)
      assert.deepEqual(namesIn(mirror), [])
    }
})

test('an update refuses a directory that has the old version and more of another', async (context) => {
  const { add, get, mirror } = await siteOf(context)
  const since = await add({ page: 'page' })
  await get(since, mirror)
  await get(await add(first), mirror, { since })

  const moved = upkeep['a rename'](mirror)
  await assert.rejects(get(await add({ page: 'page', news: '' }), moved, { since }), /last brought to/)
})

test('an update does not rely on the sizes in links', async (context) => {
  const { blocks, get, mirror } = await siteOf(context)
  const version = async (files, tsize) => {
    const links = Object.entries(files).map(([name, cid]) => ({ name, cid, tsize }))
    const block = directoryBlock(tinyV1, links)
    await blocks.put(block)
    return block.cid
  }
  for (const content of ['1', '2']) await blocks.put(leafBlock(tinyV1, Buffer.from(content)))

  for (const tsize of [0, 7]) {
    const top = `${mirror}${tsize}`
    writeFiles(top, { changed: '1', deleted: '1' })
    await get(await version({ changed: two }, tsize), top, {
      since: await version({ changed: one, deleted: one }, tsize),
    })
    assert.deepEqual([namesIn(top), fs.readFileSync(join(top, 'changed'), 'utf8')], [['changed'], '2'])
  }
})

test('a file that the source has renamed to another case does not stay', async (context) => {
  const { add, get, mirror } = await siteOf(context)
  await get(await add({ 'a.JPG': '1' }), mirror)
  await get(await add({ 'a.jpg': '1' }), mirror)
  assert.equal(namesIn(mirror).length, 1)
})

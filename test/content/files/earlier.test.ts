// `get --delete` removes the files that the source no longer has, but nothing that the user has added, changed or
// moved.
import assert from 'node:assert/strict'
import { appendFile, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { markAt } from '../../../src/content/files/system/disk.ts'
import { type Cleared, clearEarlier } from '../../../src/content/files/write/earlier.ts'
import { Mirror } from '../../../src/content/files/write/mirror.ts'
import { PlacedFiles } from '../../../src/content/files/write/placed.ts'
import { writeTo } from '../../../src/content/files/write/write.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'
import { makeTree, readTree, type Tree, temporaryFolder, tinyV1 } from './trees.ts'

const random = seededRandom(1)

/** A place that is made the same as one source after another. */
class Copy {
  readonly table = new MemoryTable()
  readonly #blocks = new MemoryBlocks()
  readonly #home: string
  readonly path: string
  #sources = 0

  constructor(home: string) {
    this.#home = home
    this.path = join(home, 'copy')
  }

  /** `meanwhile` is done when the files are there, and others may still be on their way. */
  async get(folder: Record<string, Tree>, { remove = true, meanwhile = async () => {} } = {}): Promise<Cleared> {
    const from = join(this.#home, `source-${this.#sources++}`)
    await makeTree(from, { folder })
    const { cid } = await addPath({ writer: this.#blocks }, from, { profile: tinyV1, hidden: true })
    const placed = new PlacedFiles()
    const mirror = await Mirror.at({ table: this.table, stored: this.#blocks, random }, this.path)
    await mirror.recordRun({ root: cid, since: undefined, isDone: false })
    await writeTo({ reader: this.#blocks, random }, cid, this.path, { overwrite: true, placed, mirror })
    await meanwhile()
    return await clearEarlier({ reader: this.#blocks, mirror }, await this.#blocks.get(cid), { placed, remove })
  }

  async has(...names: string[]): Promise<boolean[]> {
    return await Promise.all(
      names.map((name) =>
        readFile(join(this.path, name)).then(
          () => true,
          () => false,
        ),
      ),
    )
  }
}

const file = (text: string): Tree => ({ file: Buffer.from(text) })

test('files and directories that the source no longer has are removed, but only on request', async (context) => {
  const copy = new Copy(await temporaryFolder(context))
  const album = { folder: { 'a.jpg': file('a'), deep: { folder: { 'b.jpg': file('b') } } } }
  await copy.get({ album, stays: file('1'), link: { link: 'stays' }, gone: file('2') })
  assert.equal((await copy.get({ stays: file('1') }, { remove: false })).removed, 0)
  assert.deepEqual(await copy.has('gone', 'album/a.jpg'), [true, true])
  const { removed, foreign } = await copy.get({ stays: file('3') })
  assert.deepEqual([removed, foreign], [4, []])
  assert.deepEqual(await readTree(copy.path), { folder: { stays: { file: new Uint8Array(Buffer.from('3')) } } })
})

test('files that the user added, changed or renamed are kept and reported', async (context) => {
  const copy = new Copy(await temporaryFolder(context))
  const album = { folder: { 'a.jpg': file('a'), 'b.jpg': file('b'), 'c.jpg': file('c') } }
  await copy.get({ album })
  await appendFile(join(copy.path, 'album/a.jpg'), 'edited')
  await rename(join(copy.path, 'album/b.jpg'), join(copy.path, 'album/best.jpg'))
  await writeFile(join(copy.path, 'album/mine'), 'x')
  const { removed, foreign } = await copy.get({ other: file('o') })
  assert.equal(removed, 1)
  const names = ['album/a.jpg', 'album/best.jpg', 'album/mine']
  assert.deepEqual(
    foreign.sort(),
    names.map((name) => join(copy.path, name)),
  )
  assert.deepEqual(await copy.has(...names, 'album/c.jpg'), [true, true, true, false])
})

test('a file that the user changed during the download is kept', async (context) => {
  // A few are written one by one, and many together.
  for (const others of [1, 30]) {
    const copy = new Copy(await temporaryFolder(context))
    const paths = ['longer', 'same'].map((name) => join(copy.path, name))
    const meanwhile = async () => {
      await appendFile(paths[0]!, ', edited')
      // The clock of a disk ticks slowly.
      const before = markAt(paths[1]!)?.mark
      do await writeFile(paths[1]!, 'b')
      while (markAt(paths[1]!)?.mark === before)
    }
    const untouched = Object.fromEntries(Array.from({ length: others }, (_, at) => [`${at}`, file('a')]))
    await copy.get({ longer: file('a'), same: file('a'), ...untouched }, { meanwhile })
    const { removed, foreign } = await copy.get({})
    assert.deepEqual([removed, foreign.sort()], [others, paths])
  }
})

test('a file that already existed with the same content is never removed', async (context) => {
  const copy = new Copy(await temporaryFolder(context))
  await mkdir(copy.path)
  await writeFile(join(copy.path, 'mine'), 'the same')
  await copy.get({ mine: file('the same') })
  assert.deepEqual(await copy.get({}), { removed: 0, foreign: [join(copy.path, 'mine')] })
})

test('after any sequence of sources, the directory has the last one plus the files of the user', async (context) => {
  const home = await temporaryFolder(context)
  const name = fc.constantFrom('a', 'b', 'c')
  const content = fc.constantFrom('1', '2').map(file)
  const folder = fc.dictionary(
    name,
    fc.oneof(
      content,
      fc.dictionary(fc.constantFrom('x', 'y'), content, { noNullPrototype: true }).map((folder) => ({ folder })),
    ),
    { noNullPrototype: true },
  )
  // A folder never takes the place of a file: that is refused before anything is removed.
  const isFolder = (tree: Tree | undefined) => tree !== undefined && 'folder' in tree
  const fits = (sources: Record<string, Tree>[]) =>
    ['a', 'b', 'c'].every((key) => {
      const kinds = new Set(sources.flatMap((source) => (source[key] ? [isFolder(source[key])] : [])))
      return kinds.size < 2
    })
  let runs = 0
  await fc.assert(
    fc.property(fc.array(folder, { minLength: 1, maxLength: 4 }).filter(fits), async (sources) => {
      const place = join(home, `${runs++}`)
      await mkdir(place)
      const copy = new Copy(place)
      await copy.get(sources[0]!)
      await writeFile(join(copy.path, 'mine'), 'mine')
      for (const source of sources) await copy.get(source)
      const expected = { ...sources.at(-1)!, mine: file('mine') }
      await makeTree(join(place, 'expected'), { folder: expected })
      assert.deepEqual(await readTree(copy.path), await readTree(join(place, 'expected')))
    }),
    { numRuns: 30 },
  )
})

test('the records of deleted directories are dropped', async (context) => {
  const home = await temporaryFolder(context)
  const copy = new Copy(home)
  const folders = Array.from({ length: 20 }, (_, index): [string, Tree] => [`${index}`, { folder: { a: file('a') } }])
  await copy.get(Object.fromEntries(folders))
  assert.ok(copy.table.size > 20)
  for (const [name] of folders) await rm(join(copy.path, name), { recursive: true })
  for (let round = 0; round < 40; round++) await copy.get({})
  assert.ok(copy.table.size < 10, `${copy.table.size} are noted`)
})

test('the records of deleted mirrors do not pile up', async (context) => {
  const copy = new Copy(await temporaryFolder(context))
  for (let round = 0; round < 250; round++) {
    await copy.get({})
    await rm(copy.path, { recursive: true })
  }
  assert.ok(copy.table.size < 500, `${copy.table.size} are noted`)
})

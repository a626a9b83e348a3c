// Small files are moved into place in batches, once they are durable. None appears before that, and no temporary file
// remains afterwards.
import assert from 'node:assert/strict'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { fileIoLimits } from '../../../src/content/files/limits.ts'
import { rename } from '../../../src/content/files/system/disk.ts'
import { SmallFiles } from '../../../src/content/files/write/small-files.ts'
import { removeLeftovers } from '../../../src/content/files/write/temporary.ts'
import { temporaryFolder } from './trees.ts'

const random = seededRandom(1)
const fileAt = (path: string, text: string) => ({ path, bytes: Buffer.from(text), place: rename })
const named = (names: string[]) => names.filter((name) => !name.startsWith('.'))

for (const [how, count, path] of [
  ['a few, each by itself', 10, process.env.PATH],
  ['many at once', 200, process.env.PATH],
  ["many, where there is no 'sync'", 200, ''],
] as const)
  test(`small files are there when they are placed: ${how}`, async (context) => {
    const folder = await temporaryFolder(context)
    const before = process.env.PATH
    process.env.PATH = path
    context.after(() => {
      process.env.PATH = before
    })
    const files = new SmallFiles({ random, replaces: true })
    await writeFile(join(folder, 'file 3'), 'what was there')
    const names = Array.from({ length: count }, (_, at) => `file ${at}`)
    await Promise.all(names.map((name) => files.write(fileAt(join(folder, name), name))))
    // They are under way: nobody may take them for what a dead process left.
    await removeLeftovers(folder)
    assert.deepEqual(named(await readdir(folder)), ['file 3'])
    await files.place()
    assert.deepEqual((await readdir(folder)).sort(), names.toSorted())
    for (const name of names) assert.equal(await readFile(join(folder, name), 'utf8'), name)
  })

test('a file that cannot be moved into place is an error, and leaves nothing behind', async (context) => {
  const folder = await temporaryFolder(context)
  for (const others of [0, 50]) {
    const files = new SmallFiles({ random, replaces: true })
    await files.write(fileAt(join(folder, 'taken'), 'x'))
    for (let at = 0; at < others; at++) await files.write(fileAt(join(folder, `file ${at}`), 'y'))
    await mkdir(join(folder, 'taken'), { recursive: true })
    await assert.rejects(files.place(), { code: 'TARGET_EXISTS' })
    assert.equal((await readdir(folder)).length, 1 + others, 'the others have taken theirs')
  }
})

test('an existing file is not replaced, and is left to the `place` callback', async (context) => {
  const folder = await temporaryFolder(context)
  const files = new SmallFiles({ random, replaces: false })
  await writeFile(join(folder, 'file 7'), 'what was there')
  const inTheWay: string[] = []
  const place = async (temporary: string, path: string) => {
    inTheWay.push(basename(path))
    await rm(temporary)
  }
  for (let at = 0; at < 100; at++) await files.write({ ...fileAt(join(folder, `file ${at}`), 'new'), place })
  await files.place()
  assert.deepEqual(inTheWay, ['file 7'])
  assert.equal((await readdir(folder)).length, 100)
  assert.equal(await readFile(join(folder, 'file 7'), 'utf8'), 'what was there')
})

test('only a bounded number of files waits in memory', async (context) => {
  const folder = await temporaryFolder(context)
  const files = new SmallFiles({ random, replaces: false })
  const bytes = new Uint8Array(fileIoLimits.bytesPlacedTogether / 20)
  const writing = Promise.all(
    Array.from({ length: 100 }, (_, at) => files.write({ ...fileAt(join(folder, `${at}`), ''), bytes })),
  )
  assert.ok((await readdir(folder)).length < 100)
  await writing
  assert.ok(named(await readdir(folder)).length >= 40, 'the first ones were placed to make room')
  await files.place()
  assert.equal((await readdir(folder)).length, 100)
})

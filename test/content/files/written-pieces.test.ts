// Blocks of the files that `get` wrote are read from those files, and no other bytes of them are ever served.
// Interrupted files are resumed, and abandoned ones are eventually deleted.
import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { link, readFile, rename, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { CID } from 'multiformats/cid'
import { varintBytes } from '../../../src/base/frames.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { leavesOf } from '../../../src/content/files/read/read.ts'
import type { HalfWritten } from '../../../src/content/files/write/piece-recorders.ts'
import { writeTo } from '../../../src/content/files/write/write.ts'
import { WrittenPieces } from '../../../src/content/files/write/written-pieces.ts'
import { cid as cidShape, count, message, row, text } from '../../../src/core/shapes.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { piecesDeps } from './pieces.ts'
import { temporaryFolder, tinyV1 } from './trees.ts'

const weekMs = 7 * 24 * 3_600_000

/** A file of a hundred pieces that differ, and what it takes to write it. */
async function scene(context: TestContext) {
  const home = await temporaryFolder(context)
  const random = seededRandom(3)
  const content = Buffer.from(random.bytes(995))
  const source = join(home, 'source')
  await writeFile(source, content)
  const blocks = new MemoryBlocks()
  const { cid } = await addPath({ writer: blocks }, source, { profile: tinyV1 })
  const leaves: CID[] = []
  for await (const leaf of leavesOf(blocks, cid, { skipRaw: true })) leaves.push(leaf.cid)
  const deps = await piecesDeps(random)
  const { table, clock } = deps
  const path = join(home, 'film')
  const pieces = new WrittenPieces(deps)
  const get = (to = path) => writeTo({ reader: blocks, random, pieces }, cid, to, {})
  return { home, content, blocks, cid, leaves, table, clock, deps, path, pieces, get }
}

test('pieces are found where they were written', async (context) => {
  const { content, leaves, deps, path, get } = await scene(context)
  await get()
  for (const [at, cid] of leaves.entries()) {
    assert.equal(deps.readable.sizeOf(cid), at === 99 ? 5 : 10)
    assert.deepEqual(await deps.read(cid), content.subarray(at * 10, at * 10 + 10))
  }
  await rename(path, `${path} of mine`)
  assert.equal(await deps.read(leaves[0]!), undefined)
  assert.equal(deps.readable.sizeOf(leaves[0]!), undefined, 'what is gone is not offered again')
})

test('bytes that the user has written into a fetched file are never served', async (context) => {
  const { content, leaves, path, deps, get } = await scene(context)
  await get()
  await writeFile(path, Buffer.concat([Buffer.from('my secrets'), content.subarray(10, 500)]))
  assert.equal(await deps.read(leaves[0]!), undefined)
  assert.ok(await deps.read(leaves[1]!), 'the rest is what it was')
  assert.equal(await deps.read(leaves[80]!), undefined, 'the file has become shorter')
  await rm(path)
  await writeFile(`${path} of mine`, Buffer.alloc(100))
  await symlink(`${path} of mine`, path)
  assert.equal(await deps.read(leaves[2]!), undefined)
})

test('an interrupted file is resumed, and only its missing blocks are requested', async (context) => {
  const { home, content, blocks, cid, leaves, path, deps, get } = await scene(context)
  const missing = await blocks.get(leaves[70]!)
  blocks.delete(missing.cid)
  await assert.rejects(get(), { code: 'NOT_FOUND' })
  const [half] = readdirSync(home).filter((name) => name.startsWith('.film.potluck-'))
  assert.ok(half, 'what has come lies beside the file')
  await blocks.put(missing)
  blocks.asked.length = 0
  // As a program that was started anew would.
  const pieces = new WrittenPieces(deps)
  await writeTo({ reader: blocks, random: deps.random, pieces }, cid, path, {})
  assert.deepEqual(await readFile(path), content)
  const again = blocks.asked.filter((asked) => leaves.some((leaf) => leaf.equals(asked)))
  assert.ok(again.length > 0 && again.length < 60, `${again.length} pieces were asked for again`)
  assert.deepEqual(readdirSync(home).toSorted(), ['film', 'source'])
  assert.deepEqual(deps.references.pathsOf(leaves[3]!), [path])
  assert.equal(deps.table.size, 0)
})

test('the new path of a partial file is recorded as soon as it is resumed', async (context) => {
  const { blocks, cid, leaves, deps, path, pieces, get } = await scene(context)
  blocks.delete(leaves[70]!)
  await assert.rejects(get())
  const [[key, earlier]] = [...pieces.halfWritten()] as [[string, HalfWritten]]
  const taken = { root: cid, path: `${earlier.path} of the next`, target: path }
  await pieces.begin(taken, earlier).end()
  assert.equal(new WrittenPieces(deps).halfWritten().get(key)?.path, taken.path)
})

test('a file substituted for a partial file is not written to', async (context) => {
  const { home, content, blocks, leaves, path, get } = await scene(context)
  const missing = await blocks.get(leaves[70]!)
  blocks.delete(missing.cid)
  await assert.rejects(get())
  const half = join(home, readdirSync(home).find((name) => name.startsWith('.film.potluck-'))!)
  const precious = join(home, 'precious')
  await writeFile(precious, 'precious')
  await rm(half)
  await link(precious, half)
  await blocks.put(missing)
  await get()
  assert.equal(await readFile(precious, 'utf8'), 'precious')
  assert.deepEqual(await readFile(path), content)
})

test('bytes appended to a partial file do not end up in the result', async (context) => {
  const { home, content, blocks, leaves, path, get } = await scene(context)
  const missing = await blocks.get(leaves[70]!)
  blocks.delete(missing.cid)
  await assert.rejects(get())
  const half = readdirSync(home).find((name) => name.startsWith('.film.potluck-'))!
  await truncate(join(home, half), content.byteLength + 1)
  await blocks.put(missing)
  await get()
  assert.deepEqual(await readFile(path), content)
})

test('an abandoned partial file is deleted after a week', async (context) => {
  const { home, blocks, leaves, table, clock, pieces, get } = await scene(context)
  blocks.delete(leaves[70]!)
  await assert.rejects(get())
  const half = readdirSync(home).find((name) => name.startsWith('.film.potluck-'))!
  await clock.advance(weekMs - 1_000)
  await pieces.step()
  assert.ok(existsSync(join(home, half)))
  await clock.advance(2_000)
  await pieces.step()
  assert.deepEqual(readdirSync(home), ['source'])
  assert.equal(table.size, 0, 'nothing is known of it any more')
})

test('the rows of earlier releases become references, even if that is interrupted at any write', async (context) => {
  const shape = {
    path: text('path', 999),
    target: text('path', 999),
    root: cidShape('root'),
    pieces: count('pieces'),
    wroteMs: count('time'),
  }
  const { encode } = message(row('note', shape), { refuse: (what) => new Error(what) })
  for (let writes = 0; writes < 4; writes++) {
    const { home, content, cid, leaves, table, deps } = await scene(context)
    const note = (id: string, path: string, target = path) => ({
      put: `file/${id}`,
      value: encode({ path, target, root: cid, pieces: 1, wroteMs: 0 }),
    })
    const piece = (at: number, id: string, suffix = '') => ({
      put: `piece/${Buffer.from(leaves[at]!.multihash.bytes).toString('hex')}`,
      value: Buffer.concat([Buffer.from(id), varintBytes(10 * at), varintBytes(10), Buffer.from(suffix)]),
    })
    const [file, folder, half] = ['a'.repeat(12), 'b'.repeat(12), 'c'.repeat(12)]
    const source = join(home, 'source')
    await table.write([note(file, source), note(folder, home), note(half, source, 'target')])
    await table.write([
      piece(0, file),
      piece(1, folder, source.slice(home.length)),
      piece(2, half),
      piece(3, 'd'.repeat(12)),
    ])
    let left = writes
    const crashing =
      <T>(write: (given: T) => Promise<void>) =>
      (given: T) =>
        left-- > 0 ? write(given) : Promise.reject(new Error('crash'))
    context.mock.method(table, 'write', crashing(table.write.bind(table)))
    context.mock.method(deps.references, 'add', crashing(deps.references.add.bind(deps.references)))
    await new WrittenPieces(deps).migrate().catch(() => {})
    context.mock.restoreAll()
    const pieces = new WrittenPieces(deps)
    await pieces.migrate()
    for (const at of [0, 1, 2]) assert.deepEqual(await deps.read(leaves[at]!), content.subarray(10 * at, 10 * at + 10))
    assert.deepEqual([table.size, pieces.halfWritten().size], [1, 1])
  }
})

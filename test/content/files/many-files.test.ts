// Many small files at once, in a thread of their own, on a real disk.
import assert from 'node:assert/strict'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { systemRandom } from '../../../src/base/random.ts'
import { discardingWriter } from '../../../src/content/files/add/add.ts'
import { addFile } from '../../../src/content/files/add/add-file.ts'
import { AddRun } from '../../../src/content/files/add/add-run.ts'
import { addAll, describeAll, moveAll, writeAll } from '../../../src/content/files/system/many-files.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { limits } from '../../../src/core/limits.ts'

async function folder() {
  const path = await mkdtemp(join(tmpdir(), 'potluck-many-'))
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true }) }
}

const deps = { random: systemRandom }

test('many files are written with their bytes, permissions and times, and take their places', async () => {
  await using root = await folder()
  const texts = ['', 'one', 'another one']
  const files = texts.map((text, at) => ({
    path: join(root.path, `${at}`),
    bytes: Buffer.from(text),
    mode: at === 1 ? 0o666 : 0o600,
    mtimeMs: 1_000_000 * at,
  }))
  await writeAll(deps, files, async (temporaries) => {
    const moves = temporaries.map((from, at) => ({ from: from as string, to: files[at]!.path }))
    const moved = await moveAll(moves)
    assert.deepEqual(
      moved.map((each) => each && 'size' in each && each.size),
      texts.map((text) => text.length),
    )
  })
  assert.deepEqual((await readdir(root.path)).sort(), ['0', '1', '2'])
  for (const [at, { path, mode, mtimeMs }] of files.entries()) {
    assert.equal(await readFile(path, 'utf8'), texts[at])
    const stats = await stat(path)
    assert.deepEqual([stats.mode & 0o777, stats.mtimeMs], [mode, mtimeMs])
  }
})

test('a file that cannot be written is reported, and does not block the others', async () => {
  await using root = await folder()
  const paths = [join(root.path, 'missing/file'), join(root.path, 'file')]
  const files = paths.map((path) => ({ path, bytes: Buffer.from('x'), mode: 0o644, mtimeMs: 1 }))
  await writeAll(deps, files, async ([first, second]) => {
    assert.equal((first as { code?: string }).code, 'NOT_FOUND_PATH')
    assert.equal(await readFile(second as string, 'utf8'), 'x')
  })
})

test('a partly written file is removed', async () => {
  await using root = await folder()
  const noTime = { path: join(root.path, 'file'), bytes: Buffer.from('x'), mtimeMs: Number.NaN }
  await writeAll(deps, [noTime], async ([written]) => assert.ok(written instanceof Error))
  assert.deepEqual(await readdir(root.path), [])
})

test('a move does not replace an existing file', async () => {
  await using root = await folder()
  const [from, to] = [join(root.path, 'from'), join(root.path, 'to')]
  await writeFile(from, 'new')
  await writeFile(to, 'old')
  assert.deepEqual(await moveAll([{ from, to }]), [undefined])
  assert.equal(await readFile(to, 'utf8'), 'old')
  assert.equal(await readFile(from, 'utf8'), 'new')
})

test('stats are returned in the order of the paths', async () => {
  await using root = await folder()
  await writeFile(join(root.path, 'b'), '12345')
  const found = await describeAll(['a', 'b', 'c'].map((name) => join(root.path, name)))
  assert.deepEqual(
    found.map((each) => (each && 'size' in each ? each.size : each)),
    [undefined, 5, undefined],
  )
})

test('a batch adds small files as individual adds would, and leaves other files out', async () => {
  await using root = await folder()
  // No size is one that a database can have: a process that has embedded a peer leaves such files out.
  const texts = ['1', 'one', 'x'.repeat(limits.inlineBytesMax - 1), 'x'.repeat(limits.inlineBytesMax + 1)]
  const paths = texts.map((_, at) => join(root.path, `${at}`))
  for (const [at, path] of paths.entries()) await writeFile(path, texts[at]!)
  const run = new AddRun(discardingWriter, { profile: defaultProfile })
  const single = await Promise.all(paths.map((path) => addFile(run, path, { reference: false })))
  const added = await addAll(run, [...paths, root.path, join(root.path, 'missing')])
  assert.deepEqual(
    added.map((part) => part && `${part.cid} ${part.tsize} ${part.sizeBytes}`),
    [
      ...single.slice(0, 3).map(({ cid, tsize, sizeBytes }) => `${cid} ${tsize} ${sizeBytes}`),
      undefined,
      undefined,
      undefined,
    ],
  )
})

test('tasks that wait for the thread together get their own results', async () => {
  await using root = await folder()
  const sizes = [0, 1, 2, 3, 4]
  for (const size of sizes) await writeFile(join(root.path, `${size}`), Buffer.alloc(size))
  const found = await Promise.all(sizes.map((size) => describeAll([join(root.path, `${size}`)])))
  assert.deepEqual(
    found.map(([{ size }]) => size),
    sizes,
  )
})

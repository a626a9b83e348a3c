// Unusual output conditions: readers that exit early, targets that are not regular files, and names with newlines.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { lstat, mkdir, readdir, writeFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { Program } from '../twins/program.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())
const home = program.path('home')

async function added(path: string): Promise<string> {
  return String((await program.run(home, ['add', '--no-pin', path])).lines[0]?.cid)
}

test('a command keeps working after the reader of its messages has exited', async () => {
  const folder = program.path('with a pipe')
  await mkdir(folder)
  for (const name of ['a', 'b']) execFileSync('mkfifo', [`${folder}/${name}`])
  const child = program.spawn(['--home', home, 'add', '--no-pin', folder, folder])
  child.stderr?.destroy()
  child.stdout?.resume()
  assert.deepEqual(await once(child, 'exit'), [0, null])
})

test('export writes into an existing pipe without replacing it', async () => {
  const file = program.path('file')
  await writeFile(file, 'content')
  const cid = await added(file)
  const [folder, pipe] = [program.path('pipes'), program.path('pipes/pipe')]
  await mkdir(folder)
  execFileSync('mkfifo', [pipe])
  const [exported, car] = await Promise.all([
    program.run(home, ['export', cid, '-o', pipe]),
    createReadStream(pipe).toArray(),
  ])
  assert.equal(exported.code, 0, exported.stderr)
  assert.equal(Buffer.concat(car).byteLength, exported.lines[0]?.size)
  assert.ok((await lstat(pipe)).isFIFO())
  assert.deepEqual(await readdir(folder), ['pipe'])
})

test('get writes into a special file without replacing it', async () => {
  const added = await program.run(home, ['add', '--no-pin', '-'], Buffer.from('content'))
  const cid = String(added.lines[0]?.cid)
  const pipe = program.path('pipes/pipe')
  const [got, read] = await Promise.all([
    program.run(home, ['get', cid, '-o', pipe, '--overwrite']),
    createReadStream(pipe).toArray(),
  ])
  assert.equal(got.code, 0, got.stderr)
  assert.equal(Buffer.concat(read).toString(), 'content')
  assert.ok((await lstat(pipe)).isFIFO())
  for (const output of ['-', '/dev/stdout'])
    for (const flags of [[], ['--overwrite']])
      assert.equal((await program.run(home, ['get', cid, '-o', output, ...flags])).stdout, 'content')
})

test('a name with a newline takes one line in a listing', async () => {
  const folder = program.path('names')
  await mkdir(folder)
  await writeFile(`${folder}/one\ntwo`, '')
  const cid = await added(folder)
  const child = program.spawn(['--home', home, 'ls', cid])
  const listing = Buffer.concat((await child.stdout?.toArray()) ?? []).toString()
  assert.match(listing, /^\S+ +0 B {2}one\\u000atwo\n$/)
})

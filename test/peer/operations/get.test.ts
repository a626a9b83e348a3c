// The content that `get` writes is stored only in the user's files. That must not lose a file when files swap paths or
// some are corrupted at their source, nor cause the same bytes to be fetched repeatedly.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileIoLimits } from '../../../src/content/files/limits.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { until } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-get-'))
const flags = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const open = (name: string) => openPeer({ home: new Home(join(directory, name)), online: true, doing: 'start', flags })
const [source, peer] = [await open('source'), await open('peer')]
await peer.join((await source.invite()).line)
after(async () => {
  for (const each of [peer, source]) await each[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

const nameOf = (at: number) => String(100 + at)
const contentsOf = (word: string, count: number, sizeBytes: number) =>
  Array.from({ length: count }, (_, at) => Buffer.alloc(sizeBytes, `${word} ${at}.`))
const fetchedBytes = ({ sources }: { sources: Record<string, number> }) =>
  Object.values(sources).reduce((sum, bytes) => sum + bytes, 0)

async function made(name: string, contents: Buffer[]): Promise<string> {
  const path = join(directory, name)
  await mkdir(path)
  for (const [at, bytes] of contents.entries()) await writeFile(join(path, nameOf(at)), bytes)
  return path
}

async function added(name: string, contents: Buffer[]): Promise<string> {
  return (await source.add(await made(name, contents), { pin: false, reference: true })).cid
}

test('small and large files that swap paths are rebuilt from each other', async () => {
  const contents = [...contentsOf('large', 10, 3_000_000), ...contentsOf('small', 60, 500_000)]
  const output = join(directory, 'numbered')
  await peer.get(await added('first', contents), { output })
  const got = await peer.get(await added('second', contents.reverse()), { output, overwrite: true })
  assert.ok(fetchedBytes(got) < 100_000, `${fetchedBytes(got)} bytes were destroyed, and fetched again`)
  for (const [at, bytes] of contents.entries()) assert.ok(bytes.equals(await readFile(join(output, nameOf(at)))))
})

test('unavailable files do not block the others', async () => {
  const lost = 2 * fileIoLimits.leafGroupsInFlight
  const cid = await added('rotting', contentsOf('photo', 2 * lost, 600_000))
  for (let at = 0; at < lost; at++) await rm(join(directory, 'rotting', nameOf(2 * at)))
  const output = join(directory, 'rescued')
  const stop = new AbortController()
  const onProgress = ({ done }: { done: number }) => {
    if (done >= lost * 600_000) stop.abort(new Error('all have come'))
  }
  await assert.rejects(peer.get(cid, { output, onProgress, signal: stop.signal }), /all have come/)
  assert.equal((await readdir(output)).length, lost)
})

test('the content of many identical files is fetched at most twice', async () => {
  const output = join(directory, 'twins got')
  const got = await peer.get(await added('twins', Array(60).fill(Buffer.alloc(1_000_000, 'twin'))), { output })
  assert.ok(fetchedBytes(got) < 2_100_000, `${fetchedBytes(got)} bytes came`)
  assert.equal((await readdir(output)).length, 60)
})

test('unavailable large files do not block the others, and are fetched once they are available', async () => {
  const contents = contentsOf('film', 12, 3_000_000)
  const cid = await added('films', contents)
  const lost = contents.slice(0, 8)
  for (const at of lost.keys()) await truncate(join(directory, 'films', nameOf(at)), 2_500_000)
  const output = join(directory, 'films got')
  const getting = peer.get(cid, { output })
  await until('the last one has come', async () => existsSync(join(output, nameOf(11))))
  await added('found again', lost)
  assert.equal((await getting).size, 12 * 3_000_000)
  assert.equal((await readdir(output)).length, 12)
  for (const [at, bytes] of contents.entries()) assert.ok(bytes.equals(await readFile(join(output, nameOf(at)))))
})

test('files that were added by reference can swap paths too, with or without a running peer', async () => {
  await using offline = await openPeer({ home: new Home(join(directory, 'offline')), online: false, doing: 'get' })
  for (const [name, each] of Object.entries({ source, offline })) {
    const contents = contentsOf(name, 80, 1_000)
    const [output, other] = [await made(`${name} before`, contents), await made(`${name} after`, contents.reverse())]
    await each.add(output, { pin: false, reference: true })
    const { cid } = await each.add(other, { pin: false, reference: true })
    await rm(other, { recursive: true })
    await each.get(cid, { output, overwrite: true })
    assert.deepEqual(await readFile(join(output, nameOf(0))), contents[0])
    assert.deepEqual(
      (await each.verify()).problems.filter(({ problem }) => problem.includes(output)),
      [],
    )
  }
})

test('a get that may overwrite is refused before it writes anything', async () => {
  const from = await made('refused', contentsOf('new', 2, 10))
  await mkdir(join(from, 'deep'))
  await writeFile(join(from, 'deep/file'), 'new')
  await symlink('file', join(from, 'link'))
  const { cid } = await source.add(from)
  const old = await added('replaced', contentsOf('old', 1, 10))

  const pipe = (path: string) => execFileSync('mkfifo', [path])
  const cases = [
    ['deep', (path: string) => writeFile(path, 'mine'), 'TARGET_EXISTS', {}],
    ['deep/file', mkdir, 'TARGET_EXISTS', {}],
    ['link', mkdir, 'TARGET_EXISTS', {}],
    ['link', pipe, 'SPECIAL_FILE', {}],
    ['deep/file', pipe, 'SPECIAL_FILE', { delete: true }],
    ['deep/file', pipe, 'SPECIAL_FILE', { since: old }],
  ] as const

  for (const [at, [path, make, code, options]] of cases.entries()) {
    if (make === pipe && process.platform === 'win32') continue
    const output = await made(`refusing ${at}`, contentsOf('old', 1, 10))
    if (path === 'deep/file') await mkdir(join(output, 'deep'))
    await make(join(output, path))

    await assert.rejects(source.get(cid, { output, overwrite: true, ...options }), { code })
    assert.deepEqual((await readdir(output)).sort(), [nameOf(0), path.split('/')[0]], `case ${at}`)
    assert.deepEqual([await readFile(join(output, nameOf(0)))], contentsOf('old', 1, 10))
  }
})

test('no file is replaced if the directory of another is not writable', {
  skip: (process.getuid?.() ?? 0) === 0 && 'needs a user whom modes restrict',
}, async (t) => {
  const versions = { old: await made('locked old', []), new: await made('locked new', []) }
  for (const [text, path] of Object.entries(versions)) {
    await mkdir(join(path, 'locked'))
    for (const name of ['a', 'locked/b']) await writeFile(join(path, name), text)
  }
  await chmod(join(versions.old, 'locked'), 0o500)
  t.after(() => chmod(join(versions.old, 'locked'), 0o700))

  const { cid } = await source.add(versions.new)
  await assert.rejects(source.get(cid, { output: versions.old, overwrite: true }), { code: 'PERMISSION' })
  assert.equal(await readFile(join(versions.old, 'a'), 'utf8'), 'old')
})

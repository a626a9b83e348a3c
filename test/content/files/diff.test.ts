// `diffTrees` agrees with a comparison of two directories on the disk, and `get --since` with a fresh `get`. Both read
// only what differs, and an update keeps whatever the user has added or changed.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { chmod, chown, mkdir, readdir, readFile, rm, stat, symlink, utimes, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { addPath } from '../../../src/content/files/add/add.ts'
import { addEntries } from '../../../src/content/files/add/add-entries.ts'
import { diffTrees } from '../../../src/content/files/read/diff.ts'
import { type Profile, unixfsV0, unixfsV1 } from '../../../src/content/files/unixfs/profiles.ts'
import { directoryBlock, leafBlock, partOf } from '../../../src/content/files/unixfs/unixfs.ts'
import { foldedName } from '../../../src/content/files/write/names.ts'
import { temporaryPath } from '../../../src/content/files/write/temporary.ts'
import { oldVersionOf, writeContent } from '../../../src/peer/ground/reading/content.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'
import { makeTree, readTree, type Tree, temporaryFolder, tinyV0, tinyV1 } from './trees.ts'

type Folder = Record<string, Tree>

const file = (text: string): Tree => ({ file: new TextEncoder().encode(text) })

class Blocks extends MemoryBlocks {
  async prefetch() {}
  report() {
    return { blocks: 0, bytes: 0, sources: {} }
  }
}

/** Versions of a directory, and a mirror of them. */
class Site {
  readonly blocks = new Blocks()
  readonly table = new MemoryTable()
  readonly home: string
  readonly mirror: string
  #sources = 0

  constructor(home: string) {
    this.home = home
    this.mirror = join(home, 'mirror')
  }

  async add(folder: Folder, { profile = tinyV1, prepare = async (_path: string) => {}, ...options } = {}) {
    const path = join(this.home, `source-${this.#sources++}`)
    await makeTree(path, { folder })
    await prepare(path)
    return (await addPath({ writer: this.blocks }, path, { profile, ...options })).cid
  }

  get(root: CID, { since, ...options }: { since?: CID; [option: string]: unknown } = {}) {
    const deps = {
      table: this.table,
      stored: this.blocks,
      pieces: undefined,
      clock: systemClock,
      random: seededRandom(1),
    }
    const before = since && { reader: this.blocks, root: since }
    return writeContent(this.blocks, { root, path: [] }, deps, { name: '', output: this.mirror, before, ...options })
  }

  async diff(before: CID, after: CID): Promise<string[]> {
    const changes = diffTrees({ reader: this.blocks, root: before }, { reader: this.blocks, root: after })
    const lines = await Array.fromAsync(
      changes,
      (one) => `${one.names.join('/')} ${one.before?.type} ${one.after?.type}`,
    )
    return lines.sort()
  }

  async assertHas(folder: Folder): Promise<void> {
    assert.deepEqual(await readTree(this.mirror), { folder })
  }

  at(...names: string[]): string[] {
    return names.map((name) => join(this.mirror, name))
  }
}

function typeOf(tree: Tree | undefined): string | undefined {
  if (!tree) return undefined
  if ('folder' in tree) return 'directory'
  return 'link' in tree ? 'symlink' : 'file'
}

/** The simple version of `diffTrees`. */
function* differences(path: string, before: Tree | undefined, after: Tree | undefined): Generator<string> {
  if (isDeepStrictEqual(before, after)) return
  if (!before?.folder || !after?.folder) yield `${path} ${typeOf(before)} ${typeOf(after)}`

  for (const name of Object.keys({ ...before?.folder, ...after?.folder }))
    yield* differences(path ? `${path}/${name}` : name, before?.folder?.[name], after?.folder?.[name])
}

// Few names and contents, so that paths recur with other types. With 64 slots, they also share slots.
const anyName = fc.nat(40).map((number) => `n${number}`)
const anyLeaf = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.constantFrom('', 'a', 'b', 'a text of several blocks', 'a text of several chunks').map(file),
  },
  { weight: 1, arbitrary: fc.constantFrom('n1', '..', 'nowhere').map((link) => ({ link })) },
)
const folderOf = (entry: fc.Arbitrary<Tree>, maxKeys: number) =>
  fc.dictionary(anyName, entry, { maxKeys, size: 'max', noNullPrototype: true }).map((folder) => ({ folder }))
const anyEntry = fc.oneof(anyLeaf, anyLeaf, folderOf(fc.oneof(anyLeaf, anyLeaf, folderOf(anyLeaf, 2)), 4))
const anyEdit = fc.record({ way: fc.array(fc.nat(), { maxLength: 3 }), name: anyName, entry: fc.option(anyEntry) })
const anyHistory = fc.tuple(
  folderOf(anyEntry, 25),
  fc.array(fc.array(anyEdit, { maxLength: 8 }), { minLength: 2, maxLength: 2 }),
)

/** Follows `way` through existing entries. The edit replaces or deletes the entry at its end, or adds one there. */
function edited(folder: Folder, { way, name, entry }): Folder {
  const names = Object.keys(folder)
  const chosen = way.length > 0 && names.length > 0 ? names[way[0] % names.length] : name
  const { [chosen]: below, ...others } = folder

  if (way.length > 1 && below?.folder)
    return { ...others, [chosen]: { folder: edited(below.folder, { way: way.slice(1), name, entry }) } }
  return entry ? { ...others, [chosen]: entry } : others
}

const sharded = (profile: Profile, shardAboveBytes: number): Profile => ({ ...profile, shardAboveBytes, shardBits: 6 })
const profiles = [tinyV1, tinyV0, sharded(tinyV1, 100), sharded(tinyV0, 100), sharded(tinyV1, 600)]

test('after random edits, the diff is that of the disk, and every way to update gives the new version', async (context) => {
  const home = await temporaryFolder(context)
  let runs = 0

  const property = fc.property(fc.constantFrom(...profiles), anyHistory, async (profile, [{ folder }, rounds]) => {
    const site = new Site(join(home, `${runs++}`))
    await mkdir(site.home)
    const first = await site.add(folder, { profile })
    await site.get(first)

    let old = { folder, cid: first }
    for (const edits of rounds) {
      const next = edits.reduce(edited, old.folder)
      const cid = await site.add(next, { profile })
      const onDisk = await readTree(site.mirror)

      assert.deepEqual((await site.get(cid, { since: old.cid })).foreign, [])
      await site.assertHas(next)
      assert.deepEqual(await site.diff(old.cid, cid), [...differences('', onDisk, await readTree(site.mirror))].sort())
      old = { folder: next, cid }
    }

    // A full `get` recognizes what the updates wrote, whatever its type.
    assert.deepEqual((await site.get(first, { overwrite: true, delete: true })).foreign, [])
    await site.assertHas(folder)
  })
  await fc.assert(property, { numRuns: 30 })
})

test('directories with the same entries do not differ, however they are sharded', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const folder = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`${at}`, file(`${at}`)]))
  const shapes = [tinyV1, sharded(tinyV1, 100), { ...tinyV1, shardAboveBytes: 100 }]

  for (const before of shapes)
    for (const after of shapes) {
      const old = await site.add(folder, { profile: before })
      assert.deepEqual(await site.diff(old, await site.add({ ...folder, 7: file('x') }, { profile: after })), [
        '7 file file',
      ])
    }
})

for (const profile of [unixfsV1, unixfsV0])
  test(`one changed file among 8,000 costs a few blocks, with ${profile.name}`, async (context) => {
    const site = new Site(await temporaryFolder(context))
    const add = async (pathOf: (at: number) => string, text: string) => {
      async function* entries() {
        for (let at = 0; at < 8_000; at++)
          yield { path: pathOf(at), content: Readable.from([Buffer.from(at === 0 ? text : 'same')]) }
      }
      return (await addEntries({ writer: site.blocks }, entries(), { profile })).cid
    }

    for (const pathOf of [(at: number) => `all/file-${at}`, (at: number) => `${at % 5}/${at % 99}/${at}`]) {
      const before = await add(pathOf, 'old')
      const after = await add(pathOf, 'new')
      site.blocks.asked.length = 0
      assert.deepEqual(await site.diff(before, after), [`${pathOf(0)} file file`])
      assert.ok(site.blocks.asked.length <= 10, `${site.blocks.asked.length} blocks for the diff`)

      // The other files are trusted, and so need not exist.
      await rm(site.mirror, { recursive: true, force: true })
      await site.table.write(Array.from(site.table.range({}), ([key]) => ({ delete: key })))
      for (const name of ['all', '0', '1', '2', '3', '4']) await mkdir(join(site.mirror, name), { recursive: true })

      site.blocks.asked.length = 0
      await site.get(after, { since: before })
      assert.equal(await readFile(join(site.mirror, pathOf(0)), 'utf8'), 'new')
      assert.ok(new Set(site.blocks.asked.map(String)).size <= 10, `${site.blocks.asked.length} reads for the update`)
    }
  })

test('a change of only a mode or a time is found and applied, and the file stays ours', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const keep = { preserveMode: true, preserveMtime: true }
  const version = (mode: number, seconds: number) => {
    const prepare = async (path: string) => {
      await chmod(join(path, 'd/run'), mode)
      for (const name of ['', 'd', 'd/run', 'e']) await utimes(join(path, name), 1, name === 'e' ? seconds : 1)
    }
    return site.add({ d: { folder: { run: file('x') } }, e: { folder: {} } }, { profile: tinyV0, prepare, ...keep })
  }
  const before = await version(0o644, 5)
  const after = await version(0o755, 9)
  assert.deepEqual(await site.diff(before, after), ['d/run file file', 'e directory directory'])

  await site.get(before, keep)
  await site.get(after, { since: before, ...keep })
  const [run, d, e] = await Promise.all(site.at('d/run', 'd', 'e').map((path) => stat(path)))
  assert.deepEqual([run.mode & 0o777, d.mtimeMs, e.mtimeMs], [0o755, 1_000, 9_000])

  await site.get(before, keep)
  await site.get(await site.add({}), { delete: true })
  await site.assertHas({})
})

test('an update keeps what the user added or changed, does the rest, and fails while any of it is in the way', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const album = { folder: { a: file('a') } }
  const before = await site.add({
    changed: file('1'),
    deleted: file('1'),
    album,
    flat: album,
    page: file('1'),
    ok: file('1'),
  })
  const after = await site.add({ changed: file('2'), added: file('2'), flat: file('2'), page: album, ok: file('2') })
  await site.get(before)
  const mine = site.at('added', 'album/mine', 'changed', 'deleted', 'flat/mine', 'page')
  for (const path of mine) await writeFile(path, 'm')

  const blockedAt = (...names: string[]) => ({
    code: 'TARGET_EXISTS',
    message: new RegExp(
      `in the way at '${site
        .at(...names)
        .join("', '")
        .replaceAll('\\', '\\\\')}';`,
    ),
  })
  await assert.rejects(site.get(after, { since: before }), blockedAt('added', 'changed', 'flat', 'page'))
  const onlyMine = { folder: { mine: file('m') } }
  const kept = { deleted: file('m'), page: file('m'), album: onlyMine, flat: onlyMine, ok: file('2') }
  await site.assertHas({ ...kept, added: file('m'), changed: file('m') })

  await assert.rejects(site.get(after, { since: before, overwrite: true }), blockedAt('flat', 'page'))
  await site.assertHas({ ...kept, added: file('2'), changed: file('2') })
  await assert.rejects(site.get(before, { since: after }), /has not finished/)

  for (const path of site.at('flat/mine', 'page')) await rm(path)
  const { foreign } = await site.get(after, { since: before })
  assert.deepEqual(foreign.sort(), site.at('album/mine', 'deleted'))
  await site.assertHas({ ...kept, added: file('2'), changed: file('2'), flat: file('2'), page: album })
})

test('a file that the user edits during the update is not replaced', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const before = await site.add({ page: file('1') })
  const after = await site.add({ page: file('2') })
  await site.get(before)

  const get = site.blocks.get.bind(site.blocks)
  site.blocks.get = async (cid, options) => {
    if (cid.equals(leafBlock(tinyV1, Buffer.from('2')).cid)) await writeFile(site.at('page')[0], 'mine')
    return get(cid, options)
  }
  await assert.rejects(site.get(after, { since: before }), { code: 'TARGET_EXISTS' })
  await site.assertHas({ page: file('mine') })
})

test('a full get removes an obstacle only if it wrote it, and only with `delete`', async (context) => {
  const kinds = [file('x'), { link: 'nowhere' }, { folder: { a: file('x') } }]
  for (const from of kinds)
    for (const to of kinds.filter((kind) => kind !== from)) {
      const site = new Site(await temporaryFolder(context))
      const before = await site.add({ it: from })
      const after = await site.add({ it: to })
      await site.get(before)

      await assert.rejects(site.get(after), { code: 'TARGET_EXISTS' })
      assert.equal((await site.get(after, { delete: true })).removed, 1)
      await site.assertHas({ it: to })

      const mine = 'folder' in to ? { folder: { mine: file('mine') } } : file('mine')
      await rm(site.at('it')[0], { recursive: true })
      await makeTree(site.at('it')[0], mine)
      await assert.rejects(site.get(before, { delete: true }), { code: 'TARGET_EXISTS' })
      await site.assertHas({ it: mine })
    }
})

test('an update neither writes nor deletes through a symbolic link or a name with a path', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const outside = { folder: { a: file('1'), b: file('1') } }
  await makeTree(join(site.home, 'outside'), outside)
  const before = await site.add({ d: outside, gone: outside, link: { link: '../outside' } })
  const after = await site.add({ d: { folder: { a: file('2'), c: file('2') } }, link: { folder: { a: file('2') } } })
  await site.get(before)
  for (const path of site.at('d', 'gone')) {
    await rm(path, { recursive: true })
    await symlink('../outside', path)
  }

  await assert.rejects(site.get(after, { since: before, overwrite: true }), /in the way at '[^']*d';/)
  assert.equal(await readFile(site.at('link/a')[0], 'utf8'), '2')
  await rm(site.at('d')[0])
  assert.deepEqual((await site.get(after, { since: before })).foreign, site.at('gone'))

  const leaf = leafBlock(tinyV1, Buffer.from('1'))
  const escaping = directoryBlock(tinyV1, [{ ...partOf(leaf, 1), name: '../outside/a' }])
  await site.blocks.put(escaping)
  await assert.rejects(site.get(escaping.cid, { since: after }), { code: 'NAME_INVALID' })
  await assert.rejects(site.get(after, { since: escaping.cid }), { code: 'NAME_INVALID' })
  assert.deepEqual(await readTree(join(site.home, 'outside')), outside)
})

test('an update that fails at any read can be repeated, but not replaced by another', async (context) => {
  const old = { a: file('1'), b: { folder: { x: file('1') } }, c: file('1'), gone: file('1') }
  const next = { a: { folder: { x: file('2') } }, b: file('3'), c: file('a text of several blocks'), l: { link: 'c' } }
  let partial = 0

  for (let readsMax = 0; ; readsMax++) {
    const site = new Site(await temporaryFolder(context))
    const before = await site.add(old)
    const after = await site.add(next)
    await site.get(before)

    let reads = 0
    site.blocks.get = (cid) =>
      reads++ < readsMax ? Blocks.prototype.get.call(site.blocks, cid) : Promise.reject(new Error('cut'))
    const failure = await site.get(after, { since: before }).catch((error) => error)
    if (failure.message !== 'cut') break
    delete site.blocks.get

    if (!isDeepStrictEqual(await readTree(site.mirror), { folder: old })) {
      partial++
      const other = await site.add({ ...old, more: file('4') })
      await assert.rejects(site.get(other, { since: before }), { code: 'TARGET_EXISTS', message: /has not finished/ })
      // What a killed process leaves.
      await writeFile(temporaryPath(site.at('c')[0], seededRandom(2)), 'half')
    }
    await site.get(after, { since: before })
    await site.assertHas(next)
    await site.get(await site.add({}), { delete: true })
    await site.assertHas({})
  }
  assert.ok(partial > 3)
})

test('an update refuses a directory that does not have the old version, and changes nothing', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const folders = ['1', '2', '3'].map((text) => ({ a: file(text), b: file(text === '1' ? '1' : '2') }))
  const [first, second, third] = await Array.fromAsync(folders, (folder) => site.add(folder))

  await assert.rejects(site.get(second, { since: first }), { code: 'NOT_FOUND_PATH', message: /without --since/ })
  await mkdir(site.mirror)
  await assert.rejects(site.get(second, { since: first }), { code: 'TARGET_EXISTS', message: /does not have/ })
  assert.deepEqual(await readdir(site.mirror), [])

  await site.get(first)
  await assert.rejects(site.get(third, { since: second }), { message: new RegExp(`last brought to ${first}`) })
  await assert.rejects(site.get(third, { since: leafBlock(tinyV1, Buffer.from('1')).cid }), { code: 'NOT_DIRECTORY' })
  await site.assertHas(folders[0])

  // Another program brings it to that version.
  for (const path of site.at('a', 'b')) await writeFile(path, '2')
  await site.get(third, { since: second })
  await site.assertHas(folders[2])
})

test('an ordinary user can update the directories that a get made read-only, and no others', {
  skip: !process.geteuid && 'this system has no modes',
}, async (context) => {
  const site = new Site(await temporaryFolder(context))
  const version = (text: string, mode: number) => {
    const inner = { folder: { a: file(text), [text]: file(text) } }
    const prepare = async (path: string) => {
      for (const name of ['d', `only-${text}`, '']) await chmod(join(path, name), name === 'd' ? mode : 0o555)
    }
    return site.add({ d: inner, [`only-${text}`]: inner }, { profile: tinyV0, prepare, preserveMode: true })
  }
  const modes = () => site.at('', 'd').map((path) => fs.statSync(path).mode & 0o777)
  const isRoot = process.geteuid() === 0
  if (isRoot) {
    await chown(site.home, 65534, 65534)
    process.seteuid(65534)
  }

  try {
    const [first, second, open] = [await version('1', 0o555), await version('2', 0o555), await version('3', 0o755)]
    await site.get(first, { preserveMode: true })
    await site.get(second, { since: first, preserveMode: true })
    assert.deepEqual(
      [fs.readdirSync(site.at('d')[0]).sort(), modes()],
      [
        ['2', 'a'],
        [0o555, 0o555],
      ],
    )

    await assert.rejects(site.get(first), { code: 'TARGET_EXISTS' })
    assert.deepEqual(modes(), [0o555, 0o555])
    await site.get(first, { overwrite: true, delete: true })
    assert.deepEqual(
      [fs.readdirSync(site.mirror).sort(), modes()],
      [
        ['d', 'only-1'],
        [0o555, 0o555],
      ],
    )

    await site.get(open, { since: first, preserveMode: true })
    assert.deepEqual(modes(), [0o555, 0o755])
    await chmod(site.at('d')[0], 0o555)
    await assert.rejects(site.get(first, { since: open }), { code: 'PERMISSION' })
    assert.deepEqual(modes(), [0o555, 0o555])
  } finally {
    if (isRoot) process.seteuid(0)
    for (const name of fs.readdirSync(site.home, { recursive: true })) await chmod(join(site.home, name), 0o755)
  }
})

test('a full get that fails says how to go on, and what it wrote stays ours', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const directory = { folder: { x: file('2') } }
  const next = { b: directory, added: directory, link: { link: '2' } }
  await site.get(await site.add({ b: file('1'), link: { link: '1' } }))
  const after = await site.add(next)

  // Links are written last.
  await assert.rejects(site.get(after, { delete: true }), { code: 'TARGET_EXISTS', message: /--overwrite/ })
  await site.assertHas({ ...next, link: { link: '1' } })
  await site.get(after, { delete: true, overwrite: true })
  await site.assertHas(next)
  await site.get(await site.add({ b: file('3') }), { delete: true })
  await site.assertHas({ b: file('3') })

  await writeFile(site.at('added')[0], 'mine')
  await assert.rejects(site.get(after, { delete: true }), /added': .* is in the way, so move it away and repeat/)
})

test("a full get with `delete` does all the rest if entries of the user's are in the way", async (context) => {
  for (const profile of [tinyV0, tinyV1]) {
    const site = new Site(await temporaryFolder(context))
    const directory = { folder: { x: file('2') } }
    const mine = { a: file('mine'), b: { folder: { x: file('mine') } }, c: { folder: {} }, z: { link: 'm' } }
    const rest = { changed: file('2'), m: directory, link: { link: '2' } }
    const next = { a: directory, b: file('2'), c: { link: '2' }, z: directory, ...rest }
    await site.get(await site.add({ changed: file('1'), gone: file('1') }, { profile }))
    for (const [name, tree] of Object.entries(mine)) await makeTree(site.at(name)[0], tree)

    const after = await site.add(next, { profile })
    const failure = await site.get(after, { delete: true, overwrite: true }).catch((error) => error)
    await site.assertHas({ ...mine, ...rest })
    assert.equal(failure.code, 'TARGET_EXISTS')
    for (const path of site.at(...Object.keys(mine))) assert.ok(failure.message.includes(`'${path}'`), path)

    for (const path of site.at(...Object.keys(mine))) await rm(path, { recursive: true })
    await site.get(after, { delete: true })
    await site.assertHas(next)
  }
})

test('where the disk ignores case, an update does not replace `a` with an added `A`', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const before = await site.add({ a: file('1') })
  const entries = ['a', 'A'].map((path, at) => ({ path, content: Readable.from([Buffer.from('1'.repeat(at + 1))]) }))
  const after = (await addEntries({ writer: site.blocks }, Readable.from(entries), { profile: tinyV1 })).cid
  await site.get(before)

  const { lstat } = fs
  context.mock.method(fs, 'lstat', (path: string, ...rest) => {
    const stored = fs.readdirSync(dirname(path)).find((name) => foldedName(name) === foldedName(basename(path)))
    lstat(join(dirname(path), stored ?? basename(path)), ...rest)
  })
  await assert.rejects(site.get(after, { since: before, overwrite: true }), { code: 'NAME_INVALID' })
  await site.assertHas({ a: file('1') })
})

test('an update whose old version is gone says to do without it', async (context) => {
  const site = new Site(await temporaryFolder(context))
  const root = await site.add({ a: file('1') })
  await site.get(root)

  const gone = { get: () => Promise.reject(Object.assign(new Error('no peer'), { code: 'NO_PROVIDERS' })) }
  const before = await oldVersionOf(gone, { root, path: [] }, context.signal)
  const expected = { code: 'NO_PROVIDERS', message: /old version \w+ is not available; .* without --since/ }
  await assert.rejects(site.get(await site.add({}), { before }), expected)
  await assert.rejects(oldVersionOf(gone, { root, path: ['a'] }, context.signal), expected)
})

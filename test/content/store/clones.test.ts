// Blocks stored in clones of users' files. Whatever happens to the files, pinned content stays readable, garbage is
// removed from the disk, and nothing is stored twice. Tested in memory, and on a real disk if it can clone files.
import assert from 'node:assert/strict'
import { constants } from 'node:fs'
import { copyFile, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { seededRandom } from '../../../src/base/random.ts'
import { addFile } from '../../../src/content/files/add/add-file.ts'
import { AddRun } from '../../../src/content/files/add/add-run.ts'
import { defaultProfile } from '../../../src/content/files/unixfs/profiles.ts'
import { Catalog } from '../../../src/content/store/catalog.ts'
import { StoreError } from '../../../src/content/store/errors.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { openStore, Store } from '../../../src/content/store/open.ts'
import { openMemoryDisk } from '../../../src/content/store/open-memory-disk.ts'
import { limits } from '../../../src/core/limits.ts'
import { deps, node, putAll, raw, withFolder } from './stores.ts'

const pieceBytes = limits.inlineBytesMax + 1
const piece = (letter: string) => Buffer.alloc(pieceBytes, letter)
/** Each letter is a block. */
const fileOf = (letters: string) => Buffer.concat([...letters].map(piece))

class World {
  readonly disk = new MemoryDisk()
  readonly files = new Map<string, Uint8Array>()
  store!: Store

  async open(): Promise<void> {
    this.store = await openMemoryStore({ ...deps, disk: this.disk, userFile: (path) => this.files.get(path) })
  }

  /** Adds a file as it is now and pins it. */
  async add(path: string): Promise<CID> {
    const bytes = this.files.get(path)!
    // After a loss of power there is another one.
    const { store } = this
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    const clone = (await writer.clone!(path))!
    const cids: CID[] = []
    for (let offset = 0; offset < bytes.byteLength; offset += pieceBytes) {
      const { cid } = raw(bytes.subarray(offset, offset + pieceBytes))
      await writer.putCloned!(cid, { clone, offset, length: pieceBytes })
      cids.push(cid)
    }
    const root = node(cids)
    await writer.put(root)
    await writer.flush()
    await store.pins.add(root.cid, { recursive: true })
    return root.cid
  }

  /** The letters in the files of the store, each file a word, sorted. */
  get kept(): string[] {
    const files = [...this.disk.files.values(), ...this.disk.unnamed.values()]
    return files.map(({ bytes }) => lettersIn(bytes)).sort()
  }

  async requireWhole(letters: string): Promise<void> {
    for (const letter of letters) assert.equal(lettersIn((await this.store.get(raw(piece(letter)).cid)).bytes), letter)
  }
}

function lettersIn(bytes: Uint8Array): string {
  return Array.from({ length: bytes.byteLength / pieceBytes }, (_, at) =>
    String.fromCharCode(bytes[at * pieceBytes]!),
  ).join('')
}

async function withWorld(files: Record<string, string>, work: (world: World) => Promise<void>): Promise<void> {
  const world = new World()
  for (const [path, letters] of Object.entries(files)) world.files.set(path, fileOf(letters))
  await world.open()
  await work(world)
}

test('a clone replaces existing copies of its blocks', () =>
  withWorld({ '/a': 'xyz' }, async (world) => {
    await putAll(world.store, [raw(piece('x')), raw(piece('y'))])
    const before = world.store.stats()
    await world.add('/a')
    assert.deepEqual(world.kept, ['xyz'])
    assert.equal(world.store.stats().fileBytes, before.fileBytes + pieceBytes)
    await world.requireWhole('xyz')
    // And what is put later finds it.
    await putAll(world.store, [raw(piece('y'))])
    assert.deepEqual(world.kept, ['xyz'])
  }))

test('a changed file takes space only for its changes, and the earlier version stays readable', () =>
  withWorld({ '/a': 'abcdef' }, async (world) => {
    await world.add('/a')
    world.files.set('/a', fileOf('abcdeF'))
    await world.add('/a')
    // Waits for what goes on beside it.
    await world.store.gc()
    assert.deepEqual(world.kept, ['abcdeF', 'f'])
    await world.requireWhole('abcdefF')
  }))

test('two files that have a little in common both stay clones', () =>
  withWorld({ '/a': 'abcd', '/b': 'axyz' }, async (world) => {
    await world.add('/a')
    await world.add('/b')
    await world.store.gc()
    assert.deepEqual(world.kept, ['abcd', 'axyz'])
  }))

test('garbage in a clone is removed from the disk, even if the rest of the file is needed', () =>
  withWorld({ '/a': 'abcdes' }, async (world) => {
    const root = await world.add('/a')
    const rest = node([...'abcde'].map((letter) => raw(piece(letter)).cid))
    await putAll(world.store, [rest])
    await world.store.pins.add(rest.cid, { recursive: true })
    await world.store.pins.remove(root, { kind: 'withdrawn' })
    await world.store.gc()
    assert.deepEqual(world.kept, ['a', 'b', 'c', 'd', 'e'])
    await world.requireWhole('abcde')
    await world.store.pins.remove(rest.cid, { kind: 'withdrawn' })
    await world.store.gc()
    assert.deepEqual(world.kept, [])
  }))

test('a clone that reappears after being missing is not removed', () =>
  withWorld({ '/a': 'a', '/b': 'c' }, async (world) => {
    await world.add('/a')
    const { files } = world.disk
    const all = [...files]
    files.clear()
    assert.equal((await world.store.checkFiles(undefined, 100)).lost.length, 1)
    for (const [fileId, file] of all) files.set(fileId, file)
    // Clones are tidied after that.
    await world.add('/b')
    await world.store.gc()
    assert.deepEqual(world.kept, ['a', 'c'])
    await world.requireWhole('ac')
  }))

test('on a full disk, unneeded clones are deleted although others cannot be rewritten', async () => {
  const disk = new MemoryDisk()
  const letters = new Map([
    ['/a', 'abcd'],
    ['/b', 'xyz'],
  ])
  const userFile = (path: string) => fileOf(letters.get(path)!)
  const { environment, files, host } = openMemoryDisk(disk, async () => {}, userFile)
  const world = new World()
  world.store = new Store({ ...deps, host }, new Catalog(environment, 'memory'), files)
  for (const [path, text] of letters) world.files.set(path, fileOf(text))
  const [first, second] = [await world.add('/a'), await world.add('/b')]
  const rest = node([...'abc'].map((letter) => raw(piece(letter)).cid))
  await putAll(world.store, [rest])
  await world.store.pins.add(rest.cid, { recursive: true })
  for (const root of [first, second]) await world.store.pins.remove(root, { kind: 'withdrawn' })
  files.write = () => Promise.reject(new StoreError('STORE_FULL', 'the disk is full'))
  await world.store.gc()
  assert.deepEqual(
    [...disk.files.values()].map(({ bytes }) => lettersIn(bytes)),
    ['abcd'],
  )
  await world.requireWhole('abc')
})

test('closing the store does not wait for a clone to be rewritten', async () => {
  const [old, more] = ['ABCDEFGHIJKLMNOPQR', 'abcdefghijklmnopqrstuvwxyz']
  await withWorld({ '/a': old + more }, async (world) => {
    await world.add('/a')
    world.files.set('/a', fileOf(more))
    await world.add('/a')
    await world.store[Symbol.asyncDispose]()
    assert.ok(world.kept.includes(old + more))
    await world.open()
    await world.store.gc()
    assert.deepEqual(world.kept, [...old, more])
    await world.requireWhole(old + more)
  })
})

test('a collection leaves a clone alone that is being filled', () =>
  withWorld({ '/a': 'ab' }, async (world) => {
    const { store, disk } = world
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    const clone = (await writer.clone!('/a'))!
    await store.gc()
    assert.equal(disk.unnamed.size, 1)
    await writer.putCloned!(raw(piece('b')).cid, { clone, offset: pieceBytes, length: pieceBytes })
    await writer.flush()
    assert.deepEqual(world.kept, ['ab'])
    assert.equal(lettersIn((await store.get(raw(piece('b')).cid)).bytes), 'b')
  }))

test('after any adds, changes, releases and interruptions, exactly the pinned content remains', () =>
  fc.assert(
    fc.property(fc.array(fc.nat(11), { minLength: 4, maxLength: 24 }), fc.nat(), (steps, seed) =>
      withWorld({}, async (world) => {
        const random = seededRandom(seed)
        const some = () =>
          Array.from(
            { length: 1 + Math.floor(random.unit() * 5) },
            () => 'abcdefgh'[Math.floor(random.unit() * 8)],
          ).join('')
        const pinned = new Map<CID, string>()
        for (const step of steps) {
          const [oldest] = pinned.keys()
          if (step < 6) {
            const [path, letters] = [`/${step % 3}`, some()]
            world.files.set(path, fileOf(letters))
            const adding = world.add(path)
            if (step % 3 > 0) pinned.set(await adding, letters)
            else {
              // Nobody hears of it any more.
              adding.catch(() => {})
              for (let turns = Math.floor(random.unit() * 40); turns > 0; turns--) await Promise.resolve()
              world.disk.losePower(random)
              await world.open()
            }
          } else if (step < 8 && oldest) {
            await world.store.pins.remove(oldest, { kind: 'withdrawn' })
            pinned.delete(oldest)
          } else if (step < 10) await world.store.gc()
          else {
            await putAll(
              world.store,
              [...some()].map((letter) => raw(piece(letter))),
            )
          }
          for (const letters of pinned.values()) await world.requireWhole(letters)
        }
        for (const { cid } of world.store.pins.list()) await world.store.pins.remove(cid, { kind: 'withdrawn' })
        await world.store.gc()
        assert.deepEqual(world.kept, [])
      }),
    ),
    { numRuns: 30 },
  ))

/** Undefined if the disk of temporary folders can clone files. */
async function whyNot(): Promise<string | undefined> {
  const [from, to] = ['from', 'to'].map((name) => join(tmpdir(), `potluck-clone-${process.pid}-${name}`))
  try {
    await writeFile(from!, 'x')
    await copyFile(from!, to!, constants.COPYFILE_FICLONE_FORCE)
    return undefined
  } catch {
    return `the disk of ${tmpdir()} cannot clone files: set TMPDIR to a folder on btrfs, XFS or APFS`
  } finally {
    for (const path of [from!, to!]) await rm(path, { force: true })
  }
}

const skip = (await whyNot()) ?? false

test('a user’s file is cloned on a disk that can do that, and outlives it', { skip }, () =>
  withFolder(async (directory) => {
    const [path, home] = [join(directory, 'photo'), join(directory, 'home')]
    const clones = join(home, 'blocks', 'clones')
    const bytes = Buffer.concat([Buffer.alloc(defaultProfile.chunkBytes, 'a'), Buffer.from('the end')])
    await writeFile(path, bytes)
    const [first, last] = [raw(bytes.subarray(0, defaultProfile.chunkBytes)), raw('the end')]
    {
      await using store = await openStore(deps, { directory: home })
      using lease = store.lease('test')
      {
        await using writer = store.writer(lease)
        const { cid } = await addFile(new AddRun(writer, { profile: defaultProfile }), path, { reference: false })
        await writer.flush()
        await store.pins.add(cid, { recursive: true })
      }
      assert.equal((await readdir(clones)).length, 1)
      await writeFile(path, 'another')
      await store.gc()
      for (const { cid, bytes } of [first, last]) assert.deepEqual(Buffer.from((await store.get(cid)).bytes), bytes)
    }
    // Its blocks are found again without the catalog, as others are.
    await rename(join(home, 'catalog'), join(directory, 'lost'))
    await using store = await openStore(deps, { directory: home })
    for (const { cid, bytes } of [first, last]) assert.deepEqual(Buffer.from((await store.get(cid)).bytes), bytes)
    await store.gc()
    assert.deepEqual(await readdir(clones), [])
  }),
)

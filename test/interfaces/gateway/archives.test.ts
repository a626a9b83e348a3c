// Archives are checked with independent readers, and must not read ahead of a client.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { encode } from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { tarOf } from '../../../src/content/files/read/tar.ts'
import { zipOf, zipSize } from '../../../src/content/files/read/zip.ts'
import { ZipMemoryBudget } from '../../../src/content/files/read/zip-budget.ts'
import { Block } from '../../../src/core/block.ts'
import { blocks, entry, fileIn, folder, kept, leaf } from '../../twins/gateway.ts'
import { settled } from '../../twins/until.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-archives-'))
after(() => rm(directory, { recursive: true }))
const needs = (program) => ({ skip: Boolean(spawnSync(program, ['--help']).error) && `${program} is not installed` })
const lines = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' }).trim().split(/\r?\n/)

const piece = await leaf(Buffer.alloc(2 ** 20, 'abc'))
const longName = 'é'.repeat(90)
const link = new UnixFS({ type: 'symlink', data: Buffer.from(longName) }).marshal()
const root = await folder(
  entry('..\\..\\x', await leaf('')),
  entry('empty', await folder()),
  entry('large', await fileIn([piece, piece])),
  entry('link', await kept(Block.of(0x70, encode({ Data: link, Links: [] })))),
  entry(longName, await leaf('hello')),
)
const writers = {
  tar: (reader, block) => tarOf(reader, { cid: block.cid, block, type: 'directory' }, 'top'),
  zip: (reader, { cid }, room) => zipOf(reader, { cid }, { name: 'top', atMs: 0, room }),
}
const [tar, zip] = [join(directory, 'a.tar'), join(directory, 'a.zip')]
await writeFile(tar, writers.tar(blocks, root))
await writeFile(zip, writers.zip(blocks, root))
const zipped = ['top/.._.._x 0', 'top/empty/ 0', 'top/large 2097152', `top/${longName} 5`]

test("Java's ZipInputStream reads every entry", needs('javac'), async () => {
  const source = join(directory, 'Read.java')
  await writeFile(
    source,
    `class Read { public static void main(String[] args) throws Exception {
      var zip = new java.util.zip.ZipInputStream(new java.io.FileInputStream(args[0]));
      for (java.util.zip.ZipEntry entry; (entry = zip.getNextEntry()) != null; )
        System.out.write((entry.getName() + " " + zip.readAllBytes().length + "\\n").getBytes("UTF-8"));
    } }`,
  )
  assert.deepEqual(lines('java', source, zip), zipped)
})

test('unzip finds no errors', needs('unzip'), () => {
  assert.match(lines('unzip', '-tq', zip)[0], /^No errors/)
})

test('Python reads both formats, and TAR keeps symbolic links', needs('python3'), () => {
  const python = (code, path) => lines('python3', '-Xutf8', '-c', `import sys,tarfile,zipfile\n${code}`, path)
  assert.deepEqual(
    python('z=zipfile.ZipFile(sys.argv[1])\nfor n in z.namelist(): print(n,len(z.read(n)))', zip),
    zipped,
  )
  assert.deepEqual(
    python('for m in tarfile.open(sys.argv[1],encoding="ascii"): print(m.name,m.linkname or m.size)', tar),
    ['top 0', 'top/..\\..\\x 0', 'top/empty 0', 'top/large 2097152', `top/link ${longName}`, `top/${longName} 5`],
  )
})

const huge = await folder(entry('huge', await fileIn(Array(150).fill(piece))))

for (const [format, write] of Object.entries(writers)) {
  test(`${format}: a stalled client holds back reading, and one that leaves frees its budget`, async () => {
    let reads = 0
    const get = (cid) => {
      reads++
      return blocks.get(cid)
    }
    const room = new ZipMemoryBudget(10_000)
    const archive = write({ get }, huge, room)
    for (let count = 0; count < 5; count++) await archive.next()
    assert.ok((await settled('reading', () => reads)) < 50)
    await archive.return()
    assert.doesNotThrow(() => room.take(10_000))
  })

  test(`${format}: a block that cannot be read fails the archive`, async () => {
    let reads = 0
    const get = (cid) => (++reads > 8 ? Promise.reject(new Error('lost block')) : blocks.get(cid))
    await assert.rejects(Array.fromAsync(write({ get }, huge)), /lost block/)
  })
}

const named = { name: 'top', atMs: 0 }

test('any range of a ZIP equals that part of the whole, whether or not its checksums are cached', async () => {
  const offsets = [0, 1, 34, 35, 40, 44, 45, 80, 84, 65_619, 65_620, 65_621, 327_779, 327_780, 327_800, 328_000]

  for (const offset of offsets) {
    // New content each time. The large file ends exactly with a deflate block.
    const part = (length) => leaf(Buffer.alloc(length, `${offset} `))
    const large = await fileIn([await part(200_000), await part(127_675)])
    const tree = await folder(entry('a', await part(10)), entry('b', large), entry('c', root))
    const sizeBytes = await zipSize(blocks, tree, named)
    const read = (length) => buffer(zipOf(blocks, tree, { ...named, range: { offset, length } }))

    const uncached = await read(sizeBytes - offset)
    const whole = await buffer(zipOf(blocks, tree, named))

    assert.equal(whole.length, sizeBytes)
    assert.ok(uncached.equals(whole.subarray(offset)), `from ${offset}`)
    assert.ok((await read(70_000)).equals(whole.subarray(offset, offset + 70_000)), `within, from ${offset}`)
  }
})

test('a continued ZIP does not read again what was sent', async () => {
  let offset = 0
  for await (const chunk of zipOf(blocks, huge, named)) {
    offset += chunk.length
    if (offset > 145 * 2 ** 20) break
  }

  let reads = 0
  const get = (cid) => ++reads && blocks.get(cid)
  const length = (await zipSize({ get }, huge, named)) - offset

  assert.equal((await buffer(zipOf({ get }, huge, { ...named, range: { offset, length } }))).length, length)
  assert.ok(reads < 15, `${reads} reads`)
})

test('a directory that states a wrong size gives a whole ZIP, but no range', async () => {
  const tree = await folder({ ...entry('a', await leaf('eleven byte')), tsize: 3 })

  assert.ok((await buffer(zipOf(blocks, tree, named))).includes('eleven byte'))
  await assert.rejects(buffer(zipOf(blocks, tree, { ...named, range: { offset: 50, length: 9 } })), {
    code: 'DAG_INVALID',
  })
})

// An uploaded directory gets the CID that `add` gives the same directory on a disk.
import assert from 'node:assert/strict'
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { packed, without } from '../../../src/interfaces/page/views/content/packing.js'
import { temporary } from '../../interfaces/library/peers.ts'

const peer = await temporary()
after(() => peer.close())

const entryOf = ([path, content]) => ({ path, file: content === null ? undefined : new Blob([content]) })
const pack = (files) => packed(Object.entries(files).map(entryOf))

const directory = fc.array(fc.constantFrom('d', 'build', '.git', 'Ü ber'), { maxLength: 3 })
const rules = fc.subarray(['*.log', 'build/', '/a.txt', '!keep.log', 'd/*']).map((lines) => lines.join('\n'))
const leaf = fc.oneof(
  fc.tuple(fc.constantFrom('a.txt', 'b.log', 'keep.log', '.env'), fc.string()),
  fc.tuple(fc.constant('.potluckignore'), rules),
  fc.tuple(fc.constant('empty'), fc.constant(null)),
)
const tree = fc
  .array(fc.tuple(directory, leaf), { maxLength: 10 })
  .map((all) => Object.fromEntries(all.map(([above, [name, content]]) => [[...above, name].join('/'), content])))

test('the same files are left out as by add, whether the peer or the page drops them', async () => {
  const property = fc.asyncProperty(tree, async (files) => {
    await using disk = await mkdtempDisposable(join(tmpdir(), 'potluck-add-files-'))
    for (const [path, content] of Object.entries(files)) {
      await mkdir(join(disk.path, content === null ? path : dirname(path)), { recursive: true })
      if (content !== null) await writeFile(join(disk.path, path), content)
    }
    const { cid } = await peer.add(disk.path, { onlyHash: true })

    const isRules = ({ path }) => path.endsWith('.potluckignore')
    const entries = Object.entries(files)
      .map(entryOf)
      .sort((a, b) => isRules(b) - isRules(a))
    assert.equal((await peer.addFiles(packed(entries))).cid, cid)

    const { hidden, ignored } = await peer.addFilesPreview(packed(entries))
    assert.equal((await peer.addFiles(packed(without(entries, new Set([...hidden, ...ignored]))))).cid, cid)
  })
  await fc.assert(property, { numRuns: 40 })
})

test('a private folder of this machine is left out of a directory that is named like its parent', async () => {
  await using disk = await mkdtempDisposable(join(tmpdir(), 'potluck-add-files-'))
  const diary = join(disk.path, 'Documents', 'diary')
  await mkdir(diary, { recursive: true })
  await peer.folders.share(diary, { private: true })
  const files = pack({ 'diary/monday.txt': 'secret', 'letter.txt': 'plain' })

  const { cid } = await peer.addFiles(files, { name: 'Documents' })
  assert.deepEqual(await Array.fromAsync(peer.ls(cid), ({ name }) => name), ['letter.txt'])
  assert.equal((await peer.addFilesPreview(files, { name: 'Novel' })).files, 2)
  assert.equal((await peer.addFilesPreview(files, { name: 'diary' })).mayBePrivate, true)
  await peer.folders.close('diary')
})

test('a directory of a shared folder loses what add leaves out of it, and a namesake does not', async () => {
  await using disk = await mkdtempDisposable(join(tmpdir(), 'potluck-add-files-'))
  const files = { 'main.py': 'code', 'server.pem': 'key', 'out/a.o': 'a', 'lib/b.log': 'b', 'lib/out/c': 'c' }
  const onDisk = { '.potluckignore': '*.pem\n/work/project/out/\n', 'work/.potluckignore': '*.log\n' }
  for (const [path, content] of Object.entries(files)) onDisk[`work/project/${path}`] = content
  for (const [path, content] of Object.entries(onDisk)) {
    await mkdir(dirname(join(disk.path, 'docs', path)), { recursive: true })
    await writeFile(join(disk.path, 'docs', path), content)
  }

  for (const isPrivate of [false, true]) {
    const name = `docs-${isPrivate}`
    await peer.folders.share(join(disk.path, 'docs'), { name, private: isPrivate, yes: true })

    const { cid } = await peer.add(join(disk.path, 'docs/work/project'), { onlyHash: true, yes: true })
    assert.equal((await peer.addFiles(pack(files), { name: 'project' })).cid, cid)
    assert.partialDeepStrictEqual(await peer.addFilesPreview(pack(files), { name: 'project' }), {
      files: 2,
      ignored: ['server.pem', 'out', 'lib/b.log'],
      mayBePrivate: isPrivate,
    })

    assert.equal((await peer.addFilesPreview(pack({ 'other.pem': '' }), { name: 'project' })).files, 1)
    assert.equal((await peer.addFilesPreview(pack({ 'a.o': 'a' }), { name: 'out' })).files, 1)
    await peer.folders.close(name)
  }
})

test('a faulty upload pins nothing', async () => {
  const before = await peer.overview.content()
  const whole = pack({ 'a.txt': 'x'.repeat(600_000) })

  for (const [body, expected] of [
    [whole.slice(0, whole.size - 1), { code: 'TRUNCATED' }],
    [new Blob(['\x02{}']), /must begin with JSON/],
    [pack({ '../a': 'x' }), { code: 'NAME_INVALID' }],
    [pack({ 'a.log': 'x', '.potluckignore': '*.log' }), /must come before/],
    [pack({ '.potluckignore': 'photo[12', photo1: 'x' }), /rules in '.potluckignore' cannot be read: line 1/],
  ])
    await assert.rejects(peer.addFiles(body), expected)
  assert.equal((await peer.overview.content()).total, before.total)
})

// Names that are not UTF-8 stay distinct, and nothing writes them under another name.
import assert from 'node:assert/strict'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../../src/base/clock.ts'
import { bytesOfName, nameOfBytes, percentDecoded, percentEncoded } from '../../../src/base/name-bytes.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { escapeControls } from '../../../src/cli/output.ts'
import { diffTrees } from '../../../src/content/files/read/diff.ts'
import { resolvePath } from '../../../src/content/files/read/resolve.ts'
import { tarOf } from '../../../src/content/files/read/tar.ts'
import { zipOf } from '../../../src/content/files/read/zip.ts'
import { Block } from '../../../src/core/block.ts'
import { folderPage } from '../../../src/interfaces/gateway/folder-page.ts'
import { decodedOnce } from '../../../src/interfaces/gateway/request.ts'
import { writeContent } from '../../../src/peer/ground/reading/content.ts'
import { blocks, entry, folder, kept, leaf } from '../../twins/gateway.ts'
import { MemoryTable } from '../../twins/table.ts'
import { temporaryFolder } from './trees.ts'

/** A directory in which `d1s` and `d2s` are "dès" and "dés" in Latin-1. Each file contains its name. */
async function latin1Folder(...names: string[]) {
  const { cid, bytes } = await folder(...(await Array.fromAsync(names, async (name) => entry(name, await leaf(name)))))
  const text = Buffer.from(bytes).toString('latin1').replace('d1s', 'd\xe8s').replace('d2s', 'd\xe9s')
  return (await kept(Block.of(cid.code, Buffer.from(text, 'latin1')))).cid
}
const both = await latin1Folder('d1s', 'd2s', 'plain')
const onlySecond = await latin1Folder('d2s', 'plain')

test('any bytes survive as a name, and in a URL', async () => {
  const piece = fc.oneof(fc.uint8Array({ maxLength: 3 }), fc.string({ unit: 'binary', maxLength: 2 }))
  const property = fc.property(fc.array(piece), (pieces) => {
    const bytes = Buffer.concat(pieces.map((one) => Buffer.from(one)))
    const name = nameOfBytes(bytes)
    assert.deepEqual([bytesOfName(name), percentDecoded(percentEncoded(name))], [bytes, name])
  })
  await fc.assert(property)
})

test('a diff tells them apart, and prints the byte', async () => {
  const changes = diffTrees({ reader: blocks, root: both }, { reader: blocks, root: onlySecond })
  assert.deepEqual(await Array.fromAsync(changes, ({ names }) => escapeControls(names[0])), ['d\\udce8s'])
})

test('a listing leads to the right file, and a replacement character only to a single one', async () => {
  const entries = [{ name: 'd\udce9s', cid: 'bafy', isFolder: false, sizeBytes: 3 }]
  const page = (await Array.fromAsync(folderPage({ title: '', above: '', way: [], base: '', entries }))).join('')
  const [, href] = /href="\/([^"]*)">d\\udce9s</.exec(page)
  const contentAt = async (root, name) => `${(await resolvePath(blocks, { root, path: [name] })).cid}`

  assert.equal(await contentAt(both, decodedOnce(href)), `${(await leaf('d2s')).cid}`)
  assert.equal(await contentAt(onlySecond, 'd\ufffds'), `${(await leaf('d2s')).cid}`)
  await assert.rejects(contentAt(both, 'd\ufffds'), { code: 'PATH_NOT_FOUND' })
})

test('archives are refused', async () => {
  const root = await resolvePath(blocks, { root: both, path: [] })
  await assert.rejects(buffer(tarOf(blocks, root, 'top')), { code: 'NAME_INVALID' })
  await assert.rejects(buffer(zipOf(blocks, root, { name: 'top', atMs: 0 })), { code: 'NAME_INVALID' })
})

test('a mirror names them, and is otherwise brought up to date', async (context) => {
  const output = await temporaryFolder(context)
  const deps = { table: new MemoryTable(), stored: blocks, clock: systemClock, random: seededRandom(1) }
  const content = { get: (cid) => blocks.get(cid), prefetch: async () => {}, report: () => ({ sources: {} }) }
  const get = (root, options) => writeContent(content, { root, path: [] }, deps, { name: '', output, ...options })
  const refusal = { code: 'NAME_INVALID', message: /d\udce9s': the name is not UTF-8/ }

  const plain = await latin1Folder('plain')
  await get(plain)
  writeFileSync(join(output, 'd\ufffds'), 'mine')
  await assert.rejects(get(both, { before: { reader: blocks, root: plain }, overwrite: true }), refusal)

  await get(await latin1Folder('withdrawn'))
  await assert.rejects(get(both, { delete: true }), refusal)
  assert.deepEqual(readdirSync(output).sort(), ['d\ufffds', 'plain'])
})

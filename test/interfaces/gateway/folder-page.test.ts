// Directory listings are sorted naturally, and streamed while a huge directory is still being read.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { folderPage, type PageEntry } from '../../../src/interfaces/gateway/folder-page.ts'
import { gatewayLimits } from '../../../src/interfaces/gateway/limits.ts'

const common = {
  title: 'photos',
  above: '/ipfs/',
  way: [{ name: 'photos', href: '/ipfs/photos' }],
  base: '/ipfs/photos',
}
const entryOf = (name: string, isFolder = false): PageEntry => ({ name, cid: 'bafy', isFolder, sizeBytes: 1_536 })

async function* counted(names: Iterable<string>, count: { read: number }): AsyncGenerator<PageEntry> {
  for (const name of names) {
    count.read++
    yield entryOf(name, name.endsWith('/'))
  }
}

test('directories come first, then files in natural order', async () => {
  const pieces = await Array.fromAsync(
    folderPage({ ...common, entries: counted(['b10', 'b9', 'a', 'z/'], { read: 0 }) }),
  )
  const shown = Array.from(pieces.join('').matchAll(/<li><i>.*?<\/i><a href="[^"]*">([^<]*)/g), ([, name]) => name)
  assert.deepEqual(shown, ['z/', 'a', 'b9', 'b10'])
  assert.match(pieces.join(''), /1\.5 KiB.*4 entries/s)
})

test('"Save all" is a ZIP file that is named after the directory or the domain', async () => {
  const archiveOf = async (page) => {
    const pieces = await Array.fromAsync(folderPage({ ...common, ...page, entries: counted([], { read: 0 }) }))
    return /format=zip&#38;filename=(.*)">Save all/.exec(pieces.join(''))[1]
  }
  assert.equal(await archiveOf({ title: '100% "a"' }), '100%2525%2520%2522a%2522.zip')
  assert.equal(await archiveOf({ above: '/ipns/', way: [{ name: 'site.example', href: '' }] }), 'site.example.zip')
})

test('the page of a huge folder is sent while the folder is read', async () => {
  const count = { read: 0 }
  const names = Array.from({ length: 100_000 }, (_, index) => `file ${index}`)
  let [sent, largest, readAtFirst] = [0, 0, 0]
  for await (const piece of folderPage({ ...common, entries: counted(names, count) })) {
    if (sent > 0 && readAtFirst === 0) readAtFirst = count.read
    sent += piece.split('<li>').length - 1
    largest = Math.max(largest, piece.length)
  }
  assert.equal(sent, names.length)
  assert.ok(readAtFirst <= gatewayLimits.folderPageSorted + 1, `${readAtFirst} entries were read before any was sent`)
  assert.ok(largest < 100_000)
})

// Folders and files by mouse alone: sharing a folder, uploading and viewing files, and restoring earlier versions.
import assert from 'node:assert/strict'
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import type { Locator, Page } from 'playwright-core'
import { settle } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { findingsOf, isFirefox, noBrowser, noChromium, phone, Viewer } from './browser.ts'

const hostile = '<img src=x onerror=alert(1)> & "quoted".txt'

test('a folder is added, filled and browsed, and its files are restored', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  await mkdir(join(path, 'old'), { recursive: true })
  await writeFile(join(path, hostile), 'first')
  for (let day = 0; day < 100; day++) await writeFile(join(path, 'old', `day ${day}.txt`), 'sun')
  // Where the page begins to look for folders.
  process.env.HOME = viewer.directory
  const { page, errors } = await viewer.look()
  await page.getByRole('link', { name: 'Add a folder' }).click()
  await page.getByRole('button', { name: 'Add a folder' }).click()
  await page.getByRole('button', { name: 'notes' }).click()
  await page.getByRole('button', { name: 'Add notes' }).click()
  await page.getByRole('link', { name: hostile }).waitFor()
  assert.deepEqual(await findingsOf(page), [])

  const files = [
    { name: 'empty.txt', mimeType: '', buffer: Buffer.alloc(0) },
    { name: 'ünï code #1?.txt', mimeType: '', buffer: Buffer.from('second') },
    { name: 'large.bin', mimeType: '', buffer: Buffer.alloc(3_000_000, 7) },
  ]
  await page.locator('input[type=file]').first().setInputFiles(files)
  await page.getByText('3 files added').waitFor()
  const onDisk = async () => (await readdir(path)).sort().join()
  const all = ['old', hostile, ...files.map(({ name }) => name)].sort()
  await viewer.peer.wait()
  assert.equal(await onDisk(), all.join())
  all.push('summer')
  all.sort()
  assert.deepEqual(await readFile(join(path, 'large.bin')), files[2]?.buffer)

  // More than a screen shows.
  await page.getByRole('link', { name: /^old/ }).click()
  await page.getByRole('link', { name: 'day 0.txt' }).waitFor()
  await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight))
  await page.getByRole('link', { name: 'day 99.txt' }).waitFor()
  const top = page.getByRole('link', { name: 'notes', exact: true })
  await top.evaluate((link: HTMLElement) => link.click())
  await page.getByRole('link', { name: hostile }).waitFor()
  assert.equal(await page.evaluate(() => scrollY), 0, 'another folder begins at its top')

  // A whole folder, dropped beside the list, with a file as Windows writes text.
  const summer = join(viewer.directory, 'summer')
  await mkdir(summer)
  await writeFile(join(summer, '100%41.txt'), Buffer.from('\ufeffsand', 'utf16le'))
  if (isFirefox) await cp(summer, join(path, 'summer'), { recursive: true })
  else await dropOn(page, summer)
  await page.getByRole('link', { name: 'summer' }).click()
  await page.getByText('1 file, 10 bytes, 1 proven copy').waitFor()
  assert.equal(await downloaded(page, 'Download all'), 'summer.zip')
  await page.getByRole('link', { name: '100%41.txt' }).click()
  await page.locator('pre').getByText('sand', { exact: true }).waitFor()
  // Firefox decodes the name twice.
  assert.equal(await downloaded(page, 'Download'), isFirefox ? '100A.txt' : '100%41.txt')
  await page.keyboard.press('Escape')
  await page.getByRole('link', { name: 'notes', exact: true }).click()
  // Both views have a link of this name.
  await page.getByRole('link', { name: hostile }).waitFor()
  assert.equal(await downloaded(page, 'Download all'), 'notes.zip')

  await page.getByRole('link', { name: 'ünï code #1?.txt' }).click()
  await page.locator('pre').getByText('second').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await rm(join(path, 'summer'), { recursive: true })
  await page.getByRole('link', { name: 'Deleted files' }).click()
  await page.getByRole('button', { name: 'Restore all 2 files' }).click()
  await page.getByText('2 files were restored').waitFor()
  await viewer.peer.wait()
  assert.equal(await onDisk(), all.join())

  await page.getByRole('button', { name: 'More' }).click()
  await page.getByRole('button', { name: 'Remove from all machines' }).click()
  await page.getByRole('heading', { name: 'Remove notes from all machines?' }).waitFor()
  assert.equal((await Array.fromAsync(viewer.peer.folders.list())).length, 1, 'nothing ends without a second question')
  // After that it may ask for what has just ended.
  assert.deepEqual(errors, [])
  await page.getByRole('button', { name: 'Remove it', exact: true }).click()
  await page.getByRole('heading', { name: 'No folder yet' }).waitFor()
  assert.equal(await onDisk(), all.join())
})

test('an archive contains the listed files even if status events lag behind', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  await mkdir(path)
  await viewer.peer.folders.share(path)
  await viewer.peer.folders.put('notes', 'list.txt', Readable.from([Buffer.from('bread')]))
  const { page } = await viewer.look()
  await page.addInitScript(() => {
    const listen = EventSource.prototype.addEventListener
    EventSource.prototype.addEventListener = function (topic, listener) {
      listen.call(this, topic, listener, { once: topic === 'folders' })
    }
  })
  await page.getByRole('link', { name: 'Folders', exact: true }).click()
  await page.reload()
  await page.getByRole('link', { name: /^notes/ }).waitFor()
  await viewer.peer.folders.put('notes', 'summer/beach.txt', Readable.from([Buffer.from('sand')]))

  for (const [place, listed] of [
    ['notes/summer', 'beach.txt'],
    ['notes', 'list.txt'],
  ]) {
    await page.evaluate((place) => location.assign(`#/folders/${place}`), place)
    await page.getByRole('link', { name: listed }).waitFor()
    const archive = await page.request.get(
      await page.getByRole('link', { name: 'Download all' }).evaluate((a) => a.href),
    )
    assert.equal(archive.status(), 200, place)
    assert.match(await archive.text(), /beach\.txt/, place)
  }
})

test('dropped files are added to the folder under the pointer, and the page stays open', {
  skip: noChromium('dropping files'),
}, async () => {
  await using viewer = await Viewer.open()
  const [path, file] = [join(viewer.directory, 'notes'), join(viewer.directory, 'list.txt')]
  await mkdir(join(path, 'old'), { recursive: true })
  await writeFile(join(path, 'old', 'day.txt'), 'sun')
  await writeFile(file, 'bread')
  await viewer.peer.folders.share(path)
  const { page, errors } = await viewer.look()
  const onDisk = async () => (await readdir(path, { recursive: true })).sort().join()

  await page.getByRole('link', { name: /^notes/ }).waitFor()
  await dropOn(page, file)
  await page.getByText('Drop files on a folder').waitFor()
  // Where nothing moves while the peer tells more.
  await page.getByRole('link', { name: 'Folders', exact: true }).click()
  await page.getByRole('heading', { name: 'Folders', level: 1 }).waitFor()
  const folder = page.getByRole('link', { name: /^notes/ })
  await dropOn(page, file, folder)
  await until('it is in the folder', async () => (await onDisk()) === 'list.txt,old,old/day.txt')
  await folder.click()
  await dropOn(page, file, page.getByRole('link', { name: /^old/ }))
  await until('it is in the folder below', async () => (await onDisk()) === 'list.txt,old,old/day.txt,old/list.txt')

  await page.context().clearCookies()
  await page.reload()
  await page.getByRole('heading', { name: 'This page is private' }).waitFor()
  await dropOn(page, file)
  await page.getByRole('heading', { name: 'This page is private' }).waitFor()
  assert.deepEqual(
    errors.filter((error) => !error.includes('401')),
    [],
  )
})

/** As if it were dragged from the desktop to something, or to the lower edge of the page. */
async function dropOn(page: Page, path: string, target?: Locator): Promise<void> {
  const browser = await page.context().newCDPSession(page)
  const data = { items: [], files: [path], dragOperationsMask: 1 }
  const box = await target?.boundingBox()
  const [x, y] = box ? [box.x + box.width / 2, box.y + box.height / 2] : [700, 880]
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await browser.send('Input.dispatchDragEvent', { type, x, y, data })
}

/** What a file is called that somebody gets with a click. */
async function downloaded(page: Page, name: string): Promise<string> {
  const download = page.waitForEvent('download')
  await page.getByRole('link', { name, exact: true }).click()
  return (await download).suggestedFilename()
}

test('two versions of a file are shown side by side, on a phone too, until one is chosen', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open()
  await using other = await viewer.neighbour('attic')
  const [path, there] = [join(viewer.directory, 'a', 'notes'), join(viewer.directory, 'b', 'notes')]
  for (const [folder, text] of [
    [path, 'bread'],
    [there, 'butter'],
  ] as const) {
    await mkdir(folder, { recursive: true })
    await writeFile(join(folder, 'list.txt'), text)
  }
  await viewer.peer.folders.share(path)
  await settle([viewer.peer, other])
  await other.folders.open('notes', there)
  const { page, errors } = await viewer.look(phone)
  await page.getByRole('link', { name: /^notes/ }).click()
  await page.getByRole('button', { name: 'Compare' }).click()
  for (const text of ['bread', 'butter']) await page.locator('pre', { hasText: text }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  const copy = page.getByRole('dialog').locator('section', { hasText: 'The version from' })
  const wanted = await copy.locator('pre').textContent()
  await copy.getByRole('button', { name: 'Keep this one' }).click()
  await page.getByText('Both versions were kept').waitFor({ state: 'detached' })
  const texts = () => Promise.all([path, there].map((folder) => readFile(join(folder, 'list.txt'), 'utf8')))
  await settle([viewer.peer, other])
  assert.deepEqual(await texts(), [wanted, wanted])
  assert.deepEqual(errors, [])
})

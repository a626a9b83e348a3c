// A guest's uploads to a link from Chromium at the size of a phone, over a connection that breaks.
import assert from 'node:assert/strict'
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { cidOf, MiB, namesIn, noise } from '../../peer/operations/files/content.ts'
import { noBrowser, noChromium, phone, Viewer } from './browser.ts'
import { CuttingForwarder } from './cutting-forwarder.ts'
import { driverOf } from './driver.ts'

const picked = (name: string, buffer: Buffer) => ({ name, mimeType: 'image/jpeg', buffer })

async function guestAt(viewer: Viewer, url: string) {
  const { page } = await viewer.look(phone)
  // As on plain HTTP in a local network.
  await page.addInitScript(() => Object.defineProperty(crypto, 'subtle', { value: undefined }))
  await page.goto(url)
  const driver = driverOf(page, 'guest')

  const send = async (files) => {
    await page.locator('.whole').waitFor()
    await page.getByLabel('Files', { exact: true }).setInputFiles(files)
    await driver.press('Send')
  }
  return { page, send, ...driver }
}

test('photos and a video survive a cut and a reload, and count once', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { folders, links } = viewer.peer
  await folders.create('party')
  const { url } = await links.create('party', { upload: true, maxSize: 14e6, password: 'rye' })
  await using line = await CuttingForwarder.open(url)
  const { page, send, sees, press, check } = await guestAt(viewer, line.origin + new URL(url).pathname)
  await page.locator('[type=password]').fill('rye')
  await page.keyboard.press('Enter')
  await sees('There is room for 14 MB')

  const video = noise(9 * MiB + 3)
  const photos = Array.from({ length: 12 }, (_, at) => picked(`${at}.jpg`, Buffer.alloc(at * 10_000, at)))
  const files = [...photos.slice(0, 6), picked('video.mov', video), ...photos.slice(6)]
  const cut = line.cutAfter(3.5 * MiB)
  await send(files)
  await cut
  await sees('The connection is interrupted')
  await sees('Sending 13 files: 6 done')
  await check('interrupted')

  // It continues by itself, until the guest leaves in spite of the warning.
  const cutAgain = line.cutAfter(3.5 * MiB)
  line.isDown = false
  await cutAgain
  const warnings: string[] = []
  page.on('dialog', (dialog) => dialog.accept(void warnings.push(dialog.type())))
  await page.goto('about:blank')
  assert.deepEqual(warnings, ['beforeunload'])

  line.isDown = false
  await page.goto(line.origin + new URL(url).pathname)
  const sentBefore = line.sent
  await send(files)
  await sees('5 files were sent before')
  await sees('8 files sent')
  await sees('There is room for 3.9 MB')
  t.diagnostic(`${(line.sent / MiB).toFixed(1)} MiB sent for 9.6 MiB`)
  assert.ok(line.sent - sentBefore < 8 * MiB)

  const { entries } = await folders.browse('party', '')
  assert.equal(entries.find(({ name }) => name === 'video.mov').cid, await cidOf(video))
  const [{ upload }] = await Array.fromAsync(links.list())
  assert.deepEqual([entries.length, upload], [13, { maxSize: 14e6, size: video.length + 660_000, files: 13 }])

  await send([picked('large.jpg', noise(4 * MiB)), picked('<b>#1?.jpg', noise(6))])
  await sees('1 file sent')
  await sees('large.jpg could not be sent. This link accepts 14 MB in total')
  await check('refused')
  assert.ok((await namesIn(folders, 'party')).includes('<b>#1?.jpg'))

  await links.remove(url)
  await press('Try again')
  await sees('This link has ended')
  await page.reload()
  await sees('This link does not work')
})

test('directories keep their times, and empty ones arrive or are mentioned', {
  skip: noChromium('a drop'),
}, async () => {
  await using viewer = await Viewer.open()
  const { folders, links } = viewer.peer
  const at = (...names) => join(viewer.directory, ...names)
  for (const top of ['chosen', 'dropped']) {
    for (const name of ['ann', 'empty']) mkdirSync(at(top, name), { recursive: true })
    writeFileSync(at(top, 'ann', 'a.jpg'), 'a')
    utimesSync(at(top, 'ann', 'a.jpg'), 1e9, 1e9)
  }
  for (const folder of ['party', 'own']) await folders.create(folder)

  const guest = await guestAt(viewer, (await links.create('party', { upload: true })).url)
  await guest.page.locator('.whole').waitFor()
  const { page: owner } = await viewer.look()
  await owner.evaluate(() => location.assign('#/folders/own'))

  for (const [page, folder, verb] of [
    [guest.page, 'party', 'sent'],
    [owner, 'own', 'added'],
  ]) {
    await page.bringToFront()
    await page.locator('[webkitdirectory]').setInputFiles(at('chosen'))
    await page.getByText(`1 file ${verb}`).waitFor()
    await page.getByText('A browser leaves out empty directories').waitFor()

    // A drop on an element that is being replaced reaches nobody.
    if (page === owner) await page.getByRole('main').getByText('chosen').waitFor()

    const session = await page.context().newCDPSession(page)
    const data = { items: [], files: [at('dropped')], dragOperationsMask: 1 }
    const drag = (type) => session.send('Input.dispatchDragEvent', { type, x: 350, y: 500, data })
    await drag('dragEnter')
    await drag('dragOver')
    // The page changes under the pointer.
    await page.evaluate(() => {
      const cover = document.body.appendChild(document.createElement('div'))
      Object.assign(cover.style, { position: 'fixed', inset: 0, zIndex: 1000 })
    })
    await drag('drop')
    await page.getByText(`1 file and 1 empty directory ${verb}`).waitFor()

    const filesIn = (path) => Array.fromAsync(folders.files(folder, path))
    assert.deepEqual((await filesIn('dropped')).map(({ name }) => name).sort(), ['ann', 'empty'])
    for (const top of ['chosen', 'dropped']) assert.equal((await filesIn(`${top}/ann`))[0].changedMs, 1e12)
  }
})

// Uploads from Chromium at the size of a phone, over a connection that breaks.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { StoreError } from '../../../src/content/store/errors.ts'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { cidOf, MiB, namesIn, noise } from '../../peer/operations/files/content.ts'
import { until } from '../../twins/until.ts'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'
import { CuttingForwarder } from './cutting-forwarder.ts'

const hostile = '<img src=x onerror=alert(1)> & "a".jpg'
const picked = (name: string, content: string | Buffer) => ({ name, mimeType: '', buffer: Buffer.from(content) })
const choose = (page, files) => page.locator('input[type=file]').first().setInputFiles(files)

test('a video resumes after a cut, a stall and a reload, and is skipped afterwards', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  await folders.create('photos')
  await using link = await CuttingForwarder.open(viewer.peer.page.address)
  const { page } = await viewer.look({ ...phone, origin: link.origin })
  page.on('dialog', (dialog) => dialog.accept())
  await page.clock.install()
  await page.addInitScript(() => {
    navigator.wakeLock.request = async () => {
      globalThis.isAwake = true
      return { release: () => (globalThis.isAwake = false) }
    }
  })
  await page.goto(`${link.origin}/#/folders/photos`)
  await page.reload()
  const [video, path] = [noise(24 * MiB + 3), join(viewer.directory, 'video.mov')]
  await writeFile(path, video)

  const writes = t.mock.method(folders, 'uploadWrite')
  const lastWriteEnded = () => writes.mock.calls.at(-1).result.catch(() => {})
  const cut = link.cutAfter(5.5 * MiB)
  await choose(page, path)
  await cut
  await page.getByText('The connection is interrupted').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  assert.equal(await page.evaluate(() => globalThis.isAwake), true)
  assert.deepEqual(await namesIn(folders, 'photos'), [])
  await lastWriteEnded()
  await viewer.stopServing()
  await viewer.serve()

  const stall = link.stallAfter(8.5 * MiB)
  link.isDown = false
  await stall
  const claim = ['photos', 'video.mov', await cidOf(video), video.length]
  await until('a part is stored', async () => (await folders.uploadCheck(...claim)).offset === 13 * MiB)
  const cutAgain = link.cutAfter(5.5 * MiB)
  let isAborted = false
  page.on('requestfailed', (request) => (isAborted ||= request.url().includes('upload/write')))
  await until('the page gives up the stalled request', () => page.clock.fastForward(20_000).then(() => isAborted))
  await cutAgain
  await lastWriteEnded()
  await page.goto('about:blank')
  link.isDown = false
  await page.goto(`${link.origin}/#/folders/photos`)
  await choose(page, path)
  await page.getByText('1 file added').waitFor()
  t.diagnostic(`${(link.sent / MiB).toFixed(1)} MiB sent for 24 MiB`)
  assert.deepEqual(
    writes.mock.calls.map((call) => call.arguments[4] / MiB),
    [0, 5, 13, 18],
  )
  assert.ok(link.sent < 27 * MiB)
  assert.equal((await folders.browse('photos', '')).entries[0].cid, await cidOf(video))
  assert.equal(await page.evaluate(() => globalThis.isAwake), false)

  // As on a page without https.
  await page.evaluate(() => Object.defineProperty(crypto, 'subtle', { value: undefined }))
  const before = link.sent
  await choose(page, path)
  await page.getByText('1 file was already there').waitFor()
  t.diagnostic(`${link.sent - before} bytes sent to skip it`)
  assert.ok(link.sent - before < 50_000)
})

test('reused names keep every photo, and refusals stop with one message', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { folders, served } = viewer.peer
  await mkdir(join(viewer.directory, 'photos'))
  await folders.share(join(viewer.directory, 'photos'))
  const { page } = await viewer.look(phone)
  await page.getByRole('link', { name: /^photos/ }).click()
  const panel = page.getByRole('region', { name: 'Uploads' })
  await choose(page, [picked(hostile, 'one'), picked(hostile, 'two'), picked('notes.txt', 'old')])
  await panel.getByText('1 file was renamed').click()
  await panel.getByText(hostile, { exact: true }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  assert.equal(await panel.getByRole('button', { name: 'Replace' }).count(), 0)
  await choose(page, [picked('temp.jpg', 'one'), picked(hostile, 'two'), picked('notes.txt', 'new')])
  await panel.getByText('2 files were already there').waitFor()
  await panel.getByRole('button', { name: 'Replace' }).click()
  await panel.getByText('1 file was replaced').waitFor()
  assert.deepEqual(await namesIn(folders, 'photos'), [hostile.replace('.jpg', ' (2).jpg'), hostile, 'notes.txt'])
  assert.equal((await folders.stat('photos', 'notes.txt')).cid, await cidOf('new'))

  await folders.set('photos', { keepMs: 0 })
  await choose(page, picked('notes.txt', 'newest'))
  await panel.getByRole('button', { name: 'Replace' }).click()
  await page.getByRole('dialog', { name: 'Replace 1 older file?' }).waitFor()
  assert.equal((await folders.stat('photos', 'notes.txt')).cid, await cidOf('new'))
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Replace permanently' }).click()
  await panel.getByText('1 file was replaced', { exact: true }).waitFor()

  const full = t.mock.method(served, 'ingest', async () => {
    throw new StoreError('STORE_FULL', 'the disk is full')
  })
  await choose(
    page,
    Array.from({ length: 12 }, (_, index) => picked(`${index}.bin`, noise(2_000, index))),
  )
  await panel.getByText('12 files could not be added. The disk is full.').waitFor()
  assert.ok(full.mock.callCount() <= 3, 'only the files under way were tried')
  assert.deepEqual(await findingsOf(page), [])
  full.mock.restore()
  await folders.pause('photos')
  await panel.getByRole('button', { name: 'Try again' }).click()
  await panel.getByText(/12 files could not be added.*paused/).waitFor()
  await folders.resume('photos')
  await panel.getByRole('button', { name: 'Try again' }).click()
  await panel.getByText('12 files added').waitFor()

  // A proxy that limits the size of requests.
  await page.route('**/upload/write?*', (route) => route.fulfill({ status: 413, body: 'too large' }), { times: 1 })
  const writes = t.mock.method(folders, 'uploadWrite')
  await choose(page, picked('large.bin', noise(2 * MiB + 1)))
  await panel.getByText('1 file added').waitFor()
  assert.equal(writes.mock.callCount(), 3)

  await choose(page, picked(`${'a'.repeat(300)}.txt`, 'long'))
  await panel
    .getByText(/^1 file could not be added. The name "a+…" cannot be used here: it has 304 characters/)
    .waitFor()
  assert.equal(await panel.getByRole('button', { name: 'Try again' }).count(), 0)
})

test('a paired phone has only the controls that it may use, and stops when revoked', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { peer } = viewer
  await peer.folders.create('photos')
  await peer.config('devices', '127.0.0.1:0')
  await serveDevices(peer)
  const { page } = await viewer.look({ ...phone, ignoreHTTPSErrors: true })
  const pair = async (page, readOnly: boolean) => {
    const { url } = await peer.ui({ pair: true, folders: ['photos'], readOnly })
    await page.goto(url)
    await page.getByRole('link', { name: /^photos/ }).click()
    await page.getByRole('button', { name: 'Select' }).waitFor()
  }
  const controls = (page) =>
    page
      .locator('main button:visible:not([role])')
      .evaluateAll((all) => all.map((one) => one.ariaLabel ?? one.textContent.trim()))
  await pair(page, false)
  await choose(page, picked('a.txt', 'a'))
  await page.getByRole('link', { name: 'a.txt' }).waitFor()
  assert.deepEqual(await controls(page), ['Add files', 'New directory', 'Show as a grid', 'Select'])

  const [{ name }] = await Array.fromAsync(peer.keys.list())
  const putPart = peer.uploads.putPart.bind(peer.uploads)
  const stored = t.mock.method(peer.uploads, 'putPart')
  stored.mock.mockImplementationOnce((...given) => putPart(...given).finally(() => peer.keys.remove(name)))
  await choose(page, picked('video.mov', noise(12 * MiB)))
  await page.getByRole('heading', { name: 'This device is no longer paired' }).waitFor()
  assert.deepEqual(await namesIn(peer.folders, 'photos'), ['a.txt'])

  const { page: reader } = await viewer.look({ ...phone, ignoreHTTPSErrors: true })
  await pair(reader, true)
  await reader.getByRole('button', { name: 'Select' }).click()
  assert.deepEqual(await controls(reader), ['Download', 'Select all', 'Done'])
})

// What changes while the page is open: a machine that is lost, and a peer that stops and comes back.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, Viewer } from './browser.ts'

test('a lost machine is reported with a remedy', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  await mkdir(path)
  await writeFile(join(path, 'list.txt'), 'bread')
  await viewer.peer.folders.share(path)
  const { page, errors } = await viewer.look()
  await page.getByRole('heading', { name: 'Only one copy of notes' }).waitFor()
  await page.getByRole('link', { name: 'Add a machine' }).waitFor()
  const other = await viewer.neighbour('attic')
  await other.wait()
  await page.evaluate(() => location.assign('#/folders/notes'))
  await page.getByText('1 file, 5 bytes, 2 proven copies').waitFor()
  await page.getByRole('link', { name: 'Home' }).click()
  await other.folders.open('notes', join(viewer.directory, 'copy of notes'))
  await page.getByRole('heading', { name: 'Your files are safe on 2 machines' }).waitFor()
  await other[Symbol.asyncDispose]()
  await page.getByText('attic is offline').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('link', { name: 'Folders', exact: true }).click()
  await page.getByText('1 proven copy, 1 more offline').waitFor()
  await viewer.peer.config('alerts.after', '1s')
  await page.getByRole('link', { name: 'Home' }).click()
  await page.getByRole('heading', { name: 'attic has been offline too long' }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  assert.deepEqual(errors, [])
})

test('the page waits for a peer that stops, and reconnects to it or to its next release', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open()
  const { page } = await viewer.look()
  await page.getByRole('heading', { name: 'Welcome' }).waitFor()
  await viewer.stopServing()
  await page.getByText('does not answer').waitFor()
  await viewer.serve()
  await page.getByText('does not answer').waitFor({ state: 'detached' })
  assert.deepEqual(await findingsOf(page), [])

  // Another release may say what this page does not know.
  const events = '**/api/v1/events?*'
  const strange = { contentType: 'text/event-stream', body: 'id: 1\nevent: members\ndata: {"all":[]}\n\n' }
  await page.route(events, (route) => route.fulfill(strange))
  await viewer.stopServing()
  await viewer.serve()
  await page.getByRole('heading', { name: 'This page is out of date' }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.unroute(events)
  await page.getByRole('button', { name: 'Load the new page' }).click()
  await page.getByRole('heading', { name: 'Welcome' }).waitFor()
})

test('a file that is added while the peer is away arrives when it is back', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  await mkdir(path)
  await writeFile(join(path, 'list.txt'), 'bread')
  await viewer.peer.folders.share(path)
  const { page } = await viewer.look()
  await page.getByRole('link', { name: /^notes/ }).click()
  await page.getByRole('link', { name: 'list.txt' }).waitFor()
  await viewer.stopServing()
  await page
    .locator('input[type=file]')
    .first()
    .setInputFiles({ name: 'day.txt', mimeType: '', buffer: Buffer.from('sun') })
  await page.getByText('The connection is interrupted').waitFor()
  await page.getByRole('link', { name: 'list.txt' }).click()
  await page.locator('.preview').getByText('Potluck does not answer').waitFor()
  await page.getByText('What you see may be out of date').waitFor()
  await viewer.serve()
  await page.locator('pre').getByText('bread').waitFor()
  await page.keyboard.press('Escape')
  await page.getByText('1 file added').waitFor()
})

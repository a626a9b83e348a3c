// The page with folders that have no directory, are partial or are paused, and with a quota that exceeds the disk.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { freeBytes } from '../../../src/interfaces/page/space.js'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('free space is the smaller of quota and disk', () => {
  assert.equal(freeBytes({ capacity: 300, used: 10, free: 76 }), 76)
  assert.equal(freeBytes({ capacity: 50, used: 10, free: 76 }), 40)
  assert.equal(freeBytes({ capacity: 50, used: 60 }), 0)
})

test('a folder is shown without a directory, in part and paused', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  await folders.create('scans')
  await folders.put('scans', 'taxes/a.txt', new Blob(['a']).stream())
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders'))
  await page.getByText('No directory on this machine').click()
  await page.getByRole('link', { name: /taxes/ }).waitFor()
  assert.equal(await page.getByText('Check now').count(), 0)
  await page.getByRole('button', { name: 'Sync here' }).waitFor()
  await folders.open('scans', join(viewer.directory, 'scans'), { only: ['taxes'] })
  await page.getByText('This machine keeps only 1 path: taxes').waitFor()
  const [status] = await Array.fromAsync(folders.status('scans'))
  const full = t.mock.method(folders, 'status', async function* () {
    yield { ...status, state: 'syncing', unwritten: { files: 9, cause: 'full' } }
  })
  await page.getByText(/9 files could not be written.*disk is full/).waitFor()
  await page.getByText('Disk full', { exact: true }).waitFor()
  full.mock.restore()
  await folders.pause('scans')
  await page.getByText('Paused', { exact: true }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('button', { name: 'Add files' }).waitFor()
})

test('a folder is made private after the page has said what that affects', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await viewer.peer.folders.create('scans')
  await viewer.peer.keys.create('scanner')
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders/scans'))
  await page.getByRole('button', { name: 'More' }).click()
  await page.getByRole('button', { name: /Only private folders go to storage machines/ }).click()
  await page.getByText('The key scanner stops working for this folder.').waitFor()
  await page.getByText(/already seen it unencrypted/).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Make it private' }).click()
  await page.getByText(/^potluckkit1-/).waitFor()
  await page.getByText(/^Private, read by/).waitFor()
  await page.evaluate(() => location.assign('#/'))
  await page.getByText(/^Private · 0 files/).waitFor()
})

test('on a phone, the files begin in the top third of the screen', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const name = 'Letters and documents of the whole family'
  await mkdir(join(viewer.directory, name, 'taxes'), { recursive: true })
  await writeFile(join(viewer.directory, name, 'taxes/a.txt'), 'a')
  await viewer.peer.folders.share(join(viewer.directory, name), { private: true })
  await viewer.peer.folders.scan(name)
  const { page } = await viewer.look(phone)
  for (const [place, first] of [
    [name, /^taxes/],
    [`${name}/taxes`, /^a\.txt/],
  ]) {
    await page.evaluate((place) => location.assign(`#/folders/${place}`), place)
    await page.getByText('Up to date').waitFor()
    const { y } = await page.getByRole('link', { name: first }).boundingBox()
    assert.ok(y < phone.viewport.height / 3, `${place} begins at ${y}`)
  }
  await page.getByRole('button', { name: 'Share and details' }).click()
  await page.getByRole('button', { name: 'Ask for files' }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
})

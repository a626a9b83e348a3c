// A first visit to the page, with a mouse, a phone or a screen reader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noise, streamOf } from '../../peer/operations/files/content.ts'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('the first visit shows the next steps, and is accessible at every screen size', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { page, errors } = await viewer.look()
  await page.getByRole('heading', { name: 'Welcome' }).waitFor()
  assert.equal(new URL(page.url()).hash, '#/', 'the key does not stay in the address')
  assert.deepEqual(await findingsOf(page), [])
  await page.getByText('can be restored for 30 days').waitFor()
  await page.reload()
  await page.getByRole('heading', { name: 'Welcome' }).waitFor()
  const small = await viewer.look({ ...phone, colorScheme: 'dark' })
  await small.page.getByRole('link', { name: 'Add a folder' }).waitFor()
  assert.deepEqual(await findingsOf(small.page), [])

  // A member with no folder of its own still holds copies.
  await using attic = await viewer.neighbour('attic')
  await attic.folders.create('photos')
  await attic.folders.put('photos', 'a.jpg', streamOf(noise(200_000)))
  await small.page.getByText(/This machine keeps 2\d\d KB of copies/).waitFor()
  await small.page.getByRole('link', { name: 'photos Not synchronized' }).waitFor()
  await small.page.getByRole('link', { name: 'What if this machine died' }).waitFor()
  assert.deepEqual(await findingsOf(small.page), [])
  assert.deepEqual([...errors, ...small.errors], [])
})

// The page asks for files with a link, and a visitor sends some.
import assert from 'node:assert/strict'
import test from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from '../page/browser.ts'

test('a visitor sends files to a link that the page has made', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await viewer.peer.folders.create('party')
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders/party'))
  await page.getByRole('button', { name: 'Ask for files' }).click()
  await page.getByLabel('How much in all?').fill('10 B')
  await page.getByRole('button', { name: 'Make the link' }).click()
  await page.getByText('It receives files').waitFor()
  const [{ url }] = await Array.fromAsync(viewer.peer.links.list())

  const { page: visitor } = await viewer.look(phone)
  await visitor.goto(url)
  const file = (name, size) => ({ name, mimeType: 'image/jpeg', buffer: Buffer.alloc(size) })
  await visitor.getByLabel('Files').setInputFiles([file('<b>#1?.jpg', 6), file('large.jpg', 6)])
  await visitor.getByRole('button', { name: 'Send' }).click()
  await visitor.getByText('<b>#1?.jpg: received').waitFor()
  await visitor.getByText('large.jpg: not sent, this link takes 10 B in all').waitFor()
  assert.deepEqual(await findingsOf(visitor), [])
  const files = await Array.fromAsync(viewer.peer.folders.files('party'), ({ name }) => name)
  assert.deepEqual(files, ['<b>#1?.jpg'])
})

// Makes links in the page, watches their list, and visits one until it is revoked.
import assert from 'node:assert/strict'
import test from 'node:test'
import { streamOf } from '../../peer/operations/files/content.ts'
import { noBrowser, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const picture =
  '<svg xmlns="http://www.w3.org/2000/svg" width="1600" height="1200"><rect width="100%" height="100%" fill="teal"/></svg>'

test('the dialogs take what was meant, and show what has become of a link', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { folders, links } = viewer.peer
  await folders.create('party')
  const { page, errors } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'links')
  const inDialog = (text) => page.getByRole('dialog').getByText(text).waitFor()
  const enter = async (label, text) => {
    await page.getByLabel(label).fill(text)
    await page.getByLabel(label).press('Enter')
  }

  await page.evaluate(() => location.assign('#/folders/party'))
  await press('Ask for files')
  await sees('Create the link')
  await enter('Total size limit', '5')
  await sees('Give the size limit a unit, such as 5 GB')
  await check('form')
  await page.getByLabel('Total size limit').fill('5 MB')
  await enter('Password (optional)', ' ')
  await sees('A password needs more than spaces')
  await enter('Password (optional)', 'rye ')
  await inDialog(/^Until .*, with a password/)
  await press('Close')

  await page.evaluate(() => location.assign('#/links'))
  await press(/^party/)
  const [{ url }] = await Array.fromAsync(links.list())
  const headers = { authorization: `Basic ${btoa(':rye')}`, connection: 'close' }
  assert.equal((await fetch(`${url}/a`, { method: 'PUT', body: 'abc', headers })).status, 201)
  await inDialog('has received 1 file, 3 bytes of 5 MB')

  await folders.remove('party', { yes: true })
  await inDialog('This link takes no more files')
  await check('dead')
  await links.remove(url)
  await inDialog('This link has expired or was revoked')
  await press('Close')
  await sees('No links yet')
  assert.deepEqual(errors, [])

  await folders.create('trip')
  for (const name of ['a.svg', 'b.svg']) await folders.put('trip', name, streamOf(picture))
  const gallery = await links.create('trip')
  const { page: visitor } = await viewer.look({ viewport: { width: 844, height: 390 }, colorScheme: 'dark' })
  await visitor.goto(`${gallery.url}/`)
  await visitor.goto(`${gallery.url}/a.svg`)
  assert.ok((await visitor.locator('.show > img').boundingBox()).height > 380)
  await driverOf(visitor, 'links').check('sideways')

  await links.remove(gallery.url)
  await visitor.goBack()
  await visitor.getByText('This link does not work').waitFor()
})

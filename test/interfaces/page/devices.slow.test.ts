// The Devices view as the owner uses it, and what a phone sees of codes that do not work.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { content } from '../../peer/devices/phone.ts'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const viewer = noBrowser ? undefined! : await Viewer.open()
after(() => viewer?.[Symbol.asyncDispose]())

test('the owner pairs a read-only phone, sees that it was used, and revokes it', { skip: noBrowser }, async () => {
  const { peer } = viewer
  await peer.config('devices', '127.0.0.1:0')
  await serveDevices(peer)
  for (const name of ['photos', '<b>taxes']) await peer.folders.create(name)
  await peer.folders.put('photos', 'note.txt', content('from the beach'))
  const { page, errors } = await viewer.look()
  await page.getByRole('link', { name: 'Phones', exact: true }).click()
  await page.getByText('No paired phones').waitFor()
  await page.getByRole('button', { name: 'Pair a phone' }).click()
  await page.getByRole('button', { name: 'Show the code' }).click()
  await page.getByText('Choose at least one folder').waitFor()
  await page.getByLabel('<b>taxes').waitFor()
  await page.getByLabel('photos').check()
  await page.getByLabel('Read-only').check()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Show the code' }).click()
  const url = await page.getByLabel('Pairing link', { exact: true }).inputValue()
  await page.getByText('The phone will warn').waitFor()
  assert.deepEqual(await findingsOf(page), [])

  const newPhone = async () =>
    (
      await page
        .context()
        .browser()!
        .newContext({ ...phone, ignoreHTTPSErrors: true })
    ).newPage()
  const [device, latecomer] = [await newPhone(), await newPhone()]
  await device.goto(url)
  await page.getByText('phone is paired').waitFor()
  await page.getByRole('button', { name: 'Done' }).click()
  await device.getByRole('link', { name: /photos/ }).waitFor()
  assert.deepEqual(await device.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts(), [
    'Folders',
    'Search',
  ])
  assert.deepEqual(await device.getByRole('main').getByRole('button').allInnerTexts(), [], 'no controls of the owner')
  await device.getByRole('link', { name: /photos/ }).click()
  await device.getByText('note.txt').waitFor()
  assert.deepEqual(
    await device.getByRole('button', { name: /add|upload|link|new|delete|settings/i }).allInnerTexts(),
    [],
  )
  await device.getByText('1 proven copy').waitFor()
  await device.evaluate(() => localStorage.clear())
  await device.reload()
  await device.getByText('note.txt').waitFor()
  await device.goto(url)
  await device.getByText('This device is still paired as before').waitFor()

  await latecomer.goto(url)
  await latecomer.getByText('This pairing code was already used').waitFor()
  await latecomer.goto((await peer.ui({ pair: true, validMs: 1 })).url)
  await latecomer.getByText('This pairing code has expired').waitFor()
  const { hash } = new URL((await peer.ui()).url)
  await latecomer.goto(`${new URL(url).origin}/${hash.replace('open', 'pair')}`)
  await latecomer.getByText('This pairing code is not valid').waitFor()

  await page.getByText('Can read photos').waitFor()
  await page.getByRole('button', { name: 'Revoke phone' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click()
  await device.getByRole('heading', { name: 'This device is no longer paired' }).waitFor()
  await page.getByText('No paired phones').waitFor()
  assert.deepEqual(errors, [])
})

test('an access key shows its secret once, with the addresses that it is for', { skip: noBrowser }, async () => {
  viewer.peer.page.protocols = { webdav: 'https://0.0.0.0:8080' }
  const { page, errors } = await viewer.look({ ...phone, colorScheme: 'dark' })
  await page.getByRole('navigation', { name: 'Main' }).waitFor()
  await page.evaluate(() => location.assign('#/devices'))
  await page.getByRole('button', { name: 'Create a key' }).click()
  await page.getByLabel('Name', { exact: true }).fill('backup')
  await page.getByLabel('Everything that is not private').check()
  await driverOf(page, 'devices').check('key-form')
  await page.getByRole('button', { name: 'Create the key' }).click()
  const secret = await page.getByLabel('Secret', { exact: true }).inputValue()
  assert.equal((await viewer.peer.keys.bySecret(secret))?.name, 'backup')
  assert.equal(await page.getByLabel('WebDAV address').inputValue(), 'https://0.0.0.0:8080')
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Done' }).click()
  await page.getByRole('button', { name: 'Revoke backup' }).waitFor()
  assert.equal(await page.getByText("Counts as an admin's key").count(), 0)
  await driverOf(page, 'devices').check('keys')
  assert.deepEqual([await findingsOf(page), errors], [[], []])
})

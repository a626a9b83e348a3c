// The page asks for files with a link, a visitor sends some, and Home says what would burn with the house.
import assert from 'node:assert/strict'
import test from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from '../../../interfaces/page/browser.ts'

test('a visitor sends files to a link that the page has made', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await viewer.peer.folders.create('party')
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders/party'))
  await page.getByRole('button', { name: 'Ask for files' }).click()
  await page.getByLabel('Total size limit').fill('10 B')
  await page.getByRole('button', { name: 'Create the link' }).click()
  await page.getByText('It receives files').waitFor()
  const [{ url }] = await Array.fromAsync(viewer.peer.links.list())

  const { page: visitor } = await viewer.look(phone)
  await visitor.goto(url)
  await visitor.getByText('There is room for 10 bytes').waitFor()
  const file = (name, size) => ({ name, mimeType: 'image/jpeg', buffer: Buffer.alloc(size) })
  await visitor.getByLabel('Files', { exact: true }).setInputFiles([file('<b>#1?.jpg', 6), file('large.jpg', 6)])
  await visitor.getByRole('button', { name: 'Send' }).click()
  await visitor.getByText('1 file sent').waitFor()
  await visitor.getByText('large.jpg could not be sent. This link accepts 10 B in total').waitFor()
  assert.deepEqual(await findingsOf(visitor), [])
  const files = await Array.fromAsync(viewer.peer.folders.files('party'), ({ name }) => name)
  assert.deepEqual(files, ['<b>#1?.jpg'])
})

test('Home names a folder without an off-site copy, and what would burn', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await using desktop = await viewer.neighbour('desktop')
  await using friend = await viewer.neighbour('friend', { role: 'storage' })
  await viewer.peer.folders.create('films')
  await viewer.peer.folders.put('films', 'one.mov', ReadableStream.from([Buffer.alloc(5000)]), { wait: 2 })
  await desktop.wait()
  const { page, errors } = await viewer.look()
  const card = page.getByRole('region', { name: 'Off-site copies' })
  await card.getByText('do not count as off-site').waitFor()
  await friend.config('zone', 'cabin')
  await card.getByText('The folder films has no off-site copy').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('link', { name: 'What if this house burned?' }).click()
  await page
    .getByRole('region', { name: 'Folder films' })
    .getByText(/1 file .* with no copy in another zone/)
    .waitFor()
  assert.deepEqual(errors, [])
})

test('a recovery key counts as printed only once the user confirms storing it', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await using friend = await viewer.neighbour('friend', { role: 'storage' })
  await friend.config('zone', 'cabin')
  await viewer.peer.folders.create('docs')
  await viewer.peer.folders.put('docs', 'a.txt', ReadableStream.from([Buffer.alloc(5000)]))
  const severity = async () =>
    (await viewer.peer.overview.risk('home')).findings.find(({ kind }) => kind === 'soleReader')?.severity
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/home/private/docs'))
  await page.getByRole('button', { name: 'Make it private' }).click()
  const stored = page.getByLabel('I have printed or stored this kit')
  await stored.waitFor()
  assert.equal(await severity(), 'loss')
  await stored.check()
  await page.getByRole('button', { name: 'Done' }).click()
  await stored.waitFor({ state: 'detached' })
  assert.equal(await severity(), 'access')
})

test('a recovery kit counts as printed only once the user confirms storing it', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await using friend = await viewer.neighbour('friend', { role: 'storage' })
  await friend.config('zone', 'cabin')
  await viewer.peer.folders.create('docs', { private: true })
  await viewer.peer.folders.put('docs', 'a.txt', ReadableStream.from([Buffer.alloc(5000)]))
  const recoverability = async () => {
    const { findings } = await viewer.peer.overview.risk('home')
    const { severity, paper, kits = [] } = findings.find(({ kind }) => kind === 'soleReader')
    return [severity, paper, kits.length]
  }
  const { page } = await viewer.look()
  const press = (name) => page.getByRole('button', { name, exact: true }).click()
  const stored = page.getByLabel('I have printed or stored this kit')
  await page.evaluate(() => location.assign('#/home/kits'))
  await press('Create a kit')
  await stored.waitFor()
  assert.deepEqual(await recoverability(), ['loss', 'unprinted', 0])

  await page.reload()
  await page.getByText('Not marked as stored').waitFor()
  await press('Create a kit')
  await stored.check()
  await press('Done')
  await stored.waitFor({ state: 'detached' })
  assert.deepEqual(await recoverability(), ['access', undefined, 1])

  await press('Confirm')
  await press('Confirm it')
  await page.getByText('Not marked as stored').waitFor({ state: 'detached' })
  assert.deepEqual(await recoverability(), ['access', undefined, 2])
})

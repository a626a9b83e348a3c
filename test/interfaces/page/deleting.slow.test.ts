// The page says what is lost before it removes a folder or forgets a machine, and a private folder comes with a kit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findingsOf, noBrowser, Viewer } from './browser.ts'

test('the first private folder shows a kit, and its files are counted before a removal', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open()
  await viewer.peer.folders.create('docs')
  await viewer.peer.folders.put('docs', 'a.txt', ReadableStream.from([Buffer.from('a')]))
  const { page } = await viewer.look()
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click()

  await page.evaluate(() => location.assign('#/home/private/docs'))
  await press('Make it private')
  await page.getByText(/^potluckkit1-/).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByLabel('I have printed or stored this kit').check()
  await press('Done')
  await page.getByRole('dialog').waitFor({ state: 'detached' })

  await page.evaluate(() => location.assign('#/folders/docs'))
  await press('More')
  await press('Remove from all machines …')
  await press('Remove it')
  await page.getByText('1 file of docs that no machine has in a directory').waitFor()
  assert.equal((await Array.fromAsync(viewer.peer.folders.list())).length, 1)
  await press('Remove it anyway')
  await page.getByText('docs was removed').waitFor()
})

test('forgetting one of two voters says that strict writes stop', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const nas = await viewer.neighbour('nas')
  const { peerId } = nas.identity()
  await viewer.peer.wait()
  await nas[Symbol.asyncDispose]()
  const { page } = await viewer.look()

  await page.evaluate((address) => location.assign(address), `#/machines/${peerId}/forget`)
  await page.getByText('S3 and strict writes then stop until you run').waitFor()
})

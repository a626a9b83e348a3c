// The page asks before the open network makes private content public.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { noBrowser, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

test('the open network is saved only after a confirmation', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await viewer.peer.add(Readable.from([Buffer.from('salary')]))
  const saved = async () => (await viewer.peer.config('network')).network

  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'open-network')
  await page.evaluate(() => location.assign('#/settings'))
  await page.getByText('All other settings').click()
  const menu = page.getByLabel('network', { exact: true })

  await menu.selectOption('open')
  await sees('stored in private')
  await check('question')
  await press('Cancel')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  assert.deepEqual([await menu.inputValue(), await saved()], ['private', 'private'])

  await menu.selectOption('open')
  await press('Make it public')
  await sees('network: saved')
  assert.equal(await saved(), 'open')
})

// The page asks before it downloads evicted files, and shows which system files stay out. A sparse file stands in for a placeholder.
import assert from 'node:assert/strict'
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { platform } from '../../../src/base/platform.ts'
import { noBrowser, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const skip = noBrowser || (process.platform !== 'linux' && 'other systems tell sparse files from placeholders')

test('sharing asks before it downloads, and leaves system files out', { skip }, async (t) => {
  await using viewer = await Viewer.open()
  const { HOME } = process.env
  t.after(() => Object.assign(process.env, { HOME }))
  process.env.HOME = viewer.directory
  t.mock.property(platform, 'hasPlaceholders', true)
  const [photos, { folders }] = [join(viewer.directory, 'photos'), viewer.peer]
  mkdirSync(photos)
  for (const name of ['film', '.DS_Store']) writeFileSync(join(photos, name), '')
  truncateSync(join(photos, 'film'), 2 ** 21)
  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'cloud-files')
  await page.getByRole('link', { name: 'Folders' }).first().click()
  for (const name of ['Add a folder', 'photos', 'Add photos']) await press(name)
  await sees(/downloads 1 file \(2.0 MiB\)/)
  await check('question')
  assert.deepEqual(await Array.fromAsync(folders.list()), [])
  await press('Download')
  await press('System files')
  await sees(/\$RECYCLE\.BIN/)
  await check('rules')
  assert.equal((await folders.scan('photos')).files, 1)
})

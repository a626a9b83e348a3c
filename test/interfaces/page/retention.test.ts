// The page shows a folder's retention period and changes it, with the same parsing and warnings as the command line.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, Viewer } from './browser.ts'

test('retention is shown and changed', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  await mkdir(path)
  await writeFile(join(path, 'list.txt'), 'bread')
  await viewer.peer.folders.share(path)
  const { page } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders/notes'))
  await page.getByText('Versions kept for 30 days').waitFor()
  await page.getByRole('button', { name: 'More' }).click()
  const input = page.getByLabel('Keep earlier versions for')
  await input.fill('90')
  await input.press('Enter')
  await page.getByText('write 90d for days').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await input.fill('3M')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText("write 'mo' for months").waitFor()
  await page.getByText('Versions kept for 30 days').waitFor()
  await input.fill('3mo')
  await input.press('Enter')
  await page.getByText('Versions kept for 90 days').waitFor()

  await viewer.peer.folders.set('notes', { keepMs: 0 })
  await page.reload()
  await page.getByRole('link', { name: 'list.txt' }).click()
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('button', { name: 'Delete permanently' }).click()
  await page.getByText('list.txt was deleted').waitFor()
  assert.equal(await page.locator('dialog, .notices .plain').count(), 0, 'the viewer is closed, and there is no Undo')
})

// The page lists the local changes of a receive-only folder and reverts them.
import assert from 'node:assert/strict'
import { link, mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('warnings and local changes are listed, and reverted after a confirmation', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  const path = join(viewer.directory, 'notes')
  const long = `&amp;${'long'.repeat(30)}`
  await mkdir(path)
  await writeFile(join(path, long), 'shared')
  await link(join(path, long), join(viewer.directory, 'hard link'))
  await folders.share(path)
  const { page, errors } = await viewer.look(phone)
  await page.evaluate(() => location.assign('#/folders/notes'))
  await page.getByText('Some attributes of 1 file').click()
  assert.deepEqual(await findingsOf(page), [])

  await folders.close('notes')
  await folders.open('notes', path, { mode: 'receive' })
  await writeFile(join(path, `${long}.new`), 'local')
  await page.getByRole('button', { name: 'Check now' }).click()
  await page.getByText('notes was checked').waitFor()
  await page.getByText(`${long}.new: added`).waitFor()
  await page.getByRole('button', { name: 'Revert local changes' }).click()
  await page.getByRole('button', { name: 'Revert', exact: true }).click()
  await page.getByRole('dialog', { name: '1 change reverted' }).getByText('The local files are kept in').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  assert.deepEqual(await readdir(path), [long])
  assert.deepEqual(errors, [])
})

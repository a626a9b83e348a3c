// The page lists the local changes of a receive-only folder and reverts them.
import assert from 'node:assert/strict'
import { link, mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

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
  await page.getByRole('button', { name: 'Share and details' }).click()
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

test('held files are listed, and accepted after a confirmation', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  const [path, backup] = [join(viewer.directory, 'notes'), join(viewer.directory, 'backup')]
  for (const directory of [path, backup]) {
    await mkdir(directory)
    for (const name of ['kept', 'beach.txt']) await writeFile(join(directory, name), name)
  }
  await folders.share(path)
  await folders.scan('notes')
  await folders.delete('notes', 'beach.txt')
  await folders.close('notes')
  await folders.open('notes', backup)
  const { page, errors } = await viewer.look(phone)
  const { press, sees, check } = driverOf(page, 'held')
  await page.evaluate(() => location.assign('#/folders/notes'))
  await sees('beach.txt: it was deleted')
  await check('listed')
  await page.getByRole('button', { name: "Accept this disk's files" }).click()
  await check('dialog')
  await press(/^Accept$/)
  await sees('1 held file accepted')
  assert.deepEqual([(await folders.scan('notes')).files, errors], [2, []])
})

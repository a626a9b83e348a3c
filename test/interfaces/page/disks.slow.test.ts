// Disks in the settings: one is added, goes missing and is removed as lost.
import assert from 'node:assert/strict'
import { mkdir, realpath, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('a disk is added, goes missing and is removed as lost', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(await realpath(viewer.directory), '<b>big')
  await mkdir(path)
  await viewer.peer.overview.setup({ step: 'done' })
  const { page, errors } = await viewer.look(phone)
  await page.getByRole('link', { name: 'Settings', exact: true }).click()
  const card = page.getByRole('region', { name: 'Disks' })
  await card.getByRole('button', { name: 'Add a disk' }).click()
  await page.getByLabel('Directory').fill(path)
  await page.getByLabel('Store at most').fill('50MB')
  await page.getByRole('button', { name: 'Add this disk' }).click()
  await card.getByText('<b>big').waitFor()
  assert.equal(viewer.peer.settings.capacity, 50e6)
  await rename(path, `${path}.away`)
  await card.getByText('Missing', { exact: true }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await card.getByRole('button', { name: 'Remove' }).click()
  await page.getByRole('button', { name: 'Remove as lost' }).click()
  await card.getByText('<b>big').first().waitFor({ state: 'detached' })
  assert.equal((await Array.fromAsync(viewer.peer.disks.list())).length, 1)
  assert.deepEqual(errors, [])
})

// A folder is mounted and unmounted in the page.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { isPotluckMount } from '../../../src/peer/mounts/kernel.ts'
import { noFuse } from '../../peer/fuse/fuse.ts'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('a folder is mounted and unmounted', { skip: noBrowser || noFuse }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, '<b>mounted')
  await viewer.peer.overview.setup({ step: 'done' })
  await viewer.peer.folders.create('films')
  const { page, errors } = await viewer.look(phone)
  await page.getByRole('link', { name: /films/ }).first().click()
  await page.getByRole('button', { name: 'Share and details' }).click()
  await page.getByRole('button', { name: 'Mount', exact: true }).click()
  await page.getByRole('textbox', { name: 'Directory' }).fill(path)
  await page.getByRole('button', { name: 'Mount read-only' }).click()
  await page.getByText(/^Mounted at .*<b>mounted, read-only/).waitFor()
  assert.ok(await isPotluckMount(path))
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Unmount' }).click()
  await page.getByText('<b>mounted').waitFor({ state: 'detached' })
  assert.equal(await isPotluckMount(path), false)
  assert.deepEqual(errors, [])
})

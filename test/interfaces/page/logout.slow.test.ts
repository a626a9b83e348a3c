// The button in the settings that logs out all browsers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('one browser logs out itself and another, and a new link works', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { page: other } = await viewer.look()
  const { page } = await viewer.look(phone)

  await page.getByRole('link', { name: 'Settings', exact: true }).click()
  await page.getByRole('button', { name: 'Log out all browsers' }).click()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('button', { name: 'Log out', exact: true }).click()
  for (const loggedOut of [page, other]) await loggedOut.getByText('This page is private').waitFor()

  await other.goto((await viewer.peer.ui()).url)
  await other.getByRole('link', { name: 'Settings', exact: true }).waitFor()
})

// The page takes, compares, restores and removes snapshots, and undoes a mass change.
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { findingsOf, noBrowser, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

test('snapshots and mass changes', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const path = join(viewer.directory, 'notes')
  const write = (text) => {
    for (let at = 0; at < 12; at++) writeFileSync(join(path, `${at}.txt`), `${text} ${at}`)
  }
  const originals = async () => {
    await viewer.peer.wait({ folder: 'notes' })
    return readdirSync(path).filter(
      (name) => name.endsWith('.txt') && readFileSync(join(path, name), 'utf8').startsWith('good'),
    ).length
  }
  mkdirSync(path)
  write('good')
  await viewer.peer.folders.share(path)
  const { page, errors } = await viewer.look()
  const press = (name) => page.getByRole('button', { name }).first().click()
  await page.evaluate(() => location.assign('#/folders/notes'))
  await page.getByRole('link', { name: 'Snapshots' }).click()
  await page.getByLabel('Take a snapshot').fill('<b>audit')
  await press('Take snapshot')
  await page.getByText('Snapshot <b>audit was taken').waitFor()
  await page.getByLabel('Monthly').fill('6')
  await press('Save')
  await page.getByText(/^monthly-\d{4}/).waitFor()

  write('garbage')
  await page.getByText('12 of 12 files were rewritten').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await press('Review and undo')
  await press(/^Restore$/)
  await page.getByText('1 file restored').waitFor()
  assert.equal(await originals(), 1)
  await press('Restore all')
  await page.getByRole('alert').waitFor({ state: 'detached' })
  await page.getByText('11 files restored').waitFor()
  assert.equal(await originals(), 12)

  await page
    .getByRole('listitem')
    .filter({ hasText: '12 files' })
    .filter({ hasText: '<b>audit' })
    .getByRole('button', { name: 'Remove' })
    .click()
  await press('Remove it')
  await page.getByText('<b>audit was removed').waitFor()
  assert.deepEqual(
    (await Array.fromAsync(viewer.peer.folders.snapshots('notes'))).map(({ kind }) => kind),
    ['monthly', 'massChange'],
  )

  const { check } = driverOf(page, 'snapshots')
  await page.getByLabel('Take a snapshot').fill('final')
  await press('Take and lock')
  await page.getByRole('dialog').getByLabel('Days').fill('2')
  await check('locking')
  await press('Lock it')
  const locked = page.getByRole('listitem').filter({ hasText: 'locked until' })
  await locked.waitFor()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  assert.equal(await locked.getByRole('button', { name: 'Remove' }).count(), 0)
  await check('locked')
  const { at, lockedUntil } = (await Array.fromAsync(viewer.peer.folders.snapshots('notes'))).find(
    ({ label }) => label === 'final',
  )
  assert.equal(Math.round((Date.parse(lockedUntil) - Date.parse(at)) / 86_400_000), 2)
  assert.deepEqual(errors, [])
})

// The page restores either version of a settled conflict, and the conflict does not return.
import assert from 'node:assert/strict'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { readTree, untilSynced, writeTree } from '../../compat/peers.ts'
import { noBrowser, Viewer } from './browser.ts'

test('the version that lost a conflict is restored alone, whether it is the older or the newer', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open()
  const ben = await viewer.neighbour('ben')
  const roots = ['notes', 'notes of ben'].map((name) => join(viewer.directory, name))
  await mkdir(roots[0])
  await viewer.peer.folders.share(roots[0])
  await writeTree(roots[0], { base: 'base' })
  await ben.folders.open('notes', roots[1])
  await untilSynced(roots, ({ base }) => base === 'base')
  await ben.folders.pause('notes')
  await writeTree(roots[0], { 'a.txt': 'one', 'b.txt': 'three' })
  await viewer.peer.folders.scan('notes')
  await writeTree(roots[1], { 'a.txt': 'three', 'b.txt': 'one' })
  await ben.folders.resume('notes')
  await untilSynced(roots, (files) => Object.keys(files).length === 5)
  const before = await readTree(roots[0])
  for (const name of Object.keys(before)) if (name.includes('conflict')) await rm(join(roots[0], name))
  await untilSynced(roots, (files) => Object.keys(files).length === 3)
  const lost = before['a.txt'] === 'one' ? 'three' : 'one'
  const { page, errors } = await viewer.look()
  await page.evaluate(() => location.assign('#/folders/notes'))
  for (const name of ['a.txt', 'b.txt']) {
    await page.getByRole('link', { name }).click()
    await page
      .locator('.versions')
      .getByRole('button', { name: `${lost.length} bytes` })
      .click()
    await page.getByRole('button', { name: 'Restore', exact: true }).click()
    await page.getByText(`${name} was restored`).waitFor()
    await page.keyboard.press('Escape')
  }
  await viewer.peer.wait()
  assert.deepEqual([await readTree(roots[0]), errors], [{ base: 'base', 'a.txt': lost, 'b.txt': lost }, []])
})

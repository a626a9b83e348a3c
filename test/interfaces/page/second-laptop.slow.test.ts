// A second laptop in the page: the invite that grants folders, a folder that is hidden, and a duplicate of its name.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../../twins/cluster.ts'
import { noBrowser, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const foldersOn = ({ peer }) => Array.fromAsync(peer.folders.list(), (one) => [one.name, one.private === true])

test('an invite grants the folders that are ticked, and a duplicate can be ended', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await using cluster = new Cluster()
  mkdirSync(join(viewer.directory, 'photos'))
  await viewer.peer.folders.share(join(viewer.directory, 'photos'), { private: true })
  await viewer.peer.folders.create('diary', { private: true })
  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'first-laptop')
  const follow = (name) => page.getByRole('link', { name, exact: true }).first().click()
  await follow('Machines')
  await press('Add a machine')
  await sees('Which private folders')
  assert.equal(await page.getByRole('checkbox', { checked: true }).count(), 0)
  await page.getByLabel('diary').check()
  assert.equal(await page.getByLabel('Command').count(), 0, 'the invite without the grant is no longer offered')
  await check('invite')
  await press('Create the invite')
  await sees(/one machine.*2 days.*grants access to diary/)
  const second = await cluster.start('second')
  await second.peer.join(await page.getByLabel('Command').inputValue())
  assert.deepEqual(await foldersOn(second), [['diary', true]])
  await press('Done')
  await second.peer.folders.create('photos')
  await follow('Folders')
  await sees('Duplicate name')
  await page.setViewportSize(phone.viewport)
  await check('duplicate')
  await press('Remove …')
  await press(/^Remove it$/)
  await sees('was removed')
  assert.deepEqual(Object.fromEntries(await foldersOn(viewer)), { photos: true, diary: true })
  assert.equal((await foldersOn(viewer)).length, 2)
})

test('the guide reports a hidden folder, and asks before it adds a duplicate', { skip: noBrowser }, async (t) => {
  await using cluster = new Cluster()
  const first = await cluster.start('first')
  await first.peer.folders.create('photos', { private: true })
  await cluster.invite(first, 'friend', { role: 'storage' })
  await using viewer = await Viewer.open({ isFirstRun: true })
  const { HOME } = process.env
  t.after(() => Object.assign(process.env, { HOME }))
  process.env.HOME = viewer.directory
  mkdirSync(join(viewer.directory, 'photos'))
  await viewer.peer.overview.setup({ step: 'folder' })
  await viewer.peer.join((await first.peer.invite()).line)
  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'second-laptop')
  await sees(/1 private folder that this machine cannot read.*on first/)
  await check('hidden')
  for (const name of ['Add a folder', 'photos']) await press(name)
  assert.ok(await page.getByRole('checkbox', { name: /^Private/ }).isChecked(), 'there is a friend')
  await press('Add photos')
  await sees('photos may exist already')
  await check('warning')
  assert.deepEqual(await foldersOn(viewer), [])
  await press('Add a separate folder')
  await page.getByText('photos may exist already').waitFor({ state: 'detached' })
  assert.deepEqual(await foldersOn(viewer), [['photos', true]])
})

// The page of a peer that is no member of a cluster, how it follows a join, and the settings and codes of any peer.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { trafficPoints, withTraffic } from '../../../src/interfaces/page/traffic-log.js'
import { noBrowser, open, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const openNetwork = { network: 'open' as const, bootstrap: [] }
const navigationOf = (page) => page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts()

test('a rate holds until the next one, also one from before the plot begins', () => {
  const entries = [0, 100, 500].map((seconds) => ({
    atMs: seconds * 1000,
    sentPerSecond: seconds,
    receivedPerSecond: 0,
  }))
  const log = entries.reduce(withTraffic, [])

  assert.equal(log.length, 2)
  assert.deepEqual(
    trafficPoints(log, 'sentPerSecond', 600_000).join(' '),
    '300000,100 500000,100 500000,500 600000,500',
  )
})

test('an open peer is shown as public, and as a member once it has joined', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open({ settings: openNetwork })
  await using stranger = await open(viewer.directory, 'stranger', openNetwork)
  await using admin = await open(viewer.directory, 'admin')
  const { cid } = await viewer.peer.add(Readable.from([randomBytes(3_000_000)]))
  const { page, errors } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'open-peer')

  await sees('This peer is public')
  assert.deepEqual(await navigationOf(page), [
    'Home',
    'Content',
    'Links',
    'Peers',
    'Keys',
    'Activity',
    'Search',
    'Settings',
  ])
  await page.getByRole('link', { name: '0 connected peers' }).click()
  await page.getByRole('link', { name: 'Connect to a peer' }).click()
  await page.getByRole('dialog').getByLabel('Address').fill(stranger.identity().addresses[0])
  await press(/^Connect$/)
  await sees(stranger.identity().peerId)
  await check('peers')

  await page.getByRole('link', { name: 'Home' }).click()
  await stranger.pinAdd(cid)
  await page.getByRole('region', { name: 'Transfers' }).getByText('3 MB', { exact: true }).waitFor()
  await check('home')

  await page.evaluate(() => location.assign('#/settings'))
  await page.getByText('All other settings').click()
  await page.getByLabel('Upload limit').waitFor()
  assert.equal(await page.getByLabel(/Number of copies|Zone|Longest lock|^s3$/).count(), 0)

  await page.evaluate(() => location.assign('#/machines/join'))
  await page.getByLabel('Invite').fill((await admin.invite({ role: 'member' })).line)
  await sees('leaves the open network for good')
  await page.getByLabel('Share all of that').check()
  assert.ok(await page.getByRole('button', { name: 'Join', exact: true }).isDisabled())
  await page.getByLabel('Leave the open network').check()
  await check('join')
  assert.deepEqual(errors, [])
  await press(/^Join$/)

  await sees('Only an admin can add or remove machines')
  assert.ok((await navigationOf(page)).includes('Folders'))
  assert.equal(await page.getByRole('button', { name: 'Add a machine' }).count(), 0)
  await admin.role(viewer.peer.identity().peerId, 'admin')
  await page.getByRole('button', { name: 'Add a machine' }).waitFor()
})

test('refused settings, a closed pairing dialog, and a login link in a signed-out tab', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open({ settings: { devices: '127.0.0.1:0' } })
  const { peer } = viewer
  await serveDevices(peer)
  await peer.folders.create('photos')
  const { page } = await viewer.look()
  const { press, sees } = driverOf(page, 'settings')

  await page.evaluate(() => localStorage.clear())
  await page.reload()
  await sees('This page is private')
  await page.goto((await peer.ui()).url)
  await page.getByRole('link', { name: 'Settings' }).last().click()
  await page.getByText('All other settings').click()

  const limit = page.getByLabel('Upload limit')
  assert.deepEqual([await limit.inputValue(), await limit.getAttribute('placeholder')], ['', 'No limit'])
  await limit.fill('fast')
  await press('Save')
  await sees('“Upload limit” must be')
  await limit.fill('')
  await limit.fill('2MB')
  await page.getByRole('alert').waitFor({ state: 'detached' })
  await limit.fill('')

  await page.getByLabel('tls.cert', { exact: true }).fill(join(viewer.directory, 'absent.pem'))
  await press('Save')
  await sees('must be a file that can be read')

  await page.route('**/api/v1/config', (route) =>
    route.fulfill({ status: 422, json: { error: { message: 'not now' } } }),
  )
  await page.getByLabel('Be a hub').click()
  await page.getByLabel('Log level').selectOption('debug')
  await page.getByText('Not now.').nth(1).waitFor()
  assert.deepEqual(
    [await page.getByLabel('Be a hub').isChecked(), await page.getByLabel('Log level').inputValue()],
    [false, 'info'],
  )

  await page.getByRole('link', { name: 'Phones', exact: true }).click()
  await press('Pair a phone')
  await page.getByLabel('photos').check()
  await press('Show the code')
  const [, code] = (await page.getByLabel('Pairing link', { exact: true }).inputValue()).split('#pair=')
  const cancelled = page.waitForResponse('**/api/v1/ui')
  await press('Close')
  await cancelled
  await assert.rejects(peer.devices.redeem(code), /was cancelled/)
})

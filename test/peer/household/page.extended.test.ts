// Sets up a laptop, a NAS with a disk and alerts, a friend and a kit through their web pages alone. Then the NAS is
// lost, and then the whole house.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { hostSystem } from '../../../src/peer/autostart/host-system.ts'
import { noBrowser, phone, Viewer } from '../../interfaces/page/browser.ts'
import { driverOf } from '../../interfaces/page/driver.ts'
import { bytesOf, clusterOf } from '../../twins/cluster.ts'

const photo = bytesOf(3_000_000, 1)

/** A new machine at the first step of its guide. `check` looks at both sizes. */
async function machine(scope, name, presence) {
  const viewer = scope.use(await Viewer.open({ isFirstRun: true }))
  const { page } = await viewer.look()
  const driver = driverOf(page, name)
  const fill = (label, text) => page.getByLabel(label, { exact: true }).fill(text)
  await fill('Name of this machine', name)
  await page.getByLabel(presence).check()
  process.env.HOME = viewer.directory
  return {
    ...{ ...driver, viewer, page, fill },
    follow: (name) => page.getByRole('link', { name, exact: true }).first().click(),
    async check(screen) {
      for (const viewport of [phone.viewport, { width: 1440, height: 900 }]) {
        await page.setViewportSize(viewport)
        await driver.check(`${screen}-${viewport.width}`)
      }
    },
    async join(inviter) {
      await driver.press(/^Continue$/)
      await driver.press('Join a cluster')
      await fill('Invite', await inviter.page.getByLabel('Command').inputValue())
      await driver.press(/^Join$/)
      await driver.sees('Choose a folder')
    },
  }
}

test('a household is set up through the page alone', { skip: noBrowser }, async () => {
  await using scope = new AsyncDisposableStack()
  const laptop = await machine(scope, 'laptop', 'Often off')
  mkdirSync(join(laptop.viewer.directory, 'photos'))
  writeFileSync(join(laptop.viewer.directory, 'photos/a.jpg'), photo)
  for (const name of ['Continue', 'Create a cluster', 'Add a folder']) await laptop.press(name)
  await laptop.sees('photos')
  assert.ok(await laptop.page.getByRole('button', { name: 'Choose a directory above' }).isDisabled())
  await laptop.check('share')
  for (const name of ['photos', 'Add photos', /^Continue$/, 'Finish']) await laptop.press(name)
  const nas = await addNas(scope, laptop)
  const key = await addFriend(scope, laptop)

  await laptop.follow('Home')
  await laptop.page
    .getByRole('listitem')
    .filter({ hasText: /^nas.*Holds [36][\d.]* MB, .* free/ })
    .waitFor()
  await laptop.check('home')
  await laptop.follow('What if this house burned?')
  await laptop.sees('Comes back with your kit or key')
  await laptop.sees('Its files come back from friend.')
  await laptop.check('burned')
  await laptop.follow('Settings')
  await laptop.sees('Add a disk')
  await laptop.check('settings')
  await laptop.viewer.peer.config('alerts.after', '1s')
  await nas.viewer[Symbol.asyncDispose]()
  await laptop.follow('Home')
  await laptop.sees('Forget nas')
  await laptop.check('gone')
  await laptop.follow('Forget nas …')
  await laptop.press('Forget it')
  await laptop.sees('nas is forgotten')

  await laptop.viewer[Symbol.asyncDispose]()
  const fresh = await machine(scope, 'new', 'Often off')
  for (const name of ['Continue', 'Restore from a kit']) await fresh.press(name)
  await fresh.fill('Key of the kit', key)
  await fresh.check('restore')
  await fresh.press('Restore here')
  await fresh.sees('Restored 1 folder')
  assert.ok(photo.equals(readFileSync(join(fresh.viewer.directory, 'photos/a.jpg'))))
})

test('a machine in use takes a role invite into a second home, and a kit is revoked', {
  skip: noBrowser,
}, async (t) => {
  t.mock.method(hostSystem, 'machine', async () => ({
    platform: 'linux',
    uid: 1000,
    userHome: process.env.HOME,
    hasSystemd: false,
  }))
  await using scope = new AsyncDisposableStack()
  const [desk] = scope.use(await clusterOf([{}]))
  const { viewer, press, follow, fill, sees, check } = await machine(scope, 'used', 'Always on')
  mkdirSync(join(viewer.directory, 'photos'))
  for (const name of ['Continue', 'Create a cluster', 'Add a folder', 'photos', 'Add photos', /^Continue$/, 'Finish'])
    await press(name)
  const second = `${(await viewer.peer.status()).home}-friend`
  mkdirSync(second)
  writeFileSync(join(second, 'config.json'), JSON.stringify({ listen: ['/ip4/127.0.0.1/tcp/0'] }))
  await follow('Machines')
  await press('Join a cluster')
  await fill('Invite', (await desk.peer.invite({ friend: 'cabin' })).line)
  await sees('They get a second home')
  await check('role invite')
  await press(/^Join$/)
  await sees("Your friend's copies go to")
  await check('second')
  assert.deepEqual([(await viewer.peer.status()).members, (await desk.peer.status()).members], [1, 2])
  await press('Close')
  await viewer.peer.kits.create()
  await follow('Recovery kits')
  await press('Revoke')
  await check('revoke')
  await press('Revoke it')
  await sees('Revoked')
})

async function addNas(scope, laptop) {
  await laptop.follow('Add a machine')
  const nas = await machine(scope, 'nas', 'Always on')
  mkdirSync(join(nas.viewer.directory, 'disk'))
  await nas.page.getByText('Store the copies on a data disk').click()
  await nas.press('Add a disk')
  await nas.fill('Directory', join(nas.viewer.directory, 'disk'))
  await nas.press('Add this disk')
  await nas.sees('Move data off')
  await nas.check('disk')
  await nas.join(laptop)
  for (const name of ['Sync here', 'Sync it here', /^Continue$/]) await nas.press(name)
  const hook = scope.use(createServer((_, response) => response.end()).listen(0, '127.0.0.1'))
  await once(hook, 'listening')
  await nas.fill('Alert address', `http://127.0.0.1:${hook.address().port}/`)
  await nas.page.getByRole('button', { name: 'Finish', disabled: true }).waitFor()
  await nas.press('Save')
  await nas.sees('Alert address: saved')
  await nas.press('Send a test alert')
  await nas.sees('Alert address: sent')
  await nas.check('alerts')
  await nas.press('Finish')
  await laptop.press('Done')
  return nas
}

/** Returns the key of the kit. */
async function addFriend(scope, laptop) {
  const { page, press, sees, check, fill, follow } = laptop
  await check('machines')
  await press('Invite a friend')
  await fill('Name of the friend or the house', 'cabin')
  assert.equal(await page.getByRole('checkbox', { checked: true }).count(), 0)
  await page.getByLabel('Make photos private').check()
  await check('friend')
  await press('Create the invite')
  await sees('is now private')
  await check('role invite')
  await (await machine(scope, 'friend', 'Always on')).join(laptop)
  await follow('Print a recovery kit')
  await press('Create a kit')
  const key = await page.locator('.secret').textContent()
  await check('kit')
  await page.emulateMedia({ media: 'print' })
  assert.deepEqual(
    [await page.locator('.secret').isVisible(), await page.locator(':is(a, button):visible').count()],
    [true, 0],
  )
  await page.emulateMedia({ media: 'screen' })
  await page.getByLabel('I have printed').check()
  await press('Done')
  await sees('opens photos')
  await check('kits')
  await laptop.viewer.peer.wait()
  await press('Check a kit')
  await fill('Key of the kit', key)
  await press('Check it')
  await sees(/is complete on .*friend/)
  await check('checked')
  await press('Close')
  return key
}

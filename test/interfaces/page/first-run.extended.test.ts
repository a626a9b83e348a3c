// The first-run guide in a browser, at phone and desktop size: creating a cluster, joining one, and recovering a folder.
// POTLUCK_SCREENSHOTS names a directory that gets a picture of every checked screen.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { systemRandom } from '../../../src/base/random.ts'
import { peerService } from '../../../src/peer/autostart/autostart.ts'
import { Operations } from '../../../src/peer/ground/in-flight.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { Cluster, proven } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { noBrowser, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

/** A new machine whose service manager is a stand-in, and whose user has the viewer's directory as home. */
async function newMachine({ hasSystemd }: { hasSystemd: boolean }) {
  const commands: string[] = []
  const system = {
    machine: async () => ({ platform: 'linux', uid: 1000, userHome: viewer.directory, hasSystemd }),
    command: () => ({ command: ['/usr/bin/potluck'], versionedPath: undefined }),
    async run(command: string[]) {
      if (command.includes('is-active')) throw new Error('inactive')
      if (!command.includes('is-enabled') && !command.includes('show-user')) commands.push(command.join(' '))
    },
  }
  let service: ReturnType<typeof peerService> | undefined
  const standIn = Object.fromEntries(['status', 'install', 'remove'].map((name) => [name, () => service[name]()]))
  const viewer = await Viewer.open({ isFirstRun: true, as: (peer) => Object.assign(peer, { service: standIn }) })
  const home = new Home((await viewer.peer.status()).home)
  service = peerService({ home, random: systemRandom, system, operations: new Operations() })
  process.env.HOME = viewer.directory
  return { viewer, commands, [Symbol.asyncDispose]: () => viewer[Symbol.asyncDispose]() }
}

test('on a desktop: create a cluster, share a private folder, start at login', { skip: noBrowser }, async () => {
  await using machine = await newMachine({ hasSystemd: true })
  const { viewer, commands } = machine
  mkdirSync(join(viewer.directory, '<b>diary'))
  writeFileSync(join(viewer.directory, '<b>diary/<img src=x>.txt'), 'dear diary')
  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'create')
  await page.getByLabel('Name of this machine').fill('a/\\b')
  await press('Continue')
  await sees('letters, digits')
  await check('name')
  assert.equal(await page.getByRole('radio', { checked: true }).count(), 0)
  await page.getByLabel('Always on').check()
  await page.getByLabel('Name of this machine').fill('kitchen')
  await page.keyboard.press('Enter')
  await sees('Is this your first machine?')
  await check('cluster')
  await press('Create a cluster')
  await press('Add a folder')
  await page.getByLabel('Directory', { exact: true }).fill(join(viewer.directory, 'nowhere'))
  await page.keyboard.press('Enter')
  await page.getByRole('alert').waitFor()
  await press('<b>diary')
  await page.getByLabel('Private').check()
  await check('share')
  await press('Add <b>diary')
  await page.getByText(/^potluckkey1-/).waitFor()
  const key = await page.getByText(/^potluckkit1-/).textContent()
  assert.ok(await page.getByRole('button', { name: 'Done' }).isDisabled())
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('Save as a file').click()])
  assert.ok(readFileSync(await download.path(), 'utf8').includes(key))
  await page.getByLabel('I have printed or stored this kit').check()
  await check('key')
  await press('Done')
  await page.reload()
  await sees('Added')
  await press('Continue')
  await press('Start automatically')
  await sees('starts automatically with this machine')
  await check('login')
  const unit = 'potluck-homeoflaptop'
  assert.deepEqual(commands, [
    'systemctl --user daemon-reload',
    `systemctl --user enable ${unit}`,
    'loginctl enable-linger',
  ])
  await press('Finish')
  await page.getByRole('link', { name: 'What if this machine died' }).waitFor()
  await check('home')
  await page.reload()
  await page.getByRole('link', { name: 'What if this machine died' }).click()
  await sees('You would lose data')
  await sees('<img src=x>.txt')
  await sees('Only its recovery key can restore it')
  await check('risk')
  assert.deepEqual(Object.values(await viewer.peer.machines()), ['kitchen'])
  assert.equal(viewer.peer.settings.presence, 'always')
  await page.getByRole('link', { name: 'Settings' }).click()
  await press('Send a test alert')
  await sees('Alert address: off')
  await press('Do not start automatically')
  await sees('does not start automatically')
  assert.ok(!existsSync(join(viewer.directory, `.config/systemd/user/${unit}.service`)))
})

test('on a phone: bad invites are explained, a good one joins, and part of a folder arrives', {
  skip: noBrowser,
}, async () => {
  await using machines = new Cluster()
  const attic = await machines.start('attic')
  for (const path of ['2025/a.jpg', '2026/b.jpg']) attic.write(`photos/${path}`, path)
  await attic.peer.folders.share(attic.at('photos'))
  const used = (await attic.peer.invite({ once: true })).line
  await (await machines.start('other')).peer.join(used)
  const expiresMs = Date.now() + 1_000
  const expired = (await attic.peer.invite({ expiresMs })).line
  const { line } = await attic.peer.invite({ role: 'member' })

  await using machine = await newMachine({ hasSystemd: false })
  const { page } = await machine.viewer.look({ ...phone, colorScheme: 'dark' })
  const { press, sees, check } = driverOf(page, 'join')
  await press('Continue')
  await sees('Is this your first machine?')
  await check('cluster')
  await press('Join a cluster')
  await until('the invite has expired', () => Date.now() > expiresMs)
  const refusals = {
    hello: /invite/,
    [line.slice(0, -9)]: /cut|incomplete|damaged/,
    [expired]: /has expired/,
    [used]: /has been used/,
  }
  for (const [text, message] of Object.entries(refusals)) {
    await page.getByLabel('Invite').fill(text)
    await press('Join')
    await page.getByRole('alert').filter({ hasText: message }).waitFor()
  }
  await check('refused')
  await page.getByLabel('Invite').fill(`potluck join ${line}\n`)
  await press('Join')
  await sees('In your cluster')
  await check('folders')
  await press('Sync here')
  await page.getByText('Use less disk space').click()
  await page.getByLabel('Only some directories').check()
  await page.getByRole('checkbox', { name: '2026' }).check()
  await check('open')
  await press('Sync it here')
  await sees('Added')
  await until('the file has arrived', () => existsSync(join(machine.viewer.directory, 'photos/2026/b.jpg')))
  assert.ok(!existsSync(join(machine.viewer.directory, 'photos/2025')))
  await press('Continue')
  await sees('cannot set this up here')
  await check('login')
  await press('Finish')
  await page.getByRole('link', { name: 'Machines', exact: true }).click()
  await sees('Only an admin can add or remove machines')
  assert.equal(await page.getByRole('button', { name: 'Add a machine' }).count(), 0)
  await check('member')
})

test('a private folder is recovered from its key, and the rest of the guide skipped', { skip: noBrowser }, async () => {
  await using machines = new Cluster()
  const lost = await machines.start('lost')
  const friend = await machines.invite(lost, 'friend', { role: 'storage' })
  lost.write('diary/today.txt', 'dear diary')
  await lost.peer.folders.share(lost.at('diary'), { private: true })
  await proven(lost, 'diary', 2, 1)
  const { key } = await lost.peer.folders.key('diary')
  await lost.stop()

  await using machine = await newMachine({ hasSystemd: false })
  const { page } = await machine.viewer.look(phone)
  const { press, sees, check } = driverOf(page, 'recover')
  await press('Continue')
  await press('Recover a private folder')
  const [, port] = /tcp\/(\d+)/.exec(friend.peer.identity().addresses[0])
  await page.getByLabel('Address of a machine').fill(`127.0.0.1:${port}`)
  await page.getByLabel('Recovery key').fill(key.slice(0, -1))
  await press(/^Recover$/)
  await page.getByRole('alert').waitFor()
  await check('form')
  await page.getByLabel('Recovery key').fill(key)
  await press(/^Recover$/)
  await sees('Recovered 1 file')
  await page.getByLabel('I have stored the key').check()
  await check('done')
  assert.equal(readFileSync(join(machine.viewer.directory, 'recovered/today.txt'), 'utf8'), 'dear diary')
  await press('Done')
  await sees('Added')
  await press('Skip the setup')
  await page.getByRole('link', { name: 'What if this machine died' }).waitFor()
  assert.deepEqual(await machine.viewer.peer.overview.setup(), { step: 'done' })
})

test('a storage machine needs no folder', { skip: noBrowser }, async () => {
  await using machines = new Cluster()
  const { line } = await (await machines.start('attic')).peer.invite({ role: 'storage' })
  await using machine = await newMachine({ hasSystemd: false })
  const { page } = await machine.viewer.look()
  const { press, sees, check } = driverOf(page, 'storage')
  await press('Continue')
  await press('Join a cluster')
  await page.getByLabel('Invite').fill(line)
  await press('Join')
  await sees('it needs no folder')
  await press('Continue')
  await press('Finish')
  await page.getByRole('link', { name: 'What if this machine died' }).click()
  await sees('keeps nothing here yet')
  const views = await page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts()
  assert.deepEqual(views, ['Home', 'Machines', 'Activity', 'Settings'])
  await check('risk')
})

test('before a join, the page says what the cluster will get, and asks', { skip: noBrowser }, async () => {
  await using machines = new Cluster()
  const attic = await machines.start('attic')
  await using viewer = await Viewer.open()
  for (const { peer } of [attic, viewer]) await peer.folders.create('Documents')
  const { page } = await viewer.look(phone)
  const { press, sees, check } = driverOf(page, 'brought')
  await page.evaluate(() => location.assign('#/machines'))
  await press('Join a cluster')
  await sees(/read and change Documents/)
  await page.getByLabel('Invite').fill((await attic.peer.invite()).line)
  await check('along')
  assert.equal(await page.getByRole('button', { name: /^Join$/ }).isDisabled(), true)
  await page.getByLabel('Share all of that').check()
  await press(/^Join$/)
  await sees(/yours is now Documents-/)
})

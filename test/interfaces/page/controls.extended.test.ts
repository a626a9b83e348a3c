// The controls of folders and machines in a browser, at phone and desktop size. Each is checked by its effect on the peers.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { noBrowser, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

for (const [size, options] of Object.entries({ phone, desktop: { colorScheme: 'dark' as const } }))
  test(`${size}: invite, role, readers, selection, pause, limits and the risk report`, {
    skip: noBrowser,
  }, async () => {
    await using viewer = await Viewer.open()
    await using machines = new Cluster()
    const { peer } = viewer
    const at = (path: string) => join(viewer.directory, 'diary', path)
    for (const path of ['2025/may/a.txt', '2025/june/b.txt', '2026/c.txt']) {
      mkdirSync(dirname(at(path)), { recursive: true })
      writeFileSync(at(path), path)
    }
    await peer.folders.share(at(''), { private: true })
    const { page, errors } = await viewer.look(options)
    const { press, sees, check } = driverOf(page, size)
    const visit = (address: string) => page.evaluate((hash) => location.assign(hash), address)
    const folder = async () => (await Array.fromAsync(peer.folders.status('diary')))[0]

    await visit('#/machines')
    await press('Add a machine')
    await page.getByText('Role and expiry').click()
    await page.getByRole('radio', { name: /^Member/ }).check()
    await page.getByLabel('The invite expires').selectOption('1 hour')
    await page.getByLabel('For one machine only').check()
    await check('invite')
    await press('Create the invite')
    const line = await page.getByLabel('Command').inputValue()
    await check('invited')
    const attic = await machines.start('attic')
    await attic.peer.join(line)
    await assert.rejects((await machines.start('late')).peer.join(line), { code: 'INVITE_REFUSED' })
    await sees('attic has joined')
    await check('joined')
    await press('Done')
    await page.getByRole('link', { name: /attic.*member/ }).click()
    await check('machine')
    await press('Change role')
    await page.getByRole('radio', { name: /^Admin/ }).check()
    await sees('can then remove machines')
    await press('Change the role')
    await sees('The role of attic is now admin')

    await visit('#/folders/diary')
    await press(/^More$/)
    await check('menu')
    await press('Who can read it')
    for (const [label, button, access] of [
      ['Read only', 'Grant access', 'read'],
      ['No access', 'Revoke access', undefined],
      ['Read and write', 'Grant access', 'write'],
    ]) {
      await press(/^attic/)
      await page.getByRole('radio', { name: label }).check()
      if (!access) await check('revoke')
      await press(button)
      await page.getByRole('button', { name: `attic ${label}` }).waitFor()
      assert.equal((await folder()).readers.find(({ peerId }) => peerId === attic.id)?.access, access)
    }
    await check('readers')
    await press('Close')

    await until('nothing is at risk', async () => (await peer.overview.risk()).verdict === 'nothing', { everyMs: 200 })
    await visit('#/home/risk')
    await sees(/^Proven on .* for 1 folder/)
    await page.getByRole('region', { name: 'Folder diary' }).getByText('come back from attic').waitFor()
    await check('nothing')
    await visit('#/folders/diary')
    await press(/^More$/)
    await press('What this machine keeps')
    await page.getByLabel('Only some directories').check()
    assert.ok(await page.getByRole('button', { name: 'Save' }).isDisabled())
    await press('Subdirectories of 2025')
    await page.getByRole('checkbox', { name: /^may/ }).check()
    await check('selection')
    await press('Save')
    await until('the rest has left the disk', () => !existsSync(at('2026/c.txt')))
    assert.deepEqual([(await folder()).only, existsSync(at('2025/may/a.txt'))], [['2025/may'], true])

    await press(/^More$/)
    await press(/^Pause/)
    await sees(/^Paused$/)
    await visit('#/home/risk')
    await sees('Not everything is proven safe')
    await check('unknown')
    await page.getByRole('link', { name: 'Open the folder' }).click()
    await press(/^More$/)
    // The banner behind the menu has such a button too, and is there first.
    await page
      .getByRole('dialog')
      .getByRole('button', { name: /^Resume/ })
      .click()
    await until('it is resumed', async () => !(await folder()).paused)

    await visit('#/settings')
    await page.getByText('All other settings').click()
    await page.getByLabel('Upload limit').fill('2MB')
    await press('Save')
    await until('the limit is in force', () => peer.settings['limit.upload'] === 2_000_000)
    await check('settings')
    assert.deepEqual(errors, [])
  })

// Uses each of the views for machines, links, activity, search and settings once, and checks its accessibility.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '../../twins/until.ts'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('a user visits each view, adds a machine, ends a link, and renames this machine', {
  skip: noBrowser,
}, async () => {
  await using viewer = await Viewer.open()
  const { peer, directory } = viewer
  const photos = join(directory, 'photos')
  await mkdir(photos)
  // Whatever a file is called, it is text.
  await writeFile(join(photos, '<img src=x onerror=alert(1)> beach.txt'), 'sand')
  await peer.folders.share(photos)
  await peer.wait()

  const [wide, small] = [await viewer.look(), await viewer.look({ ...phone, colorScheme: 'dark' })]
  const found: string[] = []
  for (const { page } of [wide, small])
    for (const name of ['Content', 'Machines', 'Links', 'Phones', 'Activity', 'Search', 'Settings']) {
      await page.getByRole('link', { name, exact: true }).click()
      await page.getByRole('heading', { name, exact: true }).waitFor()
      found.push(...(await findingsOf(page)).map((finding) => `${name}: ${finding}`))
    }
  assert.deepEqual(found, [])

  const { page } = wide
  const open = (name: string) => page.getByRole('link', { name, exact: true }).click()
  await open('Search')
  await page.getByRole('searchbox').fill('BEACH')
  await page.getByRole('link', { name: /onerror=alert.* beach\.txt/ }).waitFor()
  await open('Activity')
  await page.getByText('laptop added').first().waitFor()
  await open('Machines')
  await page.getByRole('button', { name: 'Add a machine' }).click()
  assert.match(await page.getByLabel('Command').inputValue(), /^potluck join potluck2-/)
  await page.getByText('Other machines cannot reach this one').waitFor()
  assert.equal(await page.getByText(/forward TCP port/).isVisible(), false)
  await page.getByText('The machine is in another house').click()
  await page.getByText(/forward TCP port \d+/).waitFor()
  await page.getByText('Show the invite as a QR code').click()
  await page.getByLabel('QR code of the invite').waitFor()
  // Pressing its button would contact the public DHT.
  await page.getByText(/rendezvous.*strangers.*IP address/).waitFor()
  await page.keyboard.press('Escape')
  // A browser on another machine may have a clock that is years off.
  await page.clock.setFixedTime('2001-01-01')
  await page.reload()
  await open('Folders')
  await page.getByRole('link', { name: /^photos/ }).click()
  await page.getByRole('button', { name: 'Share', exact: true }).click()
  await page.getByRole('button', { name: 'Create the link' }).click()
  await page.getByText('This link opens only on the machine that runs potluck.').waitFor()
  const [link] = await Array.fromAsync(peer.links.list())
  const days = (Date.parse(String(link?.expires)) - Date.now()) / 86_400_000
  assert.equal(Math.round(days), 7, 'the link ends in a week')
  await page.keyboard.press('Escape')
  await open('Links')
  await page.getByRole('button', { name: /^photos/ }).click()
  await page.getByRole('button', { name: 'Revoke this link' }).click()
  await page.getByRole('heading', { name: 'No links yet' }).waitFor()
  assert.deepEqual(await Array.fromAsync(peer.links.list()), [])
  await open('Settings')
  await page.getByLabel('Name', { exact: true }).fill('kitchen')
  await page.getByRole('button', { name: 'Save' }).click()
  await until('the machine has its new name', async () => Object.values(await peer.machines()).includes('kitchen'))
  assert.deepEqual([...wide.errors, ...small.errors], [])
})

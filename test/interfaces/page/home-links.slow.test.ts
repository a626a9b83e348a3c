// Opening links to the local network from the page. It listens beyond loopback, so the file runs itself again in a network namespace.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { get } from 'node:http'
import { createServer } from 'node:net'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

const [homeIp, publicIp] = ['192.168.77.5', '203.0.113.5']
const setup = `ip link set lo up && ip addr add ${homeIp}/24 dev lo && ip addr add ${publicIp}/24 dev lo && exec "$@"`
const isolated = (command, options) => spawnSync('unshare', ['--net', 'sh', '-c', setup, 'sh', ...command], options)
const isInside = process.env.POTLUCK_TEST_NAMESPACE !== undefined
const skip = noBrowser || (!isInside && isolated(['true']).status !== 0 && 'cannot create a network namespace')
if (!skip && !isInside) {
  const env = { ...process.env, POTLUCK_TEST_NAMESPACE: '1' }
  const self = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.exit(isolated(self, { stdio: 'inherit', env }).status ?? 1)
}

test('a QR code appears only after the user opens links to the local network', { skip }, async () => {
  await using viewer = await Viewer.open()
  await using taken = createServer()
  await once(taken.listen(8103, '0.0.0.0'), 'listening')
  await viewer.peer.folders.create('notes')
  await viewer.peer.folders.put('notes', 'list.txt', Readable.from([Buffer.from('bread')]))
  await viewer.peer.links.create('notes/list.txt')
  const { page } = await viewer.look(phone)
  await page.getByRole('link', { name: 'Links', exact: true }).click()
  await page.getByRole('button', { name: /^list/ }).click()
  const open = page.getByRole('button', { name: 'Open to my local network' })
  await open.waitFor()
  assert.equal(await page.getByLabel('QR code of the link').count(), 0)
  assert.equal(viewer.peer.opening.home.address, undefined)
  assert.deepEqual(await findingsOf(page), [])

  await open.click()
  await page.getByLabel('QR code of the link').waitFor()
  const url = await page.getByRole('textbox', { name: 'Link' }).inputValue()
  assert.equal(new URL(url).host, `${homeIp}:8104`)
  assert.match(String(await page.getByRole('link', { name: 'View' }).getAttribute('href')), /links\.localhost/)
  assert.equal(await (await fetch(url)).text(), 'bread')
  await assert.rejects(once(get(url, { localAddress: publicIp }), 'response'), { code: 'ECONNRESET' })
  assert.deepEqual(await findingsOf(page), [])

  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: 'Turn off' }).click()
  await page.getByText('This machine', { exact: true }).waitFor()
  await assert.rejects(fetch(url))
})

// A phone on another machine: the program and Chromium each run in a network namespace of their own, with the default settings.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { chromium } from 'playwright-core'
import { browserPath, findingsOf, noChromium, phone } from '../../interfaces/page/browser.ts'
import { Lab, labMissing } from '../../network/p2p/lab/lab.ts'
import { until } from '../../twins/until.ts'

const launch = fileURLToPath(new URL('../../../src/cli/launch.js', import.meta.url))
const sharp = (await import('sharp').catch(() => undefined))?.default
const skip = noChromium('its certificate warning') || (await labMissing()) || (!sharp && 'sharp is not installed')

test('a phone pairs, browses, uploads, stays paired across a restart, and is revoked during an upload', {
  skip,
}, async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-phone-'))
  const at = (path: string) => join(directory.path, path)
  await using lab = await Lab.open()
  const [nas, pocket] = [await lab.home('open'), await lab.home('open')]
  const spawn = (...args: string[]) => nas.run([launch, '--home', at('home'), '--json', ...args])
  const run = async (...args: string[]) => JSON.parse((await text(spawn(...args).stdout!)).split('\n')[0] || 'null')
  const start = async () => {
    const child = spawn('--quiet', 'start', '--no-mdns', '--no-upnp')
    await once(child.stdout!, 'data')
    return child
  }
  mkdirSync(at('photos'))
  await sharp!({ create: { width: 1200, height: 800, channels: 3, background: '#3f72ab' } }).toFile(
    at('photos/sea.jpg'),
  )
  const first = await start()
  await run('folder', 'share', at('photos'))
  const { url, folders } = await run('ui', '--pair')
  assert.deepEqual([new URL(url).hostname, folders], [nas.address, ['photos']])

  writeFileSync(at('chromium'), `#!/bin/sh\nexec ip netns exec ${pocket.namespace} '${browserPath}' "$@"\n`, {
    mode: 0o755,
  })
  await using browser = await chromium.launch({
    executablePath: at('chromium'),
    args: ['--no-sandbox', '--no-proxy-server'],
  })
  const context = await browser.newContext({ ...phone, hasTouch: true, isMobile: true })
  context.setDefaultTimeout(60_000)
  const page = await context.newPage()
  const faults: string[] = []
  page.on('pageerror', (error) => faults.push(String(error)))
  page.on('response', (response) => response.status() === 403 && faults.push(`the page asked for ${response.url()}`))
  // Chromium offers a way past this warning, and none past that of a malformed certificate.
  await assert.rejects(page.goto(url), /ERR_CERT_AUTHORITY_INVALID/)
  await page.locator('#details-button').click()
  await page.locator('#proceed-link').click()
  await page.getByRole('link', { name: /photos/ }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('link', { name: /photos/ }).tap()
  await page.getByRole('link', { name: /sea\.jpg/ }).tap()
  await page.waitForFunction(() =>
    [...document.querySelectorAll('dialog img')].some((image) => image.naturalWidth >= 1200),
  )
  assert.deepEqual(await findingsOf(page), [])
  await page.getByRole('dialog').getByRole('button', { name: 'Close' }).tap()
  const upload = (path: string) => page.locator('input[type=file]').first().setInputFiles(at(path))
  writeFileSync(at('new.bin'), randomBytes(300_000))
  await upload('new.bin')
  await until('the upload is on the disk', () => existsSync(at('photos/new.bin')), { everyMs: 50 })
  assert.ok(readFileSync(at('photos/new.bin')).equals(readFileSync(at('new.bin'))))

  await page.locator('main img.loaded').waitFor()
  page.on('request', (request) => request.url().includes('size=small') && faults.push('a thumbnail was not cached'))
  first.kill('SIGTERM')
  assert.deepEqual(await once(first, 'exit'), [0, null])
  await start()
  await page.reload()
  await page.getByRole('link', { name: /new\.bin/ }).waitFor()
  await page.locator('main img.loaded').waitFor()
  assert.deepEqual(await findingsOf(page), [])

  await pocket.slow(2)
  writeFileSync(at('film.bin'), randomBytes(40_000_000))
  const sending = page.waitForRequest((request) => request.headers()['content-type'] === 'application/octet-stream')
  await upload('film.bin')
  await sending
  await run('key', 'rm', 'phone')
  await page.getByRole('heading', { name: 'This device is no longer paired' }).waitFor()
  assert.deepEqual([await findingsOf(page), faults], [[], []])
  assert.equal((await run('folder', 'status', 'photos')).files, 2)
  assert.deepEqual(
    readdirSync(at('photos')).filter((name) => !name.startsWith('.')),
    ['new.bin', 'sea.jpg'],
  )
  await page.reload()
  await page.getByText('its access was revoked').waitFor()
  const withToken = async (token: string) =>
    (await fetch('/api/v1/status', { method: 'POST', headers: { authorization: `Bearer ${token}` } })).status
  assert.equal(await page.evaluate(withToken, JSON.parse(readFileSync(at('home/api.json'), 'utf8')).token), 401)
})

// examples/browser in Chromium. The page and a peer are behind NATs, and their hub is behind Caddy with the shipped configuration.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { chromium } from 'playwright-core'
import { browserPath, noChromium } from '../../interfaces/page/launch.ts'
import { until } from '../../twins/until.ts'
import { Lab, labMissing } from '../p2p/lab/lab.ts'
import { machineAt } from './places.ts'

const root = join(import.meta.dirname, '../../..')
const example = join(root, 'examples/browser')
const notInstalled = !existsSync(join(example, 'node_modules')) && "run 'npm ci --prefix examples/browser' first"
const noCaddy = spawnSync('caddy', ['version']).status !== 0 && 'caddy is not on the PATH'
const skip = (await labMissing()) || noChromium('a network of its own') || notInstalled || noCaddy

test('the example has no type errors', { skip: notInstalled }, () => {
  const { stdout, status } = spawnSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', example])
  assert.equal(status, 0, String(stdout))
})

async function startHub(lab, closing) {
  const hub = machineAt(await lab.home('open'), closing)
  const announce = `/ip4/${hub.address}/tcp/443/tls/ws`
  const variables = { POTLUCK_DOMAIN: hub.address, POTLUCK_TLS: 'tls internal', POTLUCK_HUB: '127.0.0.1' }
  const homes = { XDG_DATA_HOME: hub.directory, XDG_CONFIG_HOME: hub.directory }
  hub.start(['caddy', 'run', '--config', join(root, 'docker/Caddyfile')], { ...variables, ...homes })
  const behindProxy = { listen: '/ip4/127.0.0.1/tcp/4102/ws', routing: '127.0.0.1:8102', proxies: '127.0.0.1' }
  const { peerId } = await hub.startPeer({
    ...behindProxy,
    announce,
    network: 'open',
    hub: 'true',
    'relay.peers': 'all',
  })
  const authority = join(hub.directory, 'caddy/pki/authorities/local/root.crt')
  await until('the proxy has an authority', () => existsSync(authority))
  return { authority, multiaddr: `${announce}/p2p/${peerId}`, url: `https://${hub.address}` }
}

async function openPage(place, closing, hub) {
  const { directory, start } = machineAt(place, closing)
  execFileSync('npm', ['run', 'build', '--', `--outdir=${directory}`], { cwd: example, stdio: 'pipe' })
  start([join(root, 'node_modules/.bin/esbuild'), `--servedir=${directory}`, '--serve=127.0.0.1:8000'])
  const executablePath = join(directory, 'browser')
  writeFileSync(executablePath, `#!/bin/sh\nexec ip netns exec ${place.namespace} '${browserPath}' "$@"\n`, {
    mode: 0o700,
  })
  const browser = closing.use(await chromium.launch({ executablePath, args: ['--no-sandbox', '--no-proxy-server'] }))
  return async () => {
    const page = await browser.newPage({ ignoreHTTPSErrors: true })
    await until('the page is served', () => page.goto('http://127.0.0.1:8000').then(Boolean, () => false))
    await page.fill('[name=hub]', hub.multiaddr)
    await page.fill('[name=routing]', hub.url)
    assert.equal(await submit(page, 'connect'), 'Connected.')
    return page
  }
}

async function submit(page, form) {
  await page.click(`#${form} button`)
  return await page.locator(`#${form} output`).filter({ hasNotText: 'Working' }).textContent({ timeout: 90_000 })
}

test('a page fetches from a peer behind a NAT, and another offers a file to it', { skip }, async () => {
  await using closing = new AsyncDisposableStack()
  const lab = closing.use(await Lab.open())
  const hub = await startHub(lab, closing)
  const peer = machineAt(await lab.home('symmetric'), closing, { NODE_EXTRA_CA_CERTS: hub.authority })
  await peer.startPeer({ network: 'open', bootstrap: hub.multiaddr, hubs: hub.url })
  await until('it has a relay', async () => (await peer.potluck('status')).reachability.kind === 'relayed')
  const [photo, drawing, path] = [randomBytes(5_000_000), randomBytes(3_000_000), join(peer.directory, 'file')]
  writeFileSync(path, photo)
  const newPage = await openPage(await lab.home('symmetric'), closing, hub)

  const reader = await newPage()
  await reader.fill('[name=cid]', (await peer.potluck('add', path)).cid)
  assert.equal(await submit(reader, 'fetch'), 'Save 5000000 verified bytes')
  const [download] = await Promise.all([reader.waitForEvent('download'), reader.click('#fetch a')])
  assert.ok(readFileSync(await download.path()).equals(photo))

  // The peer has no connection to this one, and must find it through the hub.
  const author = await newPage()
  await author.setInputFiles('[name=file]', { name: 'drawing', mimeType: 'image/png', buffer: drawing })
  const cid = (await submit(author, 'offer')).split(' ').at(-1)
  await peer.potluck('pin', 'add', cid)
  await author.close()
  await peer.potluck('get', cid, '-o', `${path}-got`)
  assert.ok(readFileSync(`${path}-got`).equals(drawing))
})

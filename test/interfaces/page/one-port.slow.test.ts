// The page in Chromium through one forwarded or proxied port, and users' active content on that port.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer as createHttpServer, request } from 'node:http'
import { connect, createServer } from 'node:net'
import { pipeline, Readable } from 'node:stream'
import { after, test } from 'node:test'
import { isFirefox, noBrowser, noChromium, Viewer } from './browser.ts'

const skip = noBrowser
const scope = new AsyncDisposableStack()
after(() => scope.disposeAsync())
const viewer = skip ? undefined : scope.use(await Viewer.open())
const put = (path, text) => viewer.peer.folders.put('notes', path, Readable.from([Buffer.from(text)]))
const picture = '<svg xmlns="http://www.w3.org/2000/svg" width="40" height="30"><rect width="40" height="30"/></svg>'
const target = { host: '127.0.0.1', port: skip ? 0 : Number(new URL(viewer.peer.page.address).port) }
if (viewer) {
  await viewer.peer.folders.create('notes')
  await put('drawing.svg', picture)
  await put('secret.txt', 'the secret')
}

async function portOf(server) {
  const sockets = new Set()
  server.on('connection', (socket) => sockets.add(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  scope.defer(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return server.address().port
}

const forwarder = () => createServer((socket) => pipeline(socket, connect(target), socket, () => {}))

const proxy = () =>
  createHttpServer((incoming, response) => {
    const headers = { ...incoming.headers, 'x-forwarded-for': '192.0.2.1' }
    const outgoing = request({ ...target, method: incoming.method, path: incoming.url, headers }, (answer) =>
      pipeline(answer, response.writeHead(answer.statusCode, answer.headers), () => {}),
    )
    pipeline(incoming, outgoing, () => {})
  })

/** Every other port is unreachable. */
async function browse(origin) {
  const { page, errors } = await viewer.look({ origin })
  const { port } = new URL(origin)
  await page.context().route(
    (url) => url.port !== port,
    (route) => route.abort(),
  )
  await page.getByRole('link', { name: 'Folders', exact: true }).waitFor()
  await page.goto(`${origin}/#/folders/notes?file=drawing.svg`)
  await page.waitForFunction(() => document.querySelector('dialog img.preview')?.naturalWidth === 40)
  const downloaded = page.waitForEvent('download')
  await page.getByRole('dialog').getByRole('link', { name: 'Download' }).click()
  const download = await downloaded
  assert.deepEqual(
    [download.suggestedFilename(), await readFile(await download.path(), 'utf8')],
    ['drawing.svg', picture],
  )
  await download.delete()
  await page.goto(`${origin}/#/folders/notes?file=secret.txt`)
  await page.getByText('the secret').waitFor()
  await page.keyboard.press('Escape')
  await put(`through ${port}.txt`, '')
  await page.getByText(`through ${port}.txt`).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Share', exact: true }).click()
  await page.getByRole('button', { name: 'Create the link' }).click()
  await page.getByRole('button', { name: 'Copy' }).click()
  await page.getByText('Link copied').waitFor()
  // Without TLS, Chromium reports that it ignores this header.
  assert.deepEqual(
    errors.filter((error) => !error.includes('Cross-Origin-Opener-Policy')),
    [],
  )
  return page
}

test('through a tunnel to another local port, where links get an origin of their own', { skip }, async () => {
  const page = await browse(`http://127.0.0.1:${await portOf(forwarder())}`)
  assert.equal(await page.getByLabel('QR code of the link').count(), 0)
  const opened = page.context().waitForEvent('page')
  await page.getByRole('link', { name: 'View' }).click()
  const link = await opened
  await link.getByRole('heading', { name: /^through/ }).waitFor()
  assert.deepEqual(await link.evaluate(() => [location.hostname, localStorage.length]), ['links.localhost', 0])
})

test('behind a reverse proxy without TLS', { skip }, async () => {
  const origin = `http://nas.test:${await portOf(proxy())}`
  await viewer.peer.config('page.origins', origin)
  await browse(origin)
})

test("users' HTML, SVG and XML get no script, no origin and no other file", {
  skip: noChromium('showing them'),
}, async () => {
  const { page } = await viewer.look()
  await page.getByRole('link', { name: 'Folders', exact: true }).waitFor()
  const addressOf = (path) =>
    page.evaluate(async (path) => {
      const { addressOf } = await import('/page/content.js')
      return new URL(addressOf({ folder: 'notes', path }), location).href
    }, path)
  const seen = []
  const port = await portOf(
    createHttpServer(({ url, headers }, response) => response.end(`${seen.push([url, headers.referer])}`)),
  )
  // The files are given a valid address, which their author could not know.
  const [secret, drawing] = [await addressOf('secret.txt'), (await addressOf('drawing.svg')).replaceAll('&', '&amp;')]
  const script = `<script>document.documentElement.setAttribute('ran', localStorage.length)</script>`
  const html = `<html xmlns="http://www.w3.org/1999/xhtml"><meta name="referrer" content="unsafe-url"/>${script}<img src="${drawing}"/><img src="http://127.0.0.1:${port}/image"/><a href="http://127.0.0.1:${port}/click" referrerpolicy="unsafe-url">away</a></html>`
  const svg = `<svg xmlns="http://www.w3.org/2000/svg">${script}<image href="${drawing}"/></svg>`
  const loaded = []
  page.context().on('response', (response) => response.url().includes('drawing.svg') && loaded.push(response.url()))
  const tab = await page.context().newPage()
  for (const [name, text] of Object.entries({ 'a.svg': svg, 'a.xml': html, 'a.html': html })) {
    await put(name, text)
    const address = await addressOf(name)
    await tab.goto(address)
    await page.evaluate(async (src) => {
      const frame = document.body.appendChild(Object.assign(document.createElement('iframe'), { src }))
      await new Promise((resolve) => frame.addEventListener('load', resolve))
    }, address)
    for (const frame of [tab.mainFrame(), page.frames().at(-1)]) {
      // The debugger runs what a script of the file would, if it could.
      const found = await frame.evaluate(async (secret) => {
        const works = async (attempt) =>
          await (async () => attempt())().then(
            () => true,
            () => false,
          )
        return {
          isShown: document.querySelector('script') !== null,
          ran: document.documentElement.hasAttribute('ran'),
          origin: self.origin,
          storage: await works(() => localStorage.length),
          api: await works(() => fetch('/api/v1/status', { method: 'POST' })),
          file: await works(() => fetch(secret)),
        }
      }, secret)
      assert.deepEqual(
        found,
        { isShown: true, ran: false, origin: 'null', storage: false, api: false, file: false },
        name,
      )
    }
  }
  assert.deepEqual([loaded, seen], [[], []])
  await tab.getByRole('link', { name: 'away' }).click()
  await tab.waitForURL(/click/)
  assert.deepEqual(seen[0], ['/click', undefined], 'the address of a file has the key')
})

test("Firefox downloads users' HTML, SVG and XML, whose links could reveal the key", {
  skip: skip || (!isFirefox && 'needs Firefox'),
}, async () => {
  const { page } = await viewer.look()
  for (const path of ['b.html', 'b.svg', 'b.xml']) {
    await put(path, picture)
    const downloaded = page.waitForEvent('download')
    await page.evaluate(async (path) => {
      const { addressOf } = await import('/page/content.js')
      location.assign(addressOf({ folder: 'notes', path }))
    }, path)
    assert.equal((await downloaded).suggestedFilename(), path)
  }
})

// The bytes that a browser with an empty cache loads for the first screen of a large folder of photos, counted on the TCP
// connections. POTLUCK_TEST_PHOTOS sets their number.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import type { Page } from 'playwright-core'
import { seededRandom } from '../../../src/base/random.ts'
import type { Grant } from '../../../src/peer/access-keys/record.ts'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'
import { photo } from '../../peer/thumbnails/pictures.ts'
import { noBrowser, phone, Viewer } from './browser.ts'

const count = Number(process.env.POTLUCK_TEST_PHOTOS ?? 5_000)
const bytesMax = 1_500_000
const screens = {
  phone: { ...phone, deviceScaleFactor: 3, isMobile: true },
  desktop: { viewport: { width: 1920, height: 1080 } },
}

/** A few contents under many names. The address of a thumbnail has the name, so a browser loads each. */
async function fill(peer: LocalPeer): Promise<void> {
  await peer.folders.create('photos')
  const items = []
  for (let seed = 0; seed < 7; seed++) {
    const { cid, size, file } = await peer.folders.put('photos', `${seed}.jpg`, Readable.from([await photo(seed)]))
    assert.ok((await buffer(peer.folders.thumbnail('photos', file))).length > 15_000, 'as heavy as a detailed photo')
    items.push({
      type: 'file' as const,
      cid: CID.parse(cid),
      sizeBytes: size,
      dagBytes: size,
      mode: 0o644,
      mtimeMs: 1.7e12,
    })
  }
  const random = seededRandom(1)
  // As a phone names them, with digits that do not compress.
  const nameOf = () => `PXL_2026${String(Buffer.from(random.bytes(6)).readUIntBE(0, 6)).replace(/^.{4}/, '$&_')}.jpg`
  const puts = Array.from({ length: count - items.length }, (_, at) => ({ names: [nameOf()], item: items[at % 7]! }))
  const { signal } = new AbortController()
  const grant = { isReadOnly: false } as Grant
  await peer.served.change(grant, 'photos', { signal }, ({ state }) => state.put(puts, { signal }))
}

/** Forwards a new port, which is a new origin with nothing cached, and counts the bytes of both directions. */
async function counting(address: string) {
  const url = new URL(address)
  const [port, sockets] = [Number(url.port), [] as Socket[]]
  const server = createServer((socket) => {
    const onward = connect(port, '127.0.0.1')
    sockets.push(socket)
    for (const one of [socket, onward])
      one.on('error', () => {}).on('close', () => socket.destroy() && onward.destroy())
    socket.pipe(onward).pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  url.port = String((server.address() as AddressInfo).port)
  return {
    url: url.href,
    bytes: () => sockets.reduce((sum, { bytesRead, bytesWritten }) => sum + bytesRead + bytesWritten, 0),
    [Symbol.dispose]() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

/** Waits until every tile on the screen shows its picture and none is loading; returns the number of pictures. */
async function filled(page: Page, tiles: string): Promise<number> {
  await page.waitForFunction((tiles) => {
    const isOnScreen = (tile: Element) => tile.getBoundingClientRect().top < innerHeight
    const first = [...document.querySelectorAll(tiles)].slice(0, 200)
    const visible = first.filter(isOnScreen)
    const isFull = visible.length > 0 && visible.length < first.length
    const hasPicture = (tile: Element) => tile.querySelector('img')?.naturalWidth === 320
    return isFull && visible.every(hasPicture) && !document.querySelector('img.pending, .loading')
  }, tiles)
  return await page.locator(`${tiles} img`).count()
}

test(`the first screen of ${count} photos loads at most 1.5 MB`, { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  await fill(viewer.peer)
  const link = await viewer.peer.links.create('photos')
  for (const [screen, options] of Object.entries(screens)) {
    const { page, errors } = await viewer.look(options)
    const measure = async (where: string, wire: { bytes(): number }, tiles: string) => {
      const pictures = await filled(page, tiles)
      t.diagnostic(`${screen}, ${where}: ${wire.bytes()} bytes with ${pictures} pictures`)
      assert.ok(wire.bytes() <= bytesMax, `${screen}, ${where}: ${wire.bytes()} bytes`)
      await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight / 2))
      await page.waitForFunction((tiles) => {
        const isShown = (image: HTMLImageElement) =>
          image.naturalWidth > 0 && Math.abs(image.getBoundingClientRect().top) < innerHeight
        return [...document.querySelectorAll<HTMLImageElement>(`${tiles} img`)].filter(isShown).length >= 12
      }, tiles)
    }
    using own = await counting((await viewer.peer.ui()).url)
    await page.goto(own.url)
    await page.getByRole('link', { name: 'Folders' }).first().waitFor()
    await page.evaluate(() => location.assign('#/folders/photos'))
    await measure('page', own, '.photo-grid li')
    using shared = await counting(link.url)
    await page.goto(shared.url)
    await measure('link', shared, '.pictures li')
    assert.deepEqual(errors, [])
    await page.context().close()
  }
})

// Makes the pictures in docs/pictures from a cluster of three peers: node test/interfaces/page/pictures.ts
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import type { Page } from 'playwright-core'
import sharp from 'sharp'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { Viewer } from './browser.ts'

function landscape(seed: number): Promise<Buffer> {
  const hills = [0, 1, 2, 3].map((row) => {
    const height = (x: number) => 42 + row * 13 + (8 - row) * Math.sin(x / 11 + seed * 2 + row) + Math.sin(x / 3 + row)
    const points = Array.from({ length: 51 }, (_, at) => `${at * 2},${height(at * 2)}`).join(' ')
    return `<polygon points="0,100 ${points} 100,100" fill="hsl(${[190, 135, 215, 20, 160][seed % 5]},36%,${60 - row * 13}%)"/>`
  })
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="1200" height="1200" viewBox="0 0 100 100">
    <linearGradient id="sky" x2="0" y2=".5"><stop stop-color="hsl(${[205, 25, 265, 340][seed % 4]},55%,65%)"/>
    <stop offset="1" stop-color="wheat"/></linearGradient><rect width="100" height="100" fill="url(#sky)"/>
    <circle cx="${20 + ((seed * 23) % 60)}" cy="22" r="6" fill="ivory"/>${hills.join('')}</svg>`
  return sharp(Buffer.from(svg)).jpeg({ quality: 95 }).toBuffer()
}

async function save(page: Page, name: string): Promise<void> {
  const file = join(import.meta.dirname, '../../../docs/pictures', name)
  await sharp(await page.screenshot({ animations: 'disabled' }))
    .png({ palette: true })
    .toFile(file)
}

await using viewer = await Viewer.open()
await using _attic = await viewer.neighbour('attic')
await using _office = await viewer.neighbour('office')
const { peer } = viewer
const [photos, documents] = ['photos', 'documents'].map((name) => join(viewer.directory, name))
for (const path of [photos, documents]) await mkdir(path)
for (let at = 10; at < 46; at++) await writeFile(join(photos, `${at}.jpg`), await landscape(at))
for (let at = 0; at < 12; at++) await writeFile(join(documents, `${at}.txt`), `letter ${at}\n`.repeat(3_000))
for (const path of [photos, documents]) await peer.folders.share(path)

const screen = (width: number) => ({ viewport: { width, height: 760 }, deviceScaleFactor: 1.25 })
const { page } = await viewer.look(screen(1180))
await page.getByRole('heading', { name: /safe on 3 machines/ }).waitFor()
await page
  .getByText(/^Nothing/)
  .first()
  .waitFor()
await save(page, 'home.png')

const add = async (label: string, content: Buffer | string) =>
  await peer.add(Readable.from([Buffer.from(content)]), { label })
await add('measurements.csv', '12.5,13.1,12.9\n'.repeat(90_000))
await add('poster.jpg', await landscape(3))
await peer.publish((await peer.add(documents, { label: 'handbook' })).cid)
await peer.add(photos, { label: 'field trip' })
const { page: content } = await viewer.look({ ...screen(1180), viewport: { width: 1180, height: 690 } })
await content.getByRole('link', { name: 'Content' }).last().click()
await content.locator('.pins .well', { hasText: '3 copies' }).nth(3).waitFor()
await save(content, 'content.png')

await peer.config('devices', '127.0.0.1:0')
await serveDevices(peer)
const { page: phone } = await viewer.look({ ...screen(390), colorScheme: 'dark', ignoreHTTPSErrors: true })
await phone.goto((await peer.ui({ pair: true })).url)
await phone.getByRole('link', { name: /photos/ }).click()
await phone.locator('.photo-grid img.loaded').nth(11).waitFor()
await phone.waitForFunction(() => !document.querySelector('img.pending'))
await save(phone, 'phone.png')

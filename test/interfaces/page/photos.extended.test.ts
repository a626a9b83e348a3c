// Photos, videos and PDF on a phone, in the page and behind a link. POTLUCK_TEST_SCREENSHOTS names a directory for pictures of it.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { after, before, describe, test } from 'node:test'
import type { Page } from 'playwright-core'
import { heic, photo, pngOfSize } from '../../peer/thumbnails/pictures.ts'
import { findingsOf, noChromium, phone, Viewer } from './browser.ts'

const markup = 'b <img src=x onerror=alert(1)> & "#?%.jpg'
const touchScreen = { ...phone, hasTouch: true, isMobile: true }
const pdf =
  '%PDF-1.1\n1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj\n2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj\n3 0 obj<</Type/Page/Parent 2 0 R/MediaBox[0 0 300 400]>>endobj\ntrailer<</Root 1 0 R>>'

/** Half a second of video from the browser's own encoder. */
async function recording(page: Page): Promise<Buffer> {
  const bytes = await page.evaluate(async () => {
    const canvas = document.createElement('canvas')
    const context = canvas.getContext('2d')!
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm;codecs=vp8' })
    const recorded = new Promise<BlobEvent>((resolve) => recorder.addEventListener('dataavailable', resolve))
    let frames = Number.POSITIVE_INFINITY
    recorder.onstart = () => (frames = 30)
    recorder.start()
    for (let frame = 0; frames-- > 0; frame++) {
      context.fillStyle = `hsl(${frame * 9} 60% 50%)`
      context.fillRect(0, 0, 300, 150)
      await new Promise(requestAnimationFrame)
    }
    recorder.stop()
    return [...new Uint8Array(await (await recorded).data.arrayBuffer())]
  })
  return Buffer.from(bytes)
}

async function swipe(page: Page, from: number, to: number): Promise<void> {
  const session = await page.context().newCDPSession(page)
  await session.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [{ x: from, y: 300 }] })
  await session.send('Input.dispatchTouchEvent', { type: 'touchMove', touchPoints: [{ x: to, y: 305 }] })
  await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] })
}

async function check(page: Page, name: string): Promise<void> {
  const directory = process.env.POTLUCK_TEST_SCREENSHOTS
  if (directory) await page.screenshot({ path: join(directory, `${name}.png`) })
  assert.deepEqual(await findingsOf(page), [], name)
}

async function shows(page: Page, name: string, width: number): Promise<void> {
  await page.waitForFunction(
    ([name, width]) => [...document.images].some((image) => image.alt === name && image.naturalWidth === width),
    [name, width],
  )
  // In a link each picture is a new document, which takes input only when its script has run and it has been painted.
  await page.waitForLoadState()
  await page.screenshot({ clip: { x: 0, y: 0, width: 1, height: 1 } })
}

describe('photos', { skip: noChromium('swiping') }, () => {
  let viewer: Viewer
  after(() => viewer?.[Symbol.asyncDispose]())
  before(async () => {
    viewer = await Viewer.open()
    const { page } = await viewer.look()
    const files: Record<string, Buffer> = {
      'a.jpg': await photo(1, { width: 2400, height: 1600 }),
      [markup]: await photo(2, { width: 700, height: 1000 }),
      'c.jpg': await photo(3, { width: 800, height: 600 }),
      'd cut.jpg': (await photo(4)).subarray(0, 50_000),
      'e \u202etext.jpg': Buffer.from('only text'),
      'f bomb.png': pngOfSize(50_000),
      'g.heic': heic,
      'h.webm': await recording(page),
      'i.pdf': Buffer.from(pdf),
      'older/j.txt': Buffer.from('text'),
    }
    await page.context().close()
    await viewer.peer.folders.create('photos')
    for (const [name, bytes] of Object.entries(files))
      await viewer.peer.folders.put('photos', name, Readable.from([bytes]))
  })

  for (const where of ['page', 'link'])
    test(`in the ${where}: thumbnails, swiping, bad pictures, seeking and PDF`, async () => {
      const { page, errors } = await viewer.look({ ...touchScreen, colorScheme: where === 'page' ? 'light' : 'dark' })
      const pictures: string[] = []
      page.on('request', (request) => request.resourceType() === 'image' && pictures.push(request.url()))
      if (where === 'page') await page.route(/a\.jpg.*size=small/, (route) => route.abort(), { times: 2 })
      if (where === 'link') await page.goto((await viewer.peer.links.create('photos')).url)
      else await page.evaluate(() => location.assign('#/folders/photos'))
      await page.getByRole('link', { name: markup }).waitFor()
      if (where === 'page') await shows(page, 'a.jpg', 320)
      await page.waitForFunction(() => !document.querySelector('.pending, .loading'))
      assert.equal(await page.locator('main li img').count(), 3)
      await page.getByRole('link', { name: 'e \\u202etext.jpg' }).waitFor()
      assert.doesNotMatch(await page.content(), /\u202e/)
      await check(page, `${where}-grid`)

      const ahead = page.waitForRequest(/\/b%20.*size=large/)
      await page.getByRole('link', { name: 'a.jpg' }).click()
      await shows(page, 'a.jpg', 1920)
      await ahead
      await check(page, `${where}-viewer`)
      const historyLength = await page.evaluate('history.length')
      // A browser that is allowed to takes only some of these for Back.
      for (let round = 0; round < 4; round++) {
        await swipe(page, 300, 120)
        await shows(page, markup, 700)
        await swipe(page, 120, 300)
        await shows(page, 'a.jpg', 1920)
      }
      assert.equal(await page.evaluate('navigation.canGoForward'), false, 'the swipe was not taken for Back')
      assert.equal(await page.evaluate('history.length'), historyLength, 'Back leads to the grid')
      await page.keyboard.press('ArrowRight')
      await shows(page, markup, 700)
      const next = () => page.getByLabel('Next', { exact: true }).click()
      await next()
      await shows(page, 'c.jpg', 800)
      for (const why of ['damaged or incomplete', 'not a picture', 'megapixels', 'no decoder']) {
        await next()
        await page.getByText(why).waitFor()
      }
      await check(page, `${where}-failure`)
      assert.deepEqual(
        pictures.filter((url) => /\/(file|link)\//.test(url) && !url.includes('size=')),
        [],
      )
      const original = page.waitForRequest(
        (request) => request.resourceType() === 'image' && /heic(?!.*size=)/.test(request.url()),
      )
      await page.getByText('Show the original').click()
      await original

      await next()
      await page.waitForFunction(() => document.querySelector('video')?.readyState)
      const [wanted, reached] = await page.locator('video').evaluate(async (video: HTMLVideoElement) => {
        const wanted = video.seekable.end(0) / 2
        video.currentTime = wanted
        await new Promise((resolve) => video.addEventListener('seeked', resolve))
        return [wanted, video.currentTime]
      })
      assert.ok(wanted! > 0 && Math.abs(wanted! - reached!) < 0.01, `${reached} s instead of ${wanted} s`)

      const address = where === 'link' ? new URL('i.pdf', page.url()).href : page.url().replace('h.webm', 'i.pdf')
      const openPdf = async (isEnabled: boolean) => {
        await page.addInitScript(
          (value) => Object.defineProperty(navigator, 'pdfViewerEnabled', { value, configurable: true }),
          isEnabled,
        )
        await page.goto('about:blank')
        await page.goto(address)
      }
      await openPdf(false)
      await page.locator('.none, .card').getByRole('link', { name: 'Open' }).waitFor()
      assert.equal(await page.locator('iframe[src]').count(), 0)
      await check(page, `${where}-pdf`)
      const framed = page.waitForResponse((response) => response.headers()['content-type'] === 'application/pdf')
      await openPdf(true)
      assert.equal((await framed).frame().parentFrame(), page.mainFrame())
      assert.deepEqual(
        errors.filter((error) => !/status of 422|ERR_FAILED.*a\.jpg/.test(error)),
        [],
      )
      await page.context().close()
    })
})

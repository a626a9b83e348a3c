// With 200 machines and folders of 100,000 files, the page's DOM and its requests stay small.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LocalPeer } from '../../../src/peer/operations/local-peer.ts'
import { noBrowser, Viewer } from './browser.ts'
import { crowded, sizes } from './crowd.ts'

/** Elements of the largest view: all machines, each with its row. */
const elementsMost = 10 * sizes.machines
/** Of all that a view asks for: a large folder is listed once. */
const askedMost = 6

test('views stay small in a large cluster, also while it changes', { skip: noBrowser }, async () => {
  let change = () => {}
  const as = (peer: LocalPeer) => {
    const crowd = crowded(peer)
    change = crowd.change
    return crowd.peer
  }
  await using viewer = await Viewer.open({ as })
  const { page, errors } = await viewer.look()
  let asked: string[] = []
  page.on('request', (request) => {
    const { pathname } = new URL(request.url())
    // The page may still be loading itself.
    if (!/^\/(page\/|session$)/.test(pathname)) asked.push(pathname)
  })
  const views = {
    '#/': 'All 200 machines',
    '#/folders': 'folder 39',
    '#/folders/folder 1': 'letter 0.txt',
    '#/folders/folder 1?deleted': 'Restore all',
    '#/machines': 'machine 199',
    '#/activity': 'picture 3.jpg',
    '#/search?for=picture': 'picture 3.jpg',
  }
  for (const [place, text] of Object.entries(views)) {
    asked = []
    await page.evaluate((place) => location.assign(place), place)
    await page.getByText(text).first().waitFor()
    const elements = await page.evaluate(() => document.querySelectorAll('*').length)
    assert.ok(elements <= elementsMost, `${place} has ${elements} elements`)
    assert.ok(asked.length <= askedMost, `${place} asks for ${asked}`)
  }

  // A folder is listed again when that one has changed, and not with all news.
  await page.evaluate((place) => location.assign(place), '#/folders/folder 1/few')
  await page.getByText('letter 0.txt').waitFor()
  asked = []
  for (let round = 1; round <= 10; round++) {
    change()
    await page.getByText(`laptop ${round}`, { exact: true }).waitFor()
  }
  assert.ok(!asked.includes('/api/v1/folder/browse'), String(asked))
  assert.deepEqual(errors, [])
})

// The user acts before the page's deferred effects have run, or before the peer has answered, as happens on a busy machine.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Page } from 'playwright-core'
import { noBrowser, Viewer } from './browser.ts'

/** Postpones every `useEffect` until the returned function is called. */
async function holdEffects(page: Page): Promise<() => Promise<void>> {
  const release = await page.evaluateHandle(async () => {
    const { options } = await import('preact')
    // Effects that are already scheduled run first.
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))
    const held = []
    options.requestAnimationFrame = (flush) => held.push(flush)
    return () => {
      options.requestAnimationFrame = undefined
      for (const flush of held) flush()
    }
  })
  return () => release.evaluate((release) => release())
}

/** Postpones the requests for an operation until the returned function is called. */
async function holdRequests(page: Page, operation: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  await page.route(`**/api/v1/${operation}`, (route) => promise.then(() => route.continue()))
  return resolve
}

describe('a slow page', { skip: noBrowser }, () => {
  let viewer: Viewer
  let page: Page
  const visit = (address: string) => page.evaluate((hash) => location.assign(hash), address)
  after(() => viewer?.[Symbol.asyncDispose]())
  before(async () => {
    viewer = await Viewer.open()
    process.env.HOME = viewer.directory
    await viewer.peer.folders.create('notes')
    page = (await viewer.look()).page
  })

  test('keeps a name that is typed as soon as its dialog opens', async () => {
    await visit('#/folders/notes')
    const open = page.getByRole('button', { name: 'New directory' })
    await open.waitFor()
    const release = await holdEffects(page)
    await open.click()
    await page.getByLabel('Name', { exact: true }).fill('summer')
    await release()
    assert.equal(await page.getByLabel('Name', { exact: true }).inputValue(), 'summer')
  })

  test('focuses the search field at once, and leaves the focus there', async () => {
    const release = await holdEffects(page)
    await visit('#/search')
    await page.getByRole('searchbox').waitFor()
    await page.keyboard.type('be')
    await release()
    await page.keyboard.type('ach')
    assert.equal(await page.getByRole('searchbox').inputValue(), 'beach')
  })

  test('keeps a path that is typed before the first directory is listed', async () => {
    const release = await holdRequests(page, 'folder/places')
    await visit('#/folders')
    await page.getByRole('button', { name: 'Add a folder' }).click()
    await page.getByLabel('Directory', { exact: true }).fill('/photos')
    release()
    await page.getByRole('list', { name: 'Subdirectories' }).getByRole('listitem').first().waitFor()
    assert.equal(await page.getByLabel('Directory', { exact: true }).inputValue(), '/photos')
  })

  test('keeps a setting that is typed while the previous value is being saved', async () => {
    const release = await holdRequests(page, 'config')
    await visit('#/settings')
    const name = page.getByLabel('Name', { exact: true })
    await name.fill('kitchen')
    await page.getByRole('button', { name: 'Save' }).click()
    await name.fill('attic')
    release()
    await page.locator('[aria-busy]').waitFor({ state: 'detached' })
    assert.equal(await name.inputValue(), 'attic')
  })
})

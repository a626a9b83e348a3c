// Selecting, moving, renaming, deleting and sorting files in Chromium at the size of a phone.
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { cidOf, namesIn, streamOf } from '../../peer/operations/files/content.ts'
import { until } from '../../twins/until.ts'
import { findingsOf, isFirefox, noBrowser, phone, Viewer } from './browser.ts'
import { CuttingForwarder } from './cutting-forwarder.ts'

const hostile = '<img src=x onerror=alert(1)> & "a".txt'

test('files of a folder on another machine are selected, moved, renamed and deleted', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  await using other = await viewer.neighbour('attic')
  const root = join(viewer.directory, 'notes')
  await mkdir(join(root, 'old'), { recursive: true })
  for (const [file, text] of Object.entries({ [hostile]: 'xx', 'b.txt': 'xxx', 'c.txt': 'c', 'old/b.txt': 'other' }))
    await writeFile(join(root, file), text)
  await other.folders.share(root)
  const { folders } = viewer.peer
  await until('it has arrived', async () => (await folders.browse('notes', '').catch(() => ({}))).files === 4)
  const { page, errors } = await viewer.look({ ...phone, hasTouch: true })
  // Playwright cannot tap in Firefox.
  const tap = (name: string | RegExp, role = 'button') =>
    page.getByRole(role, { name, exact: true })[isFirefox ? 'click' : 'tap']()
  await page.evaluate(() => location.assign('#/folders/notes'))
  await page.getByLabel('Sort by').selectOption('Largest first')
  await page.reload()
  const topOfToolbar = () => page.locator('.file-toolbar').evaluate((bar) => bar.getBoundingClientRect().top + scrollY)
  const topBefore = await topOfToolbar()
  await tap(/^b\.txt/, 'link')
  await page.locator('pre').getByText('xxx').waitFor()
  await tap('Next')
  await page.getByRole('heading', { name: hostile }).waitFor()
  assert.equal((await Array.fromAsync(folders.list()))[0].files, null, 'reading does not open the folder')
  await tap('Rename')
  await page.getByLabel('Name', { exact: true }).fill('c.txt')
  await page.keyboard.press('Enter')
  await page.getByText('The name c.txt is taken').waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await page.getByLabel('Name', { exact: true }).fill(`a ${hostile}`)
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: `a ${hostile}` }).waitFor()
  await tap('Close')
  await page.locator('p.facts').getByText('Up to date').waitFor()
  assert.equal(await topOfToolbar(), topBefore, 'opening the folder does not move the buttons')

  await tap('Select')
  for (const name of [/^b\.txt/, /^a </]) await tap(name, 'checkbox')
  assert.deepEqual(await findingsOf(page), [])
  const download = page.waitForEvent('download')
  await tap('Download', 'link')
  const zip = await readFile(await (await download).path(), 'latin1')
  assert.deepEqual([zip.includes('b.txt'), zip.includes('onerror'), zip.includes('c.txt')], [true, true, false])
  await tap('Move')
  await tap('old')
  assert.deepEqual(await findingsOf(page), [])
  await tap('Move here')
  await page.getByRole('heading', { name: 'b.txt was not moved to old' }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  await tap('Move and keep both')
  await page.getByText('b.txt was moved to old').waitFor()
  assert.deepEqual(await namesIn(folders, 'notes', 'old'), [`a ${hostile}`, 'b (2).txt', 'b.txt'])

  const heights = await page.locator('p.facts:has(.state)').evaluate((facts) =>
    ['OK', 'Up to date, with a longer text'].map((text) => {
      const copy = facts.insertAdjacentElement('afterend', facts.cloneNode(true))
      copy.querySelector('.state').textContent = text
      const { offsetHeight } = copy
      copy.remove()
      return offsetHeight
    }),
  )
  assert.equal(heights[0], heights[1], 'a change of the state does not move the buttons')
  await tap('Select')
  await page.getByRole('checkbox', { name: /^c\.txt/ }).press('Space')
  await tap('Move')
  await tap('New directory')
  await page.getByLabel('Name', { exact: true }).fill('<b>new')
  await tap('Create')
  await page.getByText('notes / <b>new').waitFor()
  await tap('Move here')
  await page.getByText('c.txt was moved').waitFor()
  await until('the other disk has it', () => readFile(join(root, '<b>new/c.txt')).catch(() => false))
  assert.equal((await Array.fromAsync(folders.list()))[0].path, null)
  assert.deepEqual(
    errors.filter((error) => !error.includes('409')),
    [],
  )
})

test('a large directory is listed once and in pages, and all of it deleted and restored', {
  skip: noBrowser,
}, async (t) => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  await folders.create('many')
  await folders.put('many', 'file 0', streamOf('x'))
  const cid = await cidOf('x')
  await folders.uploadFinish(
    'many',
    Array.from({ length: 1_200 }, (_, index) => ({ file: `file ${index}`, cid, size: 1 })),
  )
  await using link = await CuttingForwarder.open(viewer.peer.page.address)
  const { page, errors } = await viewer.look({ ...phone, origin: link.origin })
  const open = page.getByRole('link', { name: /^many/ })
  await open.waitFor()
  const [before, browse] = [link.received, t.mock.method(folders, 'browse')]
  await open.click()
  await page.getByRole('link', { name: /^file 0 / }).waitFor()
  assert.deepEqual(await findingsOf(page), [])
  t.diagnostic(`${link.received - before} bytes for the first screen of the listing`)
  assert.ok(link.received - before < 150_000)
  const listed = await Promise.all(browse.mock.calls.map(({ result }) => result))
  assert.equal(listed.flatMap(({ entries }) => entries).length, 500)
  await page.getByRole('button', { name: 'Select' }).focus()
  await page.evaluate(() => location.assign('#/folders/many?file=file 700'))
  await page.getByRole('heading', { name: 'file 700' }).waitFor()
  const closed = await page.locator('dialog').evaluateHandle((dialog) => {
    const focused = new Promise((resolve) => {
      const look = () => dialog.isConnected || resolve(document.activeElement.textContent.trim())
      new MutationObserver(look).observe(dialog.parentNode, { childList: true })
    })
    return { focused }
  })
  await page.keyboard.press('Escape')
  assert.equal(await closed.evaluate(({ focused }) => focused), 'Select', 'the focus returns as the dialog closes')

  const deleteMany = t.mock.method(folders, 'deleteMany')
  await page.keyboard.press('Enter')
  await page.getByRole('checkbox', { name: /^file 1 / }).click()
  await page.getByRole('checkbox', { name: /^file 3 / }).click({ modifiers: ['Shift'] })
  await page.getByText('3 selected').waitFor()
  await page.keyboard.press('Control+a')
  await page.getByText('1,200 selected').waitFor()
  await page.getByRole('checkbox', { name: /^file 0 / }).click()
  await page.getByRole('button', { name: 'Download' }).click()
  await page.getByRole('heading', { name: 'Download in 3 archives' }).waitFor()
  await page.keyboard.press('Escape')
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByText('1,199 items were deleted').waitFor()
  assert.deepEqual([await namesIn(folders, 'many'), deleteMany.mock.callCount()], [['file 0'], 1])
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByText('1,200 files').waitFor()
  assert.deepEqual(errors, [])
})

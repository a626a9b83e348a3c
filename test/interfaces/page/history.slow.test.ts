// What the page shows of a folder's history is current and complete, and what fails is reported.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { cidOf, namesIn, streamOf } from '../../peer/operations/files/content.ts'
import { noBrowser, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

test('deleted files, earlier versions, failed actions and new directories', { skip: noBrowser }, async (t) => {
  await using viewer = await Viewer.open()
  const { folders } = viewer.peer
  await folders.create('f')
  const { page } = await viewer.look()
  const { press, sees, check } = driverOf(page, 'history')
  const visit = (address: string) => page.evaluate((address) => location.assign(address), address)

  await t.test('the oldest version of a moved file opens and downloads', async () => {
    for (const content of ['first draft', 'second']) await folders.put('f', 'a.txt', streamOf(content))
    await folders.move('f', 'a.txt', 'texts/b.txt')

    await visit('#/folders/f/texts?file=b.txt')
    await page.locator('.versions li', { hasText: /11 (B|bytes)/ }).click()
    await sees('first draft')
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('dialog').getByRole('link', { name: 'Download' }).click(),
    ])
    assert.equal(await text(await download.createReadStream()), 'first draft')

    // The path may belong to another file by now.
    assert.equal(
      await page
        .getByRole('dialog')
        .getByRole('button', { name: /Delete|Rename/ })
        .count(),
      0,
    )
    await page.locator('.versions li', { hasText: /^Now/ }).click()
  })

  await t.test('an Undo that fails after the user has left is reported, and can be repeated', async () => {
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await sees('b.txt was deleted')
    await visit('#/folders')
    await page.getByRole('heading', { name: 'Folders' }).waitFor()

    await page.route('**/folder/undelete', (route) => route.abort(), { times: 1 })
    await press('Undo')
    await sees('b.txt was not restored: potluck does not answer')
    await press('Try again')
    await sees('b.txt was restored')
  })

  await t.test('a failure that no view handles is shown', async () => {
    await page.evaluate(() => void setTimeout(() => Promise.reject(new Error('nobody caught this'))))
    await sees('nobody caught this')
  })

  await t.test('"Deleted files" follows the folder, and has a deletion that 5,200 changes came after', async () => {
    await folders.put('f', 'old.txt', streamOf('old'))
    await folders.delete('f', 'old.txt')
    await folders.put('f', 'new/first', streamOf('new'))
    const cid = await cidOf('new')
    const names = Array.from({ length: 2_600 }, (_, index) => `photo ${index}`)
    await folders.uploadFinish(
      'f',
      names.map((name) => ({ file: `new/${name}`, cid, size: 3 })),
    )
    await folders.move('f', 'new', 'photos')

    await visit('#/folders/f?deleted')
    await sees('old.txt')
    assert.equal(await page.locator('.list li').count(), 1)

    await folders.deleteMany(
      'f',
      names.slice(0, 210).map((name) => `photos/${name}`),
    )
    await sees('Restore all 211 files')
    await press('Show more')
    await sees('old.txt')
    await page.getByRole('searchbox', { name: 'Search the deleted files' }).fill('PHOTO 20')
    await sees('Restore all 11 files')
    await check('deleted')

    await page.getByRole('searchbox', { name: 'Search the deleted files' }).fill('')
    await press('Restore all 211 files')
    await sees('Nothing was deleted')
    assert.deepEqual(await namesIn(folders, 'f'), ['photos', 'texts', 'old.txt'])
  })

  await t.test('a version is shared and restored as it is shown, whatever had its name', async () => {
    await folders.create('h')
    await folders.put('h', 'old/cv.txt', streamOf('the old CV'))
    for (const content of ['first draft', 'second']) await folders.put('h', 'old/draft.txt', streamOf(content))
    await folders.delete('h', 'old/cv.txt')
    await folders.move('h', 'old/draft.txt', 'old/cv.txt')
    await folders.move('h', 'old', 'new')

    await visit('#/folders/h/new?file=cv.txt')
    await page.locator('.versions.others li', { hasText: /10 (B|bytes)/ }).waitFor()
    await page.locator('.versions:not(.others) li', { hasText: /11 (B|bytes)/ }).click()
    await sees('first draft')
    await check('versions')

    await page.getByRole('dialog').getByRole('button', { name: 'Share' }).click()
    await page.getByLabel('Direct link').check()
    await press('Create the link')
    const url = await page.getByLabel('Link', { exact: true }).inputValue()
    assert.equal(await (await fetch(`${url}?download=true`)).text(), 'first draft')
    await page.keyboard.press('Escape')

    await page.getByRole('button', { name: 'Restore', exact: true }).click()
    await sees('cv.txt was restored')
    await visit('#/folders/h/new?deleted')
    await page.locator('.list li', { hasText: 'new/cv.txt' }).getByRole('button', { name: 'Restore' }).click()
    await sees('restored as new/cv (2).txt')
    await sees('Nothing was deleted')

    const contents = ['cv.txt', 'cv (2).txt'].map((name) => text(folders.read('h', `new/${name}`)))
    assert.deepEqual(await Promise.all(contents), ['first draft', 'the old CV'])
  })

  await t.test('new content and a new IPNS key replace nothing, and a refusal leaves nothing', async () => {
    const { peer } = viewer
    const { cid } = await peer.add(streamOf('scan'), { label: 'contract' })
    await visit('#/content')
    await page.locator('input[multiple]').setInputFiles({ name: 'scan.txt', mimeType: '', buffer: Buffer.from('scan') })
    await press(/^Add$/)
    await sees('Already pinned as “contract”')
    await check('pinned already')

    const newKey = async (name: string) => {
      await page.getByLabel('Name', { exact: true }).fill(name)
      await press('Choose')
    }
    await peer.ipns.create('site')
    await visit('#/content/names')
    await press('New IPNS key')
    await newKey('blog')
    await sees('publish it first')
    await peer.publish(cid)
    await page.keyboard.press('Escape')
    await press('New IPNS key')
    await newKey('site')
    await sees('name site is taken')
    await page.keyboard.press('Escape')

    const keys = await Array.fromAsync(peer.ipns.list())
    assert.deepEqual(
      keys.map(({ key, value }) => [key, value]),
      [['site', null]],
    )
  })

  await t.test('"Review and undo" neither lists nor duplicates a moved file', async () => {
    await folders.create('g')
    const names = Array.from({ length: 12 }, (_, index) => `note ${index}`)
    for (const name of [...names, 'draft']) await folders.put('g', name, streamOf(name))
    await folders.deleteMany('g', names)
    await folders.move('g', 'draft', 'final')

    await visit('#/folders/g')
    await press('Review and undo')
    await sees('12 files. Restoring all')
    await press('Restore all')
    await sees('12 files restored')
    assert.deepEqual(await namesIn(folders, 'g'), ['final', ...names])
  })

  await t.test('"Add a folder" takes ~, and creates directories', async () => {
    await visit('#/folders')
    await press('Add a folder')
    const field = page.getByLabel('Directory', { exact: true })
    const go = async (path: string) => {
      await field.fill(path)
      await field.press('Enter')
    }

    await go('~/.')
    await page.getByRole('button', { name: /^Add (?!a folder)/ }).waitFor()
    assert.equal(await field.inputValue(), (await folders.places(homedir())).path)

    await go(join(viewer.directory, 'Pictures'))
    await page.getByRole('button', { name: 'Create this directory' }).waitFor()
    await check('missing')
    await press('Create this directory')
    await sees('Add Pictures')

    await press('New directory')
    await page.getByLabel('Name', { exact: true }).fill('2026')
    await page.keyboard.press('Enter')
    await press('Add 2026')
    await page.getByRole('heading', { name: '2026' }).waitFor()
    assert.ok(existsSync(join(viewer.directory, 'Pictures', '2026')))
  })
})

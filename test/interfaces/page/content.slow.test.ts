// The Content view in a browser: adding, finding, opening and managing content, and what it must not allow.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import sharp from 'sharp'
import { serveDevices } from '../../../src/interfaces/http/devices/serve.ts'
import { homesFor } from '../../network/open/homes.ts'
import { withAuthor } from '../../peer/public/follow/author.ts'
import { until } from '../../twins/until.ts'
import { noBrowser, noChromium, open as openPeer, phone, Viewer } from './browser.ts'
import { driverOf } from './driver.ts'

const skip = noBrowser
const picture = await sharp({ create: { width: 300, height: 200, channels: 3, background: 'teal' } })
  .png()
  .toBuffer()
const addText = (peer, label, content = label) => peer.add(Readable.from([Buffer.from(content)]), { label })

async function writeTree(top, files) {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(top, path)), { recursive: true })
    await writeFile(join(top, path), content)
  }
  return top
}

async function lookAtContent(viewer, story, options = {}) {
  const { page, errors } = await viewer.look(options)
  const toList = (list = '') => page.evaluate((hash) => location.assign(hash), `#/content/${list}`)
  await toList()
  await page.getByRole('heading', { name: 'Content' }).waitFor()

  const open = async (text) => {
    await toList()
    await page.getByRole('searchbox').fill(text)
    await page.keyboard.press('Enter')
  }
  const enter = (name) => page.getByRole('link', { name }).first().click()
  const download = async (name) => {
    const [saved] = await Promise.all([page.waitForEvent('download'), enter(name)])
    return { name: saved.suggestedFilename(), bytes: await readFile(await saved.path()) }
  }
  return { page, errors, toList, open, enter, download, ...driverOf(page, story) }
}

test('a member adds a directory, browses it, manages its pin and gives it a name', {
  skip: noChromium('choosing a directory'),
}, async () => {
  await using viewer = await Viewer.open()
  await using _attic = await viewer.neighbour('attic')
  const { peer } = viewer
  const top = await writeTree(join(viewer.directory, 'trip'), {
    'notes.txt': 'Day one',
    'photos/sea.png': picture,
    'photos/draft.tmp': 'ignored',
    '.potluckignore': '*.tmp',
    '.env': 'hidden',
  })
  const { cid } = await peer.add(top, { onlyHash: true })
  const pin = async () => (await peer.overview.content({ cid })).pins[0]
  const { page, errors, press, sees, check, enter, download, toList, open } = await lookAtContent(viewer, 'member')
  await sees('Nothing is pinned yet')
  await check('empty')

  await page.locator('input[webkitdirectory]').setInputFiles(top)
  await page.getByText('3 hidden, ignored or private items are left out').click()
  await check('add')
  await press(/^Add$/)
  assert.equal(await page.getByLabel('CID of trip').inputValue(), cid)
  await page.locator('.pins .well', { hasText: '2 copies' }).waitFor()
  await check('added')

  await enter('trip')
  await sees('attic has a copy')
  await press('See who provides it')
  await sees(/^2 providers found/)
  await check('directory')
  assert.equal((await download('Download ZIP')).name, 'trip.zip')
  await enter(/^photos/)
  await enter(/^sea\.png/)
  await page.waitForFunction(() => document.querySelector('img.preview')?.naturalWidth === 300)
  await sees('Part of the pin trip')
  await check('file')
  assert.deepEqual(await download('Download'), { name: 'sea.png', bytes: picture })

  await open(`https://gateway.example/ipfs/${cid}`)
  await press('Change the label')
  await page.getByLabel('Label', { exact: true }).fill('<b>Café</b> trip')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: '<b>Café</b> trip' }).waitFor()
  await press('Change the copies')
  await page.getByLabel('Copies', { exact: true }).fill('2')
  await press('Lower the copies')
  await sees(/^2 copies are wanted\.$/)
  await press(/^Publish$/)
  await press('Publish to everybody')
  await sees('Published, but others may not get it yet')
  await press('Close')
  await sees(/^Published\./)
  assert.equal((await pin()).public, true)
  await press('Unpublish')
  await sees('Not published.')
  await press('Share')
  await press(/^Create the/)
  await page.getByRole('button', { name: /^Revoke/ }).waitFor()
  await press('Close')

  await press('Remove')
  await sees('Revoke its 1 link')
  await press('Move to the trash')
  await sees('Nothing is pinned yet')
  assert.deepEqual(await Array.fromAsync(peer.links.list()), [])
  await enter('Trash')
  await sees(/kept until/)
  await check('trash')
  await press('Restore')
  await sees('The trash is empty')
  assert.equal((await pin()).label, '<b>Café</b> trip')

  await peer.names.set('latest', (await addText(peer, 'old')).cid)
  await peer.ipns.create('www')
  await toList('names')
  await sees('Points to nothing')
  await check('names')
  await press('Move to a pin')
  await page.getByLabel('Search the pins').fill('cafe')
  await sees(/^1 pin$/)
  await check('move')
  await press('Choose')
  await page.getByRole('region', { name: 'Names' }).getByRole('link', { name: cid }).waitFor()
  assert.equal((await peer.names.get('latest')).value, cid)

  const [exported] = await Promise.all([page.waitForEvent('download'), press('Export')])
  assert.deepEqual(await readFile(await exported.path()), await buffer(peer.ipns.export('www')))
  await open(`ipfs://${cid}/n%6Ftes.txt?filename=x`)
  await sees('Day one')
  assert.deepEqual(errors, [])

  await open(cid)
  await press('Remove')
  await press('Move to the trash')
  await sees(/Move or remove that first/)
  await toList('names')
  // The IPNS key has such a button too, and its list may be there first.
  await page.getByRole('region', { name: 'Names' }).getByRole('button', { name: 'Remove', exact: true }).click()
  await press('Remove it')
  await sees('There are no names yet')
})

test('with the other machine off, a new pin has one copy, and two once it is back', { skip }, async () => {
  await using viewer = await Viewer.open()
  const attic = await viewer.neighbour('attic')
  await attic[Symbol.asyncDispose]()
  // Some of these have the absent machine as their coordinator.
  await Promise.all(Array.from({ length: 6 }, (_, at) => addText(viewer.peer, `note ${at}`)))

  const { page } = await lookAtContent(viewer, 'off')
  await page
    .locator('.pins .care', { hasText: /^1 copy$/ })
    .nth(5)
    .waitFor()
  await using _attic = await openPeer(viewer.directory, 'attic')
  await page
    .locator('.pins .well', { hasText: /^2 copies$/ })
    .nth(5)
    .waitFor()
})

test('the list is newest first and current, and its search survives a reload', { skip }, async () => {
  await using viewer = await Viewer.open()
  const { peer } = viewer
  await Promise.all(Array.from({ length: 52 }, (_, at) => addText(peer, `note ${at}`)))
  const { page, errors, press, sees, check } = await lookAtContent(viewer, 'phone', { ...phone, colorScheme: 'dark' })
  const rows = page.locator('.pins li')
  await sees('52 pins')

  const { cid } = await addText(peer, 'newest', picture)
  await sees('53 pins')
  const first = await rows.allTextContents()
  assert.match(first[0], /^newest/)
  await check('list')
  await press('Next page')
  await sees('Page 2')
  assert.equal(new Set([...first, ...(await rows.allTextContents())].map((row) => /baf\w{56}/.exec(row)[0])).size, 53)

  await page.getByRole('searchbox').fill(`/ipfs/${cid}`)
  await sees(/^1 pin$/)
  await page.reload()
  await sees(/^1 pin$/)
  // Neither the label nor the CID says that it is a picture.
  await rows.click()
  await page.waitForFunction(() => document.querySelector('img.preview')?.naturalWidth === 300)
  await check('file')
  assert.deepEqual(errors, [])
})

test("a member opens a stranger's name only by choice, and follows it; a ticket stays secret", { skip }, async (t) => {
  const { author, name, publish, path } = await withAuthor(t)
  const script = '<script>localStorage.setItem("ran", "yes"); document.title = "ran"</script>'
  const svg = `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`
  const cid = await publish({ 'index.html': script, 'logo.svg': svg, bare: `<html>${script}`, 'code.js': 'alert(1)' })

  await using viewer = await Viewer.open()
  const { peer } = viewer
  await peer.config('public.bootstrap', author.identity().addresses.join(','))
  const { page, press, sees, check, open, enter, download, toList } = await lookAtContent(viewer, 'outside')

  await open(name)
  await sees(/^None of your/)
  await check('ask')
  assert.deepEqual(await Array.fromAsync(author.peers()), [])
  await press('Ask the open network')
  await sees('4 entries')
  await check('directory')

  await enter(/^index\.html/)
  await page.locator('pre', { hasText: script }).waitFor()
  const address = new URL(await page.getByRole('link', { name: 'Download' }).evaluate(({ href }) => href))
  const tab = await page.context().newPage()
  for (const file of ['index.html', 'logo.svg', 'bare', 'code.js']) {
    const url = new URL(`${file}?key=${address.searchParams.get('key')}`, address).href
    const response = await page.request.get(url)
    assert.match(response.headers()['content-security-policy'], /^sandbox;/)
    assert.doesNotMatch(response.headers()['content-type'], /script/)
    // Firefox gets such a file as a download, which ends the navigation with an error.
    if (response.headers()['content-disposition'].startsWith('inline')) await tab.goto(url)
    assert.notEqual(await tab.title(), 'ran')
  }
  await tab.close()
  assert.equal(await page.evaluate(() => localStorage.getItem('ran')), null)
  assert.equal((await peer.overview.content()).total, 0)

  // Neither the address alone, nor the cookie alone, nor a paired phone reads it.
  assert.equal((await fetch(address)).status, 401)
  assert.equal((await page.request.get(address.origin + address.pathname)).status(), 401)
  await peer.config('devices', '127.0.0.1:0')
  await using _devices = await serveDevices(peer)
  const { page: device } = await viewer.look({ ignoreHTTPSErrors: true })
  await device.goto((await peer.ui({ pair: true })).url)
  await device
    .getByRole('heading', { name: /folders/i })
    .first()
    .waitFor()
  const statuses = await device.evaluate(
    async ([path, ref]) => {
      const pass = localStorage.getItem('potluck.pass')
      const headers = { 'x-potluck-page': pass, 'content-type': 'application/json' }
      const opening = await fetch('/api/v1/browse/open', { method: 'POST', headers, body: JSON.stringify({ ref }) })
      return [opening.ok, (await fetch(`${path}?key=${pass.slice(0, 22)}`, { headers })).ok]
    },
    [address.pathname, cid],
  )
  assert.deepEqual(statuses, [false, false])

  await page.goBack()
  await press('Pin and follow the name')
  await sees(/^Pinned/)
  await toList('followed')
  await sees('Current')
  await check('followed')
  const [followed] = await Array.fromAsync(peer.follows.list())
  await press('Stop following')
  await sees('Nothing is followed')

  await peer.pinAdd(followed.name, { follow: true, public: true })
  await page.locator('.list a').click()
  await press(/^Remove$/)
  await sees('Following ends too')
  await check('remove')
  await press('Stop following and remove')
  await page.getByRole('heading', { name: 'Content' }).waitFor()
  assert.deepEqual([await Array.fromAsync(peer.follows.list()), (await peer.overview.content()).total], [[], 0])

  const sent = await writeTree(path('wedding'), { 'speech.txt': 'Dear friends' })
  const sending = author.send(sent, { password: 'cake' })[Symbol.asyncIterator]()
  const { ticket } = (await sending.next()).value
  const requested = []
  page.on('request', (request) => requested.push(request.url()))
  await open(ticket)
  await page.getByLabel('Password', { exact: true }).last().fill('cake')
  await page.keyboard.press('Enter')
  await sees('1 entry')
  await check('ticket')
  assert.equal(await page.getByRole('button', { name: /^Pin/ }).count(), 0)

  await press('Save or follow')
  await page.getByLabel('Directory', { exact: true }).fill(viewer.directory)
  await page.keyboard.press('Enter')
  await check('save')
  await press('Save here')
  await sees(/^Saved as/)
  assert.equal(await readFile(join(viewer.directory, 'wedding', 'speech.txt'), 'utf8'), 'Dear friends')
  await enter(/^speech/)
  assert.equal(String((await download('Download')).bytes), 'Dear friends')
  assert.doesNotMatch([page.url(), ...requested].join(' '), /potluckticket|cake/)
  await sending.return()
})

test('an open peer says that dropped files will be public, and shows its unfinished downloads', {
  skip: noChromium('a drop'),
}, async (t) => {
  const { author, publish } = await withAuthor(t)
  const theirs = await publish({ 'data.csv': 'a,b' })
  await using viewer = await Viewer.open({ settings: { network: 'open', bootstrap: author.identity().addresses } })
  const { peer } = viewer
  const { page, press, sees, check, open, toList } = await lookAtContent(viewer, 'open', { colorScheme: 'dark' })

  const files = await writeTree(join(viewer.directory, 'dropped'), {
    'one.txt': '1',
    'two/2.txt': '2',
    'two/.key': 'x',
  })
  const data = { items: [], files: ['one.txt', 'two'].map((name) => join(files, name)), dragOperationsMask: 1 }
  const session = await page.context().newCDPSession(page)
  for (const type of ['dragEnter', 'dragOver', 'drop'])
    await session.send('Input.dispatchDragEvent', { type, x: 700, y: 500, data })
  await sees('This will be public')
  await sees('1 hidden, ignored or private item is left out')
  await check('add')
  assert.equal((await peer.overview.content()).total, 0)
  await press('Add and make public')
  await sees(/items? added/)

  const absent = (await peer.add(Readable.from([Buffer.from('absent')]), { onlyHash: true })).cid
  await peer.pinAdd(absent, { background: true })
  await sees('1 unfinished download')
  await check('list')
  await press('Cancel')
  await until('it is canceled', async () => !(await peer.overview.content()).unfinished)

  await open(theirs)
  await press(/^Pin$/)
  await sees('This machine offers it to everybody')
  await check('pinned')
  await press('Save to disk')
  await page.getByLabel('Directory', { exact: true }).fill(viewer.directory)
  await page.keyboard.press('Enter')
  await press('Save here')
  await sees(/^Saved as/)
  assert.equal(await readFile(join(viewer.directory, theirs, 'data.csv'), 'utf8'), 'a,b')
  await press('Remove')
  await press('Remove for good')
  await page.getByRole('heading', { name: 'Content' }).waitFor()
  assert.equal((await peer.overview.content({ cid: theirs })).total, 0)

  await toList('names')
  await press('New IPNS key')
  await page.getByLabel('Name', { exact: true }).fill('site')
  await press('Choose')
  await sees(/^site now points to/)
  assert.notEqual((await Array.fromAsync(peer.ipns.list()))[0].value, null)
})

test('chosen files become one directory, and a followed ticket keeps a directory current', { skip }, async (t) => {
  await using viewer = await Viewer.open()
  const { page, errors, press, sees, open, toList } = await lookAtContent(viewer, 'wrapped')
  const top = await writeTree(join(viewer.directory, 'loose'), { 'a #1.txt': 'a', 'empty.txt': '', 'sea.png': picture })
  const { cid } = await viewer.peer.add(top, { onlyHash: true })

  await page.locator('input[multiple]').setInputFiles((await readdir(top)).map((name) => join(top, name)))
  await page.getByLabel('Put them into one directory').check()
  await page.getByLabel('Label', { exact: true }).fill('bundle')
  await press(/^Add$/)
  assert.equal(await page.getByLabel('CID of bundle').inputValue(), cid)

  const owner = await (await homesFor(t)).start('owner')
  await owner.folders.create('minutes')
  await owner.folders.put('minutes', 'may.txt', 'May')
  await open((await owner.links.create('minutes', { ticket: true })).ticket)
  await press('Save or follow')
  await page.getByLabel('Directory', { exact: true }).fill(viewer.directory)
  await page.keyboard.press('Enter')
  await page.getByLabel('Follow it').check()
  await press('Save here')
  await sees(/and kept current/)
  await toList('followed')
  await sees('A ticket')

  await owner.folders.put('minutes', 'june.txt', 'June')
  await until('the new file arrives', () => existsSync(join(viewer.directory, 'minutes', 'june.txt')))
  assert.deepEqual(errors, [])
})

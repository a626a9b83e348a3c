// Links as visitors see them, over a real socket with in-memory content: pages, isolation of content, passwords, expiry
// and revocation.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { gatewayTimes } from '../../../src/interfaces/gateway/limits.ts'
import { linkLimits, linkTimes } from '../../../src/peer/sharing/links/limits.ts'
import { Links } from '../../../src/peer/sharing/links/links.ts'
import { until } from '../../twins/until.ts'
import { endless, openLinks } from './links.ts'

const all = await openLinks()
after(() => all[Symbol.asyncDispose]())
const { links, deps, leaf, folder, state, kept, table, clock } = all

const odd = `<script>alert(1)</script>'"&.txt`.replace('/', '_')
const photos = await folder({
  'one.jpg': await leaf('first picture'),
  'two.jpg': await leaf('second picture'),
  'three.jpg': await leaf('third picture'),
  [odd]: await leaf('<script>text</script>'),
  'page.html': await leaf('<script>alert(1)</script>'),
  deep: await folder({ 'notes.md': await leaf('# notes') }),
})
state.photos = photos.cid

const browser = { accept: 'text/html,*/*;q=0.8' }
const visit = (url: string, init: RequestInit = {}) =>
  fetch(url, { redirect: 'manual', ...init, headers: { ...browser, ...(init.headers as Record<string, string>) } })

test('a folder page escapes names, and shared content cannot run scripts', async () => {
  const { url, follows, type } = await links.create('photos')
  assert.deepEqual([follows, type], [true, 'directory'])
  const top = await visit(url)
  assert.equal(new URL(String(top.headers.get('location')), url).href, `${url}/`)
  const page = await visit(`${url}/`)
  const text = await page.text()
  assert.equal(page.status, 200)
  assert.match(text, /&#60;script&#62;alert\(1\)/)
  assert.doesNotMatch(text, /<script>alert/)
  assert.match(text, /<a class="pending" href="\.\/one\.jpg">/)
  assert.doesNotMatch(text, /<img|<video/)
  const policy = String(page.headers.get('content-security-policy'))
  assert.match(policy, /default-src 'none'/)
  assert.doesNotMatch(policy, /unsafe/)
  assert.equal(page.headers.get('referrer-policy'), 'no-referrer')
  assert.match(String(page.headers.get('x-robots-tag')), /noindex/)
  const html = await visit(`${url}/page.html?raw`)
  const firefox = await visit(`${url}/page.html?raw`, { headers: { 'user-agent': 'Gecko/20100101 Firefox/153.0' } })
  assert.match(firefox.headers.get('content-disposition'), /^attachment/)
  assert.match(String(html.headers.get('content-security-policy')), /default-src 'none'.*; sandbox$/)
  assert.equal(html.headers.get('x-content-type-options'), 'nosniff')
  assert.match(await (await visit(`${url}/${encodeURIComponent(odd)}`)).text(), /&#60;script&#62;text/)
})

test('a picture links to its neighbors, and supports range requests', async () => {
  const { url } = await links.create('photos')
  const page = await (await visit(`${url}/three.jpg`)).text()
  assert.match(page, /rel="prev" href="\.\/one\.jpg"/)
  assert.match(page, /rel="next" href="\.\/two\.jpg"/)
  const part = await visit(`${url}/three.jpg?raw`, { headers: { range: 'bytes=6-8' } })
  assert.deepEqual([part.status, await part.text(), part.headers.get('content-type')], [206, 'pic', 'image/jpeg'])
  const etag = String(part.headers.get('etag'))
  assert.equal((await visit(`${url}/three.jpg?raw`, { headers: { 'if-none-match': etag } })).status, 304)
  const head = await visit(`${url}/three.jpg?raw`, { method: 'HEAD' })
  assert.equal(head.headers.get('content-length'), '13')
})

test('a thumbnail has the same access checks as its picture', async () => {
  const { url } = await links.create('photos', { password: 'sesame' })
  const headers = { authorization: `Basic ${btoa(':sesame')}` }
  const address = `${url}/one.jpg?size=small`
  assert.equal((await fetch(address)).status, 401)
  const thumbnail = await fetch(address, { headers })
  assert.deepEqual([await thumbnail.text(), thumbnail.headers.get('content-type')], ['a small thumbnail', 'image/webp'])
  const again = { headers: { ...headers, 'if-none-match': String(thumbnail.headers.get('etag')) } }
  assert.equal((await fetch(address, again)).status, 304)
  assert.equal((await fetch(`${url}/one.jpg?size=huge`, { headers })).status, 400)
  assert.equal((await fetch(`${url}/none.jpg?size=small`, { headers })).status, 404)
  await links.remove(url)
  assert.equal((await fetch(address, again)).status, 404)
})

test('curl gets the file itself, and a folder as an archive that other programs read', async () => {
  const { url } = await links.create('photos', { name: 'Our / photos' })
  const curl = { headers: { accept: '*/*' } }
  const file = await visit(`${url}/deep/notes.md`, curl)
  assert.equal(await file.text(), '# notes')
  const archive = await visit(url, curl)
  assert.equal(archive.headers.get('content-type'), 'application/zip')
  const directory = await mkdtemp(join(tmpdir(), 'potluck-links-'))
  try {
    const path = join(directory, 'all.zip')
    await writeFile(path, Buffer.from(await archive.arrayBuffer()))
    const python = `import zipfile,sys;z=zipfile.ZipFile(sys.argv[1]);assert z.testzip() is None;print(z.read("Our _ photos/deep/notes.md").decode());print(len(z.namelist()))`
    assert.deepEqual(execFileSync('python3', ['-c', python, path]).toString().split('\n'), ['# notes', '7', ''])
  } finally {
    await rm(directory, { recursive: true })
  }
})

test('nothing but what a link shows can be read through it', async () => {
  const { url } = await links.create(`${photos.cid}/deep`)
  for (const path of ['/../one.jpg', '/%2e%2e/one.jpg', '/..%2fone.jpg', '/notes.md/x', '/one.jpg', '/%00'])
    assert.equal((await visit(`${url}${path}`)).status, 404, path)
  assert.equal((await visit(`${all.gateway}/link/${'a'.repeat(26)}/`)).status, 404)
  assert.equal((await visit(url, { method: 'DELETE' })).status, 405)
})

test('the right password opens a link, and guesses are rate-limited', async () => {
  const { url, password } = await links.create('photos', { password: 'pässword' })
  assert.equal(password, true)
  const asks = await visit(`${url}/deep/notes.md`)
  assert.equal(asks.status, 403)
  const page = await asks.text()
  assert.doesNotMatch(page, /notes<|# notes/)
  const top = new URL(String(/action="([^"]+)"/.exec(page)?.[1]), `${url}/deep/notes.md`).href
  assert.equal(top, `${url}/`)
  const enter = (text: string) =>
    visit(top, { method: 'POST', body: new URLSearchParams({ password: text, to: '/deep/notes.md' }) })
  assert.match(await (await enter('wrong')).text(), /Wrong password/)
  const opened = await enter('pässword')
  assert.deepEqual([opened.status, opened.headers.get('location')], [303, './deep/notes.md'])
  const unfinished = await visit(url, { method: 'POST', body: new URLSearchParams({ password: 'pässword' }) })
  assert.deepEqual([unfinished.status, new URL(String(unfinished.headers.get('location')), url).href], [307, top])
  const cookie = String(opened.headers.get('set-cookie'))
  assert.match(cookie, /HttpOnly; SameSite=Lax$/)
  const other = await links.create('photos', { password: 'pässword' })
  const headers = { cookie: cookie.split(';')[0]! }
  assert.equal((await visit(`${url}/deep/notes.md?raw`, { headers })).status, 200)
  assert.equal((await visit(`${other.url}/deep/notes.md?raw`, { headers })).status, 403)
  const basic = (text: string) => ({
    accept: '*/*',
    authorization: `Basic ${Buffer.from(`:${text}`).toString('base64')}`,
  })
  assert.equal((await visit(`${url}/one.jpg`, { headers: basic('pässword') })).status, 200)
  assert.equal((await visit(`${url}/one.jpg`, { headers: { accept: '*/*' } })).status, 401)
  for (let guess = 1; guess < linkLimits.linkGuessesPerClient; guess++) await enter(`guess ${guess}`)
  assert.equal((await enter('one more')).status, 429)
  assert.equal((await visit(`${url}/one.jpg?raw`, { headers })).status, 200, 'who is in stays in')
  await clock.advance(linkTimes.linkGuessesMs)
  assert.equal((await enter('one more')).status, 403)
})

test('ending a link also cuts off its current visitors', async () => {
  const expiresMs = clock.nowMs() + 60_000
  const slow = await folder({ 'slow.bin': endless })
  const { url } = await links.create(String(slow.cid), { expiresMs })
  const reads = visit(`${url}/slow.bin?raw`)
  await until('it is being read', () => state.waiting === 1)
  await clock.advance(gatewayTimes.gatewayMs - 1)
  const { url: second } = await links.create(String(slow.cid))
  const other = visit(`${second}/slow.bin?raw`)
  await until('both are being read', () => state.waiting === 2)
  await links.remove(second)
  assert.equal((await other).status, 404)
  assert.equal((await visit(`${second}/`)).status, 404)
  await clock.advance(1)
  assert.equal((await reads).status, 504)
  await clock.advance(60_000)
  assert.equal((await visit(`${url}/`)).status, 404)
})

test('a link to a name either follows the name or stays fixed', async () => {
  const [live, still] = [await links.create('photos'), await links.create('photos', { asItIsNow: true })]
  state.photos = (await folder({ 'new.txt': await leaf('new') })).cid
  await clock.advance(linkTimes.freshMs)
  assert.equal((await visit(`${live.url}/new.txt?raw`)).status, 200)
  assert.equal((await visit(`${still.url}/new.txt?raw`)).status, 404)
  assert.equal((await visit(`${still.url}/one.jpg?raw`)).status, 200)
  state.photos = photos.cid
})

test('content linked by the label of a pin stays after the pin is removed', async () => {
  const [called, bare] = [await links.create('notes.txt'), await links.create(String(all.file.cid))]
  assert.deepEqual([called.follows, bare.name], [false, 'notes.txt'])
  state.isUnpinned = true
  await clock.advance(linkTimes.freshMs)
  assert.equal((await visit(`${called.url}/?raw`)).status, 200)
})

test('links survive a restart, and what they show is kept until they end', async () => {
  const { signal } = new AbortController()
  const { urls } = await links.remove('photos')
  assert.ok(urls.length > 3)
  for await (const { url } of links.list()) await links.remove(url)
  await links.step(signal)
  assert.equal(kept.size, 0)
  const { url } = await links.create('photos', { expiresMs: clock.nowMs() + 10 })
  const again = new Links(deps)
  const listed = await Array.fromAsync(again.list())
  assert.deepEqual(
    listed.map((link) => link.url),
    [url],
  )
  assert.deepEqual([...kept.values()].map(String), [String(photos.cid)])
  const later = (await folder({})).cid
  state.photos = later
  await again.step(signal)
  assert.deepEqual([...kept.values()].map(String), [String(later)])
  await clock.advance(10)
  await again.step(signal)
  assert.deepEqual([kept.size, table.size], [0, 0])
})

test('a clock that is a year ahead closes a link, and deletes nothing', async () => {
  const { url } = await links.create(String(photos.cid), { expiresMs: clock.nowMs() + 60_000 })
  const [roots, yearMs] = [kept.size, 365 * 86_400_000]
  clock.jump(yearMs)
  assert.ok((await links.step(new AbortController().signal)).delayMs > 0)
  assert.equal((await visit(`${url}/`)).status, 404)
  clock.jump(-yearMs)
  assert.deepEqual([(await visit(`${url}/`)).status, kept.size], [200, roots])
  await links.remove(url)
})

test('a link created during a refresh of other links is kept', async () => {
  await links.create('photos')
  await clock.advance(1)
  const party = await leaf('at eight')
  state.photos = (await folder({ 'new.txt': await leaf('new') })).cid
  const [made, followed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const asked: string[] = []
  state.arrives = (cid) => {
    asked.push(String(cid))
    return cid.equals(party.cid) ? made.promise : followed.promise
  }
  const making = links.create(`/ipfs/${party.cid}`)
  await until('the link is being made', () => asked.length === 1)
  const step = links.step(AbortSignal.timeout(60_000))
  await until('an older link is brought up to date', () => asked.length === 2)
  made.resolve()
  const { url } = await making
  followed.resolve()
  await step
  assert.equal(await (await fetch(url)).text(), 'at eight')
})

test('a link ended during its refresh stays ended', async () => {
  for await (const { url } of links.list()) await links.remove(url)
  const { url } = await links.create('photos')
  await clock.advance(1)
  state.photos = (await folder({ 'newer.txt': await leaf('newer') })).cid
  const [followed, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let asked = 0
  state.arrives = () => {
    asked++
    return followed.promise
  }
  const step = links.step(AbortSignal.timeout(60_000))
  await until('it is brought up to date', () => asked > 0)
  // As on a disk, where nobody sees a change before it is there for certain.
  const write = table.write.bind(table)
  let writes = 0
  let last = written.promise
  table.write = (operations) => {
    writes++
    last = last.then(() => write(operations))
    return last
  }
  const roots = deps.store.pins
  const { release } = roots
  roots.release = (...given) => {
    writes++
    last = last.then(() => release(...given))
    return last
  }
  const removing = links.remove(url)
  await until('it is being ended', () => writes === 1)
  followed.resolve()
  await Promise.race([step, until('it is written again', () => writes > 1)])
  written.resolve()
  await Promise.all([step, removing])
  table.write = write
  roots.release = release
  assert.equal((await fetch(url)).status, 404)
})

test('ending the links of a REF spares a link that is being created', async () => {
  const film = await leaf('a film')
  const made = Promise.withResolvers<void>()
  let asked = 0
  state.arrives = () => {
    asked++
    return made.promise
  }
  const ref = `/ipfs/${film.cid}`
  const making = links.create(ref)
  await until('it is being made', () => asked > 0)
  await assert.rejects(links.remove(ref), { code: 'REF_NOT_FOUND' })
  made.resolve()
  await making
  assert.ok([...kept.values()].some((cid) => cid.equals(film.cid)))
  assert.equal((await links.remove(ref)).urls.length, 1)
})

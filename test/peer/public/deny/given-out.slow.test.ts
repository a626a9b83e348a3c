// `deny add` finds what `link` and `publish` have given out, and a denied directory stays so when it changes.
import assert from 'node:assert/strict'
import { readdirSync, renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { followMovesOf } from '../../../../src/peer/ground/folders/denied-moves.ts'
import { pathsOfPlace } from '../../../../src/peer/node/deny/places.ts'
import { DenyRules } from '../../../../src/peer/node/deny/rules.ts'
import { storeOf } from '../../../interfaces/library/peers.ts'
import { until } from '../../../twins/until.ts'
import { openOwner } from '../../sharing/gate/owner.ts'
import { fetchTo, sending } from '../../sharing/tickets/guest.ts'
import { statusAt } from './site.ts'

const { owner, at, write } = await openOwner({ 'public.gateway': '127.0.0.1:0' })

async function share(name, files) {
  write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`${name}/${path}`, `${text} in ${name}`])))
  if (!(await Array.fromAsync(owner.folders.list())).some((folder) => folder.name === name))
    await owner.folders.share(at(name), { yes: true })
  await owner.folders.scan(name)
}

const published = async (ref, options) => {
  const { gateways, cid } = await owner.publish(ref, options)
  return `${gateways[0]}/ipfs/${cid}`
}
const linked = async (ref, options) => (await owner.links.create(ref, options)).url.replace(/\/$/, '')
const statuses = (...urls) => Promise.all(urls.map((url) => statusAt(url)))

/** The manifests of pins are written in the background, at any time. */
async function deniedWithoutStoring(t, ...request) {
  const { mock } = t.mock.method(storeOf(owner), 'onWritten')
  const result = await owner.deny.add(...request)
  const reasons = mock.calls.map(({ arguments: [, lease] }) => lease.reason)

  assert.deepEqual(
    reasons.filter((reason) => reason !== 'manifest'),
    [],
  )
  return result
}

test('a path reaches its filtered and its earlier versions, also after it is deleted', async (t) => {
  await share('docs', { 'site/film.txt': 'film', 'site/sub/x.txt': 'x', 'site/.htaccess': 'hidden', 'old.txt': 'old' })
  const [whole, site, sub] = [await published('docs'), await published('docs/site'), await published('docs/site/sub')]
  rmSync(at('docs/old.txt'))
  await share('docs', { 'site/sub/y.txt': 'y', 'readme.txt': 'stays' })

  const { stopped } = await deniedWithoutStoring(t, './site', { cwd: at('docs') })
  assert.deepEqual(stopped.map(({ ref }) => ref).sort(), ['docs', 'docs/site', 'docs/site/sub'])
  const urls = [`${whole}/site/film.txt`, `${site}/film.txt`, `${sub}/x.txt`, `${whole}/old.txt`]
  assert.deepEqual(await statuses(...urls), [410, 410, 410, 200])

  await owner.deny.add(at('docs/old.txt'))
  await owner.deny.remove('docs/site')
  assert.deepEqual(await statuses(...urls), [200, 200, 200, 410])
  await assert.rejects(owner.deny.add('docs/typo'), { code: 'PATH_NOT_FOUND' })
  assert.deepEqual((await owner.deny.add('docs/readme.txt')).stopped, [])
})

test('the present CIDs are stored in each form in which they would go out', async () => {
  await share('forms', { 'site/page.txt': 'page', 'site/.htaccess': 'hidden' })
  const cids = [(await owner.stat('forms/site')).cid, (await owner.publish('forms/site', { dryRun: true })).cid]

  const { entries } = await owner.deny.add('forms/site')
  assert.deepEqual(
    entries.map(({ cid, rule }) => cid ?? rule),
    [...cids, 'ref:forms/site'],
  )
})

test('a denied directory stays so when it changes, and equal files elsewhere are served', async () => {
  await share('club', { 'album/photo.txt': 'photo', 'copy.txt': 'photo' })
  const [top, album] = [await linked('club'), await linked('club/album')]
  await owner.deny.add('club/album')
  await share('club', { 'album/notice.txt': 'notice' })

  const later = [await linked('club'), await published('club')]
  for (const url of [top, ...later])
    assert.deepEqual(await statuses(`${url}/album/photo.txt`, `${url}/?format=zip`, `${url}/copy.txt`), [410, 410, 200])
  const { ticket } = await owner.links.create('club', { ticket: true })
  await assert.rejects(fetchTo(at('by-ticket'), ticket), /taken down/)
  await assert.rejects(owner.publish('club/album'), { code: 'CONTENT_DENIED' })

  renameSync(at('club/album'), at('club/moved'))
  await share('club', {})
  assert.deepEqual(await statuses(`${album}/photo.txt`), [410])

  await owner.deny.remove('ref:club/album')
  assert.deepEqual(await statuses(`${later[1]}/album/photo.txt`), [200])
})

test('a denied directory stays so when it or its parent is moved, and it then changes', async () => {
  await share('moving', { 'year/album/photo.txt': 'photo', 'year/good.txt': 'good' })
  const top = await linked('moving')
  await owner.deny.add('moving/year/album')

  const moves = [
    ['year/album', 'year/renamed', 'year/renamed'],
    ['year', 'past', 'past/renamed'],
    ['past/renamed', 'past/renamed.old', 'past/renamed.old'],
  ]
  for (const [from, to, album] of moves) {
    renameSync(at(`moving/${from}`), at(`moving/${to}`))
    await share('moving', { [`${album}/notice.txt`]: `moved to ${to}` })

    await assert.rejects(owner.links.create(`moving/${album}`), { code: 'CONTENT_DENIED' })
    for (const url of [await linked('moving'), await published('moving')])
      assert.deepEqual(await statuses(`${url}/${album}/photo.txt`, `${url}/?format=zip`), [410, 410], to)
  }

  // A rule for another directory at the first path does not replace it.
  await share('moving', { 'year/album/other.txt': 'other' })
  await owner.deny.add('moving/year/album')
  const urls = [`${top}/past/renamed.old/photo.txt`, `${top}/past/good.txt`]
  assert.deepEqual(await statuses(...urls), [410, 200])
  const { ticket } = await owner.links.create('moving/past', { ticket: true })
  await assert.rejects(fetchTo(at('moved-by-ticket'), ticket), /taken down/)

  await owner.deny.remove('moving/year/album')
  assert.deepEqual(await statuses(...urls), [200, 200])
})

test('a move is stored although nothing asks for the folder, since its history expires', async () => {
  await share('quiet', { 'album/photo.txt': 'photo' })
  await owner.deny.add('quiet/album')
  renameSync(at('quiet/album'), at('quiet/moved'))
  await owner.folders.scan('quiet')

  const { reading, rpc } = partsOf(owner).local
  const timers = []
  const timer = (_delayMs, fire) => {
    timers.push(fire)
    return () => {}
  }
  const clock = { timer }
  const stop = followMovesOf({ reading, clock, log: silentLog }, rpc.deps.needOnline())
  timers[0]()
  await until('the next round is planned', () => timers.length === 2)
  stop()

  const stored = new DenyRules({ store: storeOf(owner), clock: systemClock, log: silentLog })
  await stored.load()
  assert.ok(stored.deniesPath(pathsOfPlace({ source: 'quiet', names: ['moved'] })[0]))
})

test('local files go out without a denied directory of a folder, although it has changed', async () => {
  write({ 'desk/sent/bad/a.txt': 'sent a', 'desk/sent/good.txt': 'sent good' })
  await owner.folders.share(at('desk/sent'), { yes: true })
  await owner.folders.scan('sent')
  await using earlier = await sending(owner, at('desk/sent'))
  write({ 'desk/sent/bad/b.txt': 'sent b' })
  await owner.folders.scan('sent')

  await owner.deny.add('sent/bad')
  await assert.rejects(fetchTo(at('sent-earlier'), earlier.ticket), /taken down/)

  renameSync(at('desk/sent/bad'), at('desk/sent/moved'))
  write({ 'desk/sent/moved/c.txt': 'sent c' })
  await owner.folders.scan('sent')

  await using later = await sending(owner, at('desk'))
  await fetchTo(at('sent-later'), later.ticket)
  assert.deepEqual(readdirSync(at('sent-later/sent')), ['good.txt'])
  for (const path of ['moved', 'moved/a.txt'])
    await assert.rejects(sending(owner, at(`desk/sent/${path}`)), { code: 'CONTENT_DENIED' })

  const snapshot = await linked(at('desk'))
  assert.deepEqual(await statuses(`${snapshot}/sent/good.txt`, `${snapshot}/sent/moved/a.txt`), [200, 404])
})

test('a path outside shared folders reaches its snapshots, also after it has changed', async (t) => {
  write({ 'loose/a.txt': 'loose a', 'loose/b.txt': 'loose b', 'unsent.txt': 'never given out' })
  const urls = [await linked(at('loose')), await published(at('loose'))]
  write({ 'loose/a.txt': 'changed' })

  await owner.deny.add(at('loose/a.txt'))
  for (const url of urls) assert.deepEqual(await statuses(`${url}/a.txt`, `${url}/b.txt`), [410, 200])

  assert.deepEqual((await deniedWithoutStoring(t, at('unsent.txt'))).stopped, [])
})

test('a denied directory on the disk, or of a name, stays denied when its next version is published', async () => {
  write({ 'plain/good.txt': 'plain good', 'plain/bad/a.txt': 'plain a', 'named/bad/a.txt': 'named a' })
  await owner.names.set('edition', (await owner.add(at('named'), { label: 'first' })).cid)
  await owner.deny.add([at('plain/bad'), 'ref:edition/bad'])
  write({ 'plain/bad/b.txt': 'plain b', 'named/bad/b.txt': 'named b' })

  const plain = await published(at('plain'))
  assert.deepEqual(await statuses(`${plain}/good.txt`, `${plain}/bad/a.txt`), [200, 404])
  await assert.rejects(owner.links.create(at('plain/bad')), { code: 'CONTENT_DENIED' })

  const { cid } = await owner.add(at('named'), { label: 'second' })
  await owner.names.set('edition', cid)
  assert.deepEqual(await statuses(`${await published(cid)}/bad/a.txt`), [410])

  assert.ok((await Array.fromAsync(owner.deny.list(), ({ rule }) => rule)).includes(at('plain/bad')))
  await owner.deny.remove(at('plain/bad'))
  assert.deepEqual(await statuses(`${await published(at('plain'))}/bad/a.txt`), [200])
})

test('a folder is meant although the working directory has an equal copy of it', async () => {
  await share('copied', { 'bad/a.txt': 'a' })
  const url = await linked('ref:copied')
  write({ 'elsewhere/copied/bad/a.txt': 'a in copied' })

  await owner.deny.add('copied/bad', { cwd: at('elsewhere') })
  await share('copied', { 'bad/b.txt': 'b' })
  assert.deepEqual(await statuses(`${url}/bad/b.txt`), [410])
})

test('a private folder is refused by its local path too', async () => {
  write({ 'outer/diary/day.txt': 'private' })
  await owner.folders.share(at('outer/diary'), { private: true, yes: true })
  await owner.folders.scan('diary')

  for (const path of ['outer', 'outer/diary/day.txt', 'outer/diary/gone.txt'])
    await assert.rejects(owner.deny.add(at(path)), /private folder/)
})

test('the report names a link that shows what was added to its folder later', async () => {
  await share('growing', { 'first.txt': 'first' })
  await linked('growing')
  await share('growing', { 'later/file.txt': 'later', 'later.txt': 'also later' })

  for (const ref of ['growing/later', 'growing/later.txt'])
    assert.partialDeepStrictEqual((await owner.deny.add(ref)).stopped, [{ kind: 'link', ref: 'growing' }])
})

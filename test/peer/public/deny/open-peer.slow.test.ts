// Takedowns on an open peer, which serves every block that it stores.

import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { rawBlock } from '../../../interfaces/library/peers.ts'
import { addText, homesFor, open } from '../../../network/open/homes.ts'
import { Program } from '../../../twins/program.ts'
import { until } from '../../../twins/until.ts'
import { strangerAt } from '../publishing/stranger.ts'
import { cidAt, legacyHashOf, listOf, newSite, statusAt, statusesFor } from './site.ts'

const settings = { ...open, gateway: '127.0.0.1:0', 'public.gateway': '127.0.0.1:0' }

async function withSite(t) {
  const homes = await homesFor(t)
  const peer = await homes.start('peer', settings)
  const site = newSite()
  const { cid: root } = await peer.addAll(site.entries)
  const { gateway } = await peer.status()

  return { ...homes, ...site, peer, gateway, root, bad: await cidAt(peer, `${root}/films/bad.bin`) }
}

async function answersFor(peer, ...cids) {
  await using stranger = await strangerAt(peer.identity().addresses[0])
  return await Array.fromAsync(cids, (cid) => stranger.ask(cid))
}

for (const [how, deny] of Object.entries({
  'its path': ({ peer, root }) => peer.deny.add(`${root}/films/bad.bin`),
  'a list with its CID': ({ peer, bad }) => peer.deny.import(listOf(`/ipfs/${CID.parse(bad).toV0()}`)),
  'a list with its hash': ({ peer, bad }) => peer.deny.import(listOf(legacyHashOf(`${bad}/`))),
  'a hash of its path': ({ peer, root }) => peer.deny.import(listOf(legacyHashOf(`${root}/films/bad.bin`))),
  'a prefix with an exception': ({ peer, root }) =>
    peer.deny.import(listOf(`/ipfs/${root}/films/*`, `!/ipfs/${root}/films/good.bin`)),
}))
  test(`a file that is denied by ${how} leaves by no way, also after a restart`, async (t) => {
    const site = await withSite(t)
    const { root, bad, ownChunk, sharedChunk, files } = site
    assert.deepEqual((await statusesFor(site.gateway, site)).sort(), [200, 206, 304])

    const { entries, unconfirmed } = await deny(site)
    assert.deepEqual(unconfirmed, [])

    const check = async (peer) => {
      assert.deepEqual(await answersFor(peer, bad, ownChunk, sharedChunk, root), [0, 0, 4, 4])
      const { gateway, publicGateway } = await peer.status()
      for (const address of [gateway, publicGateway]) {
        assert.deepEqual(await statusesFor(address, site), [410])
        for (const path of ['', 'films/good.bin', 'notes?format=tar'])
          assert.equal(await statusAt(`${address}/ipfs/${root}/${path}`), 200)
      }
      assert.deepEqual(Buffer.concat(await Array.fromAsync(peer.cat(bad))), files['films/bad.bin'])
    }
    await check(site.peer)
    await site.peer.gc()
    await site.peer.close()
    const restarted = await site.start('peer', settings)
    await check(restarted)

    await restarted.deny.remove(entries[0].ref)
    assert.deepEqual(await Array.fromAsync(restarted.deny.list()), [])
    assert.deepEqual(await answersFor(restarted, bad, ownChunk), [4, 4])
  })

test('what is withheld follows the pins', async (t) => {
  const { peer, gateway, root, bad, files, ownChunk, sharedChunk } = await withSite(t)
  const note = await cidAt(peer, `${root}/notes/a.txt`)

  await peer.deny.add([bad, `${root}/notes`])
  assert.deepEqual(await answersFor(peer, note), [0])
  assert.equal(await statusAt(`${gateway}/ipfs/${root}/films/`), 200)

  await addText(peer, files['notes/a.txt'])
  assert.deepEqual(await answersFor(peer, note), [4])
  assert.equal(await statusAt(`${gateway}/ipfs/${root}/notes/a.txt`), 410)

  await peer.pinRemove(root)
  await until('the chunk is no longer shared', async () => (await answersFor(peer, sharedChunk))[0] === 0)
  assert.deepEqual(await answersFor(peer, ownChunk), [0])
})

test('the files of a directory that was denied before it arrived are withheld', async (t) => {
  const { start, peer: other, entries, root, ownChunk } = await withSite(t)
  const peer = await start('late', open)
  await peer.deny.add([root, await addText(peer, 'another rule')])
  await peer.addAll(entries)

  assert.deepEqual(await answersFor(peer, await cidAt(other, `${root}/notes/a.txt`), ownChunk), [0, 0])
})

test('content that arrives after its rule is withheld, and is not announced', async (t) => {
  const { start, peer: hub, entries, bad, root, ownChunk } = await withSite(t)
  const peer = await start('late', { ...open, bootstrap: hub.identity().addresses })
  await peer.deny.import(listOf(legacyHashOf(`${bad}/`)))
  await peer.addAll(entries)
  assert.deepEqual(await answersFor(peer, bad, ownChunk), [0, 0])

  const [denied, served] = [
    await addText(peer, 'denied', { pin: false }),
    await addText(peer, 'served', { pin: false }),
  ]
  await peer.deny.add(denied)
  for (const cid of [denied, served]) await peer.pinAdd(cid)
  await assert.rejects(peer.provide(denied), { code: 'CONTENT_DENIED' })
  await until('the others are announced', async () => {
    const statuses = await Promise.all([served, `${root}/films/good.bin`].map((ref) => peer.status(ref)))
    return statuses.every(({ announced }) => announced)
  })

  const { peerId } = await peer.status()
  const isListed = async (cid) =>
    (await Array.fromAsync(partsOf(hub).local.routing.providers(CID.parse(cid)))).some((it) => it.peer === peerId)
  assert.deepEqual([await isListed(served), await isListed(denied), await isListed(bad)], [true, false, false])
})

test('`add` says that a takedown withholds the content, also without a running peer', async (t) => {
  const { start, path } = await homesFor(t)
  const peer = await start('peer', open)
  await mkdir(path('site'))
  for (const name of ['bad', 'good']) await writeFile(path(`site/${name}`), name)
  await peer.deny.import(listOf(`/ipfs/${rawBlock('bad').cid}`))

  const paths = ['site/bad', 'site', 'site/good'].map(path)
  const results = await Array.fromAsync(paths, (added) => peer.add(added))
  assert.deepEqual(
    results.map((added) => [added.public, added.withheld]),
    [
      [undefined, 'all'],
      [true, 'part'],
      [true, undefined],
    ],
  )

  await peer.config('network', 'open')
  await peer.close()
  await using program = await Program.open()
  const { stderr } = await program.run(path('peer'), ['add', '--no-pin', ...paths])
  assert.match(
    stderr,
    /bad is stored, but withheld by a takedown\n.*site is withheld by a takedown.*\n.*content is public/,
  )
})

test('a denied name is not resolved, and a path below one denies its file', async (t) => {
  const site = await withSite(t)
  const { peer, root } = site
  const { publicGateway } = await peer.status()
  const { name } = await peer.ipns.create('www')
  await peer.names.publish(root, { key: 'www' })
  await peer.config('dnslinks', [`site.example=${name}`])
  const statuses = (paths) => Promise.all(paths.map((path) => statusAt(publicGateway + path)))

  await peer.deny.add(`${name}/films/bad.bin`)
  assert.deepEqual(await statusesFor(publicGateway, site), [410])
  await peer.deny.remove(`${name}/films/bad.bin`)
  assert.deepEqual(await statuses([`${name}/films/bad.bin`]), [200])

  assert.match((await peer.deny.add(`${name}/notes`)).notes[0], /is a directory/)
  const later = ['notes/a.txt', 'notes/b.txt', 'notes2'].map((path) => ({ path, content: path }))
  await peer.names.publish((await peer.addAll(later)).cid, { key: 'www' })
  await until('the later version is served', async () => (await statusAt(`${publicGateway}${name}/notes2`)) === 200)
  const { value } = await peer.names.resolve(name)
  const paths410 = [`${name}/notes/a.txt`, `${name}?format=tar`, `${value}/notes/a.txt`]
  assert.deepEqual(await statuses(paths410), [410, 410, 410])

  assert.deepEqual((await peer.deny.add(name)).stopped, [{ kind: 'name', ref: name }])
  const paths = [`${name}/`, `${name}/index.html`, `${name}?format=ipns-record`, '/ipns/site.example/']
  assert.deepEqual(await statuses([...paths, `/ipfs/${root}/`]), [410, 410, 410, 410, 200])
  const record = await fetch(`${publicGateway}/routing/v1${name}`, {
    headers: { accept: 'application/vnd.ipfs.ipns-record' },
  })
  assert.notEqual(record.headers.get('content-type'), 'application/vnd.ipfs.ipns-record')
})

test('bad input changes no rule, and a single rule overrules the lists', async (t) => {
  const { peer, gateway, path, root, bad } = await withSite(t)
  const status = () => statusAt(`${gateway}/ipfs/${bad}`)
  await writeFile(path('a.deny'), listOf(`/ipfs/${bad}`))
  await peer.deny.import(path('a.deny'))

  const name = 'a.deny'
  await assert.rejects(peer.deny.import(listOf(`/ipfs/${root}`, 'oops'), { name }), /line 2: 'oops'/)
  await assert.rejects(peer.deny.import(listOf('# nothing'), { name }), /no rules/)
  await assert.rejects(peer.deny.import(path('missing')), { code: 'REQUEST_INVALID' })
  await assert.rejects(peer.deny.add([root, `${root}/typo`]), { code: 'PATH_NOT_FOUND' })
  await assert.rejects(peer.deny.add(await addText(peer, '')), /is empty/)
  await assert.rejects(peer.deny.remove(bad), { code: 'REF_NOT_FOUND' })
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.deny.list(), ({ ref, rules }) => [ref, rules]), [[name, 1]])
  assert.deepEqual([await status(), await statusAt(`${gateway}/ipfs/${root}/`)], [410, 200])

  await peer.deny.add(`!/ipfs/${bad}`)
  assert.equal(await status(), 200)
  assert.match((await peer.deny.remove(bad)).entries[0].rule, /^!/)
  await peer.deny.add(bad)
  assert.match((await peer.deny.remove(bad)).notes[0], /because of the list 'a.deny'/)

  const { notes } = await peer.deny.import(listOf('oops', `!/ipfs/${bad}`), { name: 'b.deny', skipInvalid: true })
  assert.match(notes[0], /1 invalid line/)
  assert.equal(await status(), 200)
})

test("a list's rule for a directory covers the paths below it, and archives", async (t) => {
  const { peer, gateway, root, ownChunk } = await withSite(t)

  for (const rule of [`/ipfs/${root}/films`, legacyHashOf(`${root}/films`)]) {
    await peer.deny.import(listOf(rule), { name: 'list' })
    const paths = ['/films/bad.bin', '?format=tar', '/notes/a.txt']
    assert.deepEqual(
      await Promise.all(paths.map((path) => statusAt(`${gateway}/ipfs/${root}${path}`))),
      [410, 410, 200],
    )
    assert.deepEqual(await answersFor(peer, ownChunk), [0])
  }
})

test('a content path is read as in a URL, and the result says what it has stopped', async (t) => {
  const { peer, gateway } = await withSite(t)
  const names = ['a b', 'a%20b', '100%', 'c']
  const { cid: root } = await peer.addAll(names.map((path) => ({ path, content: `the file ${path}` })))
  const denied = async (ref) => (await peer.deny.add(ref)).entries[0].cid

  assert.equal(await denied(`/ipfs/${root}/a%20b?download=true#top`), await cidAt(peer, `${root}/a b`))
  assert.equal(await denied(`ipfs://${root}/x/../100%`), await cidAt(peer, `${root}/100%`))
  assert.equal(await statusAt(`${gateway}/ipfs/${root}/a%2520b`), 200)
  assert.equal(await denied(`${gateway}/ipfs/${root}/a%2520b`), await cidAt(peer, `${root}/a%20b`))

  assert.deepEqual((await peer.deny.add(`${root}/c`)).stopped, [{ kind: 'pin', ref: root, cid: root }])
  assert.deepEqual((await peer.deny.add(newSite().ownChunk)).stopped, [])
})

test("a directory of a name stays denied in the name's later versions", async (t) => {
  const { peer, gateway, root, entries } = await withSite(t)
  await peer.names.set('site', root)
  await peer.deny.add('site/notes')

  const { cid: later } = await peer.addAll([...entries, { path: 'notes/b.txt', content: 'another' }])
  await peer.names.set('site', later)
  await until('its CID is denied', async () => (await statusAt(`${gateway}/ipfs/${later}/notes/a.txt`)) === 410)

  await peer.deny.remove('site/notes')
  assert.deepEqual(await Array.fromAsync(peer.deny.list()), [])
})

test('the rule for a later version is in force before its pin is made', async (t) => {
  const { peer, root } = await withSite(t)
  await peer.names.set('site', root, { pin: true })
  await peer.deny.add('site/notes')

  const { servedContent } = partsOf(peer).local.rpc.deps.needOnline().components
  const { enter } = servedContent
  const refusals = []
  t.mock.method(servedContent, 'enter', async (...given) => {
    await enter.apply(servedContent, given)
    refusals.push(servedContent.refusalOf(rawBlock('another').cid, 'store'))
  })

  await peer.dir.edit('site', [{ put: 'notes/b.txt', content: 'another' }], { name: 'site' })
  assert.deepEqual(refusals, ['denied'])
})

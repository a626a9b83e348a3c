// What an open peer serves after its pins have changed.

import assert from 'node:assert/strict'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../../../src/core/block.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { ExchangeError, NoProvidersError } from '../../../../src/network/exchange/errors.ts'
import { Session } from '../../../../src/network/exchange/fetch-session.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { DeniedBlocks } from '../../../../src/peer/node/served/denied-blocks.ts'
import { PinFollower } from '../../../../src/peer/node/served/pin-follower.ts'
import { ServedContent } from '../../../../src/peer/node/served/served-content.ts'
import { openPeer } from '../../../../src/peer/operations/open.ts'
import { serve, treeOf } from '../../../interfaces/kubo/client.ts'
import { rawBlock, storeOf } from '../../../interfaces/library/peers.ts'
import { addText, homesFor, open } from '../../../network/open/homes.ts'
import { until } from '../../../twins/until.ts'
import { legacyHashOf, listOf } from '../../public/deny/site.ts'
import { strangerAt } from '../../public/publishing/stranger.ts'
import { componentsOf, directoryWith, waysOut } from './ways.ts'

const addFiles = async (peer, texts, options) =>
  (
    await peer.addAll(
      texts.map((text) => ({ path: `deep/${text}`, content: text })),
      options,
    )
  ).cid
/** Those of the texts that strangers get. */
const givenOf = (peer, ...texts) => texts.filter((text) => componentsOf(peer).servedContent.mayGive(rawBlock(text).cid))
const isPinned = (peer, cid) => storeOf(peer).pins.get(CID.parse(cid)) !== undefined

async function started(t, settings = open) {
  const homes = await homesFor(t)
  const peer = await homes.start('peer', settings)
  const client = await serve({ peer: partsOf(peer).local })
  t.after(() => client[Symbol.asyncDispose]())

  return { ...homes, peer, client }
}

test('a removed pin is withheld, except what another pin, an unpinned write or the blockstore has', async (t) => {
  const { peer, start } = await started(t)
  const texts = ['own', 'pinned', 'single', 'before', 'after', 'block']
  await addText(peer, 'before', { pin: false })
  await addText(peer, 'single')
  await addFiles(peer, ['pinned'])
  await peer.blockstore.put(rawBlock('block').cid, rawBlock('block').bytes)

  await peer.pinRemove(await addFiles(peer, texts))
  assert.deepEqual(givenOf(peer, ...texts), ['pinned', 'single', 'before', 'block'])
  await addText(peer, 'after', { pin: false })
  assert.deepEqual(givenOf(peer, ...texts), texts.slice(1))

  await peer.close()
  assert.deepEqual(givenOf(await start('peer', open), ...texts), texts.slice(1))
})

test('a CAR that was imported for a pin is no unpinned write', async (t) => {
  const { peer, start } = await started(t)
  const other = await start('other', open)
  const root = await addFiles(other, ['carried'])

  await peer.importCar(await buffer(other.exportCar(root)))
  await peer.pinRemove(root)
  assert.deepEqual(givenOf(peer, 'carried'), [])
})

test('a version that was only replaced is still served, by every way of replacing', async (t) => {
  const { peer, client } = await started(t)
  const tree = treeOf(client)

  await addFiles(peer, ['new'], { replaces: await addFiles(peer, ['by add']) })
  await client.rpc(`pin/update?arg=${await addFiles(peer, ['by update'])}&arg=${await addFiles(peer, ['new'])}`)
  for (const text of ['by name', 'new'])
    await peer.dir.edit(await addFiles(peer, []), [{ put: 'a', content: text }], { name: 'site' })
  for (const text of ['in the tree', 'new']) await tree.write('/file', text, 'truncate=true&raw-leaves=true')

  const texts = ['by add', 'by update', 'by name', 'in the tree']
  assert.deepEqual(givenOf(peer, ...texts), texts)
  for (const text of texts) assert.ok(componentsOf(peer).servedContent.refusalOf(rawBlock(text).cid, 'roots'), text)
})

test('a request that names a withheld CID makes it public, and so does adding the file', async (t) => {
  const { peer, client, path } = await started(t, { ...open, gateway: '127.0.0.1:0' })
  const ways = {
    'pin add': (cid) => peer.pinAdd(cid),
    'pin add of a part': (cid) => peer.pinAdd(`${cid}/deep`),
    'get --pin': (cid) => peer.get(cid, { pin: true, output: path(`got-${cid}`) }),
    'name set': (cid) => peer.names.set('site', cid, { pin: true }),
    'dir mkdir': (cid) => peer.dir.edit(cid, [{ makeDirectory: 'more' }]),
    'pin/add': (cid) => client.rpc(`pin/add?arg=${cid}`),
    request: async (cid) => await client.reaches((await client.pins('POST', '', { cid })).requestid, 'pinned'),
    add: (_cid, text) => addFiles(peer, [text, 'another']),
  }

  for (const [name, pin] of Object.entries(ways)) {
    const [removed, linked] = ['removed', 'linked'].map((how) => `${how} ${name.replace('/', '-')}`)
    const root = await addFiles(peer, [removed])
    await peer.pinRemove(root)

    await mkdir(path(`${linked}/deep`), { recursive: true })
    await writeFile(path(`${linked}/deep/${linked}`), linked)
    await peer.links.create(path(linked))
    const { cid: shown } = await peer.add(path(linked), { onlyHash: true })
    assert.deepEqual(givenOf(peer, removed, linked), [])

    await pin(root, removed)
    await pin(shown, linked)
    assert.deepEqual(givenOf(peer, removed, linked), [removed, linked])
  }
})

test('a pin that is removed without a running peer, or just before a crash, is withheld from the start', async (t) => {
  const { peer, path, start } = await started(t)
  const [offline, crashed] = [await addFiles(peer, ['offline', 'shared']), await addFiles(peer, ['crashed'])]
  await peer.close()

  {
    await using stopped = await openPeer({ home: new Home(path('peer')), online: false, doing: 'pin' })
    await stopped.pinRemove(offline)
    await writeFile(path('shared'), 'shared')
    await stopped.add(path('shared'))
  }

  const again = await start('peer', open)
  assert.deepEqual(givenOf(again, 'offline', 'shared', 'crashed'), ['shared', 'crashed'])

  t.mock.method(componentsOf(again).servedContent, 'save', async () => {})
  await again.pinRemove(crashed)
  await again.close()
  await cp(path('peer'), path('copy'), { recursive: true })

  // The start itself must see to it, and not the work in the background.
  t.mock.method(PinFollower.prototype, 'step', async () => ({ next: 'never' }))
  assert.deepEqual(givenOf(await start('copy', open), 'offline', 'shared', 'crashed'), ['shared'])
})

test('marks go with their blocks, so the same content is served when it is cached again', async (t) => {
  const { peer, start } = await started(t)
  const other = await start('other', { ...open, bootstrap: peer.identity().addresses })
  const cid = await addText(other, 'text')
  await peer.pinRemove(await addText(peer, 'text'))

  await peer.gc()
  await until('the mark has gone', () => givenOf(peer, 'text').length > 0)
  assert.equal(`${await buffer(peer.cat(cid))}`, 'text')
})

test('a request and another pin of its CID never end each other', async (t) => {
  const { peer, client } = await started(t)
  const request = async (cid) => {
    const { requestid } = await client.pins('POST', '', { cid })
    await client.reaches(requestid, 'pinned')
    return requestid
  }
  const end = async (cid, id) => {
    await client.pins('DELETE', `/${id}`)
    await until('the request has ended', () => !storeOf(peer).pins.requests.of(CID.parse(cid)).includes(id))
  }

  const kept = await addFiles(peer, ['kept'])
  await end(kept, await request(kept))
  assert.ok(isPinned(peer, kept))

  const cid = await addFiles(peer, ['requested'], { expiresMs: Date.now() + 3_600_000 })
  const [first, second] = [await request(cid), await request(cid)]
  assert.match((await peer.pinRemove(cid)).note, /kept by a request/)
  await assert.rejects(peer.pinRemove(cid), { code: 'NOT_PINNED', message: /kept by a request/ })
  assert.equal((await peer.status(cid)).expires, undefined)

  await peer.names.set('site', cid, { pin: true })
  await end(cid, first)
  await peer.names.set('site', kept, { pin: true })
  await peer.gc()
  assert.equal((await client.pins('GET', `/${second}`)).status, 'pinned')
  assert.deepEqual(givenOf(peer, 'requested'), ['requested'])

  await end(cid, second)
  await until('it is withheld', () => givenOf(peer, 'requested').length === 0)
  assert.ok(!isPinned(peer, cid))
})

test("a request becomes its cluster's when the peer becomes a member, and ends with it", async (t) => {
  const { peer, client, start } = await started(t)
  const [only, also] = [await addFiles(peer, ['only'], { pin: false }), await addFiles(peer, ['also'])]
  const ids = await Array.fromAsync([only, also], async (cid) => (await client.pins('POST', '', { cid })).requestid)
  for (const id of ids) await client.reaches(id, 'pinned')
  await peer.close()

  const member = await start('peer', { network: 'private' })
  await using again = await serve({ peer: partsOf(member).local })
  const requestsOf = async (cid) => (await componentsOf(member).pins.requestsOf(CID.parse(cid), {})).ids.length
  await until('the cluster has both', async () => (await requestsOf(only)) === 1 && (await requestsOf(also)) === 2)

  for (const id of ids) await again.pins('DELETE', `/${id}`)
  await until('only the own pin is left', async () => (await requestsOf(only)) === 0 && (await requestsOf(also)) === 1)
  assert.ok(isPinned(member, also))
})

test('with a denylist a new version reads only its changed nodes, and a rule for one of its paths still applies', async (t) => {
  const { peer } = await started(t)
  const texts = Array.from({ length: 20 }, (_, at) => `${at}/file`)
  const first = await addFiles(peer, texts)
  await peer.deny.import(listOf(legacyHashOf('nothing')))
  const edit = async (cid, name, options) => (await peer.dir.edit(cid, [{ put: name, content: name }], options)).cid

  const second = await edit(first, 'a', { replaces: first })
  const reads = t.mock.method(storeOf(peer).readable, 'get')
  const { admit } = componentsOf(peer).takedowns.withheld
  let readCount = Number.NaN
  t.mock.method(componentsOf(peer).takedowns.withheld, 'admit', async function (...given) {
    reads.mock.resetCalls()
    await admit.apply(this, given)
    readCount = reads.mock.callCount()
  })
  const third = await edit(second, 'b')
  assert.ok(readCount <= 3, `${readCount} reads`)

  await peer.deny.add(`/ipfs/${third}/deep/7*`)
  assert.deepEqual(givenOf(peer, '7/file'), ['7/file'])
  await peer.pinRemove(second)
  await until('the file is withheld', () => givenOf(peer, '7/file').length === 0)
})

test('an add succeeds although another pin of its files is removed while it runs', async (t) => {
  const { peer } = await started(t)
  const old = await addFiles(peer, ['shared'])

  async function* entries() {
    yield { path: 'shared', content: 'shared' }
    await until('the file is written', () => written.mock.callCount() > 0)
    await peer.pinRemove(old)
    yield { path: 'later', content: 'later' }
  }
  const written = t.mock.method(storeOf(peer), 'onWritten')
  await peer.addAll(entries())

  assert.deepEqual(givenOf(peer, 'shared', 'later'), ['shared', 'later'])
})

test("an edit of a stranger's directory that was set as the file tree does not publish what it links to", async (t) => {
  const { peer, client } = await started(t)
  const secret = rawBlock('secret')
  const bait = directoryWith(secret)
  await peer.pinRemove(await addText(peer, 'secret'))
  await peer.blockstore.put(bait.cid, bait.bytes)
  await peer.names.set('/kubo-files', `${bait.cid}`)

  t.mock.method(Session.prototype, 'fetchAgain', () =>
    Promise.reject(new ExchangeError('NO_PROVIDERS', 'nobody has it')),
  )
  await assert.rejects(treeOf(client).files('mkdir?arg=/new'), { message: /is not public/ })
  assert.deepEqual(givenOf(peer, 'secret'), [])
})

test('a replaced version can be pinned again after its successor is removed', async (t) => {
  const { peer } = await started(t)
  const first = await addFiles(peer, ['shared', 'old'])
  await peer.pinRemove(await addFiles(peer, ['shared', 'new'], { replaces: first }))
  assert.deepEqual(givenOf(peer, 'shared', 'old', 'new'), ['old'])

  await peer.pinAdd(first)
  assert.deepEqual(givenOf(peer, 'shared', 'old', 'new'), ['shared', 'old'])
})

test("an unpinned write makes a link's file public only if it comes after the link", async (t) => {
  const settings = { ...open, gateway: '127.0.0.1:0' }
  const { peer, start } = await started(t, settings)
  for (const text of ['before', 'after']) await peer.links.create(await addText(peer, text, { pin: false }))
  await addText(peer, 'after', { pin: false })
  assert.deepEqual(givenOf(peer, 'before', 'after'), ['after'])

  await peer.close()
  assert.deepEqual(givenOf(await start('peer', settings), 'before', 'after'), ['after'])
})

test('links and pins that have ended in private are not served after a switch to the open network', async (t) => {
  const { peer, start, path } = await started(t, { gateway: '127.0.0.1:0' })
  await writeFile(path('file'), 'linked')
  await peer.links.remove((await peer.links.create(path('file'))).url)
  await peer.pinRemove(await addText(peer, 'removed'), { now: true })
  await addText(peer, 'unpinned', { pin: false })
  await until('the pin is released', () => !isPinned(peer, `${rawBlock('removed').cid}`))
  await peer.close()

  const opened = await start('peer', { ...open, yes: true })
  const stored = ['linked', 'removed', 'unpinned'].filter((text) => storeOf(opened).has(rawBlock(text).cid))
  assert.deepEqual(givenOf(opened, ...stored), ['unpinned'])
})

test('a denied directory of a label stays denied in the next pin with that label', async (t) => {
  const { peer, path } = await started(t)
  await mkdir(path('web/bad'), { recursive: true })
  for (const name of ['web/good', 'web/bad/old']) await writeFile(path(name), name)
  await peer.add(path('web'))
  await peer.deny.add('ref:web/bad')

  await writeFile(path('web/bad/new'), 'web/bad/new')
  await peer.add(path('web'))
  assert.deepEqual(givenOf(peer, 'web/good', 'web/bad/old', 'web/bad/new'), ['web/good'])
})

/** Stores files as an add does that ends before its pin exists. */
async function interruptedAdd(store, ...texts) {
  using lease = store.lease('add', { isHeldNext: true })
  await using writer = store.writer(lease)
  for (const text of texts) await writer.put(Block.of(codecs.raw, Buffer.from(text)))
  await writer.flush()
}

test('with a rule, the new blocks of a pin get out in no way before its root is checked', async (t) => {
  const { peer, client, start, path } = await started(t, { ...open, gateway: '127.0.0.1:0' })
  const other = await start('other', { ...open, bootstrap: peer.identity().addresses })
  await using asker = await strangerAt(peer.identity().addresses[0])
  const place = { owner: peer, client, asker, status: await peer.status() }
  // The public gateway answers only once the root has entered.
  const exits = Object.entries(waysOut).filter(([name]) => !/public gateway|routing API/.test(name))
  const ways = {
    add: (_root, texts) => addFiles(peer, texts),
    import: async (root) => await peer.importCar(await buffer(other.exportCar(root))),
    'pin add': (root) => peer.pinAdd(root),
    'get --pin': (root) => peer.get(root, { pin: true, output: path('got') }),
    follow: async (root) => await peer.pinAdd((await other.names.publish(root)).name, { follow: true }),
  }

  const { admit } = DeniedBlocks.prototype
  let beforeCheck = async () => {}
  t.mock.method(componentsOf(peer).takedowns.withheld, 'admit', async function (...given) {
    await beforeCheck()
    await admit.apply(this, given)
  })

  for (const [name, pin] of Object.entries(ways)) {
    const texts = [`bad/${name}`, `good/${name}`]
    const root = await addFiles(other, texts)
    const bad = (await other.addAll([{ path: name, content: texts[0] }])).cid
    await peer.deny.add(bad)

    const leaks = []
    let checkCount = 0
    beforeCheck = async () => {
      checkCount++
      for (const [exit, { gives }] of exits) if (await gives(place, rawBlock(texts[0]).cid)) leaks.push(exit)
    }
    await pin(root, texts)
    assert.ok(checkCount > 0)
    assert.deepEqual(leaks, [], name)
    assert.deepEqual(givenOf(peer, ...texts), [texts[1]], name)
  }
})

test('with a rule, what an unfinished pin has brought stays withheld, also after a crash', async (t) => {
  const { peer, start, path } = await started(t)
  await interruptedAdd(storeOf(peer), 'earlier')
  await peer.deny.add(`${rawBlock('denied').cid}`)

  // A crash loses all that was only going to be saved.
  t.mock.method(componentsOf(peer).servedContent, 'save', async () => {})
  await interruptedAdd(storeOf(peer), 'earlier', 'online', 'unpinned', 'resumed')
  await addText(peer, 'unpinned', { pin: false })
  assert.deepEqual(givenOf(peer, 'earlier', 'online', 'unpinned'), ['earlier', 'unpinned'])
  await peer.close()

  {
    await using stopped = await openPeer({ home: new Home(path('peer')), online: false, doing: 'add', flags: open })
    await interruptedAdd(stopped.rpc.deps.store, 'offline')
  }

  const again = await start('peer', open)
  const texts = ['earlier', 'online', 'offline', 'unpinned', 'resumed']
  assert.deepEqual(givenOf(again, ...texts), ['earlier', 'unpinned'])

  // No peer has to send the block again, and it stays served when its version is replaced.
  const directory = directoryWith(rawBlock('resumed'))
  await again.blockstore.put(directory.cid, directory.bytes)
  await again.pinAdd(`${directory.cid}`)
  await addFiles(again, ['new'], { replaces: `${directory.cid}` })
  assert.deepEqual(givenOf(again, ...texts), ['earlier', 'unpinned', 'resumed'])

  await again.deny.remove(`${rawBlock('denied').cid}`)
  assert.deepEqual(givenOf(again, ...texts), texts)
})

test('a collection before the commit of a block leaves it withheld', async (t) => {
  const { peer } = await started(t)
  await peer.deny.add(`${rawBlock('denied').cid}`)

  using lease = storeOf(peer).lease('add', { isHeldNext: true })
  await using writer = storeOf(peer).writer(lease)
  await writer.put(Block.of(codecs.raw, Buffer.from('coming')))
  await componentsOf(peer).servedContent.forgetCollected({})
  await writer.flush()
  assert.deepEqual(givenOf(peer, 'coming'), [])
})

test('with a rule, a follow without a pin is served like any download', async (t) => {
  const { peer, start, path } = await started(t)
  const other = await start('other', { ...open, bootstrap: peer.identity().addresses })
  await peer.deny.add(`${rawBlock('denied').cid}`)

  const { name } = await other.names.publish(await addFiles(other, ['followed']))
  await peer.get(name, { follow: true, output: path('followed') })
  assert.deepEqual(givenOf(peer, 'followed'), ['followed'])
})

test('a missing index is built after the start, or when a request needs it', async (t) => {
  const { path } = await homesFor(t)
  const listings = t.mock.method(ServedContent.prototype, 'publicRoots')
  const flags = { ...open, listen: [], mdns: false, upnp: false }

  for (const by of ['start', 'request']) {
    listings.mock.resetCalls()
    const { promise: started, resolve } = Promise.withResolvers()
    await using peer = await openPeer({ home: new Home(path(by)), online: true, doing: 'start', flags, started })
    assert.equal(listings.mock.callCount(), 0)

    if (by === 'start') resolve()
    else await peer.rpc.deps.needOnline().components.servedContent.ready(t.signal)
    await until('the pins are listed', () => listings.mock.callCount() > 0)
  }
})

test('a follow and a background pin name the withheld block that blocks them', async (t) => {
  const { peer, start } = await started(t)
  const other = await start('other', { ...open, bootstrap: peer.identity().addresses })
  const secret = rawBlock('secret')
  const bait = directoryWith(secret)
  await peer.pinRemove(await addText(peer, 'secret'))
  await other.blockstore.put(bait.cid, bait.bytes)
  const { name } = await other.names.publish(`${bait.cid}`)

  const reason = new RegExp(`links to ${secret.cid}, which is stored here but is not public`)
  const giveUp = () => Promise.reject(new NoProvidersError(secret.cid, 'nobody has it'))
  t.mock.method(Session.prototype, 'fetchAgain', giveUp)
  // The second fetch is the one that may not use this store.
  t.mock.method(Session.prototype, 'fetchDag').mock.mockImplementationOnce(giveUp, 1)
  await assert.rejects(peer.pinAdd(name, { follow: true }), { code: 'NO_PROVIDERS', message: reason })

  await peer.pinAdd(`${bait.cid}`, { background: true })
  await until('the pin says why', async () => reason.test((await Array.fromAsync(peer.pinList()))[0]?.why))
})

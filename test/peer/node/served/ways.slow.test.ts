// No way of pinning or storing somebody else's content lets a withheld block out by any way, also after a restart.

import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { carOf } from '../../../../src/content/files/read/car.ts'
import { Block, codecs, keyOfBlock } from '../../../../src/core/block.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { serve, treeOf } from '../../../interfaces/kubo/client.ts'
import { rawBlock, storeOf } from '../../../interfaces/library/peers.ts'
import { homesFor, open } from '../../../network/open/homes.ts'
import { clusterOf, offline, settle } from '../../../twins/cluster.ts'
import { until } from '../../../twins/until.ts'
import * as table from './ways.ts'

const { componentsOf, directoryWith, exitsOf, waysIn, waysOut } = table
const listeners = { gateway: '127.0.0.1:0', 'public.gateway': '127.0.0.1:0' }

function filesWith(pattern, directory) {
  const top = join(import.meta.dirname, '../../../../src', directory)
  const files = globSync('**/*.ts', { cwd: top }).filter((file) => !/^(lab|network|core)\//.test(file))
  return files.filter((file) => pattern.test(readFileSync(join(top, file), 'utf8'))).sort()
}

test('the tables have every file that makes a pin or opens a way out', () => {
  const pinning = [...Object.values(waysIn).flatMap(({ source }) => source ?? []), ...Object.keys(table.otherSources)]
  assert.deepEqual(
    filesWith(/\b(pinContent|pinIfStored|pinLocally|publishSupplied|namedPins\.(set|pin))\(/, 'peer'),
    pinning.sort(),
  )

  const exits = [...Object.values(waysOut).flatMap(({ sources }) => sources ?? []), ...Object.keys(table.otherExits)]
  assert.deepEqual(
    filesWith(/\b(openExchange|openGateway|openAnnouncer|serveBlocks|addProviders|providerSearch)\(/, ''),
    exits.sort(),
  )
})

/** An owner with one withheld block for each way, and a stranger who serves a directory that links to it. */
async function withBaits(t, withhold, { isOpen }) {
  const { start, path } = await homesFor(t)
  const stranger = await start('stranger', open)
  const { addresses } = stranger.identity()
  const settings = isOpen
    ? { ...open, ...listeners, bootstrap: addresses }
    : { ...listeners, 'public.listen': ['/ip4/127.0.0.1/tcp/0'], 'public.bootstrap': addresses }

  const place = { isOpen, stranger, directory: path('linked') }
  const startOwner = async () => {
    await place.owner?.close()
    await place.client?.[Symbol.asyncDispose]()
    place.owner = await start('owner', settings)
    place.client = await serve({ peer: partsOf(place.owner).local })
    place.address = isOpen ? place.owner.identity().addresses[0] : await publicAddressOf(place.owner)
  }
  t.after(() => place.client?.[Symbol.asyncDispose]())
  await startOwner()

  const ways = Object.entries(waysIn).map(([name, way], at) => {
    const secret = rawBlock(`the secret for ${name}`)
    return { ...way, name, id: `way${at}`, secret, bait: directoryWith(secret), output: path(`got${at}`) }
  })
  await mkdir(place.directory)
  await withhold(
    place,
    ways.map(({ secret }) => secret),
  )
  for (const { bait } of ways) await stranger.blockstore.put(bait.cid, bait.bytes)

  const exitsByWay = async (some = ways) => {
    const exits = await exitsOf(
      place,
      some.map(({ secret }) => secret.cid),
    )
    return Object.fromEntries(some.flatMap(({ name }, at) => (exits[at].length > 0 ? [[name, exits[at]]] : [])))
  }
  return { place, ways, startOwner, exitsByWay, path }
}

async function publicAddressOf(member) {
  await member.publish((await member.add(Buffer.from('public'))).cid)
  const addressOf = async () => (await Array.fromAsync(member.publishList())).flatMap(({ addresses }) => addresses)[0]
  await until('the member serves', async () => (await addressOf()) !== undefined)
  return await addressOf()
}

for (const [kind, withhold] of Object.entries(table.kindsOnOpenPeer))
  test(`an open peer withholds ${kind} until somebody really sends it`, async (t) => {
    const { place, ways, startOwner, exitsByWay, path } = await withBaits(t, withhold, { isOpen: true })
    const { stranger } = place

    // An attempt has done all that it can once it asks the stranger for the secret.
    const asked = new Set()
    const served = componentsOf(stranger).servedContent
    const { refusalOf } = served
    t.mock.method(served, 'refusalOf', (cid, reach) => {
      asked.add(keyOfBlock(cid))
      return refusalOf.call(served, cid, reach)
    })

    const stop = new AbortController()
    const isLink = !/pin|name|denied/.test(kind)
    const mayEnd = (way) => way.isStored || (isLink && way.refusesLinks)
    const ended = new Set()
    for (const way of ways) {
      const running = way.run({ ...place, ...way, signal: stop.signal })
      if (way.isStored || way.isLasting) await running
      void running.catch(() => {}).then(() => ended.add(way))
    }
    for (const way of ways)
      await until(`${way.name} asks`, () => (mayEnd(way) ? ended.has(way) : asked.has(keyOfBlock(way.secret.cid))))

    assert.deepEqual(await exitsByWay(), {})
    stop.abort()
    await startOwner()
    assert.deepEqual(await exitsByWay(), {})

    const pinning = ways.filter((way) => !mayEnd(way))
    for (const { secret } of pinning) await stranger.add(secret.bytes)
    for (const way of pinning) await way.run({ ...place, ...way, id: `${way.id}b`, output: path(`${way.id}b`) })
    for (const { name, secret } of pinning)
      await until(`${name} has pinned`, () => componentsOf(place.owner).servedContent.mayGive(secret.cid))

    const everyExit = Object.fromEntries(pinning.map(({ name }) => [name, Object.keys(waysOut)]))
    assert.deepEqual(await exitsByWay(), everyExit)
  })

for (const [kind, withhold] of Object.entries(table.kindsOnMember))
  test(`a member withholds ${kind}, whatever it pins`, async (t) => {
    const { place, ways, startOwner, exitsByWay } = await withBaits(t, withhold, { isOpen: false })

    // A member asks strangers only with `public`. Here it has the baits already, as if another member had stored them.
    const local = ways.filter(({ name }) => !/a name|follow/.test(name))
    for (const { bait } of ways) await place.owner.blockstore.put(bait.cid, bait.bytes)
    for (const way of local) await way.run({ ...place, ...way })

    assert.deepEqual(await exitsByWay(), {})
    await startOwner()
    assert.deepEqual(await exitsByWay(), {})

    const [{ name, secret }] = ways
    await place.owner.publish(`${secret.cid}`)
    const exits = Object.keys(waysOut).filter((exit) => !waysOut[exit].isOnlyOpen)
    assert.deepEqual(await exitsByWay(), { [name]: exits })
  })

test("no member gives out what a stranger's CAR only links to, unless it is public or the admin asks for that", async () => {
  await using cluster = await clusterOf([{}, { gateway: '127.0.0.1:0' }])
  const [importer, other] = cluster
  await using client = await serve({ peer: importer.peer })
  const carWith = (root, ...blocks) => buffer(carOf([root.cid], blocks))
  const asRaw = ({ bytes }) => Block.of(codecs.raw, bytes)
  const imports = {
    pinned: async (bait) => await importer.peer.importCar(await carWith(bait, bait)),
    unpinned: async (bait) => await importer.peer.importCar(await carWith(bait, bait), { pin: false }),
    'under another codec': async (bait) => await importer.peer.importCar(await carWith(bait, asRaw(bait))),
    "by Kubo's dag/import": async (bait) => await client.rpc('dag/import', [['', await carWith(bait, bait)]]),
    'while stopped': async (bait) => {
      await importer.stop()
      {
        await using stopped = await offline(importer)
        await stopped.importCar(Readable.from([await carWith(bait, bait)]), { pin: false })
      }
      await importer.start()
      const key = `unsent/${bait.cid.toV1()}/0`
      await until(
        'the cluster knows',
        async () => (await other.peer.rpc.deps.needOnline().components.records.get(key)).siblings.length > 0,
      )
    },
  }

  for (const [way, run] of Object.entries(imports)) {
    const secret = rawBlock(`a secret, imported ${way}`)
    await other.peer.add(secret.bytes)
    const bait = directoryWith(secret)
    await run(bait)

    const { cid: parent } = await other.peer.dir.edit((await other.peer.addAll([])).cid, [
      { link: 'theirs', target: `${bait.cid}` },
    ])
    const { cid: edited } = await other.peer.dir.edit(`${bait.cid}`, [{ makeDirectory: 'own' }])
    const refusal = { code: 'REQUEST_INVALID', message: new RegExp(`contains ${secret.cid}, which is not public`) }
    for (const { peer } of cluster)
      for (const ref of [`${bait.cid}`, `${bait.cid}/file`, parent, edited]) {
        await assert.rejects(peer.publish(ref), refusal, way)
        await assert.rejects(peer.links.create(ref, { ticket: true }), refusal, way)
      }

    await other.peer.publish(parent, { linked: true, dryRun: true })
    await other.peer.publish(`${secret.cid}`)
    await other.peer.publish(parent)
  }

  const page = { path: 'page', content: Buffer.from('a private page') }
  const { cid: diary } = await other.peer.addAll([page], { pin: false })
  const outer = directoryWith({ cid: CID.parse(diary), bytes: Buffer.alloc(1) })
  await importer.peer.importCar(await carWith(outer, outer), { pin: false })
  const { cid: editedInside } = await other.peer.dir.edit(`${outer.cid}`, [{ makeDirectory: 'file/own' }])
  assert.ok(!storeOf(importer.peer).has(CID.parse(diary)))
  for (const { peer } of cluster) await assert.rejects(peer.publish(editedInside), /only links to/)

  // A link that follows a name gains nothing that is only linked to, and keeps what its maker has chosen.
  const { links, names, dir } = other.peer
  const shown = async ({ url }, path) => (await fetch(`${url.replace(/\/$/, '')}/${path}`)).status
  await names.set('site', (await other.peer.addAll([{ path: 'old', content: Buffer.from('replaced') }])).cid)
  const following = await links.create('site')
  await names.set('site', editedInside)
  const chosen = await links.create('site', { linked: true })
  await names.set('site', (await dir.edit(editedInside, [{ makeDirectory: 'later' }])).cid)
  await partsOf(other.peer).local.links.step(AbortSignal.timeout(60_000))
  assert.deepEqual([await shown(following, 'file/page'), await shown(following, 'old')], [404, 404])
  assert.deepEqual([await shown(chosen, 'file/page'), await shown(chosen, 'later/')], [200, 200])
  await other.peer.publish(diary)

  // A header can name private content as a root, which then looks like the stranger's.
  const named = rawBlock('named in a header')
  await other.peer.add(named.bytes)
  await importer.peer.importCar(await carWith(named, rawBlock('something else')))
  await assert.rejects(other.peer.publish(`${named.cid}`), /only links to/)
  await assert.rejects(links.create(`${named.cid}`), /only links to/)

  // A block that was really sent counts, in whichever CAR of the import it came.
  for (const order of ['leaf first', 'root first', 'again']) {
    const leaf = rawBlock(order)
    const root = directoryWith(leaf)
    const [first, last] =
      order === 'leaf first' ? [[leaf], [root]] : [[root], order === 'again' ? [root, leaf] : [leaf]]
    await importer.peer.importCar(await carWith(root, ...first), order === 'again' ? { pin: false } : { more: true })
    await importer.peer.importCar(await carWith(root, ...last))
    await other.peer.publish(`${root.cid}`)
  }
})

test('what is built from a directory that a CAR only links to stays private when that directory is gone', async () => {
  await using cluster = await clusterOf([{ copies: 2 }, { copies: 2 }, { copies: 2 }])
  const [importer, editor] = cluster.map(({ peer }) => peer)
  await using client = await serve({ peer: editor })
  const { files, stat } = treeOf(client)
  const below = async (target) => (await editor.dir.edit((await editor.addAll([])).cid, [{ link: 'new', target }])).cid
  const inTree = async (path, ...calls) => {
    for (const call of [`mkdir?arg=${path}`, ...calls]) await files(call)
    return (await stat(path)).Hash
  }
  const edits = {
    inside: async (car) => (await editor.dir.edit(car, [{ makeDirectory: 'file/days/own' }])).cid,
    'linked by its path': (car) => below(`${car}/file/days`),
    'pinned by its path': async (car) => await below((await editor.pinAdd(`${car}/file/days`)).cid),
    'in the file tree': (car) => inTree('/a', `cp?arg=/ipfs/${car}&arg=/a/car`, 'mkdir?arg=/a/car/file/days/own'),
    'copied by its path': (car) => inTree('/b', `cp?arg=/ipfs/${car}/file/days&arg=/b/copy`),
  }

  const made = []
  for (const [way, edit] of Object.entries(edits)) {
    const { cid } = await editor.addAll([{ path: 'days/first', content: Buffer.from(way) }], { pin: false })
    const outer = directoryWith({ cid: CID.parse(cid), bytes: Buffer.alloc(1) })
    await importer.importCar(await buffer(carOf([outer.cid], [outer])), { pin: false })
    made.push({ way, diary: CID.parse(cid), edited: await edit(`${outer.cid}`) })
  }

  await settle(cluster)
  await until('no member has the directories', async () => {
    await Promise.all(cluster.map(({ peer }) => peer.gc()))
    return !cluster.some(({ peer }) => made.some(({ diary }) => storeOf(peer).has(diary)))
  })
  for (const { way, edited } of made)
    for (const { peer } of cluster) await assert.rejects(peer.publish(edited), /only links to/, way)

  await editor.publish((await editor.addAll([{ path: 'own', content: Buffer.from('unrelated') }])).cid)
})

test('a merge of two file trees remembers the entries of a directory that a CAR only links to', async () => {
  await using cluster = await clusterOf([{}])
  const [{ peer: first }, { peer: second }] = [cluster[0], await cluster.start('second')]
  await using ours = await serve({ peer: first })
  await using theirs = await serve({ peer: second })

  const page = rawBlock('a private page')
  const diary = CID.parse((await first.addAll([{ path: 'page', content: page.bytes }], { pin: false })).cid)
  const outer = directoryWith({ cid: diary, bytes: Buffer.alloc(1) })
  await first.importCar(await buffer(carOf([outer.cid], [outer])), { pin: false })
  await treeOf(ours).files(`cp?arg=/ipfs/${outer.cid}&arg=/car`)
  await treeOf(theirs).files('mkdir?arg=/car/file/own&parents=true')

  await second.join((await first.invite()).line)
  await settle(cluster)
  await until('the trees are merged', async () => (await treeOf(ours).names('/car/file')).length === 2)

  // The trash keeps both trees, and so the directory, for a week. Afterwards only the note is left.
  const { opened } = await first.rpc.deps.pinning().unsentLinks.read(undefined, {})
  assert.deepEqual([...opened.values()].flat().map(String), [`${page.cid}`])
})

// `get --pin`, and pins of a part of a directory, between real open peers.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { pinPath } from '../../../src/peer/kubo/writes.ts'
import { until } from '../../twins/until.ts'
import { homesFor, open } from './homes.ts'

const MiB = 1024 * 1024
const near = (peer) => ({ ...open, bootstrap: peer.identity().addresses })
const depsOf = (peer) => partsOf(peer).local.rpc.deps
const renews = (peer, cid) =>
  depsOf(peer)
    .needOnline()
    .components.announcer.renews(CID.parse(`${cid}`))
const has = (peer, cid) => depsOf(peer).store.has(CID.parse(`${cid}`))
const read = async (peer, ref) => Buffer.concat(await Array.fromAsync(peer.cat(ref), (piece) => Buffer.from(piece)))
const pinsOf = (peer) => Array.fromAsync(peer.pinList())

const files = [
  { path: 'tables/large', content: randomBytes(3 * MiB) },
  { path: 'tables/small', content: randomBytes(100) },
  { path: 'raw/other', content: randomBytes(100) },
]

async function authorAndKeeper(t, keeperSettings = {}) {
  const homes = await homesFor(t)
  const author = await homes.start('author', open)
  const keeper = await homes.start('keeper', { ...near(author), ...keeperSettings })
  return { ...homes, author, keeper, cid: (await author.addAll(files)).cid }
}

test('a plain get announces nothing, and get --pin keeps a copy that outlives the files', async (t) => {
  const { path, start, author, keeper, cid } = await authorAndKeeper(t)
  const output = path('copy')

  assert.equal((await keeper.get(cid, { output })).pinned, false)
  assert.deepEqual([renews(keeper, cid), await pinsOf(keeper)], [false, []])

  await author.close()
  assert.equal((await keeper.get(cid, { output, pin: true })).pinned, true)
  assert.equal((await keeper.get(cid, { output })).pinned, undefined)
  await rm(output, { recursive: true })
  await keeper.gc()

  assert.ok(renews(keeper, cid))
  assert.deepEqual(await read(await start('newcomer', near(keeper)), `${cid}/tables/large`), files[0].content)
})

test('get --pin --reference serves the written files, and stores no second copy', async (t) => {
  const { path, start, author, keeper, cid } = await authorAndKeeper(t, { capacity: MiB })
  await assert.rejects(keeper.get(cid, { output: path('too large'), pin: true }), { code: 'STORE_FULL' })
  await rm(path('too large'), { recursive: true })
  await keeper.gc()

  const got = await keeper.get(cid, { output: path('copy'), pin: true, reference: true })
  assert.deepEqual([got.pinned, got.note], [true, undefined])
  await author.close()
  assert.deepEqual((await keeper.gc()).incomplete, [])

  const { inlineBytes, fileBytes } = depsOf(keeper).store.usage()
  assert.ok(inlineBytes + fileBytes < 10_000)
  assert.deepEqual(await read(await start('newcomer', near(keeper)), `${cid}/tables/large`), files[0].content)
})

test('get --pin after an update keeps the whole new version, and maxSize counts it once', async (t) => {
  const { path, author, keeper, cid } = await authorAndKeeper(t)
  const output = path('copy')
  await keeper.get(cid, { output })
  const next = await author.dir.edit(cid, [{ put: 'new', content: randomBytes(10) }])

  await keeper.get(next.cid, { output, since: cid, pin: true, maxSize: 4 * MiB })
  await rm(output, { recursive: true })
  assert.deepEqual((await keeper.gc()).incomplete, [])
  assert.equal((await keeper.stat(next.cid, { offline: true })).local, true)
})

test('get --pin refuses tickets, private folders and options that contradict it, before it writes', async (t) => {
  const { path, start } = await homesFor(t)
  const peer = await start('member')
  await mkdir(path('top/diary'), { recursive: true })
  await writeFile(path('top/diary/page'), 'secret')
  await peer.folders.share(path('top/diary'), { name: 'diary', private: true })
  await until('the page is shared', () => peer.stat('diary/page').catch(() => undefined))
  const { cid } = await peer.addAll([{ path: 'plain', content: 'plain' }], { pin: false })

  const refuses = (ref, options, message) =>
    assert.rejects(peer.get(ref, { output: path('out'), pin: true, ...options }), { code: 'REQUEST_INVALID', message })
  await refuses('diary/page', {}, /in a private folder/)
  await refuses((await peer.stat('diary/page')).cid, {}, /in a private folder/)
  for (const output of [path('top'), path('top/diary/in')])
    await refuses(cid, { output }, /overlaps the private folder/)
  await refuses('potluckticket1-abcdefgh', {}, /meant for you alone/)
  await refuses(cid, { pin: false, reference: true }, /needs/)
  await refuses(cid, { reference: true, follow: true }, /do not change/)
  await refuses(cid, { pin: false, follow: true }, /needs an IPNS name or a ticket/)

  await assert.rejects(readFile(path('out')), { code: 'ENOENT' })
  assert.deepEqual(await pinsOf(peer), [])
})

test('the path to a pinned part is kept and announced across a restart, and ends with the last such pin', async (t) => {
  const { path, start, author, keeper: first, cid } = await authorAndKeeper(t)
  const raw = (await author.stat(`${cid}/raw`)).cid
  const tables = (await author.stat(`${cid}/tables`)).cid
  await first.pinAdd(`${cid}/tables/small`)
  await first.get(`${cid}/tables/large`, { output: path('large'), pin: true })
  for (const peer of [author, first]) await peer.close()

  const keeper = await start('keeper', open)
  await keeper.gc()
  assert.deepEqual(
    [cid, tables, raw].map((block) => renews(keeper, block)),
    [true, true, false],
  )
  assert.deepEqual(await read(await start('newcomer', near(keeper)), `${cid}/tables/small`), files[1].content)

  await keeper.pinRemove(`${cid}/tables/small`)
  await keeper.gc()
  assert.deepEqual([has(keeper, tables), renews(keeper, cid)], [true, true])

  await keeper.pinRemove(`${cid}/tables/large`)
  assert.equal((await keeper.gc()).kept, 0)
  assert.deepEqual([renews(keeper, cid), renews(keeper, tables)], [false, false])
})

test('a root stays announced while it is pinned or leads to a pin, and its other entries only while pinned', async (t) => {
  const { keeper, cid } = await authorAndKeeper(t)
  const raw = (await keeper.stat(`${cid}/raw`)).cid
  await keeper.pinAdd(`${cid}/tables`)
  await keeper.pinAdd(cid)
  await until('the other entries are announced', () => renews(keeper, raw))

  await keeper.pinRemove(`${cid}/tables`)
  assert.ok(renews(keeper, cid))

  await keeper.pinAdd(`${cid}/tables`)
  await keeper.pinRemove(cid)
  await until('the other entries are withdrawn', () => !renews(keeper, raw))
  await keeper.gc()
  assert.deepEqual([renews(keeper, cid), has(keeper, cid), has(keeper, raw)], [true, true, false])
})

test('the path through a sharded directory is kept, without the other shards', async (t) => {
  const { start, author, keeper } = await authorAndKeeper(t)
  const nameOf = (index) => `${index}`.padStart(200, 'x')
  const entries = Array.from({ length: 1_500 }, (_, index) => ({ path: nameOf(index), content: 'the same' }))
  const { cid } = await author.addAll(entries)

  await keeper.pinAdd(`${cid}/${nameOf(7)}`)
  await author.close()
  const { kept } = await keeper.gc()
  assert.ok(kept >= 3 && kept <= 5, `${kept} blocks`)
  assert.equal(`${await read(await start('newcomer', near(keeper)), `${cid}/${nameOf(7)}`)}`, 'the same')
})

test('a link, and a pin on a member, keep no parents', async (t) => {
  const { start } = await homesFor(t)
  const keepers = {
    member: [{}, (peer, ref) => peer.pinAdd(ref)],
    linker: [{ ...open, gateway: '127.0.0.1:0' }, (peer, ref) => peer.links.create(ref)],
  }

  for (const [name, [settings, keep]] of Object.entries(keepers)) {
    const peer = await start(name, settings)
    const { cid } = await peer.addAll(files, { pin: false })
    const tables = (await peer.stat(`${cid}/tables`)).cid
    await keep(peer, `${cid}/tables`)
    await peer.gc()
    assert.deepEqual([has(peer, tables), has(peer, cid), renews(peer, cid)], [true, false, false], name)
  }
})

test("Kubo's pin/add keeps the path too", async (t) => {
  const { keeper, cid } = await authorAndKeeper(t)
  const context = { deps: depsOf(keeper), caller: {}, signal: AbortSignal.timeout(60_000) }

  await pinPath(context, `/ipfs/${cid}/tables`, {})
  await keeper.gc()
  assert.deepEqual([has(keeper, cid), renews(keeper, cid)], [true, true])
})

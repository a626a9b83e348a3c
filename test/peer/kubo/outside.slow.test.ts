// A member fetches from the open network only when it is asked to, and never lets a stranger's DAG use its own blocks.
import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { writeTree } from '../../compat/peers.ts'
import { clientOf } from '../../interfaces/kubo/client.ts'
import { storeOf } from '../../interfaces/library/peers.ts'
import { homesFor, open } from '../../network/open/homes.ts'
import { bytesOf, MiB } from '../../twins/cluster.ts'
import { listAt } from '../public/publishing/stranger.ts'

async function memberAndStranger(t, settings = {}) {
  const homes = await homesFor(t)
  const stranger = await homes.start('stranger', open)
  const [address] = stranger.identity().addresses
  const member = await homes.start('member', { 'public.bootstrap': [address], ...settings })

  return { ...homes, stranger, address, member }
}

const sentBy = async (peer) => (await peer.status()).bytesSent

test('get writes a path or an IPNS name of the open network, and stores nothing of it', async (t) => {
  const { member, stranger, path } = await memberAndStranger(t)
  const film = bytesOf(3 * MiB, 1)
  const { cid } = await stranger.addAll([{ path: 'films/one', content: film }])
  const { name } = await stranger.names.publish(cid)

  for (const [at, ref] of [`${cid}/films/one`, `${name}/films/one`].entries()) {
    await member.get(ref, { output: path(`film ${at}`), public: true })
    assert.ok((await readFile(path(`film ${at}`))).equals(film))
  }
  await assert.rejects(member.get(cid, { output: path('large'), public: true, maxSize: MiB }), {
    code: 'DAG_TOO_LARGE',
  })

  assert.equal((await member.status()).store.blocks, 0)
  assert.equal(storeOf(member).readable.has(CID.parse((await stranger.stat(`${cid}/films/one`)).cid)), false)
  assert.deepEqual(await readdir(path('member/outside')), [])
})

test('a mirror of the open network follows a change of type, with and without `since`', async (t) => {
  const { member, stranger, path } = await memberAndStranger(t)
  const asFile = await stranger.addAll([{ path: 'about', content: 'one' }])
  const asDirectory = await stranger.addAll([{ path: 'about/index.html', content: 'two' }])
  const options = { output: path('site'), public: true, delete: true }

  await member.get(asFile.cid, options)
  await member.get(asDirectory.cid, { ...options, since: asFile.cid })
  assert.equal(await readFile(path('site/about/index.html'), 'utf8'), 'two')

  await member.get(asFile.cid, options)
  assert.equal(await readFile(path('site/about'), 'utf8'), 'one')
  assert.equal((await member.status()).store.blocks, 0)
})

test('pin add replicates it, publishes nothing, and asks nobody once the cluster has it', async (t) => {
  const { member, stranger, start } = await memberAndStranger(t)
  await (await start('second')).join((await member.invite()).line)
  const film = bytesOf(3 * MiB, 2)
  const { cid } = await stranger.add(film)

  assert.equal((await member.pinAdd(cid, { public: true, label: 'film', wait: 2 })).held, 2)
  await stranger.close()

  assert.equal((await member.pinAdd(cid, { public: true })).label, 'film')
  assert.ok((await buffer(member.cat('film'))).equals(film))
  assert.deepEqual(await listAt({ peer: member }), [])
})

for (const way of ['public', 'origins'])
  test(`${way}: a stranger must send every block of its DAG, also those that the cluster has`, async (t) => {
    const { member, stranger, address } = await memberAndStranger(t, {
      'pins.origins': true,
      'api.remote': '127.0.0.1:0',
    })
    const guessed = bytesOf(MiB / 2, 3)
    await member.add(guessed)
    const link = CID.parse((await stranger.add(guessed)).cid)
    const { cid } = await stranger.dag.put({ link })

    if (way === 'public') {
      await member.pinAdd(cid, { public: true })
    } else {
      const app = clientOf((await member.status()).remoteApi, (await member.keys.create('app', { api: true })).secret)
      await app.reaches((await app.pins('POST', '', { cid, origins: [address] })).requestid, 'pinned')
    }
    assert.ok((await sentBy(stranger)) > guessed.byteLength)
  })

test('nothing is dialed for a private folder, a name, or without public.bootstrap', async (t) => {
  const { member, stranger, start, path } = await memberAndStranger(t)
  await writeTree(path('diary'), { monday: 'a private entry' })
  await member.folders.share(path('diary'), { private: true })
  await member.wait()
  const { cid } = await member.stat('diary/monday')

  for (const ref of [cid, 'diary/monday']) {
    await assert.rejects(member.pinAdd(ref, { public: true }), { code: 'REQUEST_INVALID' })
    await assert.rejects(member.get(ref, { public: true, output: path('out') }), { code: 'REQUEST_INVALID' })
  }
  await assert.rejects(readdir(path('member/outside')), { code: 'ENOENT' })

  const { cid: offered } = await stranger.add(Buffer.from('public'))
  const unset = await start('unset')
  await assert.rejects(unset.pinAdd(offered, { public: true }), {
    code: 'CONFIG_INVALID',
    message: /public\.bootstrap/,
  })
})

test('without the option the open network is not asked, and the error names it', async (t) => {
  const { member, stranger } = await memberAndStranger(t)
  const { cid } = await stranger.add(Buffer.from('public'))

  await assert.rejects(member.pinAdd(cid), { code: 'NO_PROVIDERS', message: /the option 'public'/ })
  assert.equal(await sentBy(stranger), 0)
})

test('a pin that a stop has interrupted resumes after the restart, and gc deletes what is not resumed', async (t) => {
  const { stranger, address, path, start, member: first } = await memberAndStranger(t)
  const cids = [(await stranger.add(bytesOf(12 * MiB, 1))).cid, (await stranger.add(bytesOf(12 * MiB, 2))).cid]
  const settings = { 'public.bootstrap': [address] }

  let member = first
  for (const cid of cids) {
    const halfway = Promise.withResolvers()
    const closing = halfway.promise.then(() => member.close())
    const onProgress = ({ phase, done }) => phase === 'fetching' && done > 6 * MiB && halfway.resolve()
    await member.config('limit.download', '4MB')
    await assert.rejects(member.pinAdd(cid, { public: true, onProgress }), { code: 'STOPPING' })
    await closing
    member = await start('member', settings)
  }

  const sentBefore = await sentBy(stranger)
  await member.pinAdd(cids[0], { public: true })
  assert.ok((await sentBy(stranger)) - sentBefore < 9 * MiB)

  assert.equal((await readdir(path('member/outside'))).length, 1)
  await member.gc()
  assert.deepEqual(await readdir(path('member/outside')), [])
})

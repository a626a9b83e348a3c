// `get --follow` of an IPNS name between real peers. Repeating the call checks the name at once, and so does a restart.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as dagPb from '@ipld/dag-pb'
import { Block, codecs } from '../../../../src/core/block.ts'
import { link, storeOf } from '../../../interfaces/library/peers.ts'
import { addText } from '../../../network/open/homes.ts'
import { bytesOf, MiB } from '../../../twins/cluster.ts'
import { filesIn, followsOf, pinsOf, untilFollow, withAuthor } from './author.ts'

/** Stores a directory whose links state a size of one byte. */
async function lyingDirectory(peer, entries) {
  const links = Object.entries(entries).map(([Name, cid]) => ({ Name, Hash: link({ cid }), Tsize: 1 }))
  const block = Block.of(codecs.dagPb, dagPb.encode(dagPb.prepare({ Data: Uint8Array.of(8, 1), Links: links })))
  await peer.blockstore.put(block.cid, block.bytes)
  return `${block.cid}`
}

for (const where of ['an open peer', 'a member'])
  test(`${where} keeps a directory current, and never loses a file of the user's`, async (t) => {
    const { name, publish, openPeer, member, path } = await withAuthor(t)
    const start = where === 'a member' ? member : openPeer
    const output = path('set')
    await publish({ same: 'same', changed: 'one', edited: 'one', 'gone/file': 'one', typed: 'file' })
    let peer = await start()
    await peer.get(name, { follow: true, public: where === 'a member', output })
    await peer.close()

    await writeFile(join(output, 'edited'), 'my edit')
    await writeFile(join(output, 'gone/mine'), 'mine')
    await rm(join(output, 'same'))
    const second = await publish({ same: 'same', changed: 'two', edited: 'two', 'typed/now': 'directory' })
    peer = await start()
    await untilFollow(peer, ({ cid, state }) => cid === second && state === 'current')

    const expected = { same: 'same', changed: 'two', edited: 'two', 'typed/now': 'directory' }
    assert.deepEqual(await filesIn(output), { ...expected, 'edited (my version)': 'my edit', 'gone/mine': 'mine' })
    assert.deepEqual(await pinsOf(peer), [])

    const damaged = join(output, 'typed/now')
    await writeFile(damaged, 'same size')
    const again = await peer.get(name, { follow: true, public: where === 'a member', output })
    assert.ok(again.foreign.includes(damaged))
    assert.partialDeepStrictEqual(await followsOf(peer), [{ state: 'edited', edited: [damaged] }])
    assert.equal(readFileSync(damaged, 'utf8'), 'same size')

    await assert.rejects(peer.get(name, { follow: true, output: join(output, 'inside') }), /followed already/)
    await peer.follows.remove(output)
    assert.deepEqual(await followsOf(peer), [])
    assert.equal((await filesIn(output)).changed, 'two')
  })

test('with `pin`, the version in the directory is pinned', async (t) => {
  const { name, publish, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  const options = { follow: true, pin: true, output: path('set') }
  await publish({ notes: 'one' })
  assert.equal((await peer.get(name, options)).pinned, true)

  const second = await publish({ notes: 'two' })
  await peer.get(name, options)
  assert.deepEqual([await pinsOf(peer), await filesIn(path('set'))], [[second], { notes: 'two' }])
})

test('a moved directory continues its follow, and another one does not take it over', async (t) => {
  const { name, publish, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  const pathsOf = async () => (await followsOf(peer)).map((info) => info.path).sort()
  await mkdir(path('set'))
  await writeFile(path('set/mine'), 'had first')
  await publish({ a: 'one', mine: 'had first' })
  await peer.get(name, { follow: true, pin: true, output: path('set') })

  await rename(path('set'), path('moved'))
  await mkdir(path('other/.potluck-follow'), { recursive: true })
  await peer.get(name, { follow: true, output: path('other') })
  assert.deepEqual(await pathsOf(), [path('other'), path('set')])

  await peer.get(name, { follow: true, output: path('moved') })
  assert.deepEqual(await pathsOf(), [path('moved'), path('other')])

  const second = await publish({ a: 'two' })
  await peer.get(name, { follow: true, output: path('moved') })
  assert.deepEqual(await filesIn(path('moved')), { a: 'two', mine: 'had first' })
  assert.deepEqual(await pinsOf(peer), [second])
})

test('a version that cannot be written changes no file', async (t) => {
  const { author, name, point, publish, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  const options = { follow: true, output: path('set') }
  const first = await publish({ notes: 'one' })
  await peer.get(name, options)

  const file = await addText(author, 'a file')
  let bomb = file
  for (let depth = 0; depth < 50; depth++) bomb = await lyingDirectory(author, { a: bomb, b: bomb })
  const large = (await author.add(bytesOf(2 * MiB, 1))).cid

  for (const [cid, code, maxSize] of [
    [file, 'NOT_DIRECTORY'],
    [await lyingDirectory(author, { '../escaped': file }), 'NAME_INVALID'],
    [await lyingDirectory(author, { large }), 'DAG_TOO_LARGE', MiB],
    [bomb, 'DAG_TOO_LARGE', MiB],
    [bomb, 'NO_ROOM'],
  ]) {
    await point(cid)
    await assert.rejects(peer.get(name, { ...options, maxSize }), { code })
    assert.deepEqual(await filesIn(path('set')), { notes: 'one' })
    assert.equal((await untilFollow(peer, ({ state }) => state === 'refused')).cid, first)
  }
  assert.equal(storeOf(peer).pins.names('follow/').length, 1)
})

test("a later version is not written through the author's symbolic link", async (t) => {
  const { author, name, point, publish, openPeer, path } = await withAuthor(t)
  const peer = await openPeer()
  const options = { follow: true, output: path('set') }
  await mkdir(path('source'))
  await mkdir(path('elsewhere'))
  await symlink(path('elsewhere'), path('source/door'))
  await point((await author.add(path('source'))).cid)
  await peer.get(name, options)

  await publish({ 'door/file': 'inside' })
  await peer.get(name, options)
  assert.deepEqual(await readdir(path('elsewhere')), [])
  assert.deepEqual(await filesIn(path('set')), { 'door/file': 'inside' })
})

test('an update that ends between two files is finished after a restart, without the author', async (t) => {
  const { author, name, publish, openPeer, path } = await withAuthor(t)
  const options = { follow: true, output: path('set') }
  const version = (text) => Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`file ${at}`, `${text} ${at}`]))
  let peer = await openPeer()
  await publish(version('one'))
  await peer.get(name, options)

  // The update is aborted, and the peer closed, as soon as the first file has been replaced.
  await publish(version('two'))
  const controller = new AbortController()
  const { throwIfAborted } = AbortSignal.prototype
  const isReplaced = (file) => existsSync(file) && readFileSync(file).includes('two')
  let closing: Promise<void> | undefined
  const checks = t.mock.method(AbortSignal.prototype, 'throwIfAborted', function () {
    if (!closing && isReplaced(path('set/file 0'))) {
      closing = peer.close()
      controller.abort(new Error('killed'))
    }
    throwIfAborted.call(this)
  })
  await assert.rejects(peer.get(name, { ...options, signal: controller.signal }))
  checks.mock.restore()
  await closing
  assert.equal((await filesIn(path('set')))['file 9'], 'one 9')

  await author.close()
  peer = await openPeer()
  await untilFollow(peer, ({ state }) => state !== 'unchecked')
  assert.deepEqual(await filesIn(path('set')), version('two'))
})

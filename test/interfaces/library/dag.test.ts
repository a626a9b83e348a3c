// Records with links, and `stat`.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { encode as encodeJson } from '@ipld/dag-json'
import { blockOfValue } from '../../../src/content/files/unixfs/values.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { invited, link, temporary } from './peers.ts'

test('a node is replicated with what it links to, and paths lead through it', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const file = await second.add(Buffer.from('only on the second'), { pin: false })
  const value = { file: link(file), list: [1.5, 2n ** 60n, null], bytes: Uint8Array.of(1) }
  const earlier = await first.dag.put(value, { copies: 1 })
  const changing = { earlier: link(earlier) }
  const putting = first.dag.put(changing, { wait: 2 })
  changing.earlier = null
  const { cid, held } = await putting
  assert.equal(held, 2)
  await first.close()
  await second.gc()
  assert.deepEqual(await second.dag.get(link(earlier)), value)
  assert.equal(await second.dag.get(`${cid}/earlier/list/0`), 1.5)
  assert.equal(await text(second.cat(`${cid}/earlier/file`)), 'only on the second')
  await assert.rejects(second.dag.get(`${cid}/earlier/list/length`), { code: 'PATH_NOT_FOUND' })
  await assert.rejects(second.dag.get(file.cid), { code: 'CODEC_UNSUPPORTED' })
})

test('a chain of nodes may be deeper than a directory', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const chain = [blockOfValue(null)]
  while (chain.length < 1_100) chain.push(blockOfValue({ previous: chain.at(-1).cid }))
  while (chain.length < 2_200) chain.push(Block.of(codecs.dagJson, encodeJson({ previous: chain.at(-1).cid })))
  await Array.fromAsync(first.blockstore.putMany(chain))
  const { cid } = await first.dag.put({ previous: chain.at(-1).cid }, { wait: 2 })
  assert.deepEqual(await second.stat(cid, { offline: true }), { cid, type: 'node', size: null, local: true })
})

test('values that cannot be read again, and links into private folders, are refused', async () => {
  await using peer = await temporary()
  const circle = []
  circle.push(circle)
  for (const value of [
    circle,
    { a: undefined },
    new Map([[1, 1]]),
    new (class {})(),
    { '/': 'text' },
    [new Float32Array(1)],
    '\ud800',
    2n ** 70n,
    Infinity,
  ])
    await assert.rejects(peer.dag.put(value), { code: 'VALUE_INVALID' })
  await assert.rejects(peer.dag.put(new Uint8Array(2 ** 21)), { code: 'BLOCK_TOO_LARGE' })
  await peer.folders.create('diary', { private: true })
  const secret = link(await peer.folders.put('diary', 'page', 'secret'))
  const between = blockOfValue({ secret })
  await peer.blockstore.put(between.cid, between.bytes)
  for (const cid of [secret, between.cid]) await assert.rejects(peer.dag.put([cid]), /is in a private folder/)
  await assert.rejects(peer.pinAdd(`${between.cid}`), /is in a private folder/)
  assert.deepEqual(await Array.fromAsync(peer.pinList()), [])
  assert.deepEqual(await Array.fromAsync(peer.blockstore.getAll(), ({ cid }) => `${cid}`), [`${between.cid}`])
  assert.deepEqual(await peer.stat('diary/page', { offline: true }), {
    cid: `${secret}`,
    type: 'file',
    size: 6,
    local: true,
  })
})

test('stat fetches only the path, and nothing when it is offline', async () => {
  await using first = await temporary()
  await using second = await invited(first)
  const { cid } = await first.addAll([{ path: 'large', content: 'x'.repeat(1_100_000) }], { pin: false })
  await first.names.set('site', cid, { w: 'all' })
  await assert.rejects(second.stat('site', { offline: true }), { code: 'NOT_FOUND' })
  assert.partialDeepStrictEqual(await second.stat('site/large'), { type: 'file', size: 1_100_000, local: false })
  await second.pinAdd(cid)
  const { declaredSize: _, ...site } = await second.stat('site', { offline: true })
  assert.deepEqual(site, { cid, type: 'directory', size: null, local: true })
})

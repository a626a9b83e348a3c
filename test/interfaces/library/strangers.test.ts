// What an application takes from a stranger's DAG: `maxSize`, `pin: false`, and `replaces` without a cluster.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as dagPb from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { Block, codecs } from '../../../src/core/block.ts'
import { bytesOf, MiB } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'
import { link, rawBlock, storeOf, temporary } from './peers.ts'

const tooLarge = { code: 'DAG_TOO_LARGE' }
const pinsOf = (peer) => Array.fromAsync(peer.pinList(), ({ cid }) => cid)

function outputIn(t) {
  const directory = mkdtempSync(join(tmpdir(), 'potluck-strangers-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return join(directory, 'output')
}

test('a fetch ends at maxSize, pins nothing and writes nothing', async (t) => {
  await using author = await temporary({ network: 'open' })
  await using reader = await temporary({ network: 'open' })
  await reader.connect(author.identity().addresses[0])
  const film = await author.add(bytesOf(24 * MiB, 1))
  const post = await author.dag.put({ film: link(film) })
  const output = outputIn(t)

  const maxSize = 2 * MiB
  for (const take of [
    () => reader.dag.put({ replyTo: link(post) }, { maxSize }),
    () => reader.pinAdd(post.cid, { maxSize }),
    () => reader.get(film.cid, { output, maxSize }),
  ]) {
    await assert.rejects(take(), tooLarge)
    assert.ok(storeOf(reader).stats().bytes < 23 * MiB, 'it has stopped fetching')
    await reader.gc()
  }
  assert.deepEqual([await pinsOf(reader), existsSync(output)], [[], false])

  await reader.get(film.cid, { output, maxSize: 25 * MiB })
  assert.ok(readFileSync(output).equals(bytesOf(24 * MiB, 1)))
  await assert.rejects(reader.pinAdd(film.cid, { maxSize }), tooLarge, 'stored blocks count too')
  assert.deepEqual(await pinsOf(reader), [])
})

test('a file that repeats one block is as large as its output', async (t) => {
  await using peer = await temporary()
  let { cid, bytes } = rawBlock('x'.repeat(1_000))
  await peer.blockstore.put(cid, bytes)
  for (let sizeBytes = 1_000n; sizeBytes < 10n ** 12n; sizeBytes *= 10n) {
    const Data = new UnixFS({ type: 'file', blockSizes: Array(10).fill(sizeBytes) }).marshal()
    const node = Block.of(codecs.dagPb, dagPb.encode({ Data, Links: Array(10).fill({ Hash: cid, Tsize: 1 }) }))
    cid = await peer.blockstore.put(node.cid, node.bytes)
  }

  await assert.rejects(peer.get(cid, { output: outputIn(t), maxSize: 100_000 }), tooLarge)
  await peer.pinAdd(cid, { maxSize: 100_000 })
})

test('an unpinned record fetches nothing, and survives automatic collections', async () => {
  await using peer = await temporary({ capacity: 1_000 })
  const reply = await peer.dag.put({ replyTo: rawBlock('nowhere').cid }, { pin: false })
  await storeOf(peer).gc()
  assert.deepEqual([await pinsOf(peer), await peer.blockstore.has(link(reply))], [[], true])

  await assert.rejects(peer.dag.put('x'.repeat(2_000), { pin: false }), { code: 'STORE_FULL' })
  await assert.rejects(peer.dag.put('x'.repeat(200), { pin: false, maxSize: 100 }), tooLarge)
  await assert.rejects(peer.dag.put('x', { pin: false, copies: 2 }), { code: 'REQUEST_INVALID' })
})

test('an open peer replaces its local pins, except the one that its IPNS name points to', async () => {
  await using peer = await temporary({ network: 'open' })
  const first = await peer.dag.put({ number: 1 })
  const second = await peer.dag.put({ previous: link(first) }, { replaces: link(first) })
  assert.deepEqual(await pinsOf(peer), [second.cid])

  await peer.names.publish(second.cid)
  const third = await peer.addAll([{ path: 'a', content: 'text' }], { replaces: second.cid })
  assert.match(third.note, /stays pinned/)
  assert.equal((await pinsOf(peer)).length, 2)

  await peer.names.publish(third.cid)
  await until('the old pin has ended', async () => `${await pinsOf(peer)}` === third.cid)
})

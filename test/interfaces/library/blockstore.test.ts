// How long the blocks of the blockstore stay, and Helia's libraries on it.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Cluster } from '../../twins/cluster.ts'
import { loadHelia, noClients } from './clients/load.ts'
import { invited, rawBlock, storeOf, temporary } from './peers.ts'

test('a block outlasts restarts and automatic collections, until it is deleted or gc is called', async () => {
  await using machines = new Cluster()
  const machine = await machines.start('app')
  const blocks = ['loose', 'deleted', 'pinned', 'in a folder'].map(rawBlock)
  await Array.fromAsync(machine.peer.blockstore.putMany(blocks))
  await machine.peer.addAll([{ path: 'file', content: 'pinned' }])
  await machine.peer.folders.create('docs')
  await machine.peer.folders.put('docs', 'file', 'in a folder')
  await machine.peer.wait()
  for (const { cid } of blocks.slice(1)) await machine.peer.blockstore.delete(cid)
  await machine.stop()
  await machine.start()
  await machine.peer.wait()
  const present = () => Promise.all(blocks.map(({ cid }) => machine.peer.blockstore.has(cid)))
  assert.deepEqual(await present(), [true, false, true, true])
  await storeOf(machine.peer).gc()
  assert.deepEqual(await present(), [true, false, true, true])
  await machine.peer.gc()
  assert.deepEqual(await present(), [false, false, true, true])
})

test('a deletion that a running write delays takes effect after it', async () => {
  await using peer = await temporary()
  const { cid, bytes } = rawBlock('deleted')
  {
    using _lease = storeOf(peer).lease('a write')
    await peer.blockstore.delete(await peer.blockstore.put(cid, bytes))
    await storeOf(peer).gc()
    assert.deepEqual([await peer.blockstore.has(cid), storeOf(peer).has(cid)], [false, true])
  }
  assert.deepEqual([await peer.blockstore.has(cid), storeOf(peer).has(cid)], [false, false])
})

test('blocks are verified, and count against the capacity until they are deleted', async () => {
  await using peer = await temporary({ capacity: 2_500_000 })
  const { put } = peer.blockstore
  const blocks = ['a', 'b', 'c'].map((letter) => rawBlock(letter.repeat(1_000_000)))
  await assert.rejects(put(blocks[0].cid, blocks[1].bytes), { code: 'MISMATCH' })
  await assert.rejects(
    put(
      blocks[0].cid,
      blocks.map(({ bytes }) => bytes),
    ),
    { code: 'BLOCK_TOO_LARGE' },
  )
  const outcomes = await Promise.allSettled(blocks.map(({ cid, bytes }) => put(cid, bytes)))
  assert.deepEqual(
    outcomes.map(({ reason }) => reason?.code),
    [undefined, undefined, 'STORE_FULL'],
  )
  for (const _round of [1, 2]) await storeOf(peer).gc()
  assert.equal((await Array.fromAsync(peer.members()))[0].used, 2_000_000)
  await put(blocks[0].cid, blocks[0].bytes)
  await peer.blockstore.delete(blocks[0].cid)
  await put(blocks[2].cid, blocks[2].bytes)
})

test("Helia's libraries write on one peer and read on another", { skip: noClients }, async () => {
  const { unixfs, dagCbor, json } = await loadHelia()
  await using writer = await temporary()
  await using reader = await invited(writer)
  const content = randomBytes(2_500_000)
  const file = await unixfs(writer).addBytes(content)
  const directory = await unixfs(writer).cp(file, await unixfs(writer).addDirectory(), 'file')
  const record = await dagCbor(writer).add({ directory, plain: await json(writer).add({ one: 1 }) })
  await assert.rejects(text(reader.blockstore.get(file, { offline: true })), { name: 'NotFoundError' })

  const read = await dagCbor(reader).get(record)
  assert.deepEqual(await json(reader).get(read.plain), { one: 1 })
  assert.ok(content.equals(await buffer(unixfs(reader).cat(read.directory, { path: 'file' }))))
  assert.equal((await writer.dag.put(read, { wait: 2 })).cid, `${record}`)
  await writer.close()
  await reader.gc()
  assert.ok(content.equals(await buffer(reader.cat(`${record}/directory/file`))))
})

test('deleting a block leaves unpinned content alone', async () => {
  await using peer = await temporary()
  const { cid, bytes } = rawBlock('deleted')
  const added = await peer.add(Buffer.from('an attachment'), { pin: false })

  await peer.blockstore.delete(await peer.blockstore.put(cid, bytes))
  assert.equal(await peer.blockstore.has(cid), false)
  assert.ok((await peer.stat(added.cid, { offline: true })).local)
})

test('the verdict does not cover blockstore data', async () => {
  await using other = await temporary()
  await using peer = await invited(other)
  const verdict = async () => (await peer.status()).safety.message
  await peer.add(Buffer.from('pinned'), { wait: 2 })
  await peer.wait()
  assert.doesNotMatch(await verdict(), /blockstore/)

  const { cid, bytes } = rawBlock('loose')
  await peer.blockstore.put(cid, bytes)
  assert.match(await verdict(), /^every folder and pin .*blockstore data has copies only if/)
})

test('risk and leave count the blocks that no member has pinned', async () => {
  await using other = await temporary()
  await using peer = await invited(other, {}, { capacity: 0 })
  const blocks = ['loose', 'linked here', 'pinned elsewhere', 'deleted'].map(rawBlock)
  await Array.fromAsync(peer.blockstore.putMany(blocks))
  await peer.dag.put({ to: blocks[1].cid }, { wait: 1 })
  await other.pinAdd(blocks[2].cid, { wait: 1 })
  await peer.blockstore.delete(blocks[3].cid)

  const { verdict, findings } = await peer.overview.risk()
  const { count, bytes } = findings.find(({ kind }) => kind === 'blockstore')
  assert.deepEqual([verdict, count, bytes], ['loss', 1, 5])

  assert.deepEqual((await peer.status({ preview: 'leave' })).unpinned, { blocks: 1, bytes: 5 })
  assert.deepEqual((await peer.leave()).unpinned, { blocks: 1, bytes: 5 })
  assert.ok(await peer.blockstore.has(blocks[0].cid))
})

test('has, get and getAll agree about a deleted block while a write is running, and during a listing', async () => {
  await using peer = await temporary()
  const [deleted, pinned, other] = ['deleted', 'pinned', 'other'].map(rawBlock)
  using _lease = storeOf(peer).lease('a write')
  for (const { cid, bytes } of [deleted, pinned, other]) await peer.blockstore.put(cid, bytes)
  await peer.pinAdd(`${pinned.cid}`)

  for (const { cid } of [deleted, pinned]) await peer.blockstore.delete(cid)
  assert.deepEqual([await peer.blockstore.has(deleted.cid), await peer.blockstore.has(pinned.cid)], [false, true])
  await assert.rejects(Array.fromAsync(peer.blockstore.get(deleted.cid)), { name: 'NotFoundError' })
  await Array.fromAsync(peer.blockstore.get(pinned.cid))

  await peer.blockstore.put(deleted.cid, deleted.bytes)
  assert.ok(await peer.blockstore.has(deleted.cid))

  let listed = 0
  for await (const _ of peer.blockstore.getAll()) {
    listed++
    for (const { cid } of [deleted, other]) await peer.blockstore.delete(cid)
  }
  assert.equal(listed, 1)
})

test('a block that get has just fetched is here, also in a long series of reads', async () => {
  await using source = await temporary()
  await using reader = await invited(source)
  const blocks = Array.from({ length: 40 }, (_, at) => rawBlock(`block ${at}`))
  await Array.fromAsync(source.blockstore.putMany(blocks))

  for (const [at, { cid, bytes }] of blocks.entries()) {
    await buffer(reader.blockstore.get(cid))
    if (at % 2 === 0) assert.equal(await reader.blockstore.has(cid), true)
    else assert.deepEqual(await buffer(reader.cat(`${cid}`, { offline: true })), Buffer.from(bytes))
  }
})

// Every method that takes a CID takes text or an object.
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { libraryOperations } from '../../../src/api/library.ts'
import { listOperations } from '../../../src/api/operation.ts'
import { link, temporary } from './peers.ts'

/** A CID of another copy of multiformats, which has the same properties, and another class. */
function foreign(result: { cid: string }) {
  const { code, version, multihash, bytes } = link(result)
  return { code, version, multihash: { ...multihash }, bytes, '/': bytes }
}

test('every argument that is a CID or a REF is declared as one', () => {
  const unmarked = listOperations(libraryOperations).flatMap(({ name, operation }) =>
    Object.entries({ ...operation.positional.fields, ...(operation.options as object) })
      .filter(
        ([key, { description = '' }]) => /^(ref|cid)s?$|Cids?$/.test(key) || /^(a|the) (CID|REF)\b/.test(description),
      )
      .filter(([, schema]) => !/x-cid|x-kind/.test(JSON.stringify(schema)))
      .map(([key]) => `${name.join('.')} ${key}`),
  )
  assert.deepEqual(unmarked, [])
})

test('methods take CID objects, also of another copy of multiformats', async () => {
  await using peer = await temporary()

  for (const [number, objectOf] of [link, foreign].entries()) {
    const first = await peer.add(Buffer.from(`first ${number}`))
    const second = await peer.dag.put({ number }, { replaces: objectOf(first) })
    await peer.names.set('latest', objectOf(second))
    assert.equal((await peer.names.get('latest')).value, second.cid)

    await peer.pinSet([objectOf(second)], { copies: 4 })
    await peer.pinSet(objectOf(second), { copies: 5 })
    assert.equal((await peer.status(objectOf(second))).copies, 5)
    assert.equal((await peer.pinRemove(objectOf(second), { force: true })).cid, second.cid)
  }
})

test('the blockstore takes text', async () => {
  await using peer = await temporary()
  const { blockstore } = peer
  const { cid } = await peer.add(Buffer.from('block'), { onlyHash: true })

  assert.deepEqual(await blockstore.put(cid, Buffer.from('block')), link({ cid }))
  assert.equal(`${await buffer(blockstore.get(cid))}`, 'block')
  assert.deepEqual(await Array.fromAsync(blockstore.deleteMany([cid]), String), [cid])
  assert.equal(await blockstore.has(cid), false)
})

test('an error names the property that is wrong', async () => {
  await using peer = await temporary()
  const { cid } = await peer.add(Buffer.from('x'))
  const file = { file: 'a', cid, size: 1 }

  await assert.rejects(peer.blockstore.has('nonsense'), {
    code: 'REQUEST_INVALID',
    message: /^cid must be a valid CID/,
  })
  await assert.rejects(peer.folders.uploadFinish('f', [file, { ...file, size: -1 }]), /files\[1\]\.size must be >= 0/)
  await assert.rejects(peer.dag.put(1, { replaces: 1 }), /replaces must be a string or a CID object/)
  await assert.rejects(Array.fromAsync(peer.diff(cid, 5)), /new must be a string or a CID object \(got number\)/)
  for (const whole of ['abc', new Uint8Array(3)]) await assert.rejects(peer.dag.putAll(whole), /not text or bytes/)
})
